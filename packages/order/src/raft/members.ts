// The members of a Raft group, and what counts as their majority (Ongaro's Raft dissertation, section 4.3).
//
// A member is a seat, not a node: the node's id, and a random number that is stored with the group's log. Raft assumes that a member
// remembers its votes and entries. A node that has lost its disk has lost that number too, so it cannot act as the member it was. It joins
// again under a new seat.
import type { NodeId } from '@halley/model'

/** 16 hexadecimal digits, followed by the id of the node. */
export type Seat = string

export const NONCE_DIGITS = 16

export function nodeOf(seat: Seat): NodeId {
  return seat.slice(NONCE_DIGITS)
}

export interface Members {
  readonly voters: readonly Seat[]
  /** During joint consensus: the voters before the change. Each decision then needs a majority of both sets. */
  readonly outgoing?: readonly Seat[]
  /** The group was just founded or recovered. It serves no requests until it has grown to its size. */
  readonly isForming?: true
}

export const NO_MEMBERS: Members = { voters: [] }

export function allVoters({ voters, outgoing }: Members): readonly Seat[] {
  return outgoing === undefined ? voters : [...new Set([...voters, ...outgoing])]
}

export function isVoter({ voters, outgoing }: Members, seat: Seat): boolean {
  return voters.includes(seat) || outgoing?.includes(seat) === true
}

/** How many of so many voters may fail while the rest is still a majority. */
export function failuresSurvived(voters: number): number {
  return Math.max(0, (voters - 1) >> 1)
}

/** The highest value that a majority has reached. */
export function reachedByMajority({ voters, outgoing }: Members, progress: (seat: Seat) => number): number {
  const reached = median(voters, progress)
  return outgoing === undefined ? reached : Math.min(reached, median(outgoing, progress))
}

export function isMajority(members: Members, agrees: (seat: Seat) => boolean): boolean {
  return reachedByMajority(members, (seat) => (agrees(seat) ? 1 : 0)) === 1
}

function median(seats: readonly Seat[], progress: (seat: Seat) => number): number {
  return seats.map(progress).sort((a, b) => b - a)[seats.length >> 1] ?? Number.NEGATIVE_INFINITY
}
