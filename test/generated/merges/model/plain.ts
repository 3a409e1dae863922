// The model of a plain value, which has no code: a write replaces the writes that it has seen, and
// concurrent writes become siblings. compare.ts calls it.
import type { Request, Seen } from './terms.ts'

export interface Write {
  readonly step: number
  /** Undefined for a deletion. */
  readonly value?: string
  readonly hasContext: boolean
  /** The steps of the writes that it replaces, directly or through others. */
  readonly replaces: ReadonlySet<number>
}

/** The writes that no other has replaced, the latest last. */
export function settleWrites(writes: readonly Write[]): Write[] {
  const kept = [...new Set(writes)].filter(
    ({ step }) => !writes.some(({ replaces }) => replaces.has(step))
  )
  return kept.sort((a, b) => a.step - b.step)
}

/**
 * Applies a request to one side's writes.
 * @param read the writes that the last `save` saw. A put with a context replaces these
 */
export function serveWrite(
  copy: readonly Write[],
  request: Request,
  step: number,
  read: readonly Write[]
) {
  const stepsOf = (writes: readonly Write[]) =>
    new Set(writes.flatMap((one) => [one.step, ...one.replaces]))
  if (request.do === 'delete' && seenOfWrites(copy).versions.length > 0)
    return [{ step, hasContext: false, replaces: stepsOf(copy) }]
  if (request.do !== 'put') return copy
  const { value, hasContext } = request
  return settleWrites([
    ...copy,
    { step, value, hasContext, replaces: stepsOf(hasContext ? read : copy) }
  ])
}

export function seenOfWrites(copy: readonly Write[]): Seen {
  const live = copy.filter(({ value }) => value !== undefined)
  // Equal values without a context need no second sibling.
  const distinct = live.filter((one) => {
    return (
      one.hasContext ||
      one === live.findLast(({ value, hasContext }) => value === one.value && !hasContext)
    )
  })
  return {
    versions: distinct.map(({ value }) => ({ value: value!, timers: {}, lastBeat: Infinity })),
    isConflict: live.length > 1 && live.some(({ hasContext }) => hasContext)
  }
}
