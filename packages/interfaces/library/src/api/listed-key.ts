// What a listing says about one object. It is apart from keys.ts, which needs a disk, because the
// test network also runs in browsers.

import { defined, type Millis } from '@halley/basics'
import { activeSiblings, type Key, type ObjectRecord } from '@halley/model'

/** An object of which the node has a copy. */
export interface ListedKey {
  /** The key of the object. */
  readonly key: string
  /** How many concurrent versions there are. The fields below describe the latest one. */
  readonly versions: number
  /** For an ordered object: see GetResult. */
  readonly revision?: number
  /** The size of the encoded state, in bytes. */
  readonly stateBytes: number
  /** SHA-256 of the code, in hex. Absent if it has none. */
  readonly codeHash?: string
  /** Milliseconds since 1970. */
  readonly writtenAt: number
}

/** Undefined if the object is deleted or has expired. */
export function listed(key: Key, record: ObjectRecord, now: Millis): ListedKey | undefined {
  const versions = activeSiblings(record, now)
  const latest = versions.at(-1)
  if (latest === undefined) return undefined
  const { state, code, writtenAt } = latest
  const codeHash = code?.hash
  return {
    key,
    versions: versions.length,
    stateBytes: state.length,
    ...defined({ codeHash }),
    writtenAt
  }
}
