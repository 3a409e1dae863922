// Wire encoding of the caller of a request (../requests/request.ts). The comment above each write
// function lists the fields in order. Optional fields are preceded by a byte of flags, with a bit
// for each. The caller's byte is full, so its new fields are tagged ones.

import type { Mutable } from '@halley/basics'
import { LOGIN } from '../requests/login.ts'
import type { Attempt, Caller } from '../requests/request.ts'
import { CAPABILITY_CHARACTERS, IDEMPOTENCY_KEY_CHARACTERS, REPLICAS } from '../settings/limits.ts'
import { list, PRESENCE, pair, text } from './codecs.ts'
import { TaggedFields } from './fields.ts'
import { fromLegacyElapsed, readProofOrLegacyLogin } from './old-caller.ts'
import { NODE, QUORUM, readCoordinate, readKey, readNode, writeCoordinate } from './parts.ts'
import type { Reader } from './reader.ts'
import type { Writer } from './writer.ts'

/** More than any IP address has. A program that embeds a node may give other text. */
const ADDRESS_CHARACTERS = 64

/** An origin asks at most 2N coordinators. */
const CLEARED_NODES = 2 * REPLICAS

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

export const CALLER_FIELDS = new TaggedFields<Caller>({
  login: { tag: 1, codec: LOGIN, isRequired: true },
  declined: { tag: 2, codec: text(16) },
  isInDoubt: { tag: 3, codec: PRESENCE },
  quorum: { tag: 4, codec: QUORUM },
  cleared: { tag: 5, codec: list(pair(NODE, text(16)), CLEARED_NODES) },
  serial: { tag: 6, codec: text(32) }
})

/**
 * flags (address, coordinates, object, depth, capability, proof, more, attempt) · id · address ·
 * coordinates · object · depth · capability · proof · attempt
 *
 * @param hasMore whether the message continues after the caller
 */
export function writeCaller(to: Writer, caller: Caller, hasMore: boolean): void {
  const { id, address, coordinates, object, depth, capability, proof, attempt } = caller
  to.byte(
    (address === undefined ? 0 : CALLER.address) |
      (coordinates === undefined ? 0 : CALLER.coordinates) |
      (object === undefined ? 0 : CALLER.object) |
      (depth === undefined ? 0 : CALLER.depth) |
      (capability === undefined ? 0 : CALLER.capability) |
      (proof === undefined ? 0 : CALLER.proof) |
      (hasMore ? CALLER.more : 0) |
      (attempt === undefined ? 0 : CALLER.attempt)
  )
  to.text(id)
  if (address !== undefined) to.text(address.slice(0, ADDRESS_CHARACTERS))
  if (coordinates !== undefined) writeCoordinate(to, coordinates)
  if (object !== undefined) to.text(object)
  if (depth !== undefined) to.varint(depth)
  if (capability !== undefined) to.text(capability)
  if (proof !== undefined) to.text(proof)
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
  if (flags & CALLER.proof) Object.assign(caller, readProofOrLegacyLogin(from))
  if (flags & CALLER.attempt) caller.attempt = readAttempt(from)
  return { caller, hasMore: (flags & CALLER.more) !== 0 }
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
  if (flags & ATTEMPT.elapsedMs)
    attempt.elapsedMs = fromLegacyElapsed(attempt.id, from.varint('elapsedMs'))
  if (flags & ATTEMPT.ttlMs) attempt.ttlMs = from.varint('ttlMs')
  if (flags & ATTEMPT.after)
    attempt.after = from.utf8('the predecessor', IDEMPOTENCY_KEY_CHARACTERS)
  return attempt
}

export function readCapability(from: Reader): string {
  return from.text('the capability', CAPABILITY_CHARACTERS)
}
