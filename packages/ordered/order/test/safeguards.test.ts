// Counterexamples of the models in test/generated/model, replayed on one real core.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Change } from '../src/disk/journal.ts'
import { GROUP_SET_KEY, type GroupSet, SPARE_GROUP_SET_KEY } from '../src/disk/layout.ts'
import type { GroupMessage } from '../src/group-messages.ts'
import { ORDER_DEFAULTS } from '../src/options.ts'
import { Order } from '../src/order.ts'
import { decodePacket, encodePackets } from '../src/wire/group-messages.ts'

const GROUP_SET: GroupSet = { id: '0123456789abcdef', groups: 1 }
const AT = { group: 0, epoch: 0 }

/** A node whose only peer is played by the test. */
function start(stored = new Map<string, Uint8Array>()) {
  const sent: GroupMessage[] = []
  const writes: (readonly Change[])[] = []
  let now = 0
  const order = new Order({
    self: 'self',
    boot: 0,
    secret: 'secret',
    options: {
      ...ORDER_DEFAULTS,
      placement: 'xor',
      quorum: { n: 3, r: 2, w: 2 },
      requestTimeoutMs: 8_000,
      ownerStorageBytes: 1e6,
      storageBytes: 1e6
    },
    disk: {
      read: (key) => stored.get(key),
      scan: ({ after, before }) =>
        [...stored]
          .filter(([key]) => key > after && key < before)
          .sort(([a], [b]) => (a < b ? -1 : 1))
    },
    placement: {
      list: (_, found) => found(['self', 'peer']),
      hasProved: () => true,
      hasLeft: () => false,
      isMisfit: () => false
    },
    electorate: () => ({ nodes: [], mayHaveForgotten: false }),
    now: () => now,
    wall: () => now,
    clocks: { own: () => 0, samples: new Map(), measure: () => {} },
    broken: assert.fail,
    prove: (_, caller) => caller,
    run: () => {},
    onChange: () => {},
    emit(effect) {
      if (effect.type === 'order.write') writes.push(effect.changes)
      if (effect.type === 'message.send' && effect.message.type === 'ordered')
        sent.push(...(decodePacket(effect.message.body)?.messages ?? []))
    }
  })
  order.creationFacts = { creator: 'self', isAlone: false }
  const sync = (): void => {
    order.flush()
    for (let changes = writes.shift(); changes !== undefined; changes = writes.shift()) {
      for (const [key, value] of changes)
        value === null ? stored.delete(key) : stored.set(key, value)
      order.written()
      order.flush()
    }
  }
  const receive = (message: GroupMessage, groupSet: GroupSet | undefined): void => {
    for (const body of encodePackets({ groupSet, messages: [message] })) order.receive('peer', body)
    order.flush()
  }
  const tell = (message: GroupMessage): void => {
    receive(message, GROUP_SET)
    sync()
  }
  const last = <Type extends GroupMessage['type']>(type: Type) =>
    sent.findLast((message): message is GroupMessage & { type: Type } => message.type === type)
  return {
    order,
    sync,
    receive,
    tell,
    last,
    /** Returns the member. */
    invite(epoch = 0, term = 1): string {
      tell({ ...AT, epoch, type: 'invite', term })
      return last('joined')?.member ?? assert.fail('not joined')
    },
    /** The peer's client needs the groups, and the peer pledges itself if it is asked. */
    askToFound(): void {
      receive({ ...AT, type: 'find', creates: true }, undefined)
      sync()
      const { round } = last('claim') ?? {}
      if (round !== undefined)
        receive(
          { ...AT, type: 'pledge', candidate: 'self', round, nodes: [], mayHaveForgotten: false },
          undefined
        )
    },
    wait(ms: number): void {
      now += ms
      order.tick(now)
      sync()
    }
  }
}

function append(to: string, term: number): GroupMessage {
  const entries = [{ term, changes: [] }]
  const progress = {
    previous: { index: 0, term: 0 },
    commit: 0,
    shared: 0,
    round: 1,
    pace: 'busy' as const
  }
  return {
    ...AT,
    type: 'raft',
    from: `${GROUP_SET.id}peer`,
    to,
    rpc: { type: 'append', term, entries, ...progress }
  }
}

test('a candidate creates the groups when its peer has pledged itself', () => {
  const node = start()
  node.askToFound()
  node.wait(2_000)
  assert.equal(node.order.groups, ORDER_DEFAULTS.orderedGroups)
})

test('a pledge is sent only when it is durable, and only the release of its round ends it', () => {
  const stored = new Map<string, Uint8Array>()
  const before = start(stored)
  before.receive({ ...AT, type: 'claim', round: 1 }, undefined)
  assert.equal(before.last('pledge'), undefined)
  before.sync()
  const node = start(stored)
  const pledgedAfter = (released: number) => {
    node.receive({ ...AT, type: 'release', round: released }, undefined)
    node.receive({ ...AT, type: 'claim', round: 2 }, undefined)
    node.sync()
    return node.last('pledge')?.round
  }
  assert.deepEqual([pledgedAfter(0), pledgedAfter(1)], [1, 2])
})

test('a creator whose record of the group set is damaged does not create another', () => {
  const node = start(new Map([[GROUP_SET_KEY, new Uint8Array(0)]]))
  node.askToFound()
  node.wait(2_000)
  assert.equal(node.order.groups, undefined)
})

test('a node repairs either copy of its group set from the other, and adds the spare to an older disk', () => {
  const stored = new Map<string, Uint8Array>()
  const before = start(stored)
  before.askToFound()
  before.wait(2_000)
  stored.delete(SPARE_GROUP_SET_KEY)
  start(stored).wait(2_000)
  for (const key of [GROUP_SET_KEY, SPARE_GROUP_SET_KEY, GROUP_SET_KEY]) {
    stored.set(key, new Uint8Array(0))
    const node = start(stored)
    node.wait(2_000)
    assert.equal(node.order.members, ORDER_DEFAULTS.orderedGroups)
  }
})

test('members that lie beside a damaged group set do not serve under the one that the node hears of', () => {
  const stored = new Map<string, Uint8Array>()
  const before = start(stored)
  before.askToFound()
  before.wait(2_000)
  assert.equal(before.order.members, ORDER_DEFAULTS.orderedGroups)
  for (const key of [GROUP_SET_KEY, SPARE_GROUP_SET_KEY]) stored.set(key, new Uint8Array(0))
  const node = start(stored)
  node.tell({ ...AT, type: 'find', creates: false })
  assert.equal(node.order.groups, GROUP_SET.groups)
  assert.equal(node.order.members, 0)
})

test('a dismissed member is reported vacant only when its purge is durable', () => {
  const node = start()
  const member = node.invite()
  node.receive({ ...AT, type: 'dismiss', member, term: 1 }, GROUP_SET)
  node.receive(append(member, 2), GROUP_SET)
  assert.equal(node.last('vacant'), undefined)
  node.sync()
  assert.equal(node.last('vacant')?.member, member)
})

test('a survivor that was dismissed before `recover` arrives does not begin an empty epoch', () => {
  const node = start()
  const member = node.invite()
  node.tell(append(member, 1))
  node.tell({ ...AT, type: 'dismiss', member, term: 1 })
  node.tell({ ...AT, epoch: 1, type: 'recover' })
  assert.equal(node.order.members, 0)
})

test('a repeated `recover` does not begin its epoch again', () => {
  const node = start()
  const recover = () => {
    node.tell(append(node.invite(), 1))
    node.order.lost('peer')
    node.tell({ ...AT, epoch: 1, type: 'recover' })
    node.tell({ ...AT, type: 'find', creates: false })
    return node.last('found')
  }
  const first = recover()
  assert.equal(first?.epoch, 1)
  node.tell({ ...AT, epoch: 1, type: 'dismiss', member: first.status?.member as string, term: 9 })
  assert.equal(recover()?.epoch, 0)
})
