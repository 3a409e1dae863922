// Encoding of records (an object's version vector and concurrent versions, see
// ../record/record.ts), for the disk and for messages. packages/dht/model/wire.md has a table of
// the parts.
//
// A record that contradicts itself is refused, because writes could be lost if it were merged.
// Examples are a version (sibling) whose id (dot) is unknown to the vector, and two siblings with
// the same dot.

import type { Mutable } from '@halley/basics'
import {
  type CausalHistory,
  CONTENT_FIELDS,
  type ObjectRecord,
  type Sibling
} from '../record/record.ts'
import {
  type Actor,
  compareDots,
  covers,
  type EntryTimes,
  type VersionVector
} from '../record/version.ts'
import {
  INCARNATION_DIGITS,
  LAST_SECOND,
  NODE_ID_CHARACTERS,
  PLAIN_VALUE_BYTES,
  RECORD_SIBLINGS,
  VECTOR_COUNTER,
  VECTOR_ENTRIES
} from '../settings/limits.ts'
import { HIGHEST_OBJECT_LIMITS } from '../settings/object-limits.ts'
import { readCode, writeCode } from './code.ts'
import {
  ACTOR_DIGITS,
  readDot,
  readQuorum,
  readTimers,
  readVector,
  writeDot,
  writeQuorum,
  writeTimers,
  writeVector
} from './parts.ts'
import { type Reader, WireError } from './reader.ts'
import type { Writer } from './writer.ts'

/**
 * number of entries · for each: actor (8 bytes), counter, time in seconds or 0
 * · number of siblings · the siblings in the order of their dots
 */
export function writeRecord(to: Writer, { context, times, siblings }: ObjectRecord): void {
  const actors = Object.keys(context)
  to.varint(actors.length)
  for (const actor of actors) {
    to.hex(actor, ACTOR_DIGITS)
    to.varint(context[actor] as number)
    to.varint(times?.[actor] ?? 0)
  }
  to.varint(siblings.length)
  for (const sibling of siblings) writeSibling(to, sibling, sibling.code)
}

/** The record that has only this version, without its code, and knows of no other. */
export function writeSoleVersion(to: Writer, version: Sibling): void {
  // As in `writeRecord`: one entry, which is the dot and no time, and then one sibling.
  to.varint(1)
  writeDot(to, version.dot)
  to.varint(0)
  to.varint(1)
  writeSibling(to, version, undefined)
}

/** @param mayOmit whether sources may be omitted (record/sources.ts) */
export function readRecord(from: Reader, mayOmit = false): ObjectRecord {
  const known = readEntries(from)
  const siblings: Sibling[] = []
  for (let left = from.varint('the siblings', 0, RECORD_SIBLINGS); left > 0; left--) {
    const sibling = readSibling(from, mayOmit)
    if (!covers(known.context, sibling.dot))
      throw new WireError('a sibling is unknown to the vector')
    const before = siblings.at(-1)
    const order = before === undefined ? -1 : compareDots(before.dot, sibling.dot)
    if (order > 0) throw new WireError('siblings are out of order')
    if (order === 0) throw new WireError('two siblings of one event')
    siblings.push(sibling)
  }
  return { ...known, siblings }
}

function readEntries(from: Reader): { context: VersionVector; times?: EntryTimes } {
  const context: Record<Actor, number> = {}
  let times: Record<Actor, number> | undefined
  for (let left = from.varint('the entries of the vector', 0, VECTOR_ENTRIES); left > 0; left--) {
    const actor = from.actor()
    if (context[actor] !== undefined) throw new WireError('an actor has two entries')
    context[actor] = from.varint('a counter', 1, VECTOR_COUNTER)
    const time = from.varint('a time', 0, LAST_SECOND)
    if (time > 0) {
      times ??= {}
      times[actor] = time
    }
  }
  return times === undefined ? { context } : { context, times }
}

/** context · number of dots · the dots of the versions */
export function writeCausalHistory(to: Writer, { context, siblings }: CausalHistory): void {
  writeVector(to, context)
  to.varint(siblings.length)
  for (const { dot } of siblings) writeDot(to, dot)
}

export function readCausalHistory(from: Reader): CausalHistory {
  const context = readVector(from)
  return {
    context,
    siblings: from.list('versions', RECORD_SIBLINGS, () => ({ dot: readDot(from) }))
  }
}

const [CODE, TIMERS, QUORUM, OWNER, EXPIRES, FIELDS] = [1, 2, 4, 8, 16, 32]
const KINDS = ['value', 'tombstone'] as const

/**
 * kind (1 byte) · flags (code, timers, quorum, owner, expiresAt, fields) · dot · born (8 bytes) ·
 * writtenAt · state · code · timers · quorum · owner · expiresAt · fields
 */
function writeSibling(to: Writer, sibling: Sibling, code: Sibling['code']): void {
  const { timers, quorum, owner, expiresAt } = sibling
  const hasFields = CONTENT_FIELDS.hasAny(sibling)
  to.byte(KINDS.indexOf(sibling.kind))
  to.byte(
    (code === undefined ? 0 : CODE) |
      (timers === undefined ? 0 : TIMERS) |
      (quorum === undefined ? 0 : QUORUM) |
      (owner === undefined ? 0 : OWNER) |
      (expiresAt === undefined ? 0 : EXPIRES) |
      (hasFields ? FIELDS : 0)
  )
  writeDot(to, sibling.dot)
  to.hex(sibling.born, INCARNATION_DIGITS)
  to.varint(sibling.writtenAt)
  to.bytes(sibling.state)
  if (code !== undefined) writeCode(to, code)
  if (timers !== undefined) writeTimers(to, timers)
  if (quorum !== undefined) writeQuorum(to, quorum)
  if (owner !== undefined) to.text(owner)
  if (expiresAt !== undefined) to.varint(expiresAt)
  if (hasFields) CONTENT_FIELDS.write(to, sibling)
}

function readSibling(from: Reader, mayOmit: boolean): Sibling {
  const kind = from.oneOf('the kind', KINDS)
  const flags = from.flags('the sibling', CODE | TIMERS | QUORUM | OWNER | EXPIRES | FIELDS)
  const sibling: Mutable<Sibling> = {
    dot: readDot(from),
    kind,
    born: from.hex(INCARNATION_DIGITS / 2),
    writtenAt: from.varint('writtenAt'),
    state: from.bytes(
      'the state',
      flags & CODE ? HIGHEST_OBJECT_LIMITS.stateBytes : PLAIN_VALUE_BYTES
    )
  }
  if (flags & CODE) sibling.code = readCode(from, mayOmit)
  if (flags & TIMERS) sibling.timers = readTimers(from)
  if (flags & QUORUM) sibling.quorum = readQuorum(from)
  if (flags & OWNER) sibling.owner = from.text('the owner', NODE_ID_CHARACTERS)
  if (flags & EXPIRES) sibling.expiresAt = from.varint('expiresAt')
  if (flags & FIELDS) CONTENT_FIELDS.read(from, sibling)
  return sibling
}
