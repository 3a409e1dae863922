// Real nodes: many clients create the same object at once. Then all nodes are killed with SIGKILL
// while they serve, and start again without bootstrap addresses. ring.test.ts does the same with a
// ring.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { acquainted, get, Processes, put, type Started } from './processes.ts'

const NODES = 3
const KEYS = 24
const CLIENTS = 50
const CREATED = 5

let processes: Processes
let nodes: Started[] = []

before(async () => {
  processes = await Processes.create()
  for (let at = 0; at < NODES; at++)
    nodes.push(await processes.start(String(at), nodes[0]?.addresses))
  // A condition only holds if all nodes agree on the coordinator. They do once they are connected.
  await acquainted(nodes)
})

after(() => processes.close())

test('exactly one of 50 clients creates an object if all try at once through three nodes', {
  timeout: 300_000
}, async (context) => {
  for (let created = 0, tries = 0; created < CREATED; tries++) {
    const creations = Array.from({ length: CLIENTS }, (_, at) =>
      create(nodes[at % NODES] as Started, `${tries}`, at)
    )
    const statuses = await Promise.all(creations)
    // If too few nodes answer in time, two nodes may each accept a write, as in a split network
    // (docs/build/objects.md).
    if (statuses.some((status) => status >= 500)) {
      assert.ok(tries < 4 * CREATED, 'most tries must count')
      context.diagnostic(`key ${tries} does not count: ${statuses.join(' ')}`)
      continue
    }
    created++
    assert.equal(statuses.filter((status) => status === 200).length, 1, statuses.join())
    // A busy node may refuse some requests with 429.
    assert.deepEqual(
      statuses.filter((status) => ![200, 412, 429].includes(status)),
      []
    )
    const value = statuses.indexOf(200)
    for (const node of nodes) assert.deepEqual(await get(node, `${tries}`), { status: 200, value })
  }
})

test('acknowledged writes survive SIGKILL of all nodes at once, and the nodes find each other again', async () => {
  const acknowledged = await putUntilKilled()
  assert.ok(acknowledged.length > 0, 'some puts were acknowledged before the kill')

  nodes = await Promise.all(nodes.map((_, at) => processes.start(String(at))))
  await acquainted(nodes)
  for (const at of acknowledged) {
    const answer = await get(nodes[at % NODES] as Started, `key-${at}`)
    assert.deepEqual(answer, { status: 200, value: { at } }, `key-${at} was acknowledged`)
  }
})

/** Puts through all nodes in turn, and kills all nodes once half of the puts are acknowledged. */
async function putUntilKilled(): Promise<number[]> {
  const acknowledged: number[] = []
  const puts = Array.from({ length: KEYS }, async (_, at) => {
    if ((await put(nodes[at % NODES] as Started, `key-${at}`, { at })) !== 200) return
    acknowledged.push(at)
    if (acknowledged.length === KEYS / 2) await processes.kill(...nodes)
  })
  // The other puts fail, because their connections break.
  await Promise.allSettled(puts)
  await processes.kill(...nodes)
  return acknowledged
}

async function create({ http }: Started, key: string, value: number): Promise<number> {
  const answer = await fetch(`${http}/v1/objects/${key}`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json', 'if-none-match': '*' },
    body: JSON.stringify({ value })
  })
  await answer.arrayBuffer()
  return answer.status
}
