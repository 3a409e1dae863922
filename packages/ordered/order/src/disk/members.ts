// Finds the members of Raft groups that a disk holds, without opening their logs.
import type { Change, Disk } from './journal.ts'
import { groupKeys, MAX_GROUPS, MEMBER } from './layout.ts'

/** The number of members on a disk. Other members may count on them. */
export function membersOn(disk: Disk): number {
  return withoutMembers(disk).length
}

/**
 * The changes that take all members from a copy of a disk. The node may have voted and acknowledged
 * entries since the copy was made, so it must not act as the member that it was.
 */
export function withoutMembers(disk: Disk): Change[] {
  return memberKeys().flatMap((key): Change[] => {
    const { epoch, member } = MEMBER.tryDecode(disk.read(key)) ?? { epoch: 0 }
    return member === undefined ? [] : [[key, MEMBER.encode({ epoch })]]
  })
}

function memberKeys(): string[] {
  return Array.from({ length: MAX_GROUPS }, (_, index) => groupKeys(index).member)
}
