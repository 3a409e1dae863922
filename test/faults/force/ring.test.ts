// Real nodes in a ring. Two rings become one, a node joins, one is killed and comes back, and one
// leaves. Every key can be read all the time. Then all nodes are killed, and form the ring again.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { eventually } from '../../support/wait.ts'
import { acquainted, get, Processes, put, type Started } from './processes.ts'

const RING = ['--placement', 'ring']
const KEYS = 40

let processes: Processes

before(async () => {
  processes = await Processes.create()
})

after(() => processes.close())

test('every key can be read while nodes join a ring, crash and leave', async () => {
  // Two rings of one member each. The third node knows both, and joins them.
  const [first, second] = await Promise.all([
    processes.start('a', [], RING),
    processes.start('b', [], RING)
  ])
  assert.equal((await ringOf(first)).joined.length, 1)
  const third = await processes.start('c', [...first.addresses, ...second.addresses], RING)
  await agreed([first, second, third], 3)

  for (let at = 0; at < KEYS; at++)
    assert.equal(await put([first, second, third][at % 3] as Started, `key-${at}`, at), 200)
  const reader = readThroughout(first)

  const fourth = await processes.start('d', first.addresses, RING)
  await agreed([first, second, third, fourth], 4)
  await readAll([fourth, third])

  await processes.kill(third)
  await readAll([first, second, fourth])
  const back = await processes.start('c', [], RING)
  await agreed([first, second, back, fourth], 4)
  await readAll([back])

  const gone = once(second.process, 'exit')
  const left = await processes.run('leave', '--self', '--node', second.http)
  assert.equal(left.code, 0, left.err)
  assert.match(left.out, new RegExp(`${second.id} has left the ring`))
  assert.deepEqual(await gone, [0, null])
  await agreed([first, back, fourth], 3)
  await readAll([first, back, fourth])

  const refused = await processes.startRefused('b', first.addresses, RING)
  assert.equal(refused.code, 1)
  assert.match(refused.err, /NODE_LEFT/)

  const { reads, faults } = await reader.stop()
  assert.deepEqual(faults, [])
  assert.ok(reads > KEYS, `${reads} reads`)

  await processes.kill(first, back, fourth)
  const again = await Promise.all(['d', 'c', 'a'].map((name) => processes.start(name, [], RING)))
  await acquainted(again)
  await agreed(again, 3)
  await readAll(again)
})

interface RingSeen {
  readonly digest: string
  readonly joined: readonly string[]
}

async function ringOf({ http }: Started): Promise<RingSeen> {
  const ring = (await (await fetch(`${http}/v1/ring`)).json()) as {
    digest: string
    members: { id: string; status: string }[]
  }
  const joined = ring.members.filter(({ status }) => status === 'joined').map(({ id }) => id)
  return { digest: ring.digest, joined }
}

/** Waits until all nodes know the same ring with this number of members. */
async function agreed(nodes: readonly Started[], members: number): Promise<void> {
  await eventually(async () => {
    const rings = await Promise.all(nodes.map(ringOf))
    const digests = new Set(rings.map(({ digest }) => digest))
    assert.ok(
      digests.size === 1 && rings[0]?.joined.length === members,
      `no agreement on ${members} members: ${JSON.stringify(rings)}`
    )
  })
}

/**
 * A get that is asked once more after a 503. On a busy machine a healthy home may answer too late,
 * and the node then refuses rather than guess. The simulator checks that no request fails while
 * nothing is wrong.
 */
async function read(node: Started, key: string): ReturnType<typeof get> {
  const answer = await get(node, key)
  return answer.status === 503 ? get(node, key) : answer
}

async function readAll(nodes: readonly Started[]): Promise<void> {
  for (let at = 0; at < KEYS; at++)
    assert.deepEqual(await read(nodes[at % nodes.length] as Started, `key-${at}`), {
      status: 200,
      value: at
    })
}

/** Reads one key after the other until `stop` is called. Returns the reads that failed. */
function readThroughout(node: Started): { stop(): Promise<{ reads: number; faults: string[] }> } {
  const faults: string[] = []
  let reads = 0
  let over = false
  const reading = (async () => {
    for (; !over; reads++) {
      const at = reads % KEYS
      const { status, value } = await read(node, `key-${at}`)
      if (status !== 200 || value !== at)
        faults.push(`key-${at}: ${status} ${JSON.stringify(value)}`)
      await setTimeout(30)
    }
  })()
  return {
    stop: async () => {
      over = true
      await reading
      return { reads, faults }
    }
  }
}
