// Many clients at one always-writable object. Its events share commits, and each still takes effect
// once or not at all.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork
} from '../../../packages/measuring/testing/src/index.ts'

const CLIENTS = 48
const ONE_WAY_MS = 10

/** Notes each number, and answers how many it has. Multiples of 7 fail after they were noted. */
const LIST = `export default {
  seen: [],
  onGet(caller) {
    if (caller.payload === undefined) return this.seen
    this.seen.push(caller.payload)
    if (caller.payload % 7 === 0) throw new Error('no')
    return this.seen.length
  },
  onMerge(siblings) {
    const seen = []
    for (const { state } of siblings) {
      const known = new Set(seen)
      seen.push(...state.seen.filter((number) => !known.has(number)))
    }
    this.seen = seen
  }
}`

/**
 * Each client makes its calls one after the other. Returns the answers and the codes of the errors,
 * by number.
 */
async function crowd({ nodes }: TestNetwork, calls: number) {
  const answers = new Map<number, unknown>()
  const errors = new Map<number, string>()
  const client = async (at: number): Promise<void> => {
    for (let number = 1 + at; number <= calls * CLIENTS; number += CLIENTS)
      await nodes[at % nodes.length]!.get('list', { payload: number }).then(
        ({ value }) => answers.set(number, value),
        ({ code }) => errors.set(number, code)
      )
  }
  await Promise.all(Array.from({ length: CLIENTS }, (_, at) => client(at)))
  return { answers, errors }
}

describe('a busy object', () => {
  for (const placement of ['xor', 'ring'] as const)
    it(`serves its clients in a few round trips, as if one after the other (${placement})`, async () => {
      await using network = await createTestNetwork({ nodes: 5, latencyMs: ONE_WAY_MS, placement })
      await network.nodes[0]!.put('list', { code: LIST })
      const since = network.now
      const { answers, errors } = await crowd(network, 5)
      const trips = (network.now - since) / (2 * ONE_WAY_MS)
      assert.ok(trips < answers.size / 2, `${answers.size} changes took ${trips} round trips`)
      assert.deepEqual(new Set(errors.values()), new Set(['HANDLER_THREW']))
      const seen = (await network.nodes[1]!.get('list')).value as number[]
      assert.deepEqual(new Map(seen.map((number, at) => [number, at + 1])), answers)
    })

  for (const fault of ['crash', 'pause', 'partition', 'drop'] as const)
    it(`loses and doubles nothing through a ${fault}`, async () => {
      for (const seed of ['1', '2']) {
        await using network = await createTestNetwork({ nodes: 5, latencyMs: ONE_WAY_MS, seed })
        const { coordinator } = await network.nodes[0]!.put('list', { code: LIST })
        const victim = network.nodes.find(({ id }) => id === coordinator)!
        const calling = crowd(network, 6)
        await network.advance(100 + 77 * Number(seed))
        if (fault === 'crash') victim.crash()
        else if (fault === 'pause') victim.pause(3_000)
        else if (fault === 'partition') network.partition([victim])
        else network.drop(0.2)
        await network.advance('4s')
        network.heal()
        if (fault === 'crash') victim.restart()
        const { answers, errors } = await calling
        await network.advance('1m')
        const seen = (await victim.get('list')).value as number[]
        const story = `seed ${seed}: ${[...new Set(errors.values())]}`
        assert.ok(answers.size > CLIENTS, story)
        assert.equal(new Set(seen).size, seen.length, story)
        assert.deepEqual(
          [...answers.keys()].filter((number) => !seen.includes(number)),
          [],
          story
        )
        assert.deepEqual(
          seen.filter((number) => number % 7 === 0),
          [],
          story
        )
      }
    })

  it('gives no client a context that covers a change which it has not seen', async () => {
    await using network = await createTestNetwork({ nodes: 3, latencyMs: ONE_WAY_MS })
    const [node] = network.nodes
    const code = 'export default { n: 0, onGet() { return ++this.n }, onUpdate() {} }'
    await node!.put('counter', { code })
    const got = await Promise.all(Array.from({ length: CLIENTS }, () => node!.get('counter')))
    for (const { value, context } of got) {
      const put = node!.put('counter', { value: 0, update: true, ifMatch: context })
      if (value === CLIENTS) await put
      else await assert.rejects(put, { code: 'PRECONDITION_FAILED' })
    }
  })

  it('takes any number of sets through all nodes', async () => {
    await using network = await createTestNetwork({ nodes: 5, latencyMs: ONE_WAY_MS })
    const client = async (at: number): Promise<void> => {
      for (let round = 0; round < 5; round++)
        await network.nodes[at % 5]!.set('hot', `${at} ${round}`)
    }
    await Promise.all(Array.from({ length: 2 * CLIENTS }, (_, at) => client(at)))
    await network.nodes[0]!.set('hot', 'last')
    assert.equal((await network.nodes[1]!.get('hot')).value, 'last')
  })
})
