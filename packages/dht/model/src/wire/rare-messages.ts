// Declares the fields of the messages that are off the path of gets and puts: gossip, anti-entropy,
// leases, watching and the catalog. ../peers/message.ts says what they mean. The frequent messages
// are written by hand (message.ts), which is faster.

import type { Message } from '../peers/message.ts'
import { CONTENT_DIGEST_BYTES } from '../record/digests.ts'
import { bareKey, type Key, parseKey } from '../record/key.ts'
import { isRegion } from '../record/positions.ts'
import type { ObjectRecord } from '../record/record.ts'
import {
  COMPARED_REGIONS,
  FRAME_BYTES,
  GOSSIP_DIGEST_BYTES,
  GOSSIP_MEMBERS,
  KEY_BYTES,
  LISTED_KEYS,
  RECORD_BYTES,
  RECORD_SIBLINGS,
  REPLICAS,
  REQUEST_ID_CHARACTERS,
  SUM_BYTES,
  VALUE_BYTES
} from '../settings/limits.ts'
import { HIGHEST_OBJECT_LIMITS } from '../settings/object-limits.ts'
import { readCapability } from './caller.ts'
import { HASH } from './code.ts'
import {
  BOOLEAN,
  bytes,
  type Codec,
  checked,
  flagged,
  list,
  oneOf,
  optional,
  struct,
  text,
  utf8,
  whole
} from './codecs.ts'
import { MEMBER, PARTITIONS } from './members.ts'
import { DOT, DOTS, KEY, NODE, QUORUM, readCoordinate, VECTOR, writeCoordinate } from './parts.ts'
import { readRecord, writeRecord } from './record.ts'
import { readFailure, writeFailure } from './response.ts'

/** The codec of what a message has after its type and its id. */
type Fields<Type extends Message['type']> = Codec<Omit<Message & { type: Type }, 'type' | 'id'>>

const N = whole(1, REPLICAS)
const REGIONS = list(checked(whole(), isRegion, 'a number is not a region'), COMPARED_REGIONS)
const KEYS = list(KEY, LISTED_KEYS)
const MEMBERS = list(MEMBER, GOSSIP_MEMBERS)
const FAILURE = { write: writeFailure, read: readFailure }
const COORDINATE = { write: writeCoordinate, read: readCoordinate }
const RECORD: Codec<ObjectRecord> = { write: writeRecord, read: (from) => readRecord(from, true) }
const WHOLE_RECORD: Codec<ObjectRecord> = {
  write: writeRecord,
  read: (from) => readRecord(from, false)
}
const CAPABILITY: Codec<string> = {
  write: (to, capability) => to.text(capability),
  read: readCapability
}

const GOSSIP_DIGEST: Codec<Uint8Array> = {
  write: (to, digest) => to.raw(digest),
  read: (from) => from.raw(GOSSIP_DIGEST_BYTES)
}

/**
 * The key of an object of either kind. That of an ordered object has one more byte, which marks its
 * key space.
 */
const ANY_KEY: Codec<Key> = {
  write: KEY.write,
  read(from) {
    const key = from.utf8('the key', KEY_BYTES + 1)
    parseKey(bareKey(key))
    return key
  }
}

/** The sums of the parts of a region, of which there are at most 16. */
const SUMS = checked(
  bytes(16 * SUM_BYTES),
  ({ length }) => length % SUM_BYTES === 0,
  'a sum is cut off'
)

const DIGEST_OR_NONE = checked(
  bytes(CONTENT_DIGEST_BYTES),
  ({ length }) => length === 0 || length === CONTENT_DIGEST_BYTES,
  `a digest has ${CONTENT_DIGEST_BYTES} bytes, or none`
)

/** n · the regions · SUM_BYTES for each */
const COMPARE: Fields<'compare'> = {
  write(to, { n, regions, sums }) {
    N.write(to, n)
    REGIONS.write(to, regions)
    to.raw(sums)
  },
  read(from) {
    const n = N.read(from, 'n')
    const regions = REGIONS.read(from, 'regions')
    return { n, regions, sums: from.raw(SUM_BYTES * regions.length) }
  }
}

/** The size of a copy's `digestOf` (../record/digests.ts). */
const COPY_DIGEST_BYTES = 8

const [MORE, SIZES] = [1, 2]

/** flags · the keys · a digest for each · the size of each */
const LISTING: Fields<'listing'> = {
  write(to, { keys, digests, more, sizes }) {
    to.byte((more ? MORE : 0) | (sizes === undefined ? 0 : SIZES))
    KEYS.write(to, keys)
    to.raw(digests)
    for (const size of sizes ?? []) to.varint(size)
  },
  read(from) {
    const flags = from.flags('the listing', MORE | SIZES)
    const keys = KEYS.read(from, 'keys')
    const listing = {
      keys,
      digests: from.raw(COPY_DIGEST_BYTES * keys.length),
      more: (flags & MORE) !== 0
    }
    return flags & SIZES ? { ...listing, sizes: keys.map(() => from.varint('a size')) } : listing
  }
}

const STEP = oneOf(['shrink', 'purge'])

/** n · step · isAgreed · the keys · a digest for each */
const END: Fields<'end'> = {
  write(to, { n, step, isAgreed, keys, digests }) {
    N.write(to, n)
    STEP.write(to, step)
    BOOLEAN.write(to, isAgreed)
    KEYS.write(to, keys)
    to.raw(digests)
  },
  read(from) {
    const n = N.read(from, 'n')
    const step = STEP.read(from, 'step')
    const isAgreed = BOOLEAN.read(from, 'isAgreed')
    const keys = KEYS.read(from, 'keys')
    return { n, step, isAgreed, keys, digests: from.raw(COPY_DIGEST_BYTES * keys.length) }
  }
}

/** Room for the longest id of an instance, with each byte escaped in JSON. */
const INQUIRY_BYTES = 8 * KEY_BYTES

export const RARE_MESSAGES = {
  reply: struct({ key: ANY_KEY, capability: CAPABILITY, data: bytes(VALUE_BYTES) }),
  ping: struct({}),
  pong: flagged({ coordinates: optional(COORDINATE), wall: optional(whole()) }) as Fields<'pong'>,
  gossip: struct({ partitions: PARTITIONS, digest: GOSSIP_DIGEST }),
  gossiped: struct({ partitions: PARTITIONS, digest: GOSSIP_DIGEST, members: MEMBERS }),
  members: struct({ partitions: PARTITIONS, members: MEMBERS }),
  compare: COMPARE,
  sums: struct({ parts: list(SUMS, COMPARED_REGIONS) }),
  list: flagged({ n: N, regions: REGIONS, after: optional(KEY) }) as Fields<'list'>,
  listing: LISTING,
  'read-many': struct({ keys: KEYS }),
  records: struct({ records: list(WHOLE_RECORD, LISTED_KEYS) }),
  'import-many': struct({
    quorum: QUORUM,
    copies: list(struct({ key: KEY, record: WHOLE_RECORD }), LISTED_KEYS)
  }),
  imported: struct({
    results: list(flagged({ dot: optional(DOT), failure: optional(FAILURE) }), LISTED_KEYS)
  }),
  'probe-many': struct({ keys: KEYS }),
  'write-many': struct({
    copies: list(flagged({ key: KEY, hint: optional(NODE), record: WHOLE_RECORD }), LISTED_KEYS)
  }) as Fields<'write-many'>,
  flags: struct({ flags: list(BOOLEAN, LISTED_KEYS) }),
  versions: struct({ n: N, key: KEY }),
  known: struct({ home: BOOLEAN, since: whole(), context: VECTOR, dots: DOTS }),
  end: END,
  ended: struct({ agrees: list(BOOLEAN, LISTED_KEYS) }),
  lease: struct({ key: KEY, forMs: whole(1), bytes: whole(0, RECORD_BYTES) }),
  leased: struct({ digest: DIGEST_OR_NONE }),
  lock: struct({ key: KEY }),
  unlock: struct({ key: KEY }),
  traced: struct({ request: text(REQUEST_ID_CHARACTERS) }),
  watch: struct({ key: KEY, forMs: whole(1) }),
  present: flagged({
    key: KEY,
    context: VECTOR,
    versions: whole(0, RECORD_SIBLINGS),
    expiresAt: optional(whole()),
    record: optional(RECORD)
  }) as Fields<'present'>,
  catalog: struct({ revision: whole() }),
  fetch: struct({ hash: HASH }),
  source: flagged({
    hash: HASH,
    source: optional(utf8(HIGHEST_OBJECT_LIMITS.codeBytes))
  }) as Fields<'source'>,
  inquiry: struct({ body: bytes(INQUIRY_BYTES) }),
  report: struct({ body: bytes(FRAME_BYTES) })
} satisfies { [Type in Message['type']]?: Fields<Type> }
