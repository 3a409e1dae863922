// A member that lies can ruin its group (witnesses.test.ts has the nodes that are no members). But
// it must not harm the node: whatever it sends, the core does not throw, keep itself busy, hoard,
// write what the storage rejects, or send what others cannot read. cluster.ts fails on all of these
// but the hoarding.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { encodeValue } from '@halley/model'
import type { Change } from '../src/disk/journal.ts'
import type { GroupMessageOf } from '../src/group-messages.ts'
import { nodeOf } from '../src/raft/members.ts'
import type { MessageOf } from '../src/raft/messages.ts'
import { Cluster, NODES } from './cluster.ts'
import { busyCluster, membersOf, oddChange, oddly, PUT, typeOf } from './odd-messages.ts'

const LISTING = { prefix: '', after: '', limit: 5, withRecords: true }

test('messages with odd fields do no harm', () => {
  for (let seed = 250; seed < 280; seed++) {
    const prng = createPrng(`hostile ${seed}`)
    const cluster = busyCluster()
    const members = membersOf(cluster)
    const byType = [...Map.groupBy(cluster.sent, ({ message }) => typeOf(message)).values()]
    for (let count = 0; count < 150; count++) {
      const { from, to, message } = prng.pick(
        prng.chance(0.5) ? cluster.sent.slice(-20) : prng.pick(byType)
      )
      const odd = oddly(message, prng, members)
      const sender = odd.type === 'raft' ? nodeOf(odd.from) : from
      if (sender !== to) cluster.inject(sender, to, odd)
      if (prng.chance(0.1))
        cluster.at(prng.pick(NODES), (core) => core.request(PUT, { id: to }, () => {}))
      if (prng.chance(0.1)) cluster.pass(prng.pick([100, 2_500]))
      if (prng.chance(0.02)) cluster.start(prng.pick(NODES))
    }
  }
})

/** A cluster whose leader, `a`, has stopped; and its last heartbeat to `b`. */
function withoutLeader(): [
  Cluster,
  GroupMessageOf<'raft'> & { readonly rpc: MessageOf<'append'> }
] {
  const cluster = new Cluster()
  cluster.request('a', PUT)
  cluster.pass(1_000)
  cluster.stop('a')
  const message = cluster.sent.findLast(
    ({ to, message }) => to === 'b' && typeOf(message) === 'append'
  )?.message
  assert.ok(message?.type === 'raft' && message.rpc.type === 'append')
  return [cluster, { ...message, rpc: message.rpc }]
}

test('odd values in the state do no harm to the next leader, whose log comes to rest', () => {
  for (let seed = 0; seed < 150; seed++) {
    const prng = createPrng(`state ${seed}`)
    const [cluster, message] = withoutLeader()
    const changes: Change[] = [oddChange(prng), oddChange(prng), oddChange(prng)]
    cluster.inject('a', 'b', {
      ...message,
      rpc: { ...message.rpc, entries: [{ term: message.rpc.term, changes }] }
    })
    cluster.pass(3_000)
    cluster.request('b', { ...PUT, value: encodeValue('a longer value') })
    // One of the two is not the leader, so its answers travel as bytes.
    for (const node of ['b', 'c']) {
      cluster.answer(node, (core, done) => core.ask({ kind: 'list', group: 0, ...LISTING }, done))
      cluster.at(node, (core) => core.watches.follow(PUT.key))
    }
    cluster.pass(5_000)
    const before = cluster.sent.length
    cluster.pass(2_000)
    const isEntry = ({ message }: (typeof cluster.sent)[number]): boolean =>
      message.type === 'raft' && message.rpc.type === 'append' && message.rpc.entries.length > 0
    assert.ok(
      !cluster.sent.slice(before).some(isEntry),
      `seed ${seed}: ${JSON.stringify(changes.map(([key]) => key))}`
    )
  }
})

test('a follower stops taking entries that are never committed', () => {
  const [cluster, message] = withoutLeader()
  const { term, previous } = message.rpc
  const entries = Array.from({ length: 10_000 }, () => ({ term, changes: [] }))
  for (let count = 0; count < 70_000; count += entries.length) {
    const rpc = { ...message.rpc, previous: { term, index: previous.index + count }, entries }
    cluster.inject('a', 'b', { ...message, rpc })
  }
  const taken = cluster.disks.get('b')?.scan({ after: 'G\0l', before: 'G\0m' }).length ?? 0
  assert.equal(taken, 50_000)
})

test('a leader replicates to one member of a node that it has invited, however many the node names', () => {
  const cluster = new Cluster()
  cluster.stop('c')
  cluster.request('a', PUT)
  cluster.pass(1_000)
  const before = cluster.sent.length
  for (let count = 0; count < 100; count++)
    cluster.inject('c', 'a', {
      type: 'joined',
      group: 0,
      epoch: 0,
      member: `${String(count).padStart(16, '0')}c`
    })
  const members = cluster.sent
    .slice(before)
    .flatMap(({ to, message }) => (to === 'c' && message.type === 'raft' ? [message.to] : []))
  assert.equal(new Set(members).size, 1)
})
