// The messages between the members of one group. They are the RPCs of Ongaro's dissertation,
// "Consensus: Bridging Theory and Practice" (2014), each split into a request and an answer.
import { LARGE_RECORD_BYTES } from '@halley/model'
import {
  BOOLEAN,
  bytes,
  type Codec,
  checked,
  list,
  oneOf,
  pair,
  struct,
  type TypeOf,
  union
} from '../wire/codec.ts'
import { COUNTER, type Entry, HIGHEST, LOG_ENTRY, STATE_BOUND, STATE_KEY } from './entries.ts'
import { MEMBERS } from './members.ts'

/** The place of an entry in the log. */
export const POSITION = struct({ index: COUNTER, term: COUNTER })

export type Position = TypeOf<typeof POSITION>

/**
 * The entry up to which a log has been applied to the state on disk, and the members at that point.
 */
export const CHECKPOINT = struct({ ...POSITION.fields, members: MEMBERS })

export type Checkpoint = TypeOf<typeof CHECKPOINT>

/**
 * - `pre`: would you vote for me? It changes no term, so a member that cannot win disturbs nobody
 *   (section 9.6)
 * - `real`: ignored by members that hear from a leader (section 4.2.3)
 * - `transfer`: the leader has asked for this election (section 3.10)
 */
const BALLOT = oneOf(['pre', 'real', 'transfer'])

export type Ballot = TypeOf<typeof BALLOT>

/**
 * - `busy`: the answer is awaited
 * - `idle`: only a heartbeat. The answer may wait for other traffic to the leader's node
 * - `quiescent`: the next heartbeat follows only after `restMs`
 */
const PACES = ['busy', 'idle', 'quiescent'] as const

export type Pace = (typeof PACES)[number]

/** The most entries or pairs that are read from one message. No correct message has that many. */
const ITEMS = 10_000

export interface Append {
  readonly term: number
  /**
   * Echoed by the answer, which thereby confirms the leader for all reads that began before this
   * round (section 6.4).
   */
  readonly round: number
  readonly previous: Position
  readonly entries: readonly Entry[]
  readonly commit: number
  /** All members have the log up to here, so nobody needs to keep it. */
  readonly shared: number
  readonly pace: Pace
}

/**
 * Every write and every heartbeat is an append, so its codec and that of its answer are written by
 * hand for speed.
 */
const APPEND: Codec<Append> = {
  write(to, { term, round, previous, entries, commit, shared, pace }) {
    to.varint(term)
    to.varint(round)
    to.varint(previous.index)
    to.varint(previous.term)
    to.varint(entries.length)
    for (const entry of entries) LOG_ENTRY.write(to, entry)
    to.varint(commit)
    to.varint(shared)
    to.byte(PACES.indexOf(pace))
  },
  read: (from) => ({
    term: COUNTER.read(from, 'term'),
    round: COUNTER.read(from, 'round'),
    previous: { index: COUNTER.read(from, 'index'), term: COUNTER.read(from, 'term') },
    entries: from.list('entries', ITEMS, () => LOG_ENTRY.read(from, 'entry')),
    commit: COUNTER.read(from, 'commit'),
    shared: COUNTER.read(from, 'shared'),
    pace: from.oneOf('pace', PACES)
  })
}

const APPENDED: Codec<Pick<Append, 'term' | 'round'> & { readonly index: number }> = {
  write(to, { term, round, index }) {
    to.varint(term)
    to.varint(round)
    to.varint(index)
  },
  read: (from) => ({
    term: COUNTER.read(from, 'term'),
    round: COUNTER.read(from, 'round'),
    index: COUNTER.read(from, 'index')
  })
}

const SNAPSHOT_VALUE = checked(
  bytes(LARGE_RECORD_BYTES),
  ({ length }) => length > 0,
  'a value of the snapshot is empty'
)

export const RAFT_MESSAGE = union('type', {
  vote: struct({ term: COUNTER, ballot: BALLOT, last: POSITION }),
  voted: struct({ term: COUNTER, ballot: BALLOT, isGranted: BOOLEAN }),
  append: APPEND,
  /** The follower has the leader's log up to `index`, durably. */
  appended: APPENDED,
  /** The follower lacks the entry at `previous`. The logs may agree up to `hint`. */
  mismatch: struct({ term: COUNTER, round: COUNTER, previous: COUNTER, hint: COUNTER }),
  /**
   * A piece of the leader's state: all keys after `after`, up to the last of `pairs`, or to the end
   * if `isLast`.
   */
  snapshot: struct({
    term: COUNTER,
    round: COUNTER,
    checkpoint: CHECKPOINT,
    after: STATE_BOUND,
    pairs: list(pair(STATE_KEY, SNAPSHOT_VALUE), ITEMS),
    isLast: BOOLEAN
  }),
  /**
   * The follower has the snapshot of this index up to the key `upTo`. The last piece is answered by
   * `appended`.
   */
  installed: struct({ term: COUNTER, round: COUNTER, index: COUNTER, upTo: STATE_BOUND }),
  /** The leader hands over: start an election now. */
  campaign: struct({ term: COUNTER }),
  /** A follower of a quiescent group has been asked for its leader. */
  unquiesce: struct({ term: COUNTER })
})

export type RaftMessage = TypeOf<typeof RAFT_MESSAGE>

/**
 * A follower's report that its disk is full. It reuses the message `installed`, with the index 0
 * that no snapshot has.
 */
export const FULL = { type: 'installed', index: 0, upTo: '' } as const

export type MessageOf<Type extends RaftMessage['type']> = RaftMessage & { readonly type: Type }

/**
 * The highest term or index that a member accepts from another. It leaves room to count on from
 * there, because a single number above HIGHEST would make a whole packet unreadable, with the
 * messages of other groups.
 */
export const HIGHEST_ADOPTED = HIGHEST - 2 ** 40
