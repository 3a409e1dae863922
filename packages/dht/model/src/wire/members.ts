// Wire encoding of the ring's members, for gossip messages and for the membership that a node
// stores.

import type { Member, Membership } from '../peers/member.ts'
import {
  MEMBER_ADDRESS_CHARACTERS,
  MEMBER_ADDRESSES,
  MEMBER_STAMP,
  MEMBER_WEIGHT,
  MEMBER_ZONE_CHARACTERS,
  MEMBERS,
  NODE_ID_CHARACTERS,
  RING_PARTITIONS
} from '../settings/limits.ts'
import {
  type Codec,
  checked,
  FLAG,
  flagged,
  list,
  mapped,
  merged,
  oneOf,
  optional,
  struct,
  text,
  whole
} from './codecs.ts'

export const PARTITIONS = checked(
  whole(1, RING_PARTITIONS),
  (partitions) => Number.isInteger(Math.log2(partitions)),
  'the number of partitions is not a power of two'
)

const MEMBER_FIELDS = merged(
  struct({ status: oneOf(['joined', 'left']) }),
  flagged({
    id: printable(NODE_ID_CHARACTERS),
    stamp: whole(1, MEMBER_STAMP),
    weight: whole(1, MEMBER_WEIGHT),
    addresses: list(printable(MEMBER_ADDRESS_CHARACTERS), MEMBER_ADDRESSES),
    zone: optional(printable(MEMBER_ZONE_CHARACTERS))
  })
) as Codec<Member>

/** Puts the id first, because operators see the fields in this order. */
export const MEMBER = mapped(
  MEMBER_FIELDS,
  (member: Member) => member,
  ({ id, ...rest }) => ({ id, ...rest })
)

export const MEMBERSHIP = flagged({
  partitions: PARTITIONS,
  members: list(MEMBER, MEMBERS),
  announced: FLAG
}) as Codec<Membership>

// Ids, zones and addresses consist of printable ASCII. So each character is one byte, and the
// limits are limits of bytes.
function printable(max: number): Codec<string> {
  return checked(
    text(max),
    (found) => /^[!-~]+$/.test(found),
    'an id, a zone or an address has other characters than printable ASCII, or none'
  )
}
