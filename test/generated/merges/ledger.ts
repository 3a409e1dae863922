// Checks that no acknowledged write is missing from both the value and the siblings. It does not
// use the model, so it also holds if the model and the product share a mistake.
import type { History } from './histories.ts'
import { beatOf, type Request, type Seen, type SeenVersion } from './model/terms.ts'
import type { Entry } from './network.ts'

/** @returns the first write that is lost, and the index of the entry that shows it */
export function findLoss(
  history: History,
  trace: readonly Entry[]
): { at: number; text: string } | undefined {
  // The acknowledged writes that a get still has to show once the sides have met.
  let owed = new Set<string>()
  // The writes that the last get showed on each side.
  let views: Set<string>[] = [new Set()]
  const isStrict = history.code?.merge === 'strict'
  let firstEnd = Infinity
  for (const [at, entry] of trace.entries()) {
    if (entry.is === 'split') views = Array.from({ length: entry.sides }, () => views[0]!)
    if (entry.is === 'heal') views = [new Set()]
    if (entry.is === 'request' && !entry.error)
      for (const change of 'changes' in entry.request ? entry.request.changes : [])
        if (change.do === 'lifetime' && change.lifetime && typeof change.lifetime === 'object')
          firstEnd = Math.min(firstEnd, beatOf(change.lifetime.at))
    if (entry.is !== 'seen') continue

    const cause = trace[at - 1]
    const request = cause?.is === 'request' && !cause.error ? cause.request : undefined
    const view = tracesIn(entry.seen)
    // A request removes only what its own side had.
    if (request && mayRemove(request)) owed = owed.difference(views[entry.side]!.difference(view))
    // A sibling may still show what was removed from another, until they merge.
    if (request && entry.seen.isConflict)
      owed = owed.difference(new Set(removalsOf(request)).intersection(view))
    if (request) owed = owed.union(new Set(writesOf(request)))
    views[entry.side] = view

    // A strict onMerge chooses the earliest end, also one that has passed.
    if (isStrict && firstEnd < entry.beat) owed = owed.intersection(view)
    const [lost] = views.length === 1 ? owed.difference(view) : []
    if (lost) return { at, text: `the acknowledged write "${lost}" is lost` }
    const ending = entry.seen.versions.filter(({ lastBeat }) => lastBeat <= entry.beat)
    owed = owed.difference(new Set(ending.flatMap(tracesOf)))
  }
  return undefined
}

function mayRemove(request: Request): boolean {
  if (request.do !== 'update' && request.do !== 'ask') return request.do !== 'deploy'
  return request.changes.some((change) => change.do === 'untag' || change.do === 'drop')
}

function removalsOf(request: Request): string[] {
  const removed = { untag: 'tag', drop: 'stock' }
  return ('changes' in request ? request.changes : []).flatMap((change) =>
    change.do === 'untag' || change.do === 'drop' ? `${removed[change.do]} ${change.key}` : []
  )
}

/** The writes that can be recognized later. Sums and assignments are left to the model. */
function writesOf(request: Request): string[] {
  if (request.do === 'put') return [request.value]
  if (!('changes' in request)) return []
  return request.changes.flatMap((change) => {
    if (change.do === 'note') return change.text
    return change.do === 'tag' || change.do === 'stock' ? `${change.do} ${change.key}` : []
  })
}

const tracesIn = ({ versions }: Seen) => new Set(versions.flatMap(tracesOf))

function tracesOf({ value }: SeenVersion): string[] {
  if (typeof value === 'string') return [value]
  const { tags = [], items = [] } = value as { tags?: string[]; items?: [string, number][] }
  return [
    ...value.notes,
    ...tags.map((key) => `tag ${key}`),
    ...items.map(([key]) => `stock ${key}`)
  ]
}
