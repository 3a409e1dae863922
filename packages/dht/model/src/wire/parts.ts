// Wire encoding of the parts that records, requests and messages share: keys, dots (the ids of
// writes), version vectors, quorums, timers and network coordinates.

import type { Mutable } from '@halley/basics'
import { fromLegacyTimers } from '../old-data/timers.ts'
import type { Coordinate } from '../peers/coordinate.ts'
import { type Key, parseKey } from '../record/key.ts'
import { parseQuorum, type Quorum } from '../record/quorum.ts'
import { TIMER_FIELDS, type Timer } from '../record/timer.ts'
import type { Actor, Dot, VersionVector } from '../record/version.ts'
import type { NodeId } from '../requests/request.ts'
import {
  COORDINATE_DIMENSIONS,
  COORDINATE_MS,
  KEY_BYTES,
  NODE_ID_CHARACTERS,
  RECORD_SIBLINGS,
  TIMER_EVERY_MS,
  TIMER_NAME_BYTES,
  TIMERS,
  VECTOR_ENTRIES
} from '../settings/limits.ts'
import { type Codec, list } from './codecs.ts'
import { type Reader, WireError } from './reader.ts'
import { TextCache } from './text-cache.ts'
import type { Writer } from './writer.ts'

export const ACTOR_DIGITS = 16

const KEYS = new TextCache(4_096, parseKey)

export function readKey(from: Reader): Key {
  return from.cached(KEYS, 'the key', KEY_BYTES)
}

/** A key as clients see it. */
export const KEY: Codec<Key> = { write: (to, key) => to.text(key), read: readKey }

export function readNode(from: Reader): NodeId {
  return from.text('the node id', NODE_ID_CHARACTERS)
}

export const NODE: Codec<NodeId> = { write: (to, id) => to.text(id), read: readNode }

/** actor (8 bytes) · counter */
export function writeDot(to: Writer, { actor, counter }: Dot): void {
  to.hex(actor, ACTOR_DIGITS)
  to.varint(counter)
}

export function readDot(from: Reader): Dot {
  return { actor: from.actor(), counter: from.varint('the counter', 1) }
}

export const DOT: Codec<Dot> = { write: writeDot, read: readDot }

/** The dots of an object's versions. */
export const DOTS = list(DOT, RECORD_SIBLINGS)

/**
 * number of entries · for each: actor (8 bytes), counter
 *
 * @param actors of all entries, in the order in which to write them
 */
export function writeVector(to: Writer, vector: VersionVector, actors = Object.keys(vector)): void {
  to.varint(actors.length)
  for (const actor of actors) {
    to.hex(actor, ACTOR_DIGITS)
    to.varint(vector[actor] as number)
  }
}

export function readVector(from: Reader): VersionVector {
  const vector: Record<Actor, number> = {}
  for (let left = from.varint('the entries of the vector', 0, VECTOR_ENTRIES); left > 0; left--) {
    const actor = from.actor()
    if (vector[actor] !== undefined) throw new WireError('an actor has two entries')
    vector[actor] = from.varint('a counter', 1)
  }
  return vector
}

export const VECTOR: Codec<VersionVector> = { write: writeVector, read: readVector }

/** N · R · W, a byte each */
export function writeQuorum(to: Writer, { n, r, w }: Quorum): void {
  to.byte(n)
  to.byte(r)
  to.byte(w)
}

export function readQuorum(from: Reader): Quorum {
  return parseQuorum({ n: from.byte(), r: from.byte(), w: from.byte() })
}

export const QUORUM: Codec<Quorum> = { write: writeQuorum, read: readQuorum }

const [EVERY, FAILURES, FIELDS] = [1, 2, 4]
const PLACES = ['primary', 'replica'] as const

/**
 * number of timers · for each: flags (every, failures, fields) · name · due · place (1 byte) ·
 * every · failures · fields
 */
export function writeTimers(to: Writer, timers: readonly Timer[]): void {
  to.varint(timers.length)
  for (const timer of timers) {
    const { name, due, every, on, failures } = timer
    const hasFields = TIMER_FIELDS.hasAny(timer)
    to.byte(
      (every === undefined ? 0 : EVERY) |
        (failures === undefined ? 0 : FAILURES) |
        (hasFields ? FIELDS : 0)
    )
    to.text(name)
    to.varint(due)
    to.byte(PLACES.indexOf(on))
    if (every !== undefined) to.varint(every)
    if (failures !== undefined) to.varint(failures)
    if (hasFields) TIMER_FIELDS.write(to, timer)
  }
}

export function readTimers(from: Reader): readonly Timer[] {
  return fromLegacyTimers(from.list('timers', TIMERS, readTimer))
}

function readTimer(from: Reader): Timer {
  const flags = from.flags('the timer', EVERY | FAILURES | FIELDS)
  const timer: Mutable<Timer> = {
    name: from.utf8('the name of a timer', TIMER_NAME_BYTES),
    due: from.varint('due'),
    on: from.oneOf('the place of a timer', PLACES)
  }
  if (flags & EVERY) timer.every = from.varint('every', TIMER_EVERY_MS)
  if (flags & FAILURES) timer.failures = from.varint('failures', 1)
  if (flags & FIELDS) TIMER_FIELDS.read(from, timer)
  return timer
}

/**
 * the COORDINATE_DIMENSIONS numbers of the vector · height · error. Each is a float32, which holds
 * them exactly; see `roundCoordinate`.
 */
export function writeCoordinate(to: Writer, { vector, height, error }: Coordinate): void {
  for (let axis = 0; axis < vector.length; axis++) to.float32(vector[axis] as number)
  to.float32(height)
  to.float32(error)
}

export function readCoordinate(from: Reader): Coordinate {
  const vector: number[] = []
  for (let left = COORDINATE_DIMENSIONS; left > 0; left--)
    vector.push(within(from.float32(), 'a number of the vector', -COORDINATE_MS, COORDINATE_MS))
  return {
    vector,
    height: within(from.float32(), 'the height', 0, COORDINATE_MS),
    error: within(from.float32(), 'the error', 0, 1)
  }
}

function within(number: number, name: string, min: number, max: number): number {
  if (number >= min && number <= max) return number
  throw new WireError(`${name} is ${number}; a number from ${min} to ${max} is allowed`)
}
