// The code of an object, as its versions store it (record.ts).

import {
  HANDLER_CHARACTERS,
  HANDLERS,
  PLAIN_VALUE_BYTES,
  REMOVED_FIELDS,
  USER_BYTES
} from '../settings/limits.ts'
import { BOOLEAN, bytes, list, optional, PRESENCE, struct, text, utf8 } from '../wire/codecs.ts'
import { type Extensible, TaggedFields } from '../wire/fields.ts'

/** The handlers of an object, as its author wrote them. */
export interface Code extends Extensible {
  readonly source: string
  /**
   * The SHA-256 of the source's UTF-8 bytes, in hex. With it, a client can require exactly this
   * code (`pin`).
   */
  readonly hash: string
  /**
   * The names of the handlers that the source defines. With them, no sandbox is needed to find out
   * that an event has no handler.
   */
  readonly handlers: readonly string[]
  /** The signature of an operator who vouches for the code. */
  readonly signature?: string
  /**
   * The source is left out, and empty here. That happens only on the disk and in messages
   * (sources.ts).
   */
  readonly isOmitted?: true
  /** An operator has deployed the code in a private cluster (dht/objects/src/budgets/trust.ts). */
  readonly isDeployed?: true
  /**
   * For the code of a class: the fields that only the object's earlier code had
   * (dht/objects/src/classes/upgrade-plan.ts).
   */
  readonly removed?: RemovedFields
  /**
   * The user who has deployed the code, if that has an onUpgrade. Concurrent versions are upgraded
   * in the name of this user.
   */
  readonly deployer?: string
  /** The claims of that user's login, unless they take more than DEPLOYER_CLAIMS_BYTES. */
  readonly deployerClaims?: Uint8Array
}

/** Keeps the tagged fields of a code below 4,096 bytes. */
export const DEPLOYER_CLAIMS_BYTES = 2_048

export interface RemovedFields {
  /** The oldest first. */
  readonly fields: readonly RemovedField[]
  /**
   * Further names, which stored code may have only in a Bloom filter
   * (../old-data/removed-filter.ts).
   */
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
  // Stored code may have the tags 4 and 5, which mean nothing now.
  deployerClaims: { tag: 6, codec: bytes(DEPLOYER_CLAIMS_BYTES) }
})
