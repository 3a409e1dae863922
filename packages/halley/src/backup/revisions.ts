// Raises the revisions of all Raft groups before a program imports an ordered object. Applications use revisions as fencing tokens, so after
// an import they have to exceed all that the source cluster has handed out. A single object does not say where it comes from. So the new
// revisions are derived from the wall clock, high enough for any source. `halley import` and `halley restore` do know their source, and
// decide for themselves (exports/src/export/revisions.ts).
import { REVISIONS_PER_MS } from '@halley/model'

export interface RaiseParts {
  readonly wall: () => number
  /** Whether all nodes keep raised revisions. As a leader, an older one would go back to the low ones. */
  readonly mayRaise: () => boolean
}

/** Half a year of the clock, or 16 of the margins that the commands add to the revisions of their sources. */
const MARGIN = 2 ** 40

/** One raise serves the objects that are imported within this time. */
const VALID_MS = 10_000

const NOT_RAISED =
  'revisions may be lower than at the source, because some nodes run a version before 0.3.0. Update all nodes, and import again'

/** Returns a function that raises them if that is due. It resolves to the reason if they cannot be raised. */
export function revisionRaiser(
  { wall, mayRaise }: RaiseParts,
  raise: (above: number) => Promise<unknown>
): () => Promise<string | undefined> {
  let last: { readonly at: number; readonly done: Promise<unknown> } | undefined
  return async () => {
    if (!mayRaise()) return NOT_RAISED
    const at = wall()
    if (last === undefined || Math.abs(at - last.at) > VALID_MS) {
      const done = raise(Math.ceil(at * REVISIONS_PER_MS) + MARGIN).catch((error) => {
        last = undefined
        throw error
      })
      last = { at, done }
    }
    await last.done
    return undefined
  }
}
