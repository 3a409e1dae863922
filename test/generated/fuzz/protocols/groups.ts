// Fuzzes the messages about Raft groups of ordered objects, which travel in the message `ordered`
// (node.ts sends it). The fuzzer invites the node into groups, learns its members from the answers,
// and then plays their leader, their follower and their client.

import type { Prng } from '@halley/basics'
import { encodeValue, type Message, orderedKey } from '@halley/model'
import type {
  GroupMessage,
  GroupMessageBody
} from '../../../../packages/ordered/order/src/group-messages.ts'
import { NONCE_DIGITS } from '../../../../packages/ordered/order/src/raft/members.ts'
import type { RaftMessage } from '../../../../packages/ordered/order/src/raft/messages.ts'
import {
  decodePacket,
  encodePackets
} from '../../../../packages/ordered/order/src/wire/group-messages.ts'
import { savedRequests } from '../../../../packages/ordered/order/test/odd-messages.ts'
import { bytes, odd, rarelyDamaged } from '../odd.ts'
import type { Turn } from '../session.ts'

const NONCE = 'f'.repeat(NONCE_DIGITS)

/** A heartbeat that every follower accepts, whatever its log holds. */
const HEARTBEAT = {
  type: 'append',
  previous: { index: 0, term: 0 },
  entries: [],
  commit: 0,
  shared: 0,
  round: 0,
  pace: 'busy'
} as const

export class GroupMessages {
  #groupSet = { id: NONCE, groups: 4 }
  /** What the node has last told of each group. */
  readonly #groups = new Map<number, { epoch: number; member: string; term: number }>()
  /**
   * The groups in which the node has a member that does not yet follow the fuzzer as its leader.
   * Odd messages seldom make it follow, so these groups also get valid heartbeats.
   */
  readonly #unled = new Set<number>()

  /** Learns from a message of the node. */
  hear(turn: Turn, body: Uint8Array): void {
    const packet = decodePacket(body)
    if (packet === undefined)
      throw new Error(
        `the node has sent messages that cannot be read: ${Buffer.from(body).toString('hex', 0, 2_000)}`
      )
    this.#groupSet = packet.groupSet ?? this.#groupSet
    for (const message of packet.messages) {
      const { type, group, epoch } = message
      turn.reached(type === 'raft' ? message.rpc.type : type)
      if (type === 'joined') this.#groups.set(group, { epoch, member: message.member, term: 1 })
      if (type === 'raft')
        this.#groups.set(group, { epoch, member: message.from, term: message.rpc.term })
      if (type === 'raft' && message.rpc.type === 'appended') this.#unled.delete(group)
      else if (type === 'joined' || type === 'raft') this.#unled.add(group)
    }
  }

  /**
   * The next `ordered` message from the host `self`. It holds one group message, usually an odd
   * one.
   */
  next({ random }: Turn, self: string, nodeId: string): Message {
    // An odd message may have closed the connection, so a heartbeat is repeated until it is
    // answered.
    const isHeartbeat = this.#unled.size > 0 && random.chance(0.25)
    const group = isHeartbeat ? random.pick([...this.#unled]) : random.below(this.#groupSet.groups)
    const { epoch = 0, member = NONCE + nodeId, term = 1 } = this.#groups.get(group) ?? {}
    if (isHeartbeat) {
      const rpc = { ...HEARTBEAT, term }
      const messages = [
        { type: 'raft', from: NONCE + self, to: member, rpc, group, epoch } as const
      ]
      return {
        type: 'ordered',
        id: 0,
        body: encodePackets({ groupSet: this.#groupSet, messages })[0]!
      }
    }
    for (;;) {
      const message: GroupMessage = {
        ...random.pick(samples(random, self, member, term + random.below(2))),
        group,
        epoch
      }
      try {
        const [body] = encodePackets({
          groupSet: this.#groupSet,
          messages: [odd(random, message, true)]
        })
        if (body !== undefined) return { type: 'ordered', id: 0, body: rarelyDamaged(random, body) }
      } catch {
        // The encoder refuses most mutations, so another one is drawn.
      }
    }
  }
}

function samples(random: Prng, self: string, member: string, term: number): GroupMessageBody[] {
  const own = NONCE + self
  const [index, round] = [random.below(4), random.below(4)]
  const last = { index, term }
  const members = { voters: random.pick([[own, member], [member], [own]]) }
  const pair = [
    random.pick(['c', 'ok', 'pk', 'u', 'w', 'r', 'X']),
    bytes(random, 1 + random.below(40))
  ] as const
  const ballot = random.pick(['pre', 'real', 'transfer'] as const)
  const entries = [{ term, changes: [pair], members }]
  const rpcs: RaftMessage[] = [
    { type: 'vote', term, ballot, last },
    { type: 'voted', term, ballot, isGranted: true },
    // This append is accepted only if member, epoch and term are right and the mutation is
    // harmless, so it is drawn more often.
    ...Array<RaftMessage>(5).fill({ ...HEARTBEAT, term, entries, commit: index, round }),
    {
      type: 'append',
      term,
      previous: last,
      entries,
      commit: index,
      shared: index,
      round,
      pace: 'busy'
    },
    { type: 'appended', term, index, round },
    { type: 'mismatch', term, previous: index, hint: 0, round },
    {
      type: 'snapshot',
      term,
      checkpoint: { ...last, members },
      after: '',
      pairs: [pair],
      isLast: true,
      round
    },
    { type: 'installed', term, index, upTo: 'o', round },
    { type: 'campaign', term },
    { type: 'unquiesce', term }
  ]
  const [key, caller] = [orderedKey('k'), { id: self }]
  const query = { origin: self, id: random.below(1e6) }
  return [
    ...rpcs.map((rpc) => ({ type: 'raft', from: own, to: member, rpc }) as const),
    { type: 'invite', term },
    { type: 'invite', term },
    { type: 'joined', member: own },
    { type: 'vacant', member: own },
    { type: 'dismiss', member, term },
    { type: 'recover' },
    { type: 'find', creates: true, stray: { member: own, term } },
    { type: 'found', status: { member: own, term, last, members, leader: self } },
    { type: 'answer', ...query, result: { kind: 'elsewhere', mayHaveRun: true } },
    { type: 'ask', ...query, query: { kind: 'request', request: { op: 'get', key }, caller } },
    {
      type: 'ask',
      ...query,
      query: { kind: 'request', request: { op: 'put', key, value: encodeValue(1) }, caller }
    },
    {
      type: 'confirm',
      round,
      checks: [{ group: index, epoch: 0, term, nonce: member.slice(0, NONCE_DIGITS) }]
    },
    { type: 'confirmed', round, denied: [index] },
    { type: 'stopping' },
    { type: 'excused', term: round },
    {
      type: 'ask',
      ...query,
      query: {
        kind: 'index',
        groups: [index, index + 1],
        terms: [],
        question: { op: 'page', id: NONCE, span: { after: '', before: '\xff' }, limit: 10 }
      }
    },
    { type: 'ask', ...query, query: { kind: 'resend', sends: savedRequests() } },
    { type: 'ask', ...query, query: { kind: 'watch', key, revision: index } },
    {
      type: 'ask',
      ...query,
      query: { kind: 'list', prefix: '', after: '', limit: 10, withRecords: true }
    }
  ]
}
