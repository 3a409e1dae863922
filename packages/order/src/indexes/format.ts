// The indexes of classes in a group's state, and the queries about them. Each build of an index gets a new slot, so that the entries of an
// earlier one can be swept meanwhile.
//
//   X slot              the head: what is indexed, and how far the build is
//   Y slot e position   an entry (model/src/indexes/entries.ts)
//   Y slot f id         why the index cannot hold this instance
//   Y slot t            the totals of these two
import {
  ENTRY_VALUE_BYTES,
  INDEX_LIMITS,
  type IndexDefinition,
  KEY_BYTES,
  POSITION_BYTES,
  parseIndexDefinition,
  type Reader,
  type Span,
  WireError,
  type Writer
} from '@halley/model'
import type { Pair } from '../disk/journal.ts'
import { format, MAX_GROUPS } from '../disk/layout.ts'
import type { MemberId } from '../raft/members.ts'
import {
  readBoolean,
  readCounter,
  readOptional,
  writeList,
  writeOptional,
  writeStateKey
} from '../wire/raft.ts'

export const INDEX_KEYS = { head: 'X', content: 'Y' } as const
export const [ENTRIES, FAILURES, TOTALS] = ['e', 'f', 't']

/** The indexes that the node's copy of the catalog asks for. It is replaced as a whole when the catalog changes. */
export interface IndexCatalog {
  readonly revision: number
  /** By their ids. */
  readonly indexes: ReadonlyMap<string, WantedIndex>
}

export interface WantedIndex {
  readonly className: string
  readonly definition: IndexDefinition
  /** The versions of the class that declare it, with its name and its types there. Only their calls are refused for its sake. */
  readonly declared: ReadonlyMap<number, { readonly name: string; readonly types: IndexDefinition['types'] }>
}

export interface Head {
  readonly id: string
  readonly className: string
  readonly definition: IndexDefinition
  /** Of a catalog that has the index. A leader with an earlier one leaves the index alone. */
  readonly revision: number
  /** Of the last leader that has kept the index. */
  readonly epoch: number
  readonly term: number
  readonly state: (typeof STATES)[number]
  /** The build has read the instances up to this id, in UTF-8 bytes. */
  readonly cursor: string
  readonly scanned: number
}

const STATES = ['building', 'ready', 'dropped'] as const

export const HEAD = format<Head>(
  (to, { id, className, definition, revision, epoch, term, scanned, state, cursor }) => {
    writeId(to, id)
    to.text(className)
    to.text(JSON.stringify(definition))
    for (const number of [revision, epoch, term, scanned]) to.varint(number)
    to.byte(STATES.indexOf(state))
    writeStateKey(to, cursor)
  },
  (from) => ({
    id: readId(from),
    className: from.text('the class', KEY_BYTES),
    definition: parseIndexDefinition('stored', JSON.parse(from.utf8('the definition', 65_536))),
    revision: from.varint('the revision'),
    epoch: from.varint('the epoch'),
    term: from.varint('the term'),
    scanned: from.varint('the instances'),
    state: from.oneOf('the state', STATES),
    cursor: readBytes(from, KEY_BYTES)
  })
)

export interface IndexTotals {
  readonly entries: number
  /** Entries of instances that have a lifetime. */
  readonly expiring: number
  readonly unindexed: number
  readonly bytes: number
}

export const NO_INDEX_TOTALS: IndexTotals = { entries: 0, expiring: 0, unindexed: 0, bytes: 0 }

export const INDEX_TOTALS = format<IndexTotals>(
  (to, { entries, expiring, unindexed, bytes }) => {
    for (const number of [entries, expiring, unindexed, bytes]) to.varint(Math.max(0, number))
  },
  (from) => ({
    entries: readCounter(from, 'the entries'),
    expiring: readCounter(from, 'the expiring entries'),
    unindexed: readCounter(from, 'the failures'),
    bytes: readCounter(from, 'the bytes')
  })
)

/** What a node asks all groups about one index. */
export type IndexQuestion = { readonly id: string } & (
  | { readonly op: 'page'; readonly span: Span; readonly limit: number }
  | { readonly op: 'count'; readonly span: Span }
  | { readonly op: 'status' }
  /** A long poll. It is answered when the stamp of a group is not the one in this list, by the group's number, or after some seconds. */
  | { readonly op: 'watch'; readonly stamps: readonly number[] }
)

/** Asks a node about all these groups, which it is thought to lead. It is routed by the first. A watch has only their stamps, in turn. */
export interface IndexRequest {
  readonly kind: 'index'
  readonly groups: readonly number[]
  readonly question: IndexQuestion
  /** The terms in which the asking node's own members of these groups were, after the query had begun. */
  readonly terms: readonly TermCheck[]
  /** Of a count: the position after which the first group continues. */
  readonly resume?: string | undefined
}

/** What some groups say together. */
export interface PartialAnswer {
  /** How many of them have built the index. A page or a count means nothing unless all have. */
  readonly ready: number
  /** Of a page: the first entries, in its direction. Of a status: some ids of instances that are not indexed, with the reasons. */
  readonly entries: readonly Pair[]
  /** The range has further entries. */
  readonly hasMore: boolean
  readonly count: number
  readonly unindexed: number
  readonly scanned: number
  readonly bytes: number
  /** Why a build does not continue. */
  readonly stalled?: string | undefined
  /** Of a watch. A group's stamp changes with its part of the index. */
  readonly stamps: readonly number[]
}

/** What all groups say together. */
export interface IndexAnswer extends PartialAnswer {
  /** Their number. */
  readonly all: number
  /** The groups that a status leaves out, because they show their indexes only to their members. */
  readonly refused?: readonly number[]
}

export const EMPTY_ANSWER: PartialAnswer = {
  ...{ ready: 0, entries: [], hasMore: false, count: 0 },
  ...{ unindexed: 0, scanned: 0, bytes: 0, stamps: [] }
}

export interface IndexResult extends PartialAnswer {
  readonly kind: 'indexed'
  /** The groups that the node does not lead, or could not confirm. */
  readonly missed: readonly number[]
  /** The groups that a count has not finished, and how far it is in the first. */
  readonly rest: readonly number[]
  readonly resume?: string | undefined
}

/** Says that a member is in a term, or asks whether it is. */
export interface TermCheck {
  readonly group: number
  readonly epoch: number
  readonly term: number
  /** The beginning of the member's id, without its node. */
  readonly nonce: MemberId
}

/** One round trip confirms all leaderships of a node (server.ts). */
export type Confirmation =
  | { readonly type: 'confirm'; readonly round: number; readonly checks: readonly TermCheck[] }
  /** `denied`: the groups whose checks have failed. */
  | { readonly type: 'confirmed'; readonly round: number; readonly denied: readonly number[] }

// ── the wire ──

const OPS = ['page', 'count', 'status', 'watch'] as const

/** A bound is a position, or a part of one, and one more byte. */
const BOUND_BYTES = POSITION_BYTES + 1

export const REASON_CHARACTERS = 400

export function writeIndexRequest(to: Writer, { groups, terms, question, resume }: IndexRequest): void {
  writeNumbers(to, groups)
  writeChecks(to, terms)
  writeOptional(to, resume, writeStateKey)
  writeId(to, question.id)
  to.byte(OPS.indexOf(question.op))
  if (question.op === 'watch') return writeNumbers(to, question.stamps)
  if (question.op === 'status') return
  writeStateKey(to, question.span.after)
  writeStateKey(to, question.span.before)
  to.byte(Number(question.span.reverse === true))
  if (question.op === 'page') to.varint(question.limit)
}

export function readIndexRequest(from: Reader): IndexRequest {
  const [groups, terms, resume] = [readGroups(from), readChecks(from), readOptional(from, readBound)]
  if (groups.length === 0 || new Set(groups).size < groups.length) throw new WireError('the groups are wrong')
  return { kind: 'index', groups, terms, resume, question: readQuestion(from) }
}

function readQuestion(from: Reader): IndexQuestion {
  const [id, op] = [readId(from), from.oneOf('the question', OPS)]
  if (op === 'watch') return { id, op, stamps: readStamps(from) }
  if (op === 'status') return { id, op }
  const span = { after: readBound(from), before: readBound(from), reverse: readBoolean(from, 'reverse') }
  return op === 'count'
    ? { id, op, span }
    : { id, op, span, limit: from.varint('the limit', 1, INDEX_LIMITS.page) }
}

export function writeIndexResult(to: Writer, result: IndexResult): void {
  const { ready, count, unindexed, scanned, bytes } = result
  for (const number of [ready, count, unindexed, scanned, bytes]) to.varint(number)
  for (const list of [result.missed, result.rest, result.stamps]) writeNumbers(to, list)
  writeOptional(to, result.resume, writeStateKey)
  writeOptional(to, result.stalled, (_, text) => to.text(text))
  to.byte(Number(result.hasMore))
  writeList(to, result.entries, (_, [position, value]) => {
    writeStateKey(to, position)
    to.bytes(value)
  })
}

export function readIndexResult(from: Reader): IndexResult {
  return {
    kind: 'indexed',
    ready: from.varint('the groups', 0, MAX_GROUPS),
    count: readCounter(from, 'the count'),
    unindexed: readCounter(from, 'the failures'),
    scanned: readCounter(from, 'the instances'),
    bytes: readCounter(from, 'the bytes'),
    missed: readGroups(from),
    rest: readGroups(from),
    stamps: readStamps(from),
    resume: readOptional(from, readBound),
    stalled: readOptional(from, () => from.text('the reason', REASON_CHARACTERS)),
    hasMore: readBoolean(from, 'more'),
    entries: from.list('entries', INDEX_LIMITS.page, () => [
      readBound(from),
      from.view('the entry', ENTRY_VALUE_BYTES)
    ])
  }
}

export function writeConfirmation(to: Writer, message: Confirmation): void {
  to.varint(message.round)
  if (message.type === 'confirmed') writeNumbers(to, message.denied)
  else writeChecks(to, message.checks)
}

export function readConfirmation(from: Reader, type: Confirmation['type']): Confirmation {
  const round = from.varint('the round')
  return type === 'confirmed'
    ? { type, round, denied: readGroups(from) }
    : { type, round, checks: readChecks(from) }
}

function writeChecks(to: Writer, checks: readonly TermCheck[]): void {
  writeList(to, checks, (_, { group, epoch, term, nonce }) => {
    to.varint(group)
    to.varint(epoch)
    to.varint(term)
    writeId(to, nonce)
  })
}

function readChecks(from: Reader): TermCheck[] {
  return from.list('terms', 2 * MAX_GROUPS, () => ({
    group: readGroup(from),
    epoch: readCounter(from, 'the epoch'),
    term: readCounter(from, 'the term'),
    nonce: readId(from)
  }))
}

function writeId(to: Writer, id: string): void {
  to.hex(id, 16)
}

function readId(from: Reader): string {
  return from.actor()
}

function readBytes(from: Reader, max: number): string {
  const { buffer, byteOffset, length } = from.view('the position', max)
  return Buffer.from(buffer, byteOffset, length).toString('latin1')
}

function readBound(from: Reader): string {
  return readBytes(from, BOUND_BYTES)
}

function writeNumbers(to: Writer, numbers: readonly number[]): void {
  writeList(to, numbers, (_, number) => to.varint(number))
}

function readGroup(from: Reader): number {
  return from.varint('the group', 0, MAX_GROUPS - 1)
}

function readGroups(from: Reader): number[] {
  return from.list('groups', 2 * MAX_GROUPS, readGroup)
}

function readStamps(from: Reader): number[] {
  return from.list('stamps', MAX_GROUPS, () => from.varint('the stamp'))
}
