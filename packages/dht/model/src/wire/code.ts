// Wire encoding of an object's code. Many objects have the same code, so there is a cache: they
// share one string, and its hash is computed only once. The hash is never sent with the source, so
// it cannot be wrong.

import type { Mutable } from '@halley/basics'
import { fromLegacyCode } from '../old-data/code.ts'
import { CODE_FIELDS, type Code } from '../record/code.ts'
import { sha256 } from '../record/key.ts'
import { HANDLER_CHARACTERS, HANDLERS, SIGNATURE_CHARACTERS } from '../settings/limits.ts'
import { HIGHEST_OBJECT_LIMITS } from '../settings/object-limits.ts'
import { hex } from './codecs.ts'
import type { Reader } from './reader.ts'
import type { Writer } from './writer.ts'

const [SIGNATURE, OMITTED, FIELDS] = [1, 2, 4]

/** A SHA-256. */
export const HASH = hex(64)

/**
 * flags (signature, omitted, fields) · the source, or its hash if it is omitted · number of
 * handlers · their names · signature · fields
 */
export function writeCode(to: Writer, code: Code): void {
  const { source, hash, handlers, signature, isOmitted } = code
  const hasFields = CODE_FIELDS.hasAny(code)
  to.byte(
    (signature === undefined ? 0 : SIGNATURE) | (isOmitted ? OMITTED : 0) | (hasFields ? FIELDS : 0)
  )
  if (isOmitted) HASH.write(to, hash)
  else to.text(source)
  to.varint(handlers.length)
  for (const name of handlers) to.text(name)
  if (signature !== undefined) to.text(signature)
  if (hasFields) CODE_FIELDS.write(to, code)
}

/** @param mayOmit whether the caller can put an omitted source back */
export function readCode(from: Reader, mayOmit = false): Code {
  const flags = from.flags('the code', SIGNATURE | FIELDS | (mayOmit ? OMITTED : 0))
  const code: Mutable<Code> = {
    ...(flags & OMITTED
      ? { source: '', hash: HASH.read(from, 'the hash'), isOmitted: true }
      : sourceOf(from.view('the source', HIGHEST_OBJECT_LIMITS.codeBytes))),
    handlers: from.list('handlers', HANDLERS, readHandler)
  }
  if (flags & SIGNATURE) code.signature = readSignature(from)
  if (flags & FIELDS) CODE_FIELDS.read(from, code)
  return fromLegacyCode(code)
}

function readHandler(from: Reader): string {
  return from.text('a handler', HANDLER_CHARACTERS)
}

export function readSignature(from: Reader): string {
  return from.text('the signature', SIGNATURE_CHARACTERS)
}

interface CachedCode {
  readonly bytes: Uint8Array
  readonly source: string
  readonly hash: string
}

/** The size of the cache. If all sources have CACHED_BYTES, it takes 25 MB. */
const SLOTS = 32
const CACHED_BYTES = 256 * 1024
const slots: (CachedCode | undefined)[] = Array(SLOTS)

function sourceOf(bytes: Uint8Array): Pick<Code, 'source' | 'hash'> {
  const slot = slotOf(bytes)
  let known = slots[slot]
  if (known === undefined || Buffer.compare(known.bytes, bytes) !== 0) {
    const source = Buffer.from(bytes).toString()
    known = { bytes: new Uint8Array(bytes), source, hash: sha256(source) }
    if (bytes.length <= CACHED_BYTES) slots[slot] = known
  }
  const { source, hash } = known
  return { source, hash }
}

/** The slot of a source depends on its length and on some of its bytes. */
function slotOf(bytes: Uint8Array): number {
  const { length } = bytes
  let hash = length
  const step = Math.max(1, length >> 5)
  for (let at = 0; at < length; at += step) hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0
  return (hash ^ (hash >>> 10)) & (SLOTS - 1)
}
