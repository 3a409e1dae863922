// What a visiting node loads, and when. Each test runs a program that imports the library's entry,
// and records its modules.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import type { HalleyNode } from 'halley'
import { startNode } from './nodes.ts'

/**
 * The heavy parts of a node, by the URLs of their modules. The formats of Raft's messages and of
 * the sandbox's values are not among them.
 */
const PARTS = {
  raft: /\/order\/src\/(?:order|raft\/(?:raft|log|leader))\.ts$/,
  sandbox: /\/sandbox\/src\/(?:machine|pool|wasm)\/|quickjs/,
  lmdb: /\/node_modules\/lmdb\//,
  compiler: /\/aso\/src\/(?:bundle\/|lint)|\/node_modules\/(?:esbuild|@babel)\//,
  http: /^node:https?$/
}

const OPTIONS = { n: 1, r: 1, w: 1 }

/**
 * Runs the body of an async function, which has `node`, a visiting node of the home, and `events`,
 * its log. While `missing` is a string, modules whose names end with it cannot be loaded.
 * @returns what the body returns, and the parts that were loaded until the node had stopped
 */
async function visit(
  home: HalleyNode,
  body: string
): Promise<{ result: unknown; parts: string[] }> {
  const program = `const loaded = []
    const events = []
    let missing
    process.getBuiltinModule('node:module').registerHooks({
      resolve(name, context, next) {
        if (name.endsWith(missing)) throw new Error('the file is gone')
        const found = next(name, context)
        loaded.push(found.url)
        return found
      }
    })
    const { createNode } = await import('halley-dht')
    const options = ${JSON.stringify({ ...OPTIONS, visitor: true, bootstrap: home.addresses() })}
    const tuning = { replicaTimeoutMs: 30_000, coordinatorTimeoutMs: 60_000, requestTimeoutMs: 120_000 }
    const node = await createNode({ ...options, tuning, log: ({ event }) => events.push(event) })
    const result = await (async () => { ${body} })()
    await node.stop()
    console.log(JSON.stringify({ result, loaded }))`
  const words = ['--input-type=module', '--eval', program]
  const { stdout } = await promisify(execFile)(process.execPath, words, { timeout: 180_000 })
  const { result, loaded } = JSON.parse(stdout) as { result: unknown; loaded: string[] }
  const parts = Object.entries(PARTS).filter(([, url]) => loaded.some((one) => url.test(one)))
  return { result, parts: parts.map(([name]) => name) }
}

const startHome = (t: TestContext): Promise<HalleyNode> => startNode(t, OPTIONS)

test('topics, values and the status need neither Raft, the sandbox, LMDB nor the compiler', async (t) => {
  const home = await startHome(t)
  await home.topics.announce('photos')
  await home.put('object', { code: 'export default { onGet: () => 1 }' })
  const seen = await visit(
    home,
    `await node.topics.announce('photos')
    await node.set('colour', 'blue')
    const values = [(await node.get('colour')).value, (await node.get('object')).value]
    return [...values, (await node.topics.find('photos')).some(({ id }) => id !== node.id), node.status().peers]`
  )
  assert.deepEqual(seen, { result: ['blue', 1, true, 1], parts: [] })
})

test('the first requests for ordered objects load Raft, and keep their order', async (t) => {
  const seen = await visit(
    await startHome(t),
    `const leaving = new AbortController()
    const changes = node.ordered.watch('seat')
    const first = changes.next()
    const left = node.ordered.put('left', { value: 1, signal: leaving.signal }).catch(() => 'aborted')
    const puts = [1, 2, 3].map((value) => node.ordered.put('seat', { value }))
    leaving.abort()
    await Promise.all([first, ...puts])
    await changes.return()
    return [(await node.ordered.get('seat')).value, await left, (await node.ordered.get('left')).found]`
  )
  assert.deepEqual(seen, { result: [3, 'aborted', false], parts: ['raft'] })
})

test('a question to the leader of a group loads Raft too', async (t) => {
  const seen = await visit(
    await startHome(t),
    `return node.ordered.rows('seat').catch(({ code }) => code)`
  )
  assert.deepEqual(seen, { result: 'NOT_FOUND', parts: ['raft'] })
})

test('a visiting node learns of the groups of its network without a request', async (t) => {
  const home = await startHome(t)
  await home.ordered.put('seat', { value: 1 })
  const body =
    'while (node.status().groups === undefined) await new Promise((resolve) => setTimeout(resolve, 20))'
  assert.deepEqual((await visit(home, body)).parts, ['raft'])
})

test('if Raft cannot be loaded, each request that needs it says so, and the next one tries again', async (t) => {
  const { result } = await visit(
    await startHome(t),
    `missing = '/order/core'
    const why = ({ code, message }) => \`\${code}: \${message}\`
    const watched = node.ordered.watch('seat').next().then(({ value }) => why(value.error), why)
    const reasons = await Promise.all([node.ordered.get('seat').catch(why), node.ordered.groups().catch(why), watched])
    await node.set('colour', 'blue')
    missing = undefined
    const groups = await node.ordered.groups()
    return { reasons, groups, logged: events.filter((event) => event === 'ordered-unavailable').length }`
  )
  const reason =
    'INTERNAL: this node cannot load its code for ordered objects and classes: the file is gone. Nothing was done'
  assert.deepEqual(result, { reasons: [reason, reason, reason], groups: [], logged: 1 })
})
