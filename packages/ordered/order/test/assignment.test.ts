// The assignment of groups to nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { encodeValue, type NodeId, orderedKey } from '@halley/model'
import { groupKeys, MAX_GROUPS } from '../src/disk/layout.ts'
import { assign } from '../src/groups/assignment.ts'
import { Campaigns } from '../src/groups/campaigns.ts'
import type { GroupView } from '../src/index.ts'
import type { Site } from '../src/shared-parts.ts'
import { Cluster } from './cluster.ts'

const PUT = { op: 'put', key: orderedKey('k'), value: encodeValue(1) } as const

/** Rendezvous hashing, as in a ring: a node that joins leaves the order of the others as it is. */
function listsOf(nodes: number, groups: number): NodeId[][] {
  return Array.from({ length: groups }, (_, group) => {
    const prng = createPrng(`group ${group}`)
    const bids = Array.from({ length: nodes }, (_, at) => ({ id: `n${at}`, bid: prng.next() }))
    return bids
      .sort((a, b) => a.bid - b.bid)
      .slice(0, 20)
      .map(({ id }) => id)
  })
}

function most(nodes: readonly unknown[]): number {
  return Math.max(...[...Map.groupBy(nodes, (node) => node).values()].map(({ length }) => length))
}

test('no node leads or holds more than 1.5 times its share', () => {
  for (const groups of [16, 1_024])
    for (const nodes of [3, 7, 50, 200]) {
      const assigned = assign(listsOf(nodes, groups), 3)
      const what = `${groups} groups at ${nodes} nodes`
      assert.ok(most(assigned.map(([leader]) => leader)) <= Math.ceil((1.5 * groups) / nodes), what)
      assert.ok(most(assigned.flat()) <= Math.ceil((1.5 * 3 * groups) / nodes), what)
      assert.ok(
        assigned.every((members) => new Set(members).size === 3),
        what
      )
    }
})

test('a few nodes that are nearest to most groups leave some leaderships to others', () => {
  const lists = Array.from({ length: 60 }, (_, group) => [...(group < 57 ? 'abc' : 'def')])
  const assigned = assign(lists, 3)
  assert.ok(most(assigned.map(([leader]) => leader)) <= 15)
  assert.ok(
    assigned.every(([, ...followers], group) =>
      followers.every((node) => lists[group]?.includes(node))
    )
  )
})

test('a node that joins moves few members besides those that it takes', () => {
  const [before, after] = [assign(listsOf(50, 256), 3), assign(listsOf(51, 256), 3)]
  const moved = after.flatMap((members, group) =>
    members.filter((node) => !before[group]?.includes(node))
  )
  assert.ok(moved.length <= 3 * Math.ceil((3 * 256) / 51), `${moved.length} have moved`)
})

test('members stay in different zones, and shares follow the weights', () => {
  const siteOf = (at: number): Site => ({ zone: `z${at % 3}`, weight: at < 3 ? 4 : 1 })
  const sites = new Map(Array.from({ length: 9 }, (_, at) => [`n${at}`, siteOf(at)]))
  const zoneOf = (node: NodeId): unknown => sites.get(node)?.zone
  const lists = listsOf(9, 180).map((list) => [
    ...new Set([
      ...[...Map.groupBy(list, zoneOf).values()].map(([best]) => best as NodeId),
      ...list
    ])
  ])
  const assigned = assign(lists, 3, sites)
  assert.ok(assigned.every((members) => new Set(members.map(zoneOf)).size === 3))
  // A light node's share is a sixth of its zone.
  assert.ok(most(assigned.flat().filter((node) => sites.get(node)?.weight === 1)) <= 1.5 * 30)
})

test('no group’s keys begin with those of another, and each character is one byte', () => {
  const prefixes = Array.from({ length: MAX_GROUPS }, (_, group) => groupKeys(group).all).sort()
  assert.ok(prefixes.every((prefix, at) => !prefixes[at + 1]?.startsWith(prefix)))
  assert.ok(prefixes.every((prefix) => Buffer.from(prefix, 'latin1').toString('latin1') === prefix))
})

test('leaders spread, and then stay where they are', () => {
  const cluster = new Cluster({ orderedGroups: 6 })
  const leaders = (): unknown[] =>
    cluster
      .answer<readonly GroupView[]>('a', (core, done) => core.statusPoll(done))
      .map(({ leader }) => leader)
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(30_000)
  assert.ok(most(leaders()) <= 3)
  cluster.sent.length = 0
  cluster.pass(30_000)
  assert.ok(
    !cluster.sent.some(({ message }) => message.type === 'raft' && message.rpc.type === 'vote')
  )
})

test('a group whose leader is not on its list is found, and stays as it is', () => {
  const cluster = new Cluster({ orderedGroups: 8 }, [...'abcdef'])
  cluster.listOf = (group) => [...(group < 7 ? 'abc' : 'def')]
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(20_000)
  cluster.sent.length = 0
  cluster.pass(20_000)
  assert.ok(!cluster.sent.some(({ message }) => message.type === 'invite'))
  cluster.start('f')
  const groups = cluster.answer<readonly GroupView[]>('f', (core, done) => core.statusPoll(done))
  assert.ok(groups.every(({ state, members }) => state === 'serving' && members.length === 3))
  assert.equal(most(groups.map(({ leader }) => leader)), 2)
  for (let at = 0; at < 30; at++)
    assert.ok(cluster.request('f', { ...PUT, key: orderedKey(`${at}`) }).ok)
})

test('elections take turns, unless a client waits', () => {
  const campaigns = new Campaigns(1_500)
  for (let group = 0; group < 64; group++) assert.ok(campaigns.admits(group, 0))
  assert.ok(!campaigns.admits(64, 1))
  campaigns.ended(0)
  assert.ok(campaigns.admits(64, 1))
  campaigns.need(66)
  assert.deepEqual([campaigns.admits(65, 1), campaigns.admits(66, 1)], [false, true])
  assert.ok(campaigns.admits(65, 1_500), 'groups without a majority lose their turns')
})
