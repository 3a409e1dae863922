// How indexes are stored in a Raft group's state, and the messages that query them. Each build of
// an index gets a new key prefix, its slot, so that the entries of an earlier build can be removed
// meanwhile.
//
//   X slot              the head: what is indexed, and how far the build is
//   Y slot b            how far the census is, which counts the instances by kind: by their version
//                       and the types of their keys (census.ts)
//   Y slot c kind       the number of such instances
//   Y slot e position   an entry (ordered/class-model/src/indexes/entries.ts)
//   Y slot f id         why the index cannot hold this instance
//   Y slot t            the totals of entries and failures
//
// Each constant is a codec: `struct` writes its fields in order, `flagged` begins with a bit for
// each optional one, and `merged` joins two into one object.
import {
  ENTRY_VALUE_BYTES,
  INDEX_LIMITS,
  INDEX_TYPES,
  type IndexDefinition,
  type KeyTypes,
  POSITION_BYTES,
  parseIndexDefinition
} from '@halley/class-model'
import { KEY_BYTES, type Span } from '@halley/model'
import { GROUP, MAX_GROUPS, stored } from '../disk/layout.ts'
import { COUNTER } from '../raft/entries.ts'
import {
  BOOLEAN,
  checked,
  DEFAULT_FALSE,
  flagged,
  ID,
  latin1,
  list,
  mapped,
  merged,
  oneOf,
  optional,
  orUndefined,
  pair,
  SHA_256,
  struct,
  type TypeOf,
  text,
  union,
  utf8,
  view,
  whole
} from '../wire/codec.ts'

export const INDEX_KEYS = { head: 'X', content: 'Y' } as const
export const [CENSUS, COUNTS, ENTRIES, FAILURES, TOTALS] = ['b', 'c', 'e', 'f', 't']

/**
 * The indexes that the node's copy of the catalog asks for. It is replaced as a whole when the
 * catalog changes.
 */
export interface IndexCatalog {
  readonly revision: number
  /** By their ids. */
  readonly indexes: ReadonlyMap<string, WantedIndex>
}

export interface WantedIndex {
  readonly className: string
  readonly definition: IndexDefinition
  /**
   * The versions of the class that declare the index, with its name and types in each. Only their
   * calls fail if it cannot hold an instance.
   */
  readonly declared: ReadonlyMap<
    number,
    { readonly name: string; readonly types: IndexDefinition['types'] }
  >
}

const DEFINITION = mapped(
  utf8(65_536),
  (definition: IndexDefinition) => JSON.stringify(definition),
  (json) => parseIndexDefinition('stored', JSON.parse(json))
)

export const HEAD = stored(
  struct({
    id: ID,
    className: text(KEY_BYTES),
    definition: DEFINITION,
    /**
     * The revision of a catalog that has the index. A leader with an earlier one leaves the index
     * alone.
     */
    revision: whole(),
    /** The epoch and the term of the last leader that has maintained the index. */
    epoch: whole(),
    term: whole(),
    /** How many instances the build has read. */
    scanned: whole(),
    state: oneOf(['building', 'ready', 'dropped']),
    /** The build has read the instances up to this id, in UTF-8 bytes. */
    cursor: latin1(KEY_BYTES)
  })
)

export type Head = TypeOf<typeof HEAD>

/** A total that has fallen below zero is stored as zero. */
const TOTAL = mapped(
  COUNTER,
  (total: number) => Math.max(0, total),
  (total) => total
)

export const INDEX_TOTALS = stored(
  struct({
    entries: TOTAL,
    /** Entries of instances that have a lifetime. */
    expiring: TOTAL,
    unindexed: TOTAL,
    bytes: TOTAL
  })
)

export type IndexTotals = TypeOf<typeof INDEX_TOTALS>

export const NO_INDEX_TOTALS: IndexTotals = { entries: 0, expiring: 0, unindexed: 0, bytes: 0 }

export const CENSUS_HEAD = stored(
  struct({
    /** The term of the last leader that has kept the census. */
    term: whole(),
    isComplete: BOOLEAN,
    cursor: latin1(KEY_BYTES)
  })
)

export type CensusHead = TypeOf<typeof CENSUS_HEAD>

export const CENSUS_COUNT = stored(COUNTER)

// ── questions ──

export const REASON_CHARACTERS = 400

/** A bound is a position, or a part of one, and one more byte. */
const BOUND = latin1(POSITION_BYTES + 1)

const SPAN = struct({ after: BOUND, before: BOUND, reverse: DEFAULT_FALSE })

export const GROUPS = list(GROUP, 2 * MAX_GROUPS)

/**
 * For a watch: each group's stamp, a number that changes whenever the group's part of the index
 * does.
 */
const STAMPS = list(whole(), MAX_GROUPS)

/** What a node asks all groups about one index. */
const INDEX_QUESTION = merged(
  struct({ id: ID }),
  union('op', {
    page: struct({ span: SPAN, limit: whole(1, INDEX_LIMITS.page) }),
    count: struct({ span: SPAN }),
    status: struct({}),
    /**
     * A long poll. It is answered when the stamp of a group is not the one in this list, by the
     * group's number, or after some seconds.
     */
    watch: struct({ stamps: STAMPS }),
    /**
     * Asks who has or claims these keys of a unique index, for a claim in `group` (claims.ts). The
     * answer's `count` is 0 unless a key is taken.
     */
    rivals: struct({ keys: list(BOUND, INDEX_LIMITS.entries), group: GROUP })
  })
)

export type AnyIndexQuestion = TypeOf<typeof INDEX_QUESTION> & {
  /**
   * Also asks for the census. A count then leaves out the entries with other types, and `unindexed`
   * includes their instances.
   */
  readonly types?: KeyTypes | undefined
  /** The parts of a page's span that are wanted, in its direction. Without them, all of it is. */
  readonly spans?: readonly Span[] | undefined
}

/** Only a leader asks for rivals. */
export type RivalsQuestion = Extract<AnyIndexQuestion, { readonly op: 'rivals' }>

export type IndexQuestion = Exclude<AnyIndexQuestion, RivalsQuestion>

/**
 * Says that a member is in a term, or asks whether it is. `nonce` is the beginning of the member's
 * id, without its node.
 */
const TERM_CHECK = struct({ group: GROUP, epoch: COUNTER, term: COUNTER, nonce: ID })

export type TermCheck = TypeOf<typeof TERM_CHECK>

export const TERM_CHECKS = list(TERM_CHECK, 2 * MAX_GROUPS)

/**
 * Asks a node about several groups, which it is thought to lead. The request is routed to the
 * leader of the first group. A watch carries only the stamps of these groups, in the same order.
 */
export const INDEX_REQUEST = merged(
  struct({
    groups: checked(
      GROUPS,
      (groups) => groups.length > 0 && new Set(groups).size === groups.length,
      'the groups are wrong'
    ),
    /**
     * The terms of the asking node's own members of these groups, read after the query had begun.
     * They help the leader to confirm its leadership (server.ts).
     */
    terms: TERM_CHECKS
  }),
  flagged({
    /** For a count: the position after which the first group continues. */
    resume: optional(BOUND),
    /** The types of the question. */
    types: optional(list(orUndefined(oneOf(INDEX_TYPES)), INDEX_LIMITS.keyFields)),
    /** The spans of the question. */
    spans: optional(list(struct({ after: BOUND, before: BOUND }), INDEX_LIMITS.listed)),
    question: INDEX_QUESTION
  })
)

export type IndexRequest = { readonly kind: 'index' } & TypeOf<typeof INDEX_REQUEST>

/** An answer names at most this many versions of the class. */
export const NAMED_VERSIONS = 1_000

const SUMS = struct({
  /**
   * How many of the groups have built the index. A page or a count means nothing unless all have.
   */
  ready: whole(0, MAX_GROUPS),
  count: COUNTER,
  /**
   * The instances that the index cannot hold. If the request has `types`, it includes those whose
   * keys have other types.
   */
  unindexed: COUNTER,
  scanned: COUNTER,
  bytes: COUNTER,
  /** The groups that the node does not lead, or could not confirm. */
  missed: GROUPS,
  /** The groups that a count has not finished. `resume` says how far it is in the first. */
  rest: GROUPS,
  /** The stamps of a watch. */
  stamps: STAMPS,
  resume: optional(BOUND)
})

const FINDINGS = flagged({
  /** Why a build does not continue. */
  stalled: optional(text(REASON_CHARACTERS)),
  /**
   * The versions that the instances have, if the request has `types` and all these groups have
   * counted them.
   */
  versions: optional(list(struct({ version: whole(), hash: SHA_256 }), NAMED_VERSIONS)),
  /** The lowest group that claims one of the keys, apart from the one that asks for rivals. */
  rival: optional(GROUP),
  /** The range has further entries. */
  hasMore: BOOLEAN,
  /**
   * For a page: the first entries, in its direction. For a status: some ids of instances that are
   * not indexed, with the reasons.
   */
  entries: list(pair(BOUND, view(ENTRY_VALUE_BYTES)), INDEX_LIMITS.page)
})

export const INDEX_RESULT = merged(SUMS, FINDINGS)

export type IndexResult = { readonly kind: 'indexed' } & TypeOf<typeof INDEX_RESULT>

/** What some groups say together. */
export type PartialAnswer = Omit<IndexResult, 'kind' | 'missed' | 'rest' | 'resume'>

/** What all groups say together. */
export interface IndexAnswer extends PartialAnswer {
  /** The number of groups. */
  readonly all: number
  /** The groups that a status leaves out, because they show their indexes only to their members. */
  readonly refused?: readonly number[]
}

export const EMPTY_ANSWER: PartialAnswer = {
  ...{ ready: 0, entries: [], hasMore: false, count: 0 },
  ...{ unindexed: 0, scanned: 0, bytes: 0, stamps: [] }
}
