// What an operator sees of ordered objects without asking for them: real faults move the status,
// from which the metrics are read.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GroupsMonitor } from '../../../packages/node/node/src/health/groups-monitor.ts'
import { classCode } from '../../support/class-code.ts'
import { IMPATIENT, Nodes } from '../../support/ordered-nodes.ts'
import { eventually, until } from '../../support/wait.ts'

const ALONE = { n: 1, r: 1, w: 1 }

test('a node that is no member sees that a group has lost all members, and that it is back', async () => {
  await using nodes = new Nodes({ ...ALONE, tuning: { orderedGroups: 1, restMs: 300 } })
  await nodes.start('ab')
  await nodes.found(1)
  const [first] = await nodes.at('a').lookup('ordered group 0')
  await until(
    async () => (await nodes.at('a').ordered.groups())[0]?.leader === first,
    'the final leader'
  )
  await nodes.whole(1)
  const member = nodes.nameOf(first)
  const survivor = nodes.at(member === 'a' ? 'b' : 'a')
  await until(() => survivor.status().groups?.states.serving === 1, 'a serving group')
  await nodes.stop(member)
  await until(() => survivor.status().groups?.states.lost === 1, 'a lost group')
  assert.equal(survivor.readiness().ready, true)
  assert.equal(survivor.readiness({ ordered: true }).ready, false)
  await nodes.start(member)
  await until(() => survivor.status().groups?.states.serving === 1, 'the group to serve again')
})

test('groups in good order are not surveyed, so that they can rest', () => {
  const monitor = new GroupsMonitor()
  /** How many surveys begin in ten minutes of checks, one every two seconds. */
  const surveys = (from: number, up: boolean): number =>
    Array.from({ length: 300 }, (_, at) =>
      monitor.begins({ peers: [{ id: 'b', up, connected: up }] }, true, from + 2_000 * at)
    ).filter(Boolean).length
  monitor.polled([{ group: 0, state: 'serving', members: [], revision: 1, era: 0 }])
  assert.equal(surveys(0, true), 2, 'at the start')
  assert.equal(surveys(600_000, true), 0)
  assert.equal(surveys(1_200_000, false), 2, 'after a node has gone')
})

test('among many nodes, a change starts a poll only if it can have cost a group its majority', () => {
  const pollsAfter = (hasGroups: boolean, count: number, down: number): boolean => {
    const monitor = new GroupsMonitor()
    const polls = (length: number, failed: number, now: number): boolean => {
      const peers = Array.from({ length }, (_, at) => ({
        id: `${at}`,
        up: at >= failed,
        connected: true
      }))
      return monitor.begins({ peers, quorum: { n: 3, r: 2, w: 2 } }, hasGroups, now)
    }
    monitor.polled([{ group: 0, state: 'serving', members: [], revision: 1, era: 0 }])
    assert.equal(polls(20, 0, 0), false)
    return polls(count, down, 10_000)
  }
  assert.equal(pollsAfter(true, 21, 0), false, 'one has joined')
  assert.equal(pollsAfter(true, 20, 1), false, 'one is down')
  assert.equal(pollsAfter(true, 20, 2), true, 'two are down')
  assert.equal(pollsAfter(true, 19, 1), true, 'one is down, and one has left')
  assert.equal(pollsAfter(false, 20, 2), false, 'there are no groups')
})

for (const [limit, counter] of [
  ['storageBytes', 'storageFull'],
  ['ownerStorageBytes', 'ownersFull']
] as const)
  test(`an ordered write beyond ${limit} is counted, and warned of`, async () => {
    await using nodes = new Nodes({ ...ALONE, tuning: { [limit]: 100_000 } })
    await nodes.start('a')
    await nodes.found(1)
    const node = nodes.at('a')
    await node.ordered.set('first', 'x'.repeat(95_000))
    await assert.rejects(node.ordered.set('second', 'x'.repeat(9_000)), {
      code: 'STORAGE_EXCEEDED'
    })
    assert.equal(node.status().counters[counter], 1)
    await until(() => node.status().warnings.some((one) => one.startsWith(counter)), 'the warning')
    if (limit !== 'storageBytes') return
    await until(
      () => node.status().warnings.some((one) => /9\d % of the allowed storage/.test(one)),
      'the share'
    )
    assert.ok(node.status().budgets.storedBytes > 95_000)
  })

test('each call that fails counts once, also if it fails before it finds its class', async () => {
  await using nodes = new Nodes(IMPATIENT)
  await nodes.start('abc')
  const node = nodes.at('a')
  const code = await classCode('export default class { n = 0; add() { return ++this.n } }')
  await eventually(() => node.classes.deploy('counter', { code }))
  await eventually(() => node.classes.call('counter', 'one', 'add'))
  const counts = (): number[] => {
    const { methodCalls, failedMethodCalls, failures } = node.status().counters
    return [methodCalls!, failedMethodCalls!, failures!]
  }
  const before = counts()
  await assert.rejects(node.classes.call('missing', 'one', 'add'), { code: 'CLASS_UNKNOWN' })
  await nodes.stop('bc')
  // The node's lease on the catalog of classes expires during these calls.
  for (let call = 0; call < 6; call++)
    await assert.rejects(node.classes.call('counter', 'one', 'add'))
  assert.deepEqual(
    counts(),
    // The call of the missing class, and the six without a majority.
    before.map((count) => count + 7)
  )
})
