// The members of a Raft group, and what counts as their majority (Ongaro's Raft dissertation,
// section 4.3).
//
// A member is more than a node: its id also has a random number that is stored with the group's
// log. Raft assumes that a member remembers its votes and entries. A node that has lost its disk
// has lost that number too, so it cannot act as the member it was. It joins again as a new member.
import { memoize } from '@halley/basics'
import { type NodeId, REPLICAS, readNode, Writer } from '@halley/model'
import { type Codec, FLAG, flagged, list, optional, type TypeOf } from '../wire/codec.ts'

/** 16 hexadecimal digits, followed by the id of the node. */
export type MemberId = string

export const NONCE_DIGITS = 16

/** The size of the caches below. A node usually deals with fewer members. */
const REMEMBERED = 4_096

export const nodeOf = memoize(REMEMBERED, (member: MemberId): NodeId => member.slice(NONCE_DIGITS))

const memberWriter = new Writer()

const bytesOf = memoize(REMEMBERED, (member: MemberId) => {
  memberWriter.begin().hex(member.slice(0, NONCE_DIGITS), NONCE_DIGITS)
  memberWriter.text(nodeOf(member))
  return memberWriter.copied()
})

/**
 * Cache of the member id last read with each nonce. The very same string for each message is faster
 * to compare and to look up.
 */
const lastRead = memoize(REMEMBERED, (_nonce: string) => ({ node: '', member: '' }))

/** nonce (8 bytes) · node */
export const MEMBER_ID: Codec<MemberId> = {
  write: (to, member) => to.raw(bytesOf(member)),
  read(from) {
    const nonce = from.actor()
    const node = readNode(from)
    const last = lastRead(nonce)
    if (last.node !== node || last.member === '')
      Object.assign(last, { node, member: nonce + node })
    return last.member
  }
}

const VOTERS = list(MEMBER_ID, REPLICAS)

export const MEMBERS = flagged({
  voters: VOTERS,
  /**
   * During joint consensus: the voters before the change. Each decision then needs a majority of
   * both sets.
   */
  outgoing: optional(VOTERS),
  /**
   * The group was just created or recovered. It serves no requests until it has grown to its size.
   */
  isForming: FLAG
})

export type Members = TypeOf<typeof MEMBERS>

export const NO_MEMBERS: Members = { voters: [] }

export function allVoters({ voters, outgoing }: Members): readonly MemberId[] {
  return outgoing === undefined ? voters : [...new Set([...voters, ...outgoing])]
}

export function isVoter({ voters, outgoing }: Members, member: MemberId): boolean {
  return voters.includes(member) || outgoing?.includes(member) === true
}

/** How many of so many voters may fail while the rest is still a majority. */
export function failuresSurvived(voters: number): number {
  return Math.max(0, (voters - 1) >> 1)
}

/** The highest value that a majority has reached. */
export function reachedByMajority(
  { voters, outgoing }: Members,
  progress: (member: MemberId) => number
): number {
  const reached = median(voters, progress)
  return outgoing === undefined ? reached : Math.min(reached, median(outgoing, progress))
}

export function isMajority(members: Members, agrees: (member: MemberId) => boolean): boolean {
  return reachedByMajority(members, (member) => (agrees(member) ? 1 : 0)) === 1
}

function median(voters: readonly MemberId[], progress: (member: MemberId) => number): number {
  // The usual sizes need no sorting.
  if (voters.length === 1) return progress(voters[0] as MemberId)
  if (voters.length === 3) {
    const a = progress(voters[0] as MemberId)
    const b = progress(voters[1] as MemberId)
    const c = progress(voters[2] as MemberId)
    return Math.max(Math.min(a, b), Math.min(Math.max(a, b), c))
  }
  return voters.map(progress).sort((a, b) => b - a)[voters.length >> 1] ?? Number.NEGATIVE_INFINITY
}
