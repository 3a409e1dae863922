// Runs one list of cases against both key spaces, the always-writable and the ordered one. There
// are four real nodes with N=3 and tokens, each behind a proxy with a path prefix.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import {
  type Client,
  type ClientOptions,
  createClient,
  createUser,
  type KeySpace
} from '../src/index.ts'
import { type Proxy as FaultyProxy, startProxy } from './proxy.ts'

const COUNTER = `export default {
  count: 0,
  onUpdate(_, { user = null }) { comet.answer([++this.count, user]) },
  onGet({ payload, capability }) {
    if (payload) this.count++
    if (capability) comet.reply(capability, 'later')
    else return this.count
  }
}`

interface World {
  readonly isOrdered: boolean
  readonly proxies: readonly FaultyProxy[]
  /** The key space under test, through one node. */
  at(node: number, options?: ClientOptions): KeySpace
  /** The other key space. */
  readonly other: KeySpace
}

const CASES: Record<string, (world: World, key: string) => Promise<void>> = {
  async 'a value is written, read and deleted through any node, with a revision only if it is ordered'(
    { at, other, isOrdered },
    key
  ) {
    const written = await at(0).put(key, { value: 1 })
    const read = await at(1).get(key)
    assert.deepEqual(
      [read.value, read.revision, (await other.get(key)).found],
      [1, written.revision, false]
    )
    const answers = [
      written,
      await at(2).set(key, 2),
      await at(3).delete(key),
      await at(0).set(key, 3)
    ]
    const revisions = answers.flatMap(({ revision }) => revision ?? [])
    assert.equal(new Set(revisions).size, isOrdered ? 4 : 0)
    assert.deepEqual(
      revisions,
      revisions.toSorted((a, b) => a - b)
    )
  },
  async 'conditions hold'({ at }, key) {
    const { context } = await at(0).put(key, { value: 1, ifAbsent: true })
    await assert.rejects(at(1).put(key, { value: 2, ifAbsent: true }), {
      code: 'PRECONDITION_FAILED'
    })
    await at(2).put(key, { value: 3, ifMatch: context })
    await assert.rejects(at(3).delete(key, { ifMatch: context }), { code: 'PRECONDITION_FAILED' })
  },
  async 'concurrent updates all count'({ at, isOrdered }, key) {
    const updates = [0, 1, 2, 3].map((node) =>
      at(node).update<number>(key, (count = 0) => count + 1)
    )
    const results = await Promise.all(updates)
    assert.deepEqual(results.map(({ value }) => value).sort(), [1, 2, 3, 4])
    assert.ok(results.every(({ revision }) => (revision !== undefined) === isOrdered))
  },
  async 'handlers see the user, reply later, and keep their state over a deploy'({ at }, key) {
    const user = await createUser()
    await at(0, { user }).put(key, { code: COUNTER })
    for (const node of [0, 1, 2, 3])
      assert.deepEqual((await at(node, { user }).set(key, 0, { update: true })).value, [
        node + 1,
        user.id
      ])
    assert.equal((await at(1, { user }).get(key, { wait: '1m' })).value, 'later')
    await at(0, { user, token: 'token-to-operate' }).deploy(key, { code: `${COUNTER} // new` })
    assert.equal((await at(2, { user }).get(key)).value, 4)
  },
  async 'a token needs the right'({ at }, key) {
    await assert.rejects(at(0, { token: 'token-to-read' }).set(key, 1), { code: 'RIGHT_MISSING' })
    await assert.rejects(at(0).deploy(key, { code: COUNTER }), { code: 'RIGHT_MISSING' })
    await assert.rejects(at(0, { token: 'token-of-nobody' }).get(key), { code: 'TOKEN_INVALID' })
  },
  async 'a watcher sees each state, also after its connection broke'({ at, proxies }, key) {
    const states = at(3, { user: await createUser() }).watch(key)
    assert.equal((await states.next()).value?.found, false)
    for (const value of [1, 2]) {
      if (value === 2) Object.assign(proxies[3] as FaultyProxy, { loses: 'answer' })
      const { revision } = await at(0).set(key, value)
      const { value: state } = await states.next()
      assert.deepEqual([state?.value, state?.revision], [value, revision])
    }
    await states.return?.()
  },
  async 'a call whose request or answer is lost has one effect'({ at, proxies }, key) {
    const objects = at(1)
    await objects.put(key, { code: COUNTER })
    let count = 0
    for (const loses of ['request', 'answer'] as const) {
      Object.assign(proxies[1] as FaultyProxy, { loses })
      assert.deepEqual((await objects.set(key, 0, { update: true })).value, [++count, null])
      Object.assign(proxies[1] as FaultyProxy, { loses })
      assert.equal((await objects.get(key, { payload: 1 })).value, ++count)
    }
  },
  async 'a value of 1 MiB fits'({ at }, key) {
    const value = 'x'.repeat(2 ** 20)
    await at(0).set(key, value)
    assert.ok((await at(1).get(key)).value === value)
  }
}

test('both key spaces have the same interface', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'halley-key-spaces-'))
  t.after(() => rm(folder, { recursive: true }))
  const tokens = join(folder, 'tokens')
  await writeFile(tokens, 'read token-to-read\nwrite token-to-write\noperate token-to-operate\n')
  const nodes: HalleyNode[] = []
  const proxies: FaultyProxy[] = []
  while (nodes.length < 4) {
    const node = await createNode({ bootstrap: nodes[0]?.addresses() ?? [] })
    const gateway = await startGateway(node, { host: '127.0.0.1', port: 0, tokens })
    nodes.push(node)
    proxies.push(await startProxy(t, gateway.url, '/halley'))
    t.after(() => gateway.stop().then(() => node.stop()))
  }
  for (const isOrdered of [false, true])
    for (const [name, run] of Object.entries(CASES))
      await t.test(`${isOrdered ? 'ordered' : 'always-writable'}: ${name}`, (t) => {
        const connect = (node: number, options?: ClientOptions): Client => {
          const { url } = proxies[node] as FaultyProxy
          const client = createClient({
            nodes: url,
            token: 'token-to-write',
            timeoutMs: 60_000,
            ...options
          })
          t.after(() => client.close())
          return client
        }
        const at: World['at'] = (...given) =>
          isOrdered ? connect(...given).ordered : connect(...given)
        const other = isOrdered ? connect(0) : connect(0).ordered
        return run({ isOrdered, proxies, at, other }, `${name}/${isOrdered}`)
      })
})
