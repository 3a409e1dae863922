// The job queue in a simulated network: no job is lost, whatever happens to workers and nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetwork, type TestNode } from 'halley-dht/testing'

const code = await readObject(new URL('./job-queue.aso.ts', import.meta.url))

interface Job {
  readonly id: string
  readonly work: string
  readonly tries: number
}

const add = (node: TestNode, id: string, work = `work of ${id}`) =>
  node.put('queue', { value: { add: { id, work } }, update: true })
const done = (node: TestNode, id: string) => node.put('queue', { value: { done: id }, update: true })

async function take(node: TestNode, worker: string, seconds?: number): Promise<Job | null> {
  const wait = seconds === undefined ? {} : { wait: `${seconds}s` }
  const { value } = await node.get<Job | null>('queue', {
    payload: { worker },
    ...wait
  })
  return value ?? null
}

async function open({ nodes: [node] }: TestNetwork): Promise<string[]> {
  const { value } = await node!.get<{ jobs: Job[] }>('queue')
  return value!.jobs.map(({ id }) => id)
}

test('workers at several nodes do each job once, in turn', async () => {
  await using network = await createTestNetwork()
  const { nodes } = network
  await nodes[0]!.put('queue', { code })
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
  await nodes[0]!.put('queue', { code })
  const waiting = take(nodes[3]!, 'ann', 30)
  await advance('5s')
  await add(nodes[1]!, 'first')
  assert.equal((await waiting)?.id, 'first')
  await add(nodes[1]!, 'second')
  assert.deepEqual(await take(nodes[4]!, 'ann'), await take(nodes[2]!, 'ann'))
  assert.equal((await take(nodes[4]!, 'bob'))?.id, 'second')
})

test('the job of a worker that is gone goes to another, but not for ever', async () => {
  await using network = await createTestNetwork()
  const { nodes, advance } = network
  await nodes[0]!.put('queue', { code })
  await add(nodes[0]!, 'hard')
  for (const [at, worker] of ['a', 'b', 'c', 'd', 'e'].entries()) {
    // Each waits until the one before has lost the job.
    const job = await take(nodes[at]!, worker, 120)
    assert.deepEqual([job?.id, job?.tries], ['hard', at + 1])
  }
  await advance('5m')
  assert.equal(await take(nodes[0]!, 'f'), null)
  assert.deepEqual(await open(network), ['hard'])
})

test('both sides of a split go on working, and nothing that is done comes back', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there] = [nodes[0]!, nodes[5]!]
  await here.put('queue', { code })
  // Fills the queue, using the characters with the longest encoding.
  for (let at = 0; at < 40; at++) await add(here, `${at}`, '漢'.repeat(200))
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  await add(here, 'of here')
  await add(there, 'of there')
  for (const [node, ids] of [
    [here, ['0', '1']],
    [there, ['1', '2']]
  ] as const)
    for (const id of ids) await done(node, id)
  network.heal()
  await advance('2m')
  for (const { versions } of network.replicas('queue')) assert.equal(versions.length, 1)
  const left = await open(network)
  assert.deepEqual(left.length, 39)
  for (const id of ['0', '1', '2']) assert.ok(!left.includes(id))
  for (const id of ['of here', 'of there']) assert.ok(left.includes(id))
})

test('a queue that a merge has filled beyond its limit takes no more jobs', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  await nodes[0]!.put('queue', { code })
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  for (const node of [nodes[0]!, nodes[5]!])
    for (let at = 0; at < 26; at++) await add(node, `${node.id} ${at}`)
  network.heal()
  await advance('2m')
  assert.equal((await open(network)).length, 52)
  await assert.rejects(add(nodes[0]!, 'one more'), { code: 'REFUSED' })
})

test('with one link cut, a strict ring gives one job to two workers', async () => {
  await using network = await createTestNetwork({ nodes: 3, placement: 'ring', strict: true })
  const { nodes, advance } = network
  await nodes[0]!.put('queue', { code })
  const { coordinator } = await add(nodes[0]!, 'job')
  const { replicas } = await nodes[0]!.inspect('queue')
  const pair = [coordinator, replicas[1]!.node].map((name) => nodes.find(({ id }) => id === name)!)
  network.cut(pair[0]!, pair[1]!)
  await advance('5s')
  const jobs = await Promise.all(pair.map((node) => take(node, node.id)))
  assert.deepEqual(
    jobs.map((job) => job?.id),
    ['job', 'job']
  )
})

test('what is no job is refused, and so is one too many', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes
  await node!.put('queue', { code })
  for (const value of [
    null,
    'work',
    { add: null },
    { add: { id: 'a' } },
    { add: { id: 'a', work: 'x'.repeat(201) } }
  ])
    await assert.rejects(node!.put('queue', { value }), { code: 'REFUSED' })
  for (let at = 0; at < 50; at++) await add(node!, `${at}`)
  await assert.rejects(add(node!, 'one more'), { code: 'REFUSED' })
})
