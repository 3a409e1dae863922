// Checks that the history of an ordered object is linearizable. Every change raises the object's
// count by one, and every answer shows the count. So the answers name the only possible order, and
// no search is needed.
import type { Violation } from '../check.ts'

/** One answer. A request that was sent several times may have several. */
export interface Seen {
  readonly key: string
  /** The request's id. */
  readonly id: string
  readonly node: string
  /** `refused`: a conditional put found that the object had reached `count` already. */
  readonly did: 'changed' | 'read' | 'refused'
  readonly count: number
  readonly revision?: number | undefined
  /** For a read of a list: the ids of all its changes. */
  readonly ids?: readonly string[] | undefined
  /** When the request was first sent, and when this answer came. */
  readonly startedAt: number
  readonly endedAt: number
}

/** @param history has an answer to every change that was sent, and ends with a read of each key */
export function checkOrder(history: readonly Seen[]): Violation[] {
  return [...new Set(history.map(({ key }) => key))].flatMap((key) => {
    const answers = history.filter((seen) => seen.key === key)
    return Object.entries(CHECKS).flatMap(([check, find]) =>
      [...find(answers)].map((message) => ({ check, key, message }))
    )
  })
}

type Check = (answers: readonly Seen[]) => Iterable<string>

/**
 * Each check yields a message for each violation:
 *
 * - same answer: all attempts of one request get the same answer
 * - one winner: no two requests change the object to the same count
 * - nothing else: every change, and every entry of a list, comes from a client's request
 * - real time: the order of the counts agrees with the order of requests that did not overlap
 * - growing revisions: a higher count has a higher revision
 */
const CHECKS: Readonly<Record<string, Check>> = {
  *'same answer'(answers) {
    const first = new Map<string, Seen>()
    for (const seen of answers.filter(({ did }) => did !== 'read')) {
      const other = first.get(seen.id) ?? seen
      first.set(seen.id, other)
      if (other.did !== seen.did || other.count !== seen.count || other.revision !== seen.revision)
        yield `${show(other)}, but ${show(seen)}`
    }
  },

  *'one winner'(answers) {
    const changes = changesOf(answers)
    for (const seen of answers) {
      const winner = changes.get(seen.count)
      if (seen.did === 'changed' && winner?.id !== seen.id)
        yield `${show(winner)}, and ${show(seen)}`
    }
  },

  *'nothing else'(answers) {
    const changes = changesOf(answers)
    const last = answers.reduce((max, { count }) => Math.max(max, count), 0)
    for (let count = 1; count <= last; count++)
      if (!changes.has(count)) yield `no client was told that it made change ${count}`
    for (const seen of answers) {
      const at = seen.ids?.findIndex((id, at) => changes.get(at + 1)?.id !== id) ?? -1
      if (at >= 0) yield `${show(seen)} with ${seen.ids?.[at]}, but ${show(changes.get(at + 1))}`
    }
  },

  *'real time'(answers) {
    // The position in the order: by count, and a change before the reads that show its count.
    const rank = ({ count, did }: Seen): number => 2 * count + Number(did !== 'changed')
    const ranked = answers.toSorted((a, b) => rank(a) - rank(b) || a.endedAt - b.endedAt)
    // Of all answers that come earlier in the order, the one whose request began last.
    let latest: Seen | undefined
    for (const seen of ranked) {
      if (latest !== undefined && seen.endedAt < latest.startedAt)
        yield `${show(seen)}, and only afterwards ${show(latest)}`
      // A refusal shows only a lower bound of the count.
      if (seen.did !== 'refused' && seen.startedAt > (latest?.startedAt ?? -1)) latest = seen
    }
  },

  *'growing revisions'(answers) {
    const changes = changesOf(answers)
    for (const seen of answers.filter(({ did }) => did !== 'refused')) {
      const before = changes.get(seen.count - 1)
      if (!((seen.revision ?? 0) > (before?.revision ?? 0)))
        yield `${show(before)}, and then ${show(seen)}`
    }
  }
}

/** The answers that report a change, by the count after that change. */
function changesOf(answers: readonly Seen[]): Map<number, Seen> {
  return new Map(answers.filter(({ did }) => did === 'changed').map((seen) => [seen.count, seen]))
}

function show(seen: Seen | undefined): string {
  if (seen === undefined) return 'no change is known'
  const { id, node, did, count, revision, startedAt, endedAt } = seen
  return `${id} ${did} at ${count} (revision ${revision}, through ${node}, ${startedAt.toFixed(0)} to ${endedAt.toFixed(0)} ms)`
}
