// One Raft member for tests. The test plays all other members, moves the clock, and decides when
// the journal reaches the disk.

import assert from 'node:assert/strict'
import { createPrng } from '@halley/basics'
import { Journal } from '../src/disk/journal.ts'
import { ENTRY, groupKeys, LOG_START, VOTE } from '../src/disk/layout.ts'
import { ORDER_DEFAULTS } from '../src/options.ts'
import type { Entry } from '../src/raft/entries.ts'
import type { Leader } from '../src/raft/leader.ts'
import { Log } from '../src/raft/log.ts'
import type { MemberId } from '../src/raft/members.ts'
import type { MessageOf, RaftMessage } from '../src/raft/messages.ts'
import { Raft } from '../src/raft/raft.ts'
import { MapDisk } from './cluster.ts'
import { plainRpc } from './plain-entries.ts'

const member = (node: string): MemberId => '0'.repeat(16) + node

/** The member under test is A. */
export const [A, B, C, D, E] = [member('a'), member('b'), member('c'), member('d'), member('e')]

const KEYS = groupKeys(0)

/** What the member's disk holds at the beginning. */
export interface Stored {
  /** Default: that of the last entry. */
  readonly term?: number
  /** The terms of the entries, from index 1. */
  readonly log?: readonly number[]
  /** Default: A, B and C. */
  readonly voters?: readonly MemberId[]
}

export class Member {
  now = 0
  raft: Raft
  malformed = 0
  readonly disk = new MapDisk()
  #journal = new Journal(this.disk)
  #sent: (RaftMessage & { readonly to: MemberId })[] = []
  readonly #broken: (message: string) => void

  /** @param broken by default, a failed assertion fails the test */
  constructor(
    { log = [], term = log.at(-1) ?? 0, voters = [A, B, C] }: Stored = {},
    broken: (message: string) => void = assert.fail
  ) {
    const start = { index: 0, term: 0, members: { voters } }
    this.#broken = broken
    this.disk.apply([
      [KEYS.vote, VOTE.encode({ term, votedFor: undefined })],
      [KEYS.checkpoint, LOG_START.encode({ checkpoint: start, base: start })]
    ])
    this.raft = this.#start()
    for (const entry of entriesOf(log)) this.raft.log.append(entry)
    this.sync()
  }

  get leader(): Leader {
    assert.ok(this.raft.leader !== undefined, 'the member does not lead')
    return this.raft.leader
  }

  /** The terms of the entries in memory. */
  get terms(): (number | undefined)[] {
    const { log } = this.raft
    return Array.from({ length: log.last.index - log.base.index }, (_, at) =>
      log.termAt(log.base.index + 1 + at)
    )
  }

  /** What a crash would leave. */
  get durable(): { term: number; votedFor: MemberId | undefined; log: number[] } {
    const entries = this.disk.scan({ after: KEYS.log, before: `${KEYS.log}\xff` })
    return {
      ...VOTE.decode(this.disk.read(KEYS.vote)),
      log: entries.map(([, bytes]) => ENTRY.decode(bytes).term)
    }
  }

  /** Takes the messages that the member has sent since the last call. */
  take(): (RaftMessage & { readonly to: MemberId })[] {
    this.raft.leader?.flush()
    return this.#sent.splice(0)
  }

  /** Makes all writes durable, and takes the messages. */
  sync(): ReturnType<Member['take']> {
    for (;;) {
      this.raft.leader?.flush()
      const changes = this.#journal.take()
      if (changes === undefined) return this.take()
      this.disk.apply(changes)
      this.#journal.written()
    }
  }

  /** Delivers a message, and returns what the member sends until all is durable. */
  deliver(from: MemberId, message: RaftMessage): ReturnType<Member['take']> {
    this.raft.receive(from, message)
    return this.sync()
  }

  /** Loses all that is not durable. */
  crash(): void {
    this.#journal = new Journal(this.disk)
    this.raft = this.#start()
  }

  timeOut(): void {
    this.now = Math.max(this.now, this.raft.deadline)
    this.raft.tick()
  }

  /** Lets the member time out and win the pre-vote. Its own vote is not durable yet. */
  campaign(voters: readonly MemberId[] = [B]): void {
    this.timeOut()
    this.sync()
    const term = this.raft.term + 1
    for (const voter of voters) this.raft.receive(voter, voted(term, true, 'pre'))
  }

  /** Makes the member the leader of the next term. The term's first entry is not durable yet. */
  elect(voters: readonly MemberId[] = [B]): this {
    this.campaign(voters)
    this.sync()
    for (const voter of voters) this.raft.receive(voter, voted(this.raft.term, true))
    return this
  }

  /** These followers say that they have the leader's log up to an index, by default all of it. */
  acknowledge(
    followers: readonly MemberId[],
    index = this.raft.log.last.index
  ): ReturnType<Member['take']> {
    return followers.flatMap((follower) => this.deliver(follower, appended(this.raft.term, index)))
  }

  #start(): Raft {
    return new Raft({
      member: A,
      log: new Log(this.#journal, KEYS, ORDER_DEFAULTS),
      journal: this.#journal,
      keys: KEYS,
      times: ORDER_DEFAULTS,
      prng: createPrng('member'),
      now: () => this.now,
      send: (to, message) => this.#sent.push({ ...plainRpc(message), to }),
      touched: () => {},
      leaderChanged: () => {},
      applied: () => {},
      counts: { add: (name) => name === 'malformedNotes' && this.malformed++ },
      broken: this.#broken
    })
  }
}

// ── messages ──

type Place = readonly [index: number, term: number]
type Ballot = MessageOf<'vote'>['ballot']

export function entriesOf(terms: readonly number[]): Entry[] {
  return terms.map((term) => ({ term, changes: [] }))
}

export function vote(term: number, last: Place, ballot: Ballot = 'real'): RaftMessage {
  return { type: 'vote', term, ballot, last: { index: last[0], term: last[1] } }
}

export function voted(term: number, isGranted: boolean, ballot: Ballot = 'real'): RaftMessage {
  return { type: 'voted', term, ballot, isGranted }
}

export function append(
  term: number,
  previous: Place,
  terms: readonly number[] = [],
  commit = 0
): MessageOf<'append'> {
  return {
    type: 'append',
    term,
    previous: { index: previous[0], term: previous[1] },
    entries: entriesOf(terms),
    commit,
    shared: 0,
    round: 1,
    pace: 'busy'
  }
}

export function appended(term: number, index: number, round = 1): RaftMessage {
  return { type: 'appended', term, index, round }
}

/** A whole snapshot in one piece, which sets the key `k`. */
export function snapshot(term: number, last: Place): RaftMessage {
  const checkpoint = { index: last[0], term: last[1], members: { voters: [A, B, C] } }
  const pairs = [['k', Uint8Array.of(1)] as const]
  return { type: 'snapshot', term, checkpoint, after: '', pairs, isLast: true, round: 1 }
}
