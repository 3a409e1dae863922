// Decides which object a key belongs to, if several were created under it without knowing of each
// other. Such objects are rivals, and each has its own incarnation id (`born`). In a vote, the
// "senior" is the one that the voter held first, and the "junior" the one that arrived later.
//
// On an open network, a replica that holds an object with code, and then receives another
// incarnation, votes for the one that it held. Of two incarnations, the one with fewer votes is
// outranked. No clock is involved, and a home that brings a rival along is outvoted by the other
// homes. Votes for a predecessor (predecessors.ts) do not count against the object that its owner
// has created in its place.
//
// Like a receipt (receipts.ts), a vote is an entry of the version vector under an actor that writes
// no versions. So it is stored, repaired and handed over with the record.
//
//   actor = PREFIX · hash of both incarnations (8 digits) · hash of the voter (4 digits)
//
// Only the holders of an object know its incarnation, so nobody else can forge a vote against it.
import { sha256 } from './key.ts'
import { type Predecessors, predecessorsOf } from './predecessors.ts'
import { type Actor, type VersionVector, withDot } from './version.ts'

const PREFIX = 'fffe'
const VOTER_DIGITS = 4

interface Version {
  readonly born: string
  readonly predecessors?: Predecessors
  readonly code?: unknown
  readonly expiresAt?: number
}

/** The parts of a record that this file reads. */
interface Contest {
  readonly context: VersionVector
  readonly siblings: readonly Version[]
}

/** The votes for one incarnation and against another. */
interface Tally {
  readonly junior: string
  readonly votes: readonly Actor[]
  readonly isWon: boolean
}

const NOBODY: ReadonlySet<string> = new Set()

/**
 * Cache of the tallies. Counting takes a hash for each pair of incarnations, and a request needs
 * the result several times.
 */
const counted = new WeakMap<Contest, readonly Tally[]>()

export function hasSeveralIncarnations({ siblings }: Contest): boolean {
  return siblings.length > 1 && siblings.some(({ born }) => born !== siblings[0]?.born)
}

function incarnationsOf(versions: readonly Version[]): Set<string> {
  return new Set(versions.map(({ born }) => born))
}

/** The start of the actor of each vote for `senior` and against `junior`. */
function ballot(senior: string, junior: string): string {
  return PREFIX + sha256(`${senior} before ${junior}`).slice(0, 8)
}

function talliesOf(record: Contest): readonly Tally[] {
  if (!hasSeveralIncarnations(record)) return []
  const tallies = counted.get(record) ?? count(record)
  counted.set(record, tallies)
  return tallies
}

function count({ context, siblings }: Contest): Tally[] {
  const cast = Object.keys(context).filter((actor) => actor.startsWith(PREFIX))
  if (cast.length === 0) return []
  const byBallot = Map.groupBy(cast, (actor) => actor.slice(0, -VOTER_DIGITS))
  const all = [...incarnationsOf(siblings)]
  const votesFor = (senior: string, junior: string): Actor[] | undefined => {
    const isFollowed = siblings.some(
      (one) => one.born === junior && predecessorsOf(one).includes(senior)
    )
    return isFollowed ? undefined : byBallot.get(ballot(senior, junior))
  }
  return all.flatMap((senior) =>
    all.flatMap((junior) => {
      const votes = votesFor(senior, junior)
      if (votes === undefined) return []
      return { junior, votes, isWon: votes.length > (votesFor(junior, senior)?.length ?? 0) }
    })
  )
}

/**
 * The incarnations that have lost against another one in the record. The winner may be deleted or
 * expired.
 */
export function outrankedIn(record: Contest): ReadonlySet<string> {
  if (!hasSeveralIncarnations(record)) return NOBODY
  const losers = new Set(talliesOf(record).flatMap(({ junior, isWon }) => (isWon ? junior : [])))
  // Three incarnations may beat each other in a circle.
  return record.siblings.every(({ born }) => losers.has(born)) ? NOBODY : losers
}

/**
 * The record without its outranked versions. It is only for reading: merged into a copy, it would
 * remove them.
 */
export function withoutOutranked<Record extends Contest>(record: Record): Record {
  const outranked = outrankedIn(record)
  if (outranked.size === 0) return record
  return { ...record, siblings: record.siblings.filter(({ born }) => !outranked.has(born)) }
}

/** The entries of the vector that are votes between the record's incarnations. */
export function votesIn(record: Contest): Actor[] {
  return talliesOf(record).flatMap(({ votes }) => votes)
}

/** The incarnations that have no majority of `n` homes against them. */
function undefeated(record: Contest, n: number): Set<string> {
  const left = incarnationsOf(record.siblings)
  for (const { junior, votes } of talliesOf(record)) if (votes.length > n / 2) left.delete(junior)
  return left
}

/** Whether further votes of the key's `n` homes could change which object it belongs to. */
export function isContested(record: Contest, n: number): boolean {
  if (!hasSeveralIncarnations(record)) return false
  return record.siblings.some(({ code }) => code !== undefined) && undefeated(record, n).size > 1
}

/**
 * The merged record, with the votes of a replica whose copy was `held`. A majority of the `n` homes
 * is final, so that a rival's holders cannot overturn it by becoming homes later.
 */
export function withVotes<Record extends Contest>(
  merged: Record,
  held: Contest,
  { voter, n, now }: { readonly voter: string; readonly n: number; readonly now: number }
): Record {
  if (!hasSeveralIncarnations(merged)) return merged
  const active = withoutOutranked(held).siblings.filter(
    ({ code, expiresAt = Number.POSITIVE_INFINITY }) => code !== undefined && expiresAt > now
  )
  const seniors = incarnationsOf(active)
  // The replica does not vote if an object that it held is gone or has lost. The new incarnation
  // may be its rightful successor.
  if (!seniors.isSubsetOf(undefeated(merged, n))) return merged
  let { context } = merged
  for (const junior of incarnationsOf(merged.siblings).difference(incarnationsOf(held.siblings)))
    for (const senior of seniors) {
      const actor = ballot(senior, junior) + sha256(voter).slice(0, VOTER_DIGITS)
      if (context[actor] === undefined) context = withDot(context, { actor, counter: 1 })
    }
  return context === merged.context ? merged : { ...merged, context }
}
