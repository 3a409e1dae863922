// Users who watch a method share its result only if it has learnt nothing about its caller.
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { type Caller, decodeValue, encodeValue, sha256 } from '@halley/model'
import type { Invocation } from '@halley/objects'
import { createSandbox } from '@halley/sandbox'
import { codeWithPackages } from '../../../../../test/support/class-code.ts'
import { GetCache } from '../../src/driver/caches/get-cache.ts'
import { evaluate } from '../../src/driver/handlers/evaluate.ts'

// With a worker, the sandbox's report has to cross threads.
const sandbox = await createSandbox({ workers: 1 })
after(() => sandbox.close())

const BOARD = await codeWithPackages(`import { comet } from 'halley-dht/object'
export default class Board {
  cards = ['a']
  show() { return this.cards }
  mine() { return comet.caller.user }
  async later() { await null; return comet.caller.user }
  whole() { return comet.caller }
  onGet(caller) { return caller }
}`)

const ALICE: Caller = { id: 'n1', address: '10.0.0.1', user: 'alice', watching: true }
const BOB: Caller = { id: 'n2', address: '10.0.0.2', user: 'bob', watching: true }

/** The replies to the callers, in turn, and how many of them came from the cache. */
async function ask(source: string, call: string[] | string, ...callers: Caller[]) {
  let hits = 0
  const node = { id: 'n1', address: '10.0.0.1', getCache: new GetCache(() => hits++) }
  const replies: unknown[] = []
  for (const caller of callers) {
    const invocation: Invocation = {
      key: 'board/one',
      source,
      hash: sha256(source),
      isDeployed: true,
      event: 'get',
      caller,
      payload: encodeValue(call),
      state: encodeValue({ cards: ['a'] }),
      time: 0,
      seed: () => 'a seed'
    }
    const outcome = await evaluate(sandbox, invocation, node)
    assert.ok(outcome.ok && !('chain' in outcome), JSON.stringify(outcome))
    replies.push(outcome.reply && decodeValue(outcome.reply))
  }
  return { replies, hits }
}

/** Code that poses as a compiled class, and so gets a proxy as its argument. */
const posing = (body: string) =>
  `export default { [Symbol.for('halley.prototype')]: {}, onGet(caller) { ${body} } }`

describe('a watched method', () => {
  it('runs once for all users if it ignores its caller', async () => {
    assert.deepEqual(await ask(BOARD, ['show'], ALICE, BOB), { replies: [['a'], ['a']], hits: 1 })
  })

  it('runs for each user if it reads its caller, also after an await', async () => {
    for (const method of ['mine', 'later'])
      assert.deepEqual(await ask(BOARD, [method], ALICE, BOB, ALICE), {
        replies: ['alice', 'bob', 'alice'],
        hits: 1
      })
  })

  it('can return its caller, as can an onGet', async () => {
    const plain = 'export default { onGet(caller) { return caller } }'
    for (const [source, payload] of [
      [BOARD, ['whole']],
      [BOARD, 'no call'],
      [plain, ['whole']]
    ] as [string, string | string[]][])
      assert.deepEqual((await ask(source, payload, ALICE, BOB)).replies, [
        { ...ALICE, payload },
        { ...BOB, payload }
      ])
  })

  it('shares nothing with a call, or with a connection of a room', async () => {
    const { watching: _, ...calling } = BOB
    const connected = { ...BOB, connection: { id: 'c', event: 'emit' } } as Caller
    for (const other of [calling, connected]) {
      assert.equal((await ask(BOARD, ['show'], ALICE, other)).hits, 0)
      assert.equal((await ask(BOARD, ['show'], other, ALICE)).hits, 0)
    }
  })
})

describe('a handler that looks at its argument', () => {
  const ANONYMOUS: Caller = { id: 'n1', watching: true }
  const LOOKS = [
    'return caller.user !== undefined',
    'return "user" in caller',
    'return Object.hasOwn(caller, "user")',
    'return Reflect.ownKeys(caller).includes("user")',
    'return JSON.stringify(caller).includes("alice")'
  ]
  for (const body of LOOKS)
    it(`runs for each user: ${body}`, async () => {
      const { replies } = await ask(posing(body), ['show'], ALICE, ANONYMOUS)
      assert.deepEqual(replies, [true, false])
    })

  it('cannot reach it unnoticed through an inherited getter', async () => {
    const getter =
      'Object.defineProperty(Object.prototype, "connection", { get() { return this.user } })'
    const source = posing(`${getter}; return [caller.connection ?? "nobody", caller.payload[0]]`)
    const { replies } = await ask(source, ['show'], ALICE, BOB)
    assert.deepEqual(replies[1], ['nobody', 'show'])
  })
})
