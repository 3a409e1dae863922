// A node's own entry in the ring's membership list, and how it changes. Joining and leaving are
// explicit, and a restart is neither. At a start:
//
//   the disk is empty    it joins
//   it has joined        it is still a member
//   it is leaving        it continues leaving
//   it has left          it joins again only if an operator says so
//
// A node counts as leaving until another member knows that it has left. Until then the others rely
// on it.
import type { Failure, Member, Membership, NodeId } from '@halley/model'

export type RingStatus = 'new' | 'joined' | 'leaving' | 'left'

/** The node's status in the ring, according to its disk. */
export function ringStatusOf(membership: Membership | undefined, self: NodeId): RingStatus {
  const status = membership?.members.find(({ id }) => id === self)?.status ?? 'new'
  return status === 'left' && membership?.announced !== true ? 'leaving' : status
}

/** What a node announces about itself. */
export type Profile = Pick<Member, 'weight' | 'zone' | 'addresses'>

/**
 * The node's own record after a start: the known one if it is still right, otherwise a newer one.
 */
export function ownRecord(
  self: NodeId,
  known: Member | undefined,
  profile: Profile,
  rejoin: boolean
): Member {
  const joined = { id: self, status: 'joined' as const, ...profile }
  if (known === undefined) return { ...joined, stamp: 1 }
  if (known.status === 'left') return rejoin ? { ...joined, stamp: known.stamp + 1 } : known
  return isSameProfile(known, profile) ? known : { ...joined, stamp: known.stamp + 1 }
}

/** The record of a member that has left. It carries only that status. */
export function leftRecord({ id, stamp, weight }: Member): Member {
  return { id, status: 'left', stamp: stamp + 1, weight, addresses: [] }
}

/**
 * The node has received a record of itself that is newer than its own, perhaps because its disk was
 * restored from a backup. Returns a still newer record that restates its profile. Undefined if an
 * operator has removed the node: a removal stands.
 */
export function correctedRecord(own: Member, received: Member): Member | undefined {
  return received.status === 'left' ? undefined : { ...own, stamp: received.stamp + 1 }
}

/** The failure to answer with if `member` cannot leave. */
export function refusalToLeave(
  member: NodeId,
  known: Member | undefined,
  joined: readonly Member[]
): Failure | undefined {
  if (known === undefined)
    return {
      code: 'MEMBER_UNKNOWN',
      message: `${member} is not a member of the ring, as far as this node knows`
    }
  if (known.status === 'left')
    return { code: 'MEMBER_UNKNOWN', message: `${member} has left the ring already` }
  if (joined.length > 1) return undefined
  return {
    code: 'LAST_MEMBER',
    message: `${member} is the only member of the ring: no other node could take over its objects`
  }
}

function isSameProfile(a: Profile, b: Profile): boolean {
  return (
    a.weight === b.weight && a.zone === b.zone && a.addresses.join(' ') === b.addresses.join(' ')
  )
}
