// Wire encoding of what a get, a put and a delete have after their key (request.ts). The comment
// above each write function lists the fields in order. Optional fields are preceded by a byte of
// flags, with a bit for each. These bytes are full, so new fields are tagged ones.

import type { Mutable } from '@halley/basics'
import type { Message } from '../peers/message.ts'
import { INSTANCE_MODES, type InstanceTerms } from '../record/instance.ts'
import type { Key } from '../record/key.ts'
import type { ObjectRecord } from '../record/record.ts'
import { ownQuorum } from '../record/siblings.ts'
import { EXCHANGE_BYTES } from '../requests/http.ts'
import type {
  CallRequest,
  Conditions,
  DeleteRequest,
  GetRequest,
  PutRequest
} from '../requests/request.ts'
import {
  CONDITION_CONTEXTS,
  LARGE_RECORD_BYTES,
  PAYLOAD_BYTES,
  PLAIN_VALUE_BYTES,
  VECTOR_COUNTER
} from '../settings/limits.ts'
import { HIGHEST_OBJECT_LIMITS } from '../settings/object-limits.ts'
import { HASH, readSignature } from './code.ts'
import { readQuorum, readVector, writeQuorum, writeVector } from './parts.ts'
import { type Reader, WireError } from './reader.ts'
import type { Writer } from './writer.ts'

/**
 * A request, and how it is routed (`via`, see ../peers/message.ts), which is encoded in the flags
 * of a get.
 */
export type RequestWithWay = Pick<Message & { type: 'request' }, 'request' | 'via'>

/**
 * The flags of a get. `seconded` stands for `via: 'checked'`
 * (packages/dht/request-path/src/request/plan.ts). The bit 16 is unused.
 */
const GET = { payload: 1, alone: 2, pin: 4, source: 8, watching: 32, seconded: 64, instance: 128 }

/**
 * flags (payload, alone, pin, source, watching, seconded, instance) · payload · pin (32 bytes) ·
 * instance
 */
export function writeGet(
  to: Writer,
  get: Omit<GetRequest, 'op'>,
  via: RequestWithWay['via']
): void {
  const { payload, alone, pin, source, watching, instance } = get
  to.byte(
    (payload === undefined ? 0 : GET.payload) |
      (alone ? GET.alone : 0) |
      (pin === undefined ? 0 : GET.pin) |
      (source ? GET.source : 0) |
      (watching ? GET.watching : 0) |
      (via === 'checked' ? GET.seconded : 0) |
      (instance === undefined ? 0 : GET.instance)
  )
  if (payload !== undefined) to.bytes(payload)
  if (pin !== undefined) HASH.write(to, pin)
  if (instance !== undefined) writeInstance(to, instance)
}

/** mode (1 byte) · version · hash (32 bytes) */
function writeInstance(to: Writer, { mode, version, hash }: InstanceTerms): void {
  to.byte(INSTANCE_MODES.indexOf(mode))
  to.varint(version)
  HASH.write(to, hash)
}

function readInstance(from: Reader): InstanceTerms {
  const mode = from.oneOf('the mode', INSTANCE_MODES)
  return {
    mode,
    version: from.varint('the version', 1, VECTOR_COUNTER),
    hash: HASH.read(from, 'the hash')
  }
}

export function readGet(from: Reader, get: Mutable<GetRequest>): RequestWithWay {
  const flags = from.byte()
  // The call may carry an HTTP request.
  if (flags & GET.payload)
    get.payload = from.bytes('the payload', flags & GET.instance ? EXCHANGE_BYTES : PAYLOAD_BYTES)
  if (flags & GET.alone) get.alone = true
  if (flags & GET.pin) get.pin = HASH.read(from, 'the pin')
  if (flags & GET.instance) get.instance = readInstance(from)
  if (flags & GET.source) get.source = true
  if (flags & GET.watching) get.watching = true
  const request = asCall(get) ?? get
  return flags & GET.seconded ? { request, via: 'checked' } : { request }
}

/** A call travels as a get with a payload and the terms of an instance. */
function asCall(get: GetRequest): CallRequest | undefined {
  const { key, payload, instance, alone, pin, source, watching } = get
  if (payload === undefined || instance === undefined || (pin ?? source ?? watching) !== undefined)
    return undefined
  if (instance.mode === 'upgrade' || instance.mode === 'remove') return undefined
  return alone
    ? { op: 'call', key, payload, instance, alone }
    : { op: 'call', key, payload, instance }
}

const PUT = {
  code: 1,
  signature: 2,
  value: 4,
  context: 8,
  quorum: 16,
  expiresAt: 32,
  pin: 64,
  update: 128
}

/**
 * flags (code, signature, value, context, quorum, expiresAt, pin, update) · code · signature ·
 * value · context · quorum · expiresAt · pin (32 bytes)
 */
export function writePut(to: Writer, put: PutRequest): void {
  const { code, signature, value, context, quorum, expiresAt, pin, update } = put
  to.byte(
    (code === undefined ? 0 : PUT.code) |
      (signature === undefined ? 0 : PUT.signature) |
      (value === undefined ? 0 : PUT.value) |
      (context === undefined ? 0 : PUT.context) |
      (quorum === undefined ? 0 : PUT.quorum) |
      (expiresAt === undefined ? 0 : PUT.expiresAt) |
      (pin === undefined ? 0 : PUT.pin) |
      (update ? PUT.update : 0)
  )
  if (code !== undefined) to.text(code)
  if (signature !== undefined) to.text(signature)
  if (value !== undefined) to.bytes(value)
  if (context !== undefined) writeVector(to, context)
  if (quorum !== undefined) writeQuorum(to, quorum)
  if (expiresAt !== undefined) to.varint(expiresAt)
  if (pin !== undefined) HASH.write(to, pin)
}

/** Reads the fields into `put`. The caller must then pass the result to `checkedPut`. */
export function readPut(from: Reader, put: Mutable<PutRequest>): PutRequest {
  const flags = from.byte()
  if (flags & PUT.code) put.code = from.utf8('the code', HIGHEST_OBJECT_LIMITS.codeBytes)
  if (flags & PUT.signature) put.signature = readSignature(from)
  if (flags & PUT.value) put.value = from.bytes('the value', LARGE_RECORD_BYTES)
  if (flags & PUT.context) put.context = readVector(from)
  if (flags & PUT.quorum) put.quorum = readQuorum(from)
  if (flags & PUT.expiresAt) put.expiresAt = from.varint('expiresAt')
  if (flags & PUT.pin) put.pin = HASH.read(from, 'the pin')
  if (flags & PUT.update) put.update = true
  return put
}

/**
 * Refuses a value that is too large, and modes that contradict each other. `over` is the mode: a
 * set, a deploy or its dry run. `restored` has the versions of an import. A put with either always
 * has `conditions`, so empty ones are supplied.
 */
export function checkedPut(put: PutRequest): PutRequest {
  const { key, code, value, conditions = {}, restored, over, keeps, ownerProof } = put
  if (restored !== undefined)
    return { ...restoreRequest(key, restored, conditions), ...(ownerProof && { ownerProof }) }
  const allowed = code === undefined ? PLAIN_VALUE_BYTES : HIGHEST_OBJECT_LIMITS.stateBytes
  if (value !== undefined && value.length > allowed)
    throw new WireError(`the value is ${value.length}; at most ${allowed} bytes are allowed`)
  if (keeps !== undefined && over !== 'set') throw new WireError('only a set can keep the lifetime')
  return over === undefined ? put : { ...put, conditions }
}

/** The request that replaces an object by versions from an export. */
export function restoreRequest(
  key: Key,
  restored: ObjectRecord,
  conditions: Conditions = {}
): PutRequest & { readonly conditions: Conditions } {
  const quorum = ownQuorum(restored)
  return { op: 'put', key, restored, conditions, ...(quorum === undefined ? {} : { quorum }) }
}

const DELETE = { payload: 1, context: 2, pin: 4 }

/** flags (payload, context, pin) · payload · context · pin (32 bytes) */
export function writeDelete(to: Writer, { payload, context, pin }: DeleteRequest): void {
  to.byte(
    (payload === undefined ? 0 : DELETE.payload) |
      (context === undefined ? 0 : DELETE.context) |
      (pin === undefined ? 0 : DELETE.pin)
  )
  if (payload !== undefined) to.bytes(payload)
  if (context !== undefined) writeVector(to, context)
  if (pin !== undefined) HASH.write(to, pin)
}

export function readDelete(from: Reader, request: Mutable<DeleteRequest>): DeleteRequest {
  const flags = from.flags('the delete', DELETE.payload | DELETE.context | DELETE.pin)
  if (flags & DELETE.payload) request.payload = from.bytes('the payload', PAYLOAD_BYTES)
  if (flags & DELETE.context) request.context = readVector(from)
  if (flags & DELETE.pin) request.pin = HASH.read(from, 'the pin')
  return request
}

const CONDITIONS = { match: 1, noneMatch: 2, matchAny: 4, noneMatchAny: 8 }

/** flags (match, noneMatch, matchAny, noneMatchAny) · list of vectors · list of vectors */
export function writeConditions(to: Writer, { match, noneMatch }: Conditions): void {
  const flagOf = (contexts: Conditions['match'], some: number, any: number): number =>
    contexts === undefined ? 0 : contexts === '*' ? any : some
  to.byte(
    flagOf(match, CONDITIONS.match, CONDITIONS.matchAny) |
      flagOf(noneMatch, CONDITIONS.noneMatch, CONDITIONS.noneMatchAny)
  )
  for (const contexts of [match, noneMatch]) {
    if (contexts === undefined || contexts === '*') continue
    to.varint(contexts.length)
    for (const context of contexts) writeVector(to, context)
  }
}

export function readConditions(from: Reader): Conditions {
  const flags = from.flags('the conditions', 0b1111)
  const conditions: Mutable<Conditions> = {}
  if (flags & CONDITIONS.match)
    conditions.match = from.list('contexts', CONDITION_CONTEXTS, readVector)
  if (flags & CONDITIONS.noneMatch)
    conditions.noneMatch = from.list('contexts', CONDITION_CONTEXTS, readVector)
  if (flags & CONDITIONS.matchAny) conditions.match = '*'
  if (flags & CONDITIONS.noneMatchAny) conditions.noneMatch = '*'
  return conditions
}
