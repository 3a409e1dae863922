// The code of an object, as its versions store it (record.ts).

import { HANDLER_CHARACTERS, HANDLERS, PLAIN_VALUE_BYTES, REMOVED_FIELDS, USER_BYTES } from '../limits.ts'
import type { Millis } from '../time.ts'
import {
  BOOLEAN,
  bytes,
  flagged,
  hex,
  list,
  optional,
  PRESENCE,
  struct,
  text,
  utf8,
  whole
} from '../wire/codecs.ts'
import { type Extensible, TaggedFields } from '../wire/fields.ts'
import { DOT } from './dot-set.ts'
import type { Dot } from './version.ts'

/** The handlers of an object, as its author wrote them. */
export interface Code extends Extensible {
  readonly source: string
  /** The SHA-256 of the source's UTF-8 bytes, in hex. With it, a client can require exactly this code (`pin`). */
  readonly hash: string
  /** The names of the handlers that the source defines. With them, no sandbox is needed to find out that an event has no handler. */
  readonly handlers: readonly string[]
  /** The signature of an operator who vouches for the code. */
  readonly signature?: string
  /** The source is left out, and empty here. Only on the disk and in messages (sources.ts). */
  readonly isOmitted?: true
  /** An operator has deployed the code in a private cluster (dht/objects/src/budgets/trust.ts). */
  readonly isDeployed?: true
  /** For the code of a class: the fields that only the object's earlier code had (dht/objects/src/events/upgrade-plan.ts). */
  readonly removed?: RemovedFields
  /** The user who has deployed the code, if that has an onUpgrade. Concurrent versions are upgraded in the name of this user. */
  readonly deployer?: string
  /** What else that onUpgrade has seen, so that it can see the same when it upgrades a concurrent version. */
  readonly upgradeInputs?: UpgradeInputs
  /** Those of this code and of the code before it, the oldest first. */
  readonly conversions?: readonly Conversion[]
}

export interface UpgradeInputs {
  readonly time: Millis
  readonly seed: string
  /** The claims of the deployer's login, unless they take more than UPGRADE_CLAIMS_BYTES. */
  readonly claims?: Uint8Array | undefined
  /** The last change of the state that it has upgraded. Absent if its time and seed must not be repeated. */
  readonly from?: Dot | undefined
}

/** A part of the state that an onUpgrade has moved, or given another type (dht/objects/src/events/conversions.ts). */
export interface Conversion {
  readonly part: string
  /** The start of the hash of that onUpgrade's code. */
  readonly by: string
  /** A checksum of the values that the part had. It is short, so that it reveals little of them. */
  readonly was: string
}

// These limits keep the tagged fields of a code below 4,096 bytes.
export const UPGRADE_CLAIMS_BYTES = 2_048
export const UPGRADE_SEED_DIGITS = 32
export const CONVERSION_LIMITS = {
  ofDeploy: 4,
  ofObject: 12,
  partBytes: 64,
  hashDigits: 8,
  checksumDigits: 6
} as const

const UPGRADE_INPUTS = flagged({
  time: whole(),
  seed: hex(UPGRADE_SEED_DIGITS),
  claims: optional(bytes(UPGRADE_CLAIMS_BYTES)),
  from: optional(DOT)
})

const CONVERSION = struct({
  part: utf8(CONVERSION_LIMITS.partBytes),
  by: hex(CONVERSION_LIMITS.hashDigits),
  was: hex(CONVERSION_LIMITS.checksumDigits)
})

export interface RemovedFields {
  /** The oldest first. */
  readonly fields: readonly RemovedField[]
  /** Further names, which stored code may have only in a Bloom filter (../old-data/removed-filter.ts). */
  readonly filter?: string | undefined
}

export interface RemovedField {
  readonly name: string
  /** Whether the field had a value when it left the class. Otherwise a method had used it up. */
  readonly hadValue: boolean
}

const REMOVED = struct({
  fields: list(struct({ name: text(PLAIN_VALUE_BYTES), hadValue: BOOLEAN }), REMOVED_FIELDS),
  filter: optional(text(HANDLERS * HANDLER_CHARACTERS))
})

export const CODE_FIELDS = new TaggedFields<Code>({
  isDeployed: { tag: 1, codec: PRESENCE },
  removed: { tag: 2, codec: REMOVED },
  deployer: { tag: 3, codec: utf8(USER_BYTES) },
  upgradeInputs: { tag: 4, codec: UPGRADE_INPUTS },
  conversions: { tag: 5, codec: list(CONVERSION, CONVERSION_LIMITS.ofObject) }
})
