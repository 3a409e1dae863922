// The member records of the ring (docs/operate/layout.md), which nodes exchange by gossip.
//
// Each change to a member creates a new record. Of two records for the same member, every node
// keeps the later one: the one with the higher stamp; if the stamps are equal, the one with the
// status `left`; otherwise the greater text. So all nodes converge on the same records, whatever
// the order of gossip.
import type { NodeId } from '../requests/request.ts'

/** A member has left only if it or an operator said so. A member that is down is still `joined`. */
export type MemberStatus = 'joined' | 'left'

export interface Member {
  readonly id: NodeId
  readonly status: MemberStatus
  /**
   * The record's version. The member increments it itself; so does another node at which an
   * operator removes the member.
   */
  readonly stamp: number
  /**
   * The member's share of the keys compared with other members: an integer from 1 to MEMBER_WEIGHT.
   */
  readonly weight: number
  /** The failure domain, such as a rack, a room or a datacenter. */
  readonly zone?: string
  /** The multiaddrs at which it can be reached. */
  readonly addresses: readonly string[]
}

/** What a node stores about the ring. */
export interface Membership {
  readonly partitions: number
  readonly members: readonly Member[]
  /** This node has left the ring, and another member knows that. */
  readonly announced?: true
}

/** Positive if `a` is the later record, negative if `b` is, 0 if they are equal. */
export function compareMembers(a: Member, b: Member): number {
  if (a.stamp !== b.stamp) return a.stamp - b.stamp
  if (a.status !== b.status) return a.status === 'left' ? 1 : -1
  const [left, right] = [memberText(a), memberText(b)]
  return left < right ? -1 : left > right ? 1 : 0
}

/** The record as text. Equal records have the same text. */
export function memberText({ id, status, stamp, weight, zone, addresses }: Member): string {
  return JSON.stringify([id, status, stamp, weight, zone ?? null, addresses])
}
