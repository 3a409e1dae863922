// Storage accounting: how much disk space a copy takes, and which account is charged for it. The
// code calls an account an "owner". It is the node through which a version was put, or the owner of
// an owned key. Replica-local state is charged to the account of the latest version. The guests of
// all of a user's owned keys have a separate account, so that they cannot use up that user's
// storage.
//
// An account is written as a short hash (its mark) instead of its name, so that the entries of the
// index (index-entry.ts) stay small.
import { memoize } from '@halley/basics'
import { siblingBytes } from '../record/capacity.ts'
import { bytesOfGuests } from '../record/owned.ts'
import { hashBits } from '../record/positions.ts'
import type { Content, ObjectRecord } from '../record/record.ts'

/** The mark of an owner: an integer below 2^53. */
export type OwnerMark = number

export interface OwnerBytes {
  readonly owner: OwnerMark
  readonly bytes: number
}

/** The mark for versions without an owner. */
export const NO_OWNER: OwnerMark = 0

/**
 * 52 bits of a hash of the name. To get the same mark as another owner, an attacker would have to
 * try about 10^15 names.
 */
export function ownerMark(owner: string | undefined): OwnerMark {
  return owner === undefined ? NO_OWNER : markOf(owner)
}

/**
 * Cached, because a write asks several times for the marks of the old and the new owner, which are
 * usually among a few nodes.
 */
const markOf = memoize(256, (owner: string): OwnerMark => {
  const { high, low } = hashBits(owner)
  return high * 2 ** 20 + (low >>> 12)
})

/**
 * The bytes of merge metadata that a version may have free of charge, as its key and its vector
 * are. That metadata grows even if the state shrinks, and a full node must accept such a write. An
 * honest node's history takes up to 2 KiB, and the other fields usually under 100 bytes. A stranger
 * may write more, and is charged for the rest.
 */
const FREE_METADATA_BYTES = 3_072

export function hasMergeMetadata({
  history,
  lineage,
  predecessors,
  upgradeFailure
}: Content): boolean {
  return (history ?? lineage ?? predecessors ?? upgradeFailure) !== undefined
}

function chargedBytes(version: Content): number {
  const bytes = siblingBytes(version)
  if (version.code === undefined || !hasMergeMetadata(version)) return bytes
  const { history, createdAt, lineage, predecessors, upgradeFailure, requests, ...content } =
    version
  const { deployer, deployerClaims, unknownFields, ...code } = version.code
  return Math.max(siblingBytes({ ...content, code }), bytes - FREE_METADATA_BYTES)
}

/** The disk space that a copy takes, for each owner of its versions. */
export function bytesByOwner(
  { siblings }: Pick<ObjectRecord, 'siblings'>,
  local: Uint8Array | null
): readonly OwnerBytes[] {
  const [only] = siblings
  if (only !== undefined && siblings.length === 1) {
    const guests = bytesOfGuests(only)
    const own = {
      owner: ownerMark(only.owner),
      bytes: chargedBytes(only) + (local?.length ?? 0) - guests
    }
    return guests === 0
      ? [own]
      : [own, { owner: ownerMark(`guests of ${only.owner}`), bytes: guests }]
  }
  const held = new Map<OwnerMark, number>()
  const add = (owner: OwnerMark, bytes: number) => held.set(owner, (held.get(owner) ?? 0) + bytes)
  for (const sibling of siblings) add(ownerMark(sibling.owner), chargedBytes(sibling))
  if (local !== null) add(ownerMark(siblings.at(-1)?.owner), local.length)
  return [...held].map(([owner, bytes]) => ({ owner, bytes }))
}
