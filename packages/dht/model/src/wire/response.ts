// Wire encoding of the responses to clients' requests, as a coordinator sends them to the client's
// node. The comment above each write function lists the fields in order.

import type { Mutable } from '@halley/basics'
import { defined } from '@halley/basics'
import { OLD_WARNINGS } from '../old-data/write-warnings.ts'
import { OWNER_KEY } from '../record/ownership.ts'
import { TIMER_FAILURES } from '../record/timer.ts'
import { UPGRADE_FAILURE } from '../record/upgrade-failure.ts'
import type { Failure } from '../requests/failure.ts'
import {
  type ClientResponse,
  type GetResponse,
  type ReplicaSummary,
  type Reply,
  readsOf,
  type Usage,
  type VersionSummary,
  type WriteResponse
} from '../requests/response.ts'
import { STUCK } from '../requests/stuck.ts'
import {
  HANDLER_CHARACTERS,
  HANDLERS,
  PAYLOAD_BYTES,
  PLAIN_VALUE_BYTES,
  READS,
  RECORD_SIBLINGS,
  REPLICAS,
  VALUE_BYTES
} from '../settings/limits.ts'
import { HASH } from './code.ts'
import {
  bytes,
  type Codec,
  FLAG,
  flagged,
  list,
  mapped,
  merged,
  oneOf,
  optional,
  struct,
  text,
  whole
} from './codecs.ts'
import {
  DOT,
  DOTS,
  KEY,
  NODE,
  QUORUM,
  readDot,
  readNode,
  readTimers,
  readVector,
  writeDot,
  writeTimers,
  writeVector
} from './parts.ts'
import { type Reader, WireError } from './reader.ts'
import type { Writer } from './writer.ts'

/** `alone`: a get that the coordinator has answered from its own copy. */
const ANSWERS = ['failed', 'get', 'put', 'delete', 'inspect', 'alone'] as const

/**
 * `reads`: the reads of a watched method follow, and then its answer. `stuck`: how the object is
 * stuck follows, and then its inspection.
 */
const BEGINNINGS = [...ANSWERS, 'reads', 'stuck'] as const

const SEEN_READS = list(
  struct({ key: KEY, payload: bytes(PAYLOAD_BYTES), digest: HASH, revision: whole() }),
  READS
)

/**
 * [`reads` or `stuck` (1 byte) · their list] · answer (1 byte) · the failure, or: coordinator ·
 * context · usage · the parts of this operation
 */
export function writeResponse(to: Writer, response: ClientResponse): void {
  const reads = readsOf(response)
  if (reads !== undefined) {
    to.byte(BEGINNINGS.indexOf('reads'))
    SEEN_READS.write(to, reads)
  }
  if (response.ok && response.op === 'inspect' && response.stuck !== undefined) {
    to.byte(BEGINNINGS.indexOf('stuck'))
    STUCK.write(to, response.stuck)
  }
  const isAlone = response.ok && response.op === 'get' && response.alone === true
  to.byte(response.ok ? ANSWERS.indexOf(isAlone ? 'alone' : response.op) : 0)
  if (!response.ok) return writeFailure(to, response.failure)
  to.text(response.coordinator)
  writeVector(to, response.context)
  writeUsage(to, response.usage)
  switch (response.op) {
    case 'get':
      return writeReplies(to, response.replies)
    case 'put':
    case 'delete':
      return writeWriteResponse(to, response)
    case 'inspect':
      return INSPECTED.write(to, response)
  }
}

export function readResponse(from: Reader): ClientResponse {
  const first = from.oneOf('the answer', BEGINNINGS)
  if (first === 'stuck') {
    const stuck = STUCK.read(from, 'stuck')
    const answer = readAnswer(from, from.oneOf('the answer', ANSWERS))
    if (answer.ok && answer.op === 'inspect') return { ...answer, stuck }
    throw new WireError('only an inspection says how an object is stuck')
  }
  if (first !== 'reads') return readAnswer(from, first)
  const reads = SEEN_READS.read(from, 'reads')
  return Object.assign(readAnswer(from, from.oneOf('the answer', ANSWERS)), { reads })
}

function readAnswer(from: Reader, op: (typeof ANSWERS)[number]): ClientResponse {
  if (op === 'failed') return { ok: false, failure: readFailure(from) }
  const ok = true as const
  const coordinator = readNode(from)
  const context = readVector(from)
  const usage = readUsage(from)
  switch (op) {
    case 'get':
      return { ok, coordinator, context, usage, op, replies: readReplies(from) }
    case 'alone':
      return { ok, coordinator, context, usage, op: 'get', replies: readReplies(from), alone: true }
    case 'put':
    case 'delete':
      return readWriteResponse(from, { ok, coordinator, context, usage, op, dots: [] })
    case 'inspect':
      return { ok, coordinator, context, usage, op, ...INSPECTED.read(from, op) }
  }
}

/** instructions · steps · memory */
function writeUsage(to: Writer, { instructions, steps, memory }: Usage): void {
  to.varint(instructions)
  to.varint(steps)
  to.varint(memory)
}

function readUsage(from: Reader): Usage {
  return {
    instructions: from.varint('instructions'),
    steps: from.varint('steps'),
    memory: from.varint('memory')
  }
}

const [SILENT, OWNED, YIELDS, PARTIAL] = [1, 2, 4, 8]

/**
 * number of replies · for each: flags (silent, ownedBy, yields, isPartial) · dot · value · ownedBy
 */
function writeReplies(to: Writer, replies: GetResponse['replies']): void {
  to.varint(replies.length)
  for (const { value, dot, silent, ownedBy, yields, isPartial } of replies) {
    to.byte(
      (silent ? SILENT : 0) |
        (ownedBy === undefined ? 0 : OWNED) |
        (yields ? YIELDS : 0) |
        (isPartial ? PARTIAL : 0)
    )
    writeDot(to, dot)
    to.bytes(value)
    if (ownedBy !== undefined) OWNER_KEY.write(to, ownedBy)
  }
}

function readReplies(from: Reader): Reply[] {
  return from.list('replies', RECORD_SIBLINGS, readReply)
}

function readReply(from: Reader): Reply {
  const flags = from.flags('the reply', SILENT | OWNED | YIELDS | PARTIAL)
  const reply: Mutable<Reply> = {
    dot: readDot(from),
    value: from.bytes('the value', PLAIN_VALUE_BYTES)
  }
  if (flags & SILENT) reply.silent = true
  if (flags & YIELDS) reply.yields = true
  if (flags & PARTIAL) reply.isPartial = true
  if (flags & OWNED) reply.ownedBy = OWNER_KEY.read(from, 'the owner')
  return reply
}

const WRITTEN = {
  signed: 1,
  unsigned: 2,
  value: 4,
  code: 8,
  concurrent: 32,
  ttlIgnored: 64,
  warnings: 128
}

/**
 * flags (signed, unsigned; neither if there was no signature; value, code, unused, concurrent,
 * ttlIgnored, warnings) · number of dots · the dots · value · code (32 bytes) · number of
 * concurrent versions · their dots · warnings
 */
function writeWriteResponse(to: Writer, response: WriteResponse): void {
  const { dots, signed, value, code, concurrent, ttlIgnored } = response
  to.byte(
    (signed === undefined ? 0 : signed ? WRITTEN.signed : WRITTEN.unsigned) |
      (value === undefined ? 0 : WRITTEN.value) |
      (code === undefined ? 0 : WRITTEN.code) |
      (ttlIgnored ? WRITTEN.ttlIgnored : 0) |
      (concurrent === undefined ? 0 : WRITTEN.concurrent)
  )
  DOTS.write(to, dots)
  if (value !== undefined) to.bytes(value)
  if (code !== undefined) HASH.write(to, code)
  if (concurrent !== undefined) DOTS.write(to, concurrent)
}

function readWriteResponse(from: Reader, response: Mutable<WriteResponse>): WriteResponse {
  const flags = from.byte()
  response.dots = DOTS.read(from, 'dots')
  if (flags & (WRITTEN.signed | WRITTEN.unsigned)) response.signed = (flags & WRITTEN.signed) !== 0
  if (flags & WRITTEN.value) response.value = from.bytes('the value', VALUE_BYTES)
  if (flags & WRITTEN.code) response.code = HASH.read(from, 'the code')
  if (flags & WRITTEN.ttlIgnored) response.ttlIgnored = true
  if (flags & WRITTEN.concurrent) response.concurrent = DOTS.read(from, 'versions')
  if (flags & WRITTEN.warnings) OLD_WARNINGS.read(from, 'warnings')
  return response
}

// ── what an inspection has found ──

/** The flags of a version are used up, so further ones share the byte of its kind. */
const KIND = mapped(
  flagged({ isTombstone: FLAG, upgradeFailure: optional(UPGRADE_FAILURE) }),
  ({ kind, upgradeFailure }: Pick<VersionSummary, 'kind' | 'upgradeFailure'>) =>
    defined({ isTombstone: kind === 'tombstone' || undefined, upgradeFailure }),
  ({ isTombstone, upgradeFailure }) => ({
    kind: isTombstone ? ('tombstone' as const) : ('value' as const),
    ...defined({ upgradeFailure })
  })
)

const VERSION = merged(
  KIND,
  flagged({
    dot: DOT,
    handlers: list(text(HANDLER_CHARACTERS), HANDLERS),
    stateBytes: whole(),
    writtenAt: whole(),
    codeHash: optional(HASH),
    owner: optional(NODE),
    timers: optional({ write: writeTimers, read: readTimers }),
    expiresAt: optional(whole()),
    rows: optional(struct({ count: whole(), bytes: whole() })),
    ownedBy: optional(OWNER_KEY),
    handedTo: optional(OWNER_KEY),
    timerFailures: optional(TIMER_FAILURES)
  })
) as Codec<VersionSummary>

const REPLICA_FIELDS = merged(
  struct({ role: oneOf(['home', 'fallback', 'leased']) }),
  flagged({ node: NODE, versions: optional(DOTS) })
) as Codec<ReplicaSummary>

/** Puts the node first, because operators see the fields in this order. */
const REPLICA = mapped(
  REPLICA_FIELDS,
  (replica: ReplicaSummary) => replica,
  ({ node, ...rest }) => ({ node, ...rest })
)

const BUDGET = struct({ spent: whole(), allowed: whole(), penalty: whole(), waitMs: whole() })
const OPERATIONS = struct({ left: whole(), allowed: whole() })

const INSPECTED = struct({
  versions: list(VERSION, RECORD_SIBLINGS),
  replicas: list(REPLICA, 2 * REPLICAS),
  quorum: QUORUM,
  spent: struct({
    cpuMicros: BUDGET,
    bytes: BUDGET,
    ownerCpuMicros: BUDGET,
    ownerBytes: BUDGET,
    operations: OPERATIONS,
    ownerOperations: OPERATIONS,
    storage: struct({ objectBytes: whole(), ownerBytes: whole(), allowed: whole() })
  })
})

// ── failures ──

const CODE_CHARACTERS = 64
const MESSAGE_CHARACTERS = 4_096
const DETAILS = 16

const DETAIL_KINDS = ['text', 'number'] as const

/**
 * code · message · number of details + 1, or 0 · for each: name · kind (1 byte) · text, or float64
 *
 * A failure may quote a client's input or a handler's text, so it is cut to what `readFailure`
 * takes.
 */
export function writeFailure(to: Writer, { code, message, details }: Failure): void {
  to.text(code.slice(0, CODE_CHARACTERS))
  to.text(message.slice(0, MESSAGE_CHARACTERS))
  if (details === undefined) return to.varint(0)
  const entries = Object.entries(details)
    .filter(
      ([name]) => name !== '__proto__' && name.length <= MESSAGE_CHARACTERS && name.isWellFormed()
    )
    .slice(0, DETAILS)
  to.varint(entries.length + 1)
  for (const [name, detail] of entries) {
    to.text(name)
    const isNumber = typeof detail === 'number' && Number.isFinite(detail)
    to.byte(Number(isNumber))
    if (isNumber) to.float64(detail)
    else to.text(String(detail).slice(0, MESSAGE_CHARACTERS))
  }
}

export function readFailure(from: Reader): Failure {
  const failure: Mutable<Failure> = {
    code: from.text('the code', CODE_CHARACTERS),
    message: from.text('the message', MESSAGE_CHARACTERS)
  }
  const count = from.varint('the details', 0, DETAILS + 1)
  if (count === 0) return failure
  const details = new Map<string, string | number>()
  while (details.size < count - 1) {
    const name = from.text('the name of a detail', MESSAGE_CHARACTERS)
    if (name === '__proto__' || details.has(name))
      throw new WireError(`a detail is named ${name.slice(0, 40)}`)
    details.set(name, readDetail(from))
  }
  failure.details = Object.fromEntries(details)
  return failure
}

function readDetail(from: Reader): string | number {
  if (from.oneOf('the kind of a detail', DETAIL_KINDS) === 'text')
    return from.text('a detail', MESSAGE_CHARACTERS)
  const number = from.float64()
  if (Number.isFinite(number)) return number
  throw new WireError(`a detail is ${number}`)
}
