// The key layout of the Raft groups' data on disk, and the formats of its small records. The group
// set is all groups of the cluster.
//
//   F                     the group set: its id, and the number of groups
//   A                     reserved: a data folder may have an unused record here
//   E                     a spare copy of F, without which no group can be read
//   P                     this node's pledge to a candidate for creating the groups
//   G group s             this node's id as a member of the group, and the group's epoch, which
//                         rises with each forced recovery
//   G group v             Raft's current term, and the vote in it
//   G group c             the checkpoint (how far the log is applied to the stored state), and the
//                         last entry that was dropped from the log
//   G group l index       an entry of the log
//   G group d key         the state (objects/format.ts)
//
// A group's number is one byte. From group 256 on, the keys begin with H and two bytes.
import { Reader, WireError, Writer } from '@halley/model'
import { LOG_ENTRY } from '../raft/entries.ts'
import { MEMBER_ID } from '../raft/members.ts'
import { CHECKPOINT, POSITION } from '../raft/messages.ts'
import {
  type Codec,
  ID,
  NODE,
  optional,
  orUndefined,
  struct,
  type TypeOf,
  whole
} from '../wire/codec.ts'

export const GROUP_SET_KEY = 'F'
export const SPARE_GROUP_SET_KEY = 'E'
export const PLEDGE_KEY = 'P'

export function groupKeys(group: number) {
  const all =
    group < 256
      ? `G${String.fromCharCode(group)}`
      : `H${String.fromCharCode(group >> 8, group & 255)}`
  return {
    all,
    member: `${all}s`,
    vote: `${all}v`,
    checkpoint: `${all}c`,
    log: `${all}l`,
    state: `${all}d`
  }
}

export type GroupKeys = ReturnType<typeof groupKeys>

/** A stored value cannot be read. */
export class Damaged extends Error {
  /**
   * The damage is this node's, so other members may have the value. Otherwise it was replicated as
   * it is.
   */
  readonly isLocal: boolean

  constructor(message: string, isLocal = false, cause?: unknown) {
    super(message, { cause })
    this.isLocal = isLocal
  }
}

/**
 * Markers that a Raft snapshot carries in place of a value with a wrong checksum. No format can
 * decode them. `SUSPECT`: another member may still have the value. A leader with such damage tries
 * to leave the group. It sends this marker to a follower only if it needs that follower for the
 * majority that lets it leave.
 * `LOST`: no member has the value.
 */
export const SUSPECT = new Uint8Array([0xfe])
export const LOST = new Uint8Array([0xff])

/**
 * Whether other members may have the value intact: its checksum is wrong here (it reads as no
 * bytes), or it is `SUSPECT`.
 */
export function isLocalDamage(bytes: Uint8Array | undefined): boolean {
  return bytes?.length === 0 || (bytes?.length === 1 && bytes[0] === SUSPECT[0])
}

/** The result of `read`, or undefined if it meets a damaged value. */
export function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof Damaged) return undefined
    throw error
  }
}

/** How one kind of value is stored. `decode` throws Damaged. */
export interface Format<T> {
  /** The bytes may share a buffer with others, so whatever keeps them for long has to copy them. */
  encode(value: T): Uint8Array
  decode(bytes: Uint8Array | undefined): T
}

const writer = new Writer()

export interface StoredFormat<T> extends Format<T> {
  /** Undefined if the value is missing or damaged. */
  tryDecode(bytes: Uint8Array | undefined): T | undefined
}

/**
 * The format of a value that is stored by itself. It is still a codec, so that it can also be a
 * part of a message.
 */
export function stored<Declared extends Codec<unknown>>(
  codec: Declared
): Declared & StoredFormat<TypeOf<Declared>> {
  function decode(bytes: Uint8Array | undefined): TypeOf<Declared> {
    try {
      if (bytes === undefined) throw new WireError('it is missing')
      const from = new Reader(bytes)
      const value = codec.read(from, 'the value') as TypeOf<Declared>
      from.end()
      return value
    } catch (error) {
      throw new Damaged(
        `a stored value is damaged: ${(error as Error).message}`,
        isLocalDamage(bytes),
        error
      )
    }
  }
  return {
    ...codec,
    encode(value) {
      codec.write(writer.begin(), value)
      return writer.transient()
    },
    decode,
    tryDecode: (bytes) => bytes && unlessDamaged(() => decode(bytes))
  }
}

export const MAX_GROUPS = 1_024

/** The number of a group. */
export const GROUP = whole(0, MAX_GROUPS - 1)

/**
 * With more groups than this, a node saves work (groups/local-groups.ts): it caches the groups'
 * storage counters, and searches less often for a missing leader.
 */
export const FEW_GROUPS = 64

/**
 * The record of the creation of a cluster's groups. Its id tells them apart from the groups of any
 * other creation.
 */
export const GROUP_SET = stored(struct({ id: ID, groups: whole(1, MAX_GROUPS) }))

export type GroupSet = TypeOf<typeof GROUP_SET>

/**
 * The record of the group set on a disk, or its spare copy if it is damaged. A spare alone counts
 * for nothing: its groups may be gone.
 */
export function storedGroupSet(disk: {
  read(key: string): Uint8Array | undefined
}): Uint8Array | undefined {
  const record = disk.read(GROUP_SET_KEY)
  return isLocalDamage(record) ? (disk.read(SPARE_GROUP_SET_KEY) ?? record) : record
}

/** This node's vote for the node that may create the groups (groups/creation.ts). */
export const PLEDGE = stored(struct({ candidate: NODE, round: whole() }))

export type Pledge = TypeOf<typeof PLEDGE>

/**
 * `member` is absent if this node is no longer in the group. It then keeps the group's data only
 * for a recovery.
 */
export const MEMBER = stored(struct({ epoch: whole(), member: optional(MEMBER_ID) }))

export const VOTE = stored(struct({ term: whole(), votedFor: orUndefined(MEMBER_ID) }))

/**
 * The checkpoint, and the last entry that was dropped from the log (`base`). The log begins after
 * that entry.
 */
export const LOG_START = stored(struct({ checkpoint: CHECKPOINT, base: POSITION }))

export const ENTRY = stored(LOG_ENTRY)
