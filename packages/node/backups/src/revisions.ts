// Raises the revisions of all Raft groups before a program imports an ordered object. Applications
// use revisions as fencing tokens, so after an import they have to exceed all that the source
// cluster has handed out. A single object does not say where it comes from. So the new revisions
// are derived from the wall clock, high enough for any source. `halley import` and `halley restore`
// do know their source, and decide for themselves (tools/exports/src/export/revisions.ts).
import { REVISIONS_PER_MS } from '@halley/model'

/**
 * Added to the new revisions. It equals half a year of the clock, or 16 times the margin that the
 * two commands add to their source's revisions.
 */
const MARGIN = 2 ** 40

/** One raise serves the objects that are imported within this time. */
const VALID_MS = 10_000

/**
 * Returns a function that raises the revisions, unless it has done so within VALID_MS. That
 * function rejects if the raise fails.
 */
export function revisionRaiser(
  wall: () => number,
  raise: (above: number) => Promise<unknown>
): () => Promise<void> {
  let last: { readonly at: number; readonly done: Promise<unknown> } | undefined
  return async () => {
    const at = wall()
    if (last === undefined || Math.abs(at - last.at) > VALID_MS) {
      const done = raise(Math.ceil(at * REVISIONS_PER_MS) + MARGIN).catch((error) => {
        last = undefined
        throw error
      })
      last = { at, done }
    }
    await last.done
  }
}
