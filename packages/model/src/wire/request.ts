// Wire encoding of requests and their callers. The comment above each write function lists the fields in order. Optional fields are
// preceded by a byte of flags, with a bit for each.

import { EXCHANGE_BYTES } from '../http.ts'
import { INSTANCE_MODES, type InstanceTerms } from '../instance.ts'
import type { Key } from '../key.ts'
import {
  CAPABILITY_CHARACTERS,
  CLAIMS_BYTES,
  CONDITION_CONTEXTS,
  IDEMPOTENCY_KEY_CHARACTERS,
  LARGE_RECORD_BYTES,
  PAYLOAD_BYTES,
  PLAIN_VALUE_BYTES,
  PROOF_CHARACTERS,
  USER_BYTES,
  VECTOR_COUNTER
} from '../limits.ts'
import { isLoginName, type Login } from '../login.ts'
import type { Message } from '../message.ts'
import type { Mutable } from '../mutable.ts'
import { HIGHEST_OBJECT_LIMITS } from '../object-limits.ts'
import { type ObjectRecord, ownQuorum } from '../record/record.ts'
import type {
  Attempt,
  Caller,
  CallRequest,
  Conditions,
  DeleteRequest,
  GetRequest,
  PutRequest
} from '../request.ts'
import { readSignature } from './code.ts'
import {
  readCoordinate,
  readKey,
  readNode,
  readQuorum,
  readVector,
  writeCoordinate,
  writeQuorum,
  writeVector
} from './parts.ts'
import { Reader, WireError } from './reader.ts'
import { readRecord, writeRecord } from './record.ts'
import { Writer } from './writer.ts'

const OPERATIONS = ['get', 'put', 'delete', 'inspect'] as const

/** A request, and its way (`via`), which is encoded in the flags of a get. */
type RequestWithWay = Pick<Message & { type: 'request' }, 'request' | 'via'>

/** operation (1 byte) · key · the parts of this operation */
export function writeRequest(to: Writer, { request, via }: RequestWithWay): void {
  if ('conditions' in request && request.conditions !== undefined)
    return writeConditional(to, request, request.conditions)
  to.byte(OPERATIONS.indexOf(request.op === 'call' ? 'get' : request.op))
  to.text(request.key)
  switch (request.op) {
    case 'call':
    case 'get':
      return writeGet(to, request, via)
    case 'put':
      return writePut(to, request)
    case 'delete':
      return writeDelete(to, request)
    case 'inspect':
      return
  }
}

export function readRequest(from: Reader): RequestWithWay {
  const op = from.oneOf('the operation', OPERATIONS)
  const key = readKey(from)
  switch (op) {
    case 'get':
      return readGet(from, { op, key })
    case 'put': {
      const put = readPut(from, { op, key })
      return { request: put.pin === CONDITIONAL_PIN ? readConditional(put) : put }
    }
    case 'delete':
      return { request: readDelete(from, { op, key }) }
    case 'inspect':
      return { request: { op, key } }
  }
}

/**
 * A request with conditions is sent as the value of a put, with a pin that no object's code has. An older node, which does not know
 * conditions, therefore answers PIN_MISMATCH and writes nothing. Otherwise it would carry out the request and ignore the conditions. The
 * pin is "if" in ASCII, repeated.
 */
const CONDITIONAL_PIN = '6966'.repeat(16)

const wrappedWriter = new Writer()

/**
 * The operations that a wrapped request can have. `restore` is a put with versions from an export, the next three are of `put.over`, and
 * `keep` is a `set` that keeps the lifetime.
 */
const WRAPPED_OPERATIONS = [...OPERATIONS, 'restore', 'set', 'deploy', 'rehearse', 'keep'] as const

/** The value of that put: operation (1 byte) · conditions · the parts of this operation, or the record to restore */
function writeConditional(to: Writer, request: PutRequest | DeleteRequest, conditions: Conditions): void {
  const { restored, over, keeps } = request.op === 'put' ? request : {}
  const op = restored !== undefined ? 'restore' : keeps !== undefined ? 'keep' : (over ?? request.op)
  wrappedWriter.begin().byte(WRAPPED_OPERATIONS.indexOf(op))
  writeConditions(wrappedWriter, conditions)
  if (restored !== undefined) writeRecord(wrappedWriter, restored)
  else if (request.op === 'put') writePut(wrappedWriter, request)
  else writeDelete(wrappedWriter, request)
  const { key } = request
  writeRequest(to, { request: { op: 'put', key, value: wrappedWriter.copied(), pin: CONDITIONAL_PIN } })
}

const KEEP_LIFETIME = { over: 'set', keeps: 'lifetime' } as const

function readConditional({ key, value = new Uint8Array(0) }: PutRequest): PutRequest | DeleteRequest {
  const from = new Reader(value)
  const op = from.oneOf('the operation', WRAPPED_OPERATIONS)
  if (op === 'get' || op === 'inspect') throw new WireError(`a ${op} has no conditions`)
  const conditions = readConditions(from)
  const request =
    op === 'restore'
      ? restoreRequest(key, readRecord(from))
      : op === 'delete'
        ? readDelete(from, { op, key })
        : readPut(from, {
            op: 'put',
            key,
            ...(op === 'put' ? {} : op === 'keep' ? KEEP_LIFETIME : { over: op })
          })
  from.end()
  return { ...request, conditions }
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

const CONDITIONS = { match: 1, noneMatch: 2, matchAny: 4, noneMatchAny: 8 }

/** flags (match, noneMatch, matchAny, noneMatchAny) · list of vectors · list of vectors */
function writeConditions(to: Writer, { match, noneMatch }: Conditions): void {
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

function readConditions(from: Reader): Conditions {
  const flags = from.flags('the conditions', 0b1111)
  const conditions: Mutable<Conditions> = {}
  if (flags & CONDITIONS.match) conditions.match = from.list('contexts', CONDITION_CONTEXTS, readVector)
  if (flags & CONDITIONS.noneMatch)
    conditions.noneMatch = from.list('contexts', CONDITION_CONTEXTS, readVector)
  if (flags & CONDITIONS.matchAny) conditions.match = '*'
  if (flags & CONDITIONS.noneMatchAny) conditions.noneMatch = '*'
  return conditions
}

/** `seconded` is the way `checked` (packages/node/src/request/plan.ts). The bit 16 is unused. */
const GET = { payload: 1, alone: 2, pin: 4, source: 8, watching: 32, seconded: 64, instance: 128 }

/** flags (payload, alone, pin, source, watching, seconded, instance) · payload · pin (32 bytes) · instance */
function writeGet(to: Writer, get: Omit<GetRequest, 'op'>, via: RequestWithWay['via']): void {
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
  if (pin !== undefined) to.hex(pin, PIN_DIGITS)
  if (instance !== undefined) writeInstance(to, instance)
}

/** mode (1 byte) · version · hash (32 bytes) */
function writeInstance(to: Writer, { mode, version, hash }: InstanceTerms): void {
  to.byte(INSTANCE_MODES.indexOf(mode))
  to.varint(version)
  to.hex(hash, PIN_DIGITS)
}

function readInstance(from: Reader): InstanceTerms {
  const mode = from.oneOf('the mode', INSTANCE_MODES)
  return { mode, version: from.varint('the version', 1, VECTOR_COUNTER), hash: from.hex(PIN_DIGITS / 2) }
}

function readGet(from: Reader, get: Mutable<GetRequest>): RequestWithWay {
  const flags = from.byte()
  // The call may carry an HTTP request.
  if (flags & GET.payload)
    get.payload = from.bytes('the payload', flags & GET.instance ? EXCHANGE_BYTES : PAYLOAD_BYTES)
  if (flags & GET.alone) get.alone = true
  if (flags & GET.pin) get.pin = from.hex(PIN_DIGITS / 2)
  if (flags & GET.instance) get.instance = readInstance(from)
  if (flags & GET.source) get.source = true
  if (flags & GET.watching) get.watching = true
  const request = asCall(get) ?? get
  return flags & GET.seconded ? { request, via: 'checked' } : { request }
}

/** A call travels as a get with a payload and the terms of an instance, so that every release with classes reads it. */
function asCall({
  key,
  payload,
  instance,
  alone,
  pin,
  source,
  watching
}: GetRequest): CallRequest | undefined {
  if (payload === undefined || instance === undefined || (pin ?? source ?? watching) !== undefined)
    return undefined
  if (instance.mode === 'upgrade' || instance.mode === 'remove') return undefined
  return alone ? { op: 'call', key, payload, instance, alone } : { op: 'call', key, payload, instance }
}

const PUT = { code: 1, signature: 2, value: 4, context: 8, quorum: 16, expiresAt: 32, pin: 64, update: 128 }

/**
 * flags (code, signature, value, context, quorum, expiresAt, pin, update) · code · signature · value · context · quorum
 * · expiresAt · pin (32 bytes)
 */
function writePut(to: Writer, put: PutRequest): void {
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
  if (pin !== undefined) to.hex(pin, PIN_DIGITS)
}

function readPut(from: Reader, put: Mutable<PutRequest>): PutRequest {
  const flags = from.byte()
  if (flags & PUT.code) put.code = from.utf8('the code', HIGHEST_OBJECT_LIMITS.codeBytes)
  if (flags & PUT.signature) put.signature = readSignature(from)
  if (flags & PUT.value)
    put.value = from.bytes('the value', flags & PUT.pin ? LARGE_RECORD_BYTES : PLAIN_VALUE_BYTES)
  if (flags & PUT.context) put.context = readVector(from)
  if (flags & PUT.quorum) put.quorum = readQuorum(from)
  if (flags & PUT.expiresAt) put.expiresAt = from.varint('expiresAt')
  if (flags & PUT.pin) put.pin = from.hex(PIN_DIGITS / 2)
  if (flags & PUT.update) put.update = true
  const bytes = put.value?.length ?? 0
  const allowed = put.code === undefined ? PLAIN_VALUE_BYTES : HIGHEST_OBJECT_LIMITS.stateBytes
  // Only a wrapped request may be longer: it has code, a value and conditions.
  if (bytes > allowed && put.pin !== CONDITIONAL_PIN)
    throw new WireError(`the value is ${bytes}; at most ${allowed} bytes are allowed`)
  return put
}

const DELETE = { payload: 1, context: 2 }

/** flags (payload, context) · payload · context */
function writeDelete(to: Writer, { payload, context }: DeleteRequest): void {
  to.byte((payload === undefined ? 0 : DELETE.payload) | (context === undefined ? 0 : DELETE.context))
  if (payload !== undefined) to.bytes(payload)
  if (context !== undefined) writeVector(to, context)
}

function readDelete(from: Reader, request: Mutable<DeleteRequest>): DeleteRequest {
  const flags = from.flags('the delete', DELETE.payload | DELETE.context)
  if (flags & DELETE.payload) request.payload = from.bytes('the payload', PAYLOAD_BYTES)
  if (flags & DELETE.context) request.context = readVector(from)
  return request
}

/** More than any IP address has. A program that embeds a node may give other text. */
const ADDRESS_CHARACTERS = 64

const CALLER = {
  address: 1,
  coordinates: 2,
  object: 4,
  depth: 8,
  capability: 16,
  proof: 32,
  more: 64,
  attempt: 128
}

/**
 * flags (address, coordinates, object, depth, capability, proof, more, attempt) · id · address · coordinates · object · depth · capability
 * · proof · attempt
 *
 * No flag is left for a login, so it follows an empty proof. No earlier version accepts such a proof.
 *
 * @param hasMore whether the message continues after the caller
 */
export function writeCaller(to: Writer, caller: Caller, hasMore: boolean): void {
  const { id, address, coordinates, object, depth, capability, proof, login, attempt } = caller
  to.byte(
    (address === undefined ? 0 : CALLER.address) |
      (coordinates === undefined ? 0 : CALLER.coordinates) |
      (object === undefined ? 0 : CALLER.object) |
      (depth === undefined ? 0 : CALLER.depth) |
      (capability === undefined ? 0 : CALLER.capability) |
      ((login ?? proof) === undefined ? 0 : CALLER.proof) |
      (hasMore ? CALLER.more : 0) |
      (attempt === undefined ? 0 : CALLER.attempt)
  )
  to.text(id)
  if (address !== undefined) to.text(address.slice(0, ADDRESS_CHARACTERS))
  if (coordinates !== undefined) writeCoordinate(to, coordinates)
  if (object !== undefined) to.text(object)
  if (depth !== undefined) to.varint(depth)
  if (capability !== undefined) to.text(capability)
  if (login !== undefined) writeLogin(to, login)
  else if (proof !== undefined) to.text(proof)
  if (attempt !== undefined) writeAttempt(to, attempt)
}

export function readCaller(from: Reader): { readonly caller: Caller; readonly hasMore: boolean } {
  const flags = from.byte()
  const caller: Mutable<Caller> = { id: readNode(from) }
  if (flags & CALLER.address) caller.address = from.text('the address', ADDRESS_CHARACTERS)
  if (flags & CALLER.coordinates) caller.coordinates = readCoordinate(from)
  if (flags & CALLER.object) caller.object = readKey(from)
  if (flags & CALLER.depth) caller.depth = from.varint('depth')
  if (flags & CALLER.capability) caller.capability = readCapability(from)
  const proof = flags & CALLER.proof ? from.text('the proof', PROOF_CHARACTERS) : undefined
  if (proof === '') caller.login = readLogin(from)
  else if (proof !== undefined) caller.proof = proof
  if (flags & CALLER.attempt) caller.attempt = readAttempt(from)
  return { caller, hasMore: (flags & CALLER.more) !== 0 }
}

const LOGIN = { claims: 1 }

/** an empty proof · flags (claims) · user · claims */
function writeLogin(to: Writer, { user, claims }: Login): void {
  to.text('')
  to.byte(claims === undefined ? 0 : LOGIN.claims)
  to.text(user)
  if (claims !== undefined) to.bytes(claims)
}

function readLogin(from: Reader): Login {
  const flags = from.flags('the login', LOGIN.claims)
  const user = from.utf8('the user', USER_BYTES)
  if (!isLoginName(user)) throw new WireError('the name of the user is empty, or looks like a public key')
  return flags & LOGIN.claims ? { user, claims: from.bytes('the claims', CLAIMS_BYTES) } : { user }
}

const ATTEMPT = { elapsedMs: 1, ttlMs: 2, after: 4 }

/** flags (elapsedMs, ttlMs, after) · id · scope · elapsedMs · ttlMs · after */
function writeAttempt(to: Writer, { id, scope, elapsedMs, ttlMs, after }: Attempt): void {
  to.byte(
    (elapsedMs === undefined ? 0 : ATTEMPT.elapsedMs) |
      (ttlMs === undefined ? 0 : ATTEMPT.ttlMs) |
      (after === undefined ? 0 : ATTEMPT.after)
  )
  to.text(id)
  to.text(scope)
  if (elapsedMs !== undefined) to.varint(elapsedMs)
  if (ttlMs !== undefined) to.varint(ttlMs)
  if (after !== undefined) to.text(after)
}

function readAttempt(from: Reader): Attempt {
  const flags = from.flags('the attempt', ATTEMPT.elapsedMs | ATTEMPT.ttlMs | ATTEMPT.after)
  const attempt: Mutable<Attempt> = {
    id: from.utf8('the id', IDEMPOTENCY_KEY_CHARACTERS),
    scope: from.text('the scope', IDEMPOTENCY_KEY_CHARACTERS)
  }
  if (flags & ATTEMPT.elapsedMs) attempt.elapsedMs = from.varint('elapsedMs')
  if (flags & ATTEMPT.ttlMs) attempt.ttlMs = from.varint('ttlMs')
  if (flags & ATTEMPT.after) attempt.after = from.utf8('the predecessor', IDEMPOTENCY_KEY_CHARACTERS)
  return attempt
}

export function readCapability(from: Reader): string {
  return from.text('the capability', CAPABILITY_CHARACTERS)
}

const PIN_DIGITS = 64
