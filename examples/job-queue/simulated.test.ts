// The job queue in a simulated network: no job is lost, whatever happens to workers and nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetwork, type TestNode } from 'halley-dht/testing'
import { forReleaseIf } from '../../test/support/release.ts'
import { compete, FAULTS, MOMENTS, membersOf } from '../test/faults.ts'

const code = await readObject(new URL('./job-queue.aso.ts', import.meta.url))

interface Job {
  readonly id: string
  readonly work: string
  readonly tries: number
}

const add = (node: TestNode, id: string, work = `work of ${id}`) =>
  node.ordered.put('queue', { value: { add: { id, work } }, update: true })
const done = (node: TestNode, id: string) =>
  node.ordered.put('queue', { value: { done: id }, update: true })

async function take(node: TestNode, worker: string, seconds?: number): Promise<Job | null> {
  const wait = seconds === undefined ? {} : { wait: `${seconds}s` }
  const { value } = await node.ordered.get<Job | null>('queue', {
    payload: { worker },
    ...wait
  })
  return value ?? null
}

async function open({ nodes: [node] }: TestNetwork): Promise<string[]> {
  const { value } = await node!.ordered.get<{ jobs: Job[] }>('queue')
  return value!.jobs.map(({ id }) => id)
}

test('workers at several nodes do each job once, in turn', async () => {
  await using network = await createTestNetwork()
  const { nodes } = network
  await nodes[0]!.ordered.put('queue', { code })
  const ids = Array.from({ length: 20 }, (_, at) => `job ${at}`)
  for (const id of ids) await add(nodes[1]!, id)
  await add(nodes[2]!, 'job 7') // sent again, because the answer was lost
  const did: string[] = []
  await Promise.all(
    nodes.map(async (node) => {
      for (let job = await take(node, node.id); job !== null; job = await take(node, node.id)) {
        did.push(job.id)
        await done(node, job.id)
      }
    })
  )
  assert.deepEqual(did.toSorted(), ids.toSorted())
  assert.deepEqual(await open(network), [])
})

test('a worker that waits gets the next job, and asks again if the answer was lost', async () => {
  await using network = await createTestNetwork()
  const { nodes, advance } = network
  await nodes[0]!.ordered.put('queue', { code })
  const waiting = take(nodes[3]!, 'ann', 30)
  await advance('5s')
  await add(nodes[1]!, 'first')
  assert.equal((await waiting)?.id, 'first')
  await add(nodes[1]!, 'second')
  assert.deepEqual(await take(nodes[4]!, 'ann'), await take(nodes[2]!, 'ann'))
  assert.equal((await take(nodes[4]!, 'bob'))?.id, 'second')
})

test('the job of a worker that is gone goes to another, but not forever', async () => {
  await using network = await createTestNetwork()
  const { nodes, advance } = network
  await nodes[0]!.ordered.put('queue', { code })
  await add(nodes[0]!, 'hard')
  for (const [at, worker] of ['a', 'b', 'c', 'd', 'e'].entries()) {
    // Each worker waits until the previous one has lost the job.
    const job = await take(nodes[at]!, worker, 120)
    assert.deepEqual([job?.id, job?.tries], ['hard', at + 1])
  }
  await advance('5m')
  assert.equal(await take(nodes[0]!, 'f'), null)
  assert.deepEqual(await open(network), ['hard'])
})

for (const [name, fault] of Object.entries(FAULTS))
  test(
    forReleaseIf(name !== 'the leader crashes', `each job goes to one worker while ${name}`),
    async () => {
      await using network = await createTestNetwork()
      const { ordered } = network.nodes[0]!
      for (const afterMs of MOMENTS) {
        const key = `queue ${afterMs}`
        await ordered.put(key, { code })
        for (const id of ['a', 'b', 'c'])
          await ordered.put(key, { value: { add: { id, work: 'work' } }, update: true })
        const answers = await compete(network, { key, fault, afterMs }, (node, worker, sent) =>
          node.ordered.get<Job | null>(key, { payload: { worker }, ...sent })
        )
        assert.deepEqual(answers.flatMap(({ value }) => value?.id ?? []).sort(), ['a', 'b', 'c'])
      }
    }
  )

test('a retry at a new leader does not bring back a job that is done, and a second report is refused', async () => {
  await using network = await createTestNetwork()
  await network.nodes[0]!.ordered.put('queue', { code })
  const [leader, follower] = (await membersOf(network, 'queue')) as [TestNode, TestNode]
  const adding = {
    value: { add: { id: 'job', work: 'work' } },
    update: true,
    idempotencyKey: 'adding'
  }
  await leader.ordered.put('queue', adding)
  await done(leader, 'job')
  leader.crash()
  await follower.ordered.put('queue', adding)
  assert.equal(await take(follower, 'ann'), null)
  await assert.rejects(done(follower, 'job'), { code: 'REFUSED' })
})

test('what is no job is refused, and so is one too many', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes
  await node!.ordered.put('queue', { code })
  for (const value of [
    null,
    'work',
    { add: null },
    { add: { id: 'a' } },
    { add: { id: 'a', work: 'x'.repeat(201) } }
  ])
    await assert.rejects(node!.ordered.put('queue', { value, update: true }), { code: 'REFUSED' })
  await node!.ordered.put('nearly full', { code, value: { added: 1_000_000 - 250 } })
  const addAll = (ids: readonly string[]) =>
    node!.ordered.put('nearly full', {
      value: { add: ids.map((id) => ({ id, work: 'x'.repeat(200) })) },
      update: true
    })
  await addAll(Array.from({ length: 250 }, (_, at) => `${at}`.padEnd(40, '.')))
  await assert.rejects(addAll(['one more']), { code: 'REFUSED' })
})
