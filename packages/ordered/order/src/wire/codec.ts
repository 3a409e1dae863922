// The codecs from which the messages and records of groups are declared: the general ones
// (dht/model/src/wire/codecs.ts), and these for values of the model.
import { bareKey, KEY, type ObjectRecord, orderedKey, readRecord, writeRecord } from '@halley/model'
import { type Codec, hex, mapped } from '@halley/model/codecs'

export { KEY, NODE } from '@halley/model'
export * from '@halley/model/codecs'

/** The key of an ordered object. It is written as clients see it, without its internal prefix. */
export const ORDERED_KEY = mapped(KEY, bareKey, orderedKey)

/** Like `hex(16)`, for ids that are read again and again. The reader caches them. */
export const ID: Codec<string> = { ...hex(16), read: (from) => from.actor() }

export const SHA_256 = hex(64)

export const RECORD: Codec<ObjectRecord> = { write: writeRecord, read: (from) => readRecord(from) }
