// Whatever a node writes or sends, every node can read: inputs at and beyond the limits of the
// decoders, and oversized entries on disks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type ClientResponse,
  decodeMessage,
  decodeValue,
  encodeMessage,
  encodeValue,
  type Failure,
  NO_USAGE,
  orderedKey,
  STORED_VALUE_BYTES,
  under
} from '@halley/model'
import { type Change, Journal, numberKey } from '../src/disk/journal.ts'
import { groupKeys, MEMBER } from '../src/disk/layout.ts'
import { groupOf } from '../src/groups/group-of.ts'
import { KEYS, OBJECT } from '../src/objects/format.ts'
import { ORDER_DEFAULTS } from '../src/options.ts'
import { type Delivered, OUTBOX_KEYS, RECEIVED, serialOf } from '../src/outbox/format.ts'
import { ENTRY_LIMITS } from '../src/raft/entry-size.ts'
import { Log } from '../src/raft/log.ts'
import { encodePackets } from '../src/wire/group-messages.ts'
import { BORN, Cluster, type MapDisk, NODES } from './cluster.ts'
import { PUT } from './odd-messages.ts'

const GET = { op: 'get', key: PUT.key } as const
const ALONE = { quorum: { n: 1, r: 1, w: 1 } }

function outcomeOf(response: ClientResponse): unknown {
  if (!response.ok) return response.failure.code
  return response.op === 'get' && response.replies[0]
    ? decodeValue(response.replies[0].value)
    : undefined
}

/** Appends an entry that changes the object of PUT, among too many other keys. */
function appendOversized(disk: MapDisk): void {
  const journal = new Journal(disk)
  const log = new Log(journal, groupKeys(0), ORDER_DEFAULTS)
  const dot = { actor: BORN, counter: 1_000 }
  const version = {
    kind: 'value',
    state: encodeValue('late'),
    born: BORN,
    writtenAt: 1,
    dot
  } as const
  const others = Array.from({ length: ENTRY_LIMITS.changes }, (_, at): Change => [`z${at}`, null])
  const change: Change = [`${KEYS.object}k`, OBJECT.encode({ codeId: undefined, version })]
  log.append({ term: log.last.term, changes: [...others, change] })
  disk.apply(journal.take() ?? [])
}

function started(cluster: Cluster): Cluster {
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(5_000)
  return cluster
}

for (const hasResigned of [false, true])
  test(`a single node opens an oversized stored entry${hasResigned ? ', which it has taken for damage' : ''}`, () => {
    const cluster = started(new Cluster(ALONE, ['a']))
    const disk = cluster.disks.get('a') as MapDisk
    appendOversized(disk)
    if (hasResigned) disk.apply([[groupKeys(0).member, MEMBER.encode({ epoch: 0 })]])
    for (let starts = 0; starts < 2; starts++) {
      cluster.start('a')
      cluster.pass(5_000)
      assert.equal(outcomeOf(cluster.request('a', GET)), 'late')
    }
  })

test('a single node that has given up its membership for another reason stays without one', () => {
  const cluster = started(new Cluster(ALONE, ['a']))
  cluster.disks.get('a')?.apply([[groupKeys(0).member, MEMBER.encode({ epoch: 0 })]])
  cluster.start('a')
  assert.equal(cluster.request('a', GET).ok, false)
})

test('an intact entry that cannot be read is reported, and is kept for a version that can read it', () => {
  const cluster = started(new Cluster(ALONE, ['a']))
  const disk = cluster.disks.get('a') as MapDisk
  appendOversized(disk)
  const key =
    groupKeys(0).log +
    numberKey(new Log(new Journal(disk), groupKeys(0), ORDER_DEFAULTS).last.index)
  const entry = disk.read(key) as Uint8Array
  disk.apply([[key, Uint8Array.of(...entry, 0)]])
  assert.equal(
    new Log(new Journal(disk), groupKeys(0), ORDER_DEFAULTS).unreadable,
    '1 bytes are left over'
  )
  cluster.start('a')
  assert.equal(cluster.request('a', GET).ok, false)
  disk.apply([[key, entry]])
  cluster.start('a')
  cluster.pass(5_000)
  assert.equal(outcomeOf(cluster.request('a', GET)), 'late')
})

test('a group that an oversized stored entry has stopped continues with it', () => {
  const cluster = started(new Cluster())
  appendOversized(cluster.disks.get('a') as MapDisk)
  for (const node of NODES) cluster.start(node)
  cluster.stop('c')
  cluster.pass(10_000)
  assert.equal(outcomeOf(cluster.request('b', GET)), 'late')
})

test('an oversized entry is replaced by a snapshot once it is applied', () => {
  const cluster = started(new Cluster())
  for (const node of ['a', 'b']) appendOversized(cluster.disks.get(node) as MapDisk)
  cluster.isCut = (_, to, messages) =>
    to === 'c' &&
    messages.some(
      (message) =>
        message.type === 'raft' &&
        message.rpc.type === 'append' &&
        message.rpc.entries.some(({ changes }) => changes.length > ENTRY_LIMITS.changes)
    )
  for (const node of NODES) cluster.start(node)
  cluster.pass(12_000)
  const stored = cluster.disks.get('c')?.read(`${groupKeys(0).state}${KEYS.object}k`)
  assert.equal(decodeValue(OBJECT.decode(stored).version.state), 'late')
})

test('the largest entry that a disk can hold fits into a frame', () => {
  const member = `${BORN}a`
  const entries = [{ term: 1, changes: [['z', new Uint8Array(STORED_VALUE_BYTES)] as const] }]
  const previous = { index: 1, term: 1 }
  const rpc = {
    type: 'append',
    term: 1,
    previous,
    entries,
    commit: 1,
    shared: 1,
    round: 1,
    pace: 'busy'
  } as const
  const message = { type: 'raft', group: 0, epoch: 0, from: member, to: member, rpc } as const
  const [body] = encodePackets({ groupSet: undefined, messages: [message] }) as [Uint8Array]
  assert.equal(decodeMessage(encodeMessage({ type: 'ordered', id: 0, body })).type, 'ordered')
})

test('a failure of any size reaches the origin, and a retry gets it from the receipt', () => {
  const cluster = started(new Cluster())
  const long = 'é'.repeat(50_000)
  const many = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`d${at}`, at]))
  const failure = { code: 'REFUSED', message: long, details: { long, infinite: Infinity, ...many } }
  let runs = 0
  cluster.run = (event) => {
    runs++
    event.end({ ok: false, failure })
  }
  for (const node of ['b', 'b'])
    assert.equal(outcomeOf(cluster.request(node, PUT, 'once')), 'REFUSED')
  assert.equal(runs, 1)
})

test('a request or an answer that its receiver could not read fails at once', () => {
  const cluster = started(new Cluster())
  const caller = { id: 'b', capability: 'x'.repeat(1_000) }
  const refused = cluster.answer<ClientResponse>('b', (core, done) =>
    core.request(PUT, caller, done)
  )
  assert.equal(outcomeOf(refused), 'REQUEST_INVALID')
  const replies = [{ value: new Uint8Array(2 ** 21), dot: { actor: BORN, counter: 1 } }]
  cluster.run = (event) =>
    event.end({ ok: true, op: 'get', coordinator: 'a', usage: NO_USAGE, context: {}, replies })
  const lost = cluster.request('b', GET)
  assert.match(
    lost.ok ? '' : lost.failure.message,
    /its answer cannot be sent: the value is 2097152/
  )
})

test('the messages of two groups whose numbers end in the same byte each run once', () => {
  const groups = 301
  const cluster = started(new Cluster({ ...ALONE, orderedGroups: groups }, ['a']))
  const deliver = (key: string, group: number, number: number): unknown => {
    const serial = serialOf(number, 0)
    const letter = {
      serial,
      from: 's',
      isInstance: false,
      method: 'm',
      allowance: 0,
      args: encodeValue([])
    }
    const result = cluster.answer<Delivered | Failure>('a', (core, done) =>
      core.transport.deliver(
        { key: orderedKey(key), group, floor: serial, letters: [letter] },
        done
      )
    )
    const [answer] = 'code' in result ? [] : result.answers
    return answer?.value && decodeValue(answer.value)
  }
  assert.deepEqual([deliver('k', 44, 20), deliver('k', 300, 10), deliver('k', 255, 10)], [1, 2, 3])
  // A stored record of a message from group 300, whose key has only one byte of that number.
  const shared = `${groupKeys(groupOf(orderedKey('old'), groups)).state}${OUTBOX_KEYS.inbox}\x2cold`
  cluster.disks
    .get('a')
    ?.apply([[shared, RECEIVED.encode([[serialOf(30, 0), { value: encodeValue(0) }]])]])
  cluster.start('a')
  cluster.pass(5_000)
  assert.deepEqual([deliver('k', 44, 20), deliver('k', 300, 10)], [1, 2])
  assert.deepEqual([deliver('old', 300, 30), deliver('old', 44, 5)], [0, 4])
})

test('the keys of a group whose number ends in the byte 255 have bounds that a disk can store', () => {
  for (const group of [255, 511, 1_023]) {
    const { before } = under(groupKeys(group).all)
    assert.equal(Buffer.from(before, 'latin1').toString('latin1'), before)
    assert.ok(groupKeys(group).vote < before && before <= groupKeys(group + 1).all)
  }
})
