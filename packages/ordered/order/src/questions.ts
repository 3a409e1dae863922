// The questions that a node can ask the leader of a group, and their results. Each is declared here
// once. Its types, its bytes, its route and who may ask it all follow from that (wire/codec.ts).
// The node, the driver, the simulator and the test network pass every question on unchanged, as
// `order.ask` and `operator.answered`. To add a question:
//
// 1. Declare it in QUESTIONS, with a free tag and its result. A new kind of result goes at the end
//    of RESULTS. Set `isExport` if the answer shows what the group stores. A member that cannot
//    read a question drops the whole packet, so it needs a protocol level
//    (packages/dht/model/wire.md, "New forms").
//      size: { tag: 22, fields: struct({ key: ORDERED_KEY }), result: 'count', isExport: true }
// 2. Serve it in SERVERS (objects/operators.ts). The compiler insists on that.
//      size: ({ key }, { store }) => ({ count: store.load(key)?.state.length ?? 0 })
// 3. Ask it from the library: `const { count } = await ask({ kind: 'size', key })`. A question
//    without a `key` names its `group`.
import { type Failure, KEY_BYTES, type Key } from '@halley/model'
import { GROUP } from './disk/layout.ts'
import {
  INDEX_REQUEST,
  INDEX_RESULT,
  type IndexAnswer,
  type IndexQuestion
} from './indexes/format.ts'
import {
  DEAD_LETTER,
  DEAD_LETTERS_PAGE,
  DELIVERED,
  DELIVERY,
  PAGE_SENDS,
  RECORDED,
  SAVED_SEND,
  SEND_ID,
  SENDS_PAGE,
  SERIAL
} from './outbox/format.ts'
import { TRAFFIC } from './outbox/traffic.ts'
import {
  ANNOUNCEMENT,
  CURSOR,
  LISTED_CONNECTION,
  LISTED_CONNECTIONS,
  ROOM_PAGE
} from './rooms/messages.ts'
import {
  BOOLEAN,
  type CaseOf,
  type Codec,
  FLAG,
  flagged,
  hex,
  KEY,
  list,
  merged,
  NODE,
  ORDERED_KEY,
  oneOf,
  optional,
  orUndefined,
  RECORD,
  SHA_256,
  struct,
  type TypeOf,
  utf8,
  whole
} from './wire/codec.ts'
import { REQUEST, RESPONSE } from './wire/requests.ts'
import { PAGE_ROWS, ROW_SPAN, ROWS } from './wire/rows.ts'

interface Declaration {
  /** The first byte of the question. The tags in `PREFIXES` are taken too. */
  readonly tag: number
  readonly fields: Codec<object>
  readonly result: keyof typeof RESULTS
  /**
   * The question changes nothing, and shows what the group stores, bypassing the handlers. Only
   * members and exporters may ask it.
   */
  readonly isExport?: true
  /**
   * The question adds, repeats or removes sends, bypassing the handlers of their senders. Only
   * members and exporters may ask it.
   */
  readonly changesSends?: true
  /**
   * The leader stores its content as it is, so the reader's limits are checked even if the question
   * does not leave its node.
   */
  readonly isImport?: true
  /**
   * With a field `cut`, it reads that consistent snapshot (objects/consistent-snapshots.ts), if the
   * group has it.
   */
  readonly readsCut?: true
}

/**
 * The tags of what may precede a question: the id of a consistent snapshot, or the connection of a
 * room that makes a call.
 */
export const PREFIXES = { cut: 11, connection: 17 }

/** The id of a consistent snapshot has this many hex digits. */
export const CUT_DIGITS = 16

export const CUT = hex(CUT_DIGITS)

export const CUT_STEPS = ['importing', 'paused', 'marked', 'kept'] as const

/** A watch is answered after this time, even if nothing has changed. */
export const POLL_MS = 5_000

/** A day. */
const LONGEST_LEASE_MS = 86_400_000

/** The most objects on a page. */
const PAGE_OBJECTS = 1_000

/** Names the rows that an import has staged so far (objects/imports.ts). */
const TOKEN = hex(16)

const SERIALS = list(SERIAL, PAGE_SENDS)

export const QUESTIONS = {
  // ── from the nodes of clients ──

  request: { tag: 0, fields: REQUEST, result: 'response' },
  /**
   * A long poll. It is answered when the object's revision is not this one (0: no object), or after
   * some seconds.
   */
  watch: { tag: 1, fields: struct({ key: ORDERED_KEY, revision: whole() }), result: 'presence' },
  /** Only members and the nodes that may query can ask it (`mayQuery` in order.ts). */
  index: { tag: 16, fields: INDEX_REQUEST, result: 'indexed' },

  // ── from the leaders of other groups (outbox/inbox.ts) ──

  deliver: { tag: 5, fields: DELIVERY, result: 'delivered' },

  // ── about rooms (rooms/rooms.ts) ──

  /**
   * A long poll for the page after the cursor. It also renews the lease of the gateway's
   * connections.
   */
  listen: { tag: 18, fields: struct({ gateway: NODE, ...CURSOR.fields }), result: 'heard' },
  announce: {
    tag: 19,
    fields: struct({ gateway: NODE, ...ANNOUNCEMENT.fields }),
    result: 'announced'
  },
  connections: {
    tag: 20,
    fields: struct({ key: ORDERED_KEY }),
    result: 'connections',
    isExport: true
  },

  // ── from operators (objects/operators.ts) ──

  /**
   * The group's objects whose keys have a prefix and come after a key. These keys are as clients
   * see them.
   */
  list: {
    tag: 2,
    fields: struct({
      prefix: utf8(KEY_BYTES),
      after: utf8(KEY_BYTES),
      limit: whole(1, PAGE_OBJECTS),
      withRecords: BOOLEAN
    }),
    result: 'page',
    isExport: true,
    readsCut: true
  },
  /**
   * The rows of an object. `snapshot` is the revision to read; 0 begins a snapshot, with the
   * connections. Default: the current rows.
   */
  rows: {
    tag: 3,
    fields: struct({
      key: ORDERED_KEY,
      span: ROW_SPAN,
      limit: whole(1, PAGE_ROWS),
      snapshot: optional(whole())
    }),
    result: 'rows',
    isExport: true,
    readsCut: true
  },
  /**
   * Imports a part of an object's rows. `after` is the token of the part before, if there is one.
   */
  stage: {
    tag: 4,
    fields: struct({ key: ORDERED_KEY, after: orUndefined(TOKEN), token: TOKEN, rows: ROWS }),
    result: 'rows',
    isImport: true
  },
  /**
   * Advances a consistent snapshot (`cut` is its id) to a step, and renews its lease. The count is
   * 1 if the group had the snapshot before.
   */
  step: {
    tag: 6,
    fields: struct({ cut: CUT, step: oneOf(CUT_STEPS), leaseMs: whole(0, LONGEST_LEASE_MS) }),
    result: 'count'
  },
  /** The messages and webhooks that wait in the outbox. */
  sends: {
    tag: 7,
    fields: struct({ afterSerial: optional(SERIAL) }),
    result: 'sends',
    isExport: true,
    readsCut: true
  },
  /** The answers that an object has given to the messages from one group. */
  received: {
    tag: 8,
    fields: struct({ key: ORDERED_KEY, senders: GROUP }),
    result: 'received',
    isExport: true,
    readsCut: true
  },
  /** Imports sends. */
  resend: {
    tag: 9,
    fields: struct({ sends: list(SAVED_SEND, PAGE_SENDS) }),
    result: 'count',
    isImport: true,
    changesSends: true
  },
  /**
   * Cancels one send of an object, or all. `withMessages`: also messages that have no answer, and
   * so may have taken effect.
   */
  cancel: {
    tag: 10,
    fields: struct({ key: ORDERED_KEY, id: optional(SEND_ID), withMessages: BOOLEAN }),
    result: 'count',
    changesSends: true
  },
  /** The dead letters: sends that have failed for good (outbox/dead-letters.ts). */
  dead: {
    tag: 12,
    fields: struct({ afterSerial: optional(SERIAL), withContent: BOOLEAN }),
    result: 'dead',
    isExport: true,
    readsCut: true
  },
  /** Imports dead letters. */
  keep: {
    tag: 13,
    fields: struct({ letters: list(DEAD_LETTER, PAGE_SENDS) }),
    result: 'count',
    isImport: true,
    changesSends: true
  },
  /** Puts dead letters back into the outbox. */
  revive: {
    tag: 14,
    fields: struct({ serials: SERIALS, withNewIds: BOOLEAN }),
    result: 'count',
    changesSends: true
  },
  /** Deletes dead letters. */
  discard: { tag: 15, fields: struct({ serials: SERIALS }), result: 'count', changesSends: true },
  /** How many messages the group's instances have taken (outbox/traffic.ts). */
  traffic: { tag: 21, fields: struct({}), result: 'traffic', isExport: true }
} as const satisfies Record<string, Declaration>

/**
 * An object on a page. `hasRows` comes with `record`, and says that the object has rows or
 * connections as well.
 */
const LISTED = merged(
  struct({
    key: KEY,
    revision: whole(),
    stateBytes: whole(),
    writtenAt: whole(),
    codeHash: optional(SHA_256)
  }),
  flagged({ record: optional(RECORD), hasRows: FLAG })
)

/** The position of a result is its tag, so a new one goes last. */
export const RESULTS = {
  /**
   * The node does not lead the group, or no longer does. `mayHaveRun`: a later leader may still
   * commit the request.
   */
  elsewhere: struct({ mayHaveRun: BOOLEAN }),
  /**
   * Any question may get a response that has failed. `isRecorded`: the request has a receipt, so
   * every attempt gets this response.
   */
  response: struct({ response: RESPONSE, isRecorded: BOOLEAN }),
  /** The revision of an object, or that of its group if it does not exist. */
  presence: struct({ revision: whole(), exists: BOOLEAN }),
  page: struct({
    objects: list(LISTED, PAGE_OBJECTS),
    /** The keys of objects that are damaged. */
    unread: list(KEY, PAGE_OBJECTS),
    /** Present if the page ends before the listing does: the last key that it covers. */
    next: optional(KEY)
  }),
  rows: struct({
    /** 0 if there is no object. */
    revision: whole(),
    totals: struct({ count: whole(), bytes: whole() }),
    rows: ROWS,
    isLast: BOOLEAN,
    /** On the last page of a snapshot. */
    record: optional(RECORD)
  }),
  delivered: DELIVERED,
  count: struct({ count: whole() }),
  sends: SENDS_PAGE,
  received: RECORDED,
  dead: DEAD_LETTERS_PAGE,
  indexed: INDEX_RESULT,
  heard: ROOM_PAGE,
  announced: struct({}),
  connections: struct({ size: whole(), connections: list(LISTED_CONNECTION, LISTED_CONNECTIONS) }),
  traffic: struct({ counts: TRAFFIC })
}

// ── what follows from the declarations ──

type Declared = typeof QUESTIONS

export type QuestionKind = keyof Declared

export function declarationOf(kind: QuestionKind): Declaration {
  return QUESTIONS[kind]
}

export type FieldsOf<Kind extends QuestionKind> = TypeOf<Declared[Kind]['fields']> &
  (Declared[Kind] extends { readsCut: true } ? { readonly cut?: string | undefined } : unknown)

/** A question as it reaches the leader. */
export type Query<Kind extends QuestionKind = QuestionKind> = {
  [One in Kind]: { readonly kind: One } & FieldsOf<One>
}[Kind]

export type Result = CaseOf<'kind', typeof RESULTS>

/**
 * The result of a question that this node does not serve, and has not begun. Its origin looks for
 * the leader.
 */
export const NOT_HERE: Result = { kind: 'elsewhere', mayHaveRun: false }

/** The result of a question that has failed, and has left no receipt. */
export function failed(failure: Failure): Result {
  return { kind: 'response', response: { ok: false, failure }, isRecorded: false }
}

/** The result of a question that has not failed. */
export type ResultOf<Kind extends QuestionKind> = Extract<
  Result,
  { readonly kind: Declared[Kind]['result'] }
>

export type ResultFields<Kind extends QuestionKind> = TypeOf<
  (typeof RESULTS)[Declared[Kind]['result']]
>

export type Listed = TypeOf<typeof LISTED>
export type Listing = FieldsOf<'list'>
export type Page = ResultFields<'list'>
export type RowsPage = ResultFields<'rows'>

const ROOM_KINDS = ['listen', 'announce', 'connections'] as const

export type RoomQuery = Query<(typeof ROOM_KINDS)[number]>
export type RoomResult = ResultOf<RoomQuery['kind']>

export function isRoomQuery(query: Query): query is RoomQuery {
  return (ROOM_KINDS as readonly string[]).includes(query.kind)
}

/** A question with a `key` goes to the group of that key. Any other names its group. */
type Addressed<Asked> = Asked extends { readonly key: Key }
  ? Asked
  : Asked & { readonly group: number }

/**
 * What `Order.ask` takes. A question about an index goes to all groups. The questions that the core
 * asks by itself are left out.
 */
export type Question =
  | Addressed<Query<Exclude<QuestionKind, 'request' | 'watch' | 'deliver' | 'index'>>>
  | { readonly kind: 'index'; readonly question: IndexQuestion }

export type AnswerTo<Asked extends Question> = Asked extends { readonly kind: 'index' }
  ? IndexAnswer
  : ResultOf<Asked['kind']>
