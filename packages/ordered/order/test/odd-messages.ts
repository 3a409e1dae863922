// Messages for tests: real ones from a cluster at work, and the same with odd values in their
// fields.

import type { Prng } from '@halley/basics'
import { encodeValue, type Key, type NodeId, orderedKey } from '@halley/model'
import { type Change, numberKey } from '../src/disk/journal.ts'
import type { GroupMessage } from '../src/group-messages.ts'
import type { IndexQuestion } from '../src/indexes/format.ts'
import { BYTES, CLOCKS, MARK, OBJECT } from '../src/objects/format.ts'
import { type SavedSend, serialOf } from '../src/outbox/format.ts'
import type { Query, RoomQuery } from '../src/questions.ts'
import { HIGHEST } from '../src/raft/entries.ts'
import { HIGHEST_ADOPTED } from '../src/raft/messages.ts'
import { BORN, Cluster, NODES } from './cluster.ts'

export const PUT = { op: 'put', key: orderedKey('k'), value: encodeValue('v') } as const

/** A webhook of the object `k`, as an export has it. */
export function savedWebhook(id: string): SavedSend {
  const sender = {
    from: 'k',
    born: '',
    isInstance: false,
    wantsAnswer: true,
    allowance: 1,
    sentAt: 1
  }
  const state = { bytes: 1, maxAttempts: 9, attempts: 0, isAnswered: false, error: undefined }
  const envelope = { kind: 'webhook', to: 'shop', method: 'GET', ...sender, ...state } as const
  return { id, envelope, content: encodeValue({ path: '' }) }
}

/** Two requests of a workflow, of which the second has its response. */
export function savedRequests(): SavedSend[] {
  const { envelope } = savedWebhook('')
  const [headers, body] = [[['accept', '*/*']], Uint8Array.of(1)]
  const waiting = {
    id: 'msg_4',
    envelope: { ...envelope, kind: 'request' },
    content: encodeValue({ url: 'https://shop.test/', headers, body, key: 'k1' }),
    context: encodeValue(1)
  } as const
  const answer = { value: encodeValue({ head: { status: 200, statusText: '', headers }, body }) }
  return [
    waiting,
    { ...waiting, id: 'msg_5', envelope: { ...waiting.envelope, isAnswered: true }, answer }
  ]
}

/** A cluster whose nodes have sent each other every type of message. */
export function busyCluster(): Cluster {
  const cluster = new Cluster({ logEntries: 2, pieceBytes: 100 })
  cluster.request('b', { ...PUT, expiresAt: cluster.aheadMs + 60_000 })
  cluster.at('c', (core) => core.watches.follow(PUT.key))
  cluster.answer('b', (core, done) =>
    core.ask({ kind: 'list', group: 0, prefix: '', after: '', limit: 5, withRecords: true }, done)
  )
  const letter = {
    serial: serialOf(1, 0),
    from: 'k',
    isInstance: false,
    method: 'm',
    allowance: 1,
    args: encodeValue([])
  }
  const delivery = { key: PUT.key, group: 0, floor: letter.serial, letters: [letter] }
  cluster.answer('b', (core, done) => core.transport.deliver(delivery, done))
  const cut = 'c'.repeat(16)
  const queries: Query<
    | 'step'
    | 'sends'
    | 'received'
    | 'resend'
    | 'cancel'
    | 'dead'
    | 'keep'
    | 'revive'
    | 'discard'
    | 'traffic'
  >[] = [
    { kind: 'resend', sends: [savedWebhook('msg_1'), ...savedRequests()] },
    ...(['paused', 'marked', 'kept'] as const).map(
      (step) => ({ kind: 'step', cut, step, leaseMs: 4_000 }) as const
    ),
    { kind: 'cancel', key: PUT.key, id: 'msg_1', withMessages: true },
    {
      kind: 'keep',
      letters: ['msg_2', 'msg_3'].map((id) => ({ ...savedWebhook(id), failedAt: cluster.aheadMs }))
    },
    { kind: 'dead', withContent: true },
    { kind: 'revive', serials: [serialOf(1, 0)], withNewIds: false },
    { kind: 'discard', serials: [serialOf(1, 0)] },
    { kind: 'traffic' },
    { kind: 'sends', cut },
    { kind: 'received', key: PUT.key, senders: 0, cut }
  ]
  for (const query of queries)
    cluster.answer('b', (core, done) => core.ask({ ...query, group: 0 }, done))
  const named = { key: PUT.key, id: 'i'.repeat(16) }
  const announcement = {
    stream: 's',
    number: 1,
    values: [{ ...named, presence: PUT.value }],
    leaves: [{ ...named, reason: 'left' } as const]
  }
  const ofRooms: RoomQuery[] = [
    { kind: 'listen', gateway: 'b', stream: '', page: 0 },
    { kind: 'announce', gateway: 'b', ...announcement },
    { kind: 'connections', key: PUT.key }
  ]
  for (const query of ofRooms)
    cluster.answer('b', (core, done) => core.ask({ ...query, group: 0 }, done))
  const [id, span] = ['d'.repeat(16), { after: '', before: '\xff', reverse: false }]
  const questions: IndexQuestion[] = [
    { op: 'page', id, span, limit: 5, spans: [{ after: 'a', before: 'b' }] },
    { op: 'count', id, span },
    { op: 'watch', id, stamps: [] }
  ]
  for (const [at, question] of questions.entries())
    cluster.answer(NODES[at] as NodeId, (core, done) => core.ask({ kind: 'index', question }, done))
  cluster.disks.get('a')?.values.clear()
  cluster.start('a')
  cluster.pass(3_000)
  cluster.request('c', PUT)
  cluster.disks.get('c')?.values.clear()
  cluster.start('c')
  cluster.pass(5_000)
  const member = `${'0'.repeat(16)}c`
  const rare: GroupMessage[] = [
    ...roomMessages(named),
    { type: 'recover', group: 0, epoch: 1 },
    { type: 'release', group: 0, epoch: 0, round: 1 },
    { type: 'find', group: 0, epoch: 0, creates: false, stray: { member, term: 1 } },
    {
      type: 'raft',
      group: 0,
      epoch: 0,
      from: member,
      to: member,
      rpc: { type: 'campaign', term: 1 }
    }
  ]
  for (const message of rare) cluster.sent.push({ from: 'c', to: 'a', message })
  return cluster
}

/** What only a room with a class would send. */
function roomMessages(named: { readonly key: Key; readonly id: string }): GroupMessage[] {
  const { key, id } = named
  const [route, identity] = [
    { group: 0, epoch: 0, origin: 'c', id: 1 },
    { user: 'ann', info: PUT.value }
  ]
  const instance = { version: 1, hash: '0'.repeat(64), mode: 'call' } as const
  const request = { op: 'call', key, payload: encodeValue(['move']), instance } as const
  const entries = [
    { type: 'joined', ...named, isResumed: true },
    { type: 'resumed' },
    { type: 'event', key, name: 'moved', value: PUT.value, to: [id], except: [id] },
    { type: 'left', ...named, reason: 'disconnected', message: 'bye' }
  ] as const
  const peers = [{ key, isFirst: true, changes: [{ id, presence: PUT.value, identity }] }]
  const stored = {
    gateway: 'c',
    address: '::1',
    joinedAt: 1,
    isListed: true,
    message: 'bye',
    ...identity
  }
  const connections = [{ ...stored, id, presence: PUT.value }]
  return [
    {
      type: 'ask',
      ...route,
      query: { kind: 'request', request, caller: { id: 'c', connection: { id, event: 'emit' } } }
    },
    { type: 'answer', ...route, result: { kind: 'heard', stream: 's', page: 1, entries, peers } },
    { type: 'answer', ...route, result: { kind: 'connections', size: 1, connections } }
  ]
}

export function typeOf(message: GroupMessage): string {
  if (message.type === 'raft') return message.rpc.type
  return message.type === 'ask'
    ? message.query.kind
    : message.type === 'answer'
      ? message.result.kind
      : message.type
}

/** Keys and values that the state should not hold, though each has the right format. */
export function oddChange(prng: Prng): Change {
  const number = (): number =>
    prng.pick([0, 1, 2 ** 47, HIGHEST, HIGHEST + 2, Number.MAX_SAFE_INTEGER])
  const time = numberKey(prng.pick([0, 1, 2 ** 47, 2 ** 48 - 1]))
  const version = {
    kind: 'value',
    state: PUT.value,
    born: BORN,
    owner: 'a',
    dot: { actor: '0'.repeat(16), counter: Math.max(1, number()) },
    writtenAt: number(),
    ...(prng.chance(0.5) ? { expiresAt: number() } : {})
  } as const
  const object = OBJECT.encode({ codeId: prng.pick([undefined, '0'.repeat(64)]), version })
  return prng.pick<Change>([
    ['c', CLOCKS.encode({ time: number(), age: number() })],
    ['u', BYTES.encode(number())],
    [prng.pick(['ok', 'o', 'o\xff', 'o\0', 'ok\n', `o${'k'.repeat(1_080)}`]), object],
    [prng.pick(['w', 'r']) + prng.pick(['', 'x', time, `${time}k`, `${time}\xff`]), MARK],
    [prng.pick(['c', 'u', 'ok', 'pk', 'vk', 'X', 'Xk', 'Ykt']), prng.pick([MARK, null])]
  ])
}

/**
 * The message with some of its fields changed. It keeps its shape, so that most such messages can
 * be encoded and decoded.
 */
export function oddly(message: GroupMessage, prng: Prng, members: readonly string[]): GroupMessage {
  const share = prng.pick([0.05, 0.2, 0.5])
  const vary = (value: unknown, name: string): unknown => {
    const isOdd = prng.chance(name === 'epoch' || name === 'group' ? share / 10 : share)
    if (value instanceof Uint8Array || ['request', 'response', 'record', 'received'].includes(name))
      return value
    // The changes of a room's peers are no changes of keys.
    if ((name === 'changes' && message.type === 'raft') || name === 'pairs')
      return isOdd
        ? [oddChange(prng), oddChange(prng)].filter(([, bytes]) => bytes !== null)
        : value
    if (Array.isArray(value)) {
      const items = value.map((item) => vary(item, ''))
      return isOdd
        ? prng.pick([[], items.slice(1), [...items, ...items], items.toReversed()])
        : items
    }
    if (typeof value === 'object' && value !== null)
      return Object.fromEntries(
        Object.entries(value).map(([key, field]) => [key, vary(field, key)])
      )
    if (!isOdd) return value
    if (typeof value === 'boolean') return name === 'isForming' || !value
    if (typeof value === 'number')
      return prng.pick([
        0,
        1,
        Math.max(0, value - 1),
        value + 1,
        value + 1,
        value + 5,
        value + 1_000,
        HIGHEST_ADOPTED,
        HIGHEST
      ])
    if (members.includes(value as string)) return prng.pick(members)
    if (NODES.includes(value as NodeId)) return prng.pick([...NODES, 'stranger'])
    return name === 'after' || name === 'upTo' || name === 'prefix'
      ? prng.pick(['', 'c', 'ok', '\x7f\xff'])
      : value
  }
  return vary(message, '') as GroupMessage
}

/** The members that have sent something, and two that do not exist. */
export function membersOf({ sent }: Cluster): string[] {
  const real = sent.flatMap(({ message }) => (message.type === 'raft' ? [message.from] : []))
  return [...new Set(real), `${'f'.repeat(16)}a`, `${'f'.repeat(16)}stranger`]
}
