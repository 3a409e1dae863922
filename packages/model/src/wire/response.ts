// Wire encoding of the responses to clients' requests, as a coordinator sends them to the client's node. The comment above each write
// function lists the fields in order.

import type { Failure } from '../failure.ts'
import { HANDLERS, PLAIN_VALUE_BYTES, RECORD_SIBLINGS, REPLICAS, VALUE_BYTES } from '../limits.ts'
import type { Mutable } from '../mutable.ts'
import type {
  BudgetUsage,
  ClientResponse,
  GetResponse,
  InspectResponse,
  ReplicaSummary,
  Reply,
  Usage,
  VersionSummary,
  WriteResponse
} from '../request.ts'
import { readHandler, readHash, writeHash } from './code.ts'
import {
  readDot,
  readNode,
  readQuorum,
  readTimers,
  readVector,
  writeDot,
  writeDots,
  writeQuorum,
  writeTimers,
  writeVector
} from './parts.ts'
import { type Reader, WireError } from './reader.ts'
import type { Writer } from './writer.ts'

/** `alone`: a get that the coordinator has answered from its own copy. */
const ANSWERS = ['failed', 'get', 'put', 'delete', 'inspect', 'alone'] as const

/** answer (1 byte) · the failure, or: coordinator · context · usage · the parts of this operation */
export function writeResponse(to: Writer, response: ClientResponse): void {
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
      return writeInspected(to, response)
  }
}

export function readResponse(from: Reader): ClientResponse {
  const op = from.oneOf('the answer', ANSWERS)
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
      return { ok, coordinator, context, usage, op, ...readInspected(from) }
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

const SILENT = 1

/** number of replies · for each: flags (silent) · dot · value */
function writeReplies(to: Writer, replies: GetResponse['replies']): void {
  to.varint(replies.length)
  for (const { value, dot, silent } of replies) {
    to.byte(silent ? SILENT : 0)
    writeDot(to, dot)
    to.bytes(value)
  }
}

function readReplies(from: Reader): Reply[] {
  return from.list('replies', RECORD_SIBLINGS, () => {
    const flags = from.flags('the reply', SILENT)
    const reply: Mutable<Reply> = { dot: readDot(from), value: from.bytes('the value', PLAIN_VALUE_BYTES) }
    if (flags & SILENT) reply.silent = true
    return reply
  })
}

const WRITTEN = { signed: 1, unsigned: 2, value: 4, code: 8, codeKept: 16, concurrent: 32 }

/**
 * flags (signed, unsigned; neither if there was no signature; value, code, codeKept, concurrent) · number of dots · the dots · value · code
 * (32 bytes) · number of concurrent versions · their dots
 */
function writeWriteResponse(to: Writer, response: WriteResponse): void {
  const { dots, signed, value, code, codeKept, concurrent } = response
  to.byte(
    (signed === undefined ? 0 : signed ? WRITTEN.signed : WRITTEN.unsigned) |
      (value === undefined ? 0 : WRITTEN.value) |
      (code === undefined ? 0 : WRITTEN.code) |
      (codeKept ? WRITTEN.codeKept : 0) |
      (concurrent === undefined ? 0 : WRITTEN.concurrent)
  )
  writeDots(to, dots)
  if (value !== undefined) to.bytes(value)
  if (code !== undefined) writeHash(to, code)
  if (concurrent !== undefined) writeDots(to, concurrent)
}

function readWriteResponse(from: Reader, response: Mutable<WriteResponse>): WriteResponse {
  const flags = from.flags('the answer', 0b11_1111)
  response.dots = from.list('dots', RECORD_SIBLINGS, readDot)
  if (flags & (WRITTEN.signed | WRITTEN.unsigned)) response.signed = (flags & WRITTEN.signed) !== 0
  if (flags & WRITTEN.value) response.value = from.bytes('the value', VALUE_BYTES)
  if (flags & WRITTEN.code) response.code = readHash(from)
  if (flags & WRITTEN.codeKept) response.codeKept = true
  if (flags & WRITTEN.concurrent) response.concurrent = from.list('versions', RECORD_SIBLINGS, readDot)
  return response
}

// ── what an inspection has found ──

type Inspected = Pick<InspectResponse, 'versions' | 'replicas' | 'quorum' | 'spent'>

/** number of versions · the versions · number of replicas · the replicas · quorum · the budgets */
function writeInspected(to: Writer, { versions, replicas, quorum, spent }: Inspected): void {
  to.varint(versions.length)
  for (const version of versions) writeVersion(to, version)
  to.varint(replicas.length)
  for (const replica of replicas) writeReplica(to, replica)
  writeQuorum(to, quorum)
  writeBudgetUsage(to, spent)
}

function readInspected(from: Reader): Inspected {
  return {
    versions: from.list('versions', RECORD_SIBLINGS, readVersion),
    replicas: from.list('replicas', 2 * REPLICAS, readReplica),
    quorum: readQuorum(from),
    spent: readBudgetUsage(from)
  }
}

const VERSION = { codeHash: 1, owner: 2, timers: 4, expiresAt: 8, rows: 16 }
const VERSION_KINDS = ['value', 'tombstone'] as const

/**
 * kind (1 byte) · flags (codeHash, owner, timers, expiresAt, rows) · dot · number of handlers · their names · stateBytes · writtenAt
 * · codeHash (32 bytes) · owner · timers · expiresAt · number and bytes of the rows
 */
function writeVersion(to: Writer, version: VersionSummary): void {
  const { dot, kind, codeHash, owner, handlers, stateBytes, timers, writtenAt, expiresAt, rows } = version
  to.byte(VERSION_KINDS.indexOf(kind))
  to.byte(
    (codeHash === undefined ? 0 : VERSION.codeHash) |
      (owner === undefined ? 0 : VERSION.owner) |
      (timers === undefined ? 0 : VERSION.timers) |
      (expiresAt === undefined ? 0 : VERSION.expiresAt) |
      (rows === undefined ? 0 : VERSION.rows)
  )
  writeDot(to, dot)
  to.varint(handlers.length)
  for (const name of handlers) to.text(name)
  to.varint(stateBytes)
  to.varint(writtenAt)
  if (codeHash !== undefined) writeHash(to, codeHash)
  if (owner !== undefined) to.text(owner)
  if (timers !== undefined) writeTimers(to, timers)
  if (expiresAt !== undefined) to.varint(expiresAt)
  if (rows !== undefined) for (const number of [rows.count, rows.bytes]) to.varint(number)
}

function readVersion(from: Reader): VersionSummary {
  const kind = from.oneOf('the kind', VERSION_KINDS)
  const flags = from.flags('the version', 0b1_1111)
  const version: Mutable<VersionSummary> = {
    kind,
    dot: readDot(from),
    handlers: from.list('handlers', HANDLERS, readHandler),
    stateBytes: from.varint('stateBytes'),
    writtenAt: from.varint('writtenAt')
  }
  if (flags & VERSION.codeHash) version.codeHash = readHash(from)
  if (flags & VERSION.owner) version.owner = readNode(from)
  if (flags & VERSION.timers) version.timers = readTimers(from)
  if (flags & VERSION.expiresAt) version.expiresAt = from.varint('expiresAt')
  if (flags & VERSION.rows)
    version.rows = { count: from.varint('the rows'), bytes: from.varint('their bytes') }
  return version
}

const ROLES = ['home', 'fallback', 'leased'] as const
const ANSWERED = 1

/** role (1 byte) · flags (answered) · node · number of dots · the dots */
function writeReplica(to: Writer, { node, role, versions }: ReplicaSummary): void {
  to.byte(ROLES.indexOf(role))
  to.byte(versions === undefined ? 0 : ANSWERED)
  to.text(node)
  if (versions !== undefined) writeDots(to, versions)
}

function readReplica(from: Reader): ReplicaSummary {
  const role = from.oneOf('the role', ROLES)
  const flags = from.flags('the replica', ANSWERED)
  const replica: Mutable<ReplicaSummary> = { node: readNode(from), role }
  if (flags & ANSWERED) replica.versions = from.list('versions', RECORD_SIBLINGS, readDot)
  return replica
}

/** The four budgets · the operations of the object and of its owner · the storage, in the order of their fields. */
function writeBudgetUsage(to: Writer, spent: BudgetUsage): void {
  const { cpuMicros, bytes, ownerCpuMicros, ownerBytes, operations, ownerOperations, storage } = spent
  for (const { spent, allowed, penalty, waitMs } of [cpuMicros, bytes, ownerCpuMicros, ownerBytes])
    for (const number of [spent, allowed, penalty, waitMs]) to.varint(number)
  for (const { left, allowed } of [operations, ownerOperations])
    for (const number of [left, allowed]) to.varint(number)
  for (const number of [storage.objectBytes, storage.ownerBytes, storage.allowed]) to.varint(number)
}

function readBudgetUsage(from: Reader): BudgetUsage {
  return {
    cpuMicros: readBudget(from),
    bytes: readBudget(from),
    ownerCpuMicros: readBudget(from),
    ownerBytes: readBudget(from),
    operations: readOperations(from),
    ownerOperations: readOperations(from),
    storage: {
      objectBytes: from.varint('objectBytes'),
      ownerBytes: from.varint('ownerBytes'),
      allowed: from.varint('allowed')
    }
  }
}

function readBudget(from: Reader): BudgetUsage['bytes'] {
  return {
    spent: from.varint('spent'),
    allowed: from.varint('allowed'),
    penalty: from.varint('penalty'),
    waitMs: from.varint('waitMs')
  }
}

function readOperations(from: Reader): BudgetUsage['operations'] {
  return { left: from.varint('left'), allowed: from.varint('allowed') }
}

// ── failures ──

const CODE_CHARACTERS = 64
const MESSAGE_CHARACTERS = 4_096
const DETAILS = 16

const DETAIL_KINDS = ['text', 'number'] as const

/**
 * code · message · number of details + 1, or 0 · for each: name · kind (1 byte) · text, or float64
 *
 * A failure may quote a client's input or a handler's text, so it is cut to what `readFailure` takes.
 */
export function writeFailure(to: Writer, { code, message, details }: Failure): void {
  to.text(code.slice(0, CODE_CHARACTERS))
  to.text(message.slice(0, MESSAGE_CHARACTERS))
  if (details === undefined) return to.varint(0)
  const entries = Object.entries(details)
    .filter(([name]) => name !== '__proto__' && name.length <= MESSAGE_CHARACTERS && name.isWellFormed())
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
  if (count > 0) failure.details = readDetails(from, count - 1)
  return failure
}

function readDetails(from: Reader, count: number): Readonly<Record<string, string | number>> {
  const details = new Map<string, string | number>()
  for (let left = count; left > 0; left--) {
    const name = from.text('the name of a detail', MESSAGE_CHARACTERS)
    if (name === '__proto__' || details.has(name))
      throw new WireError(`a detail is named ${name.slice(0, 40)}`)
    details.set(name, readDetail(from))
  }
  return Object.fromEntries(details)
}

function readDetail(from: Reader): string | number {
  if (from.oneOf('the kind of a detail', DETAIL_KINDS) === 'text')
    return from.text('a detail', MESSAGE_CHARACTERS)
  const number = from.float64()
  if (Number.isFinite(number)) return number
  throw new WireError(`a detail is ${number}`)
}
