// Runs Comet's three programs as the page on porting shows them, and checks the warnings about a
// port that keeps too much of Lua.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import { pageOf, sectionWith } from '../../manual/pages/blocks.ts'
import { classCode } from '../../support/class-code.ts'

const blocks = sectionWith(pageOf('docs/build/objects/host.md'), 'comet.systemTime()')
const [counter, replication, monitor] = blocks.map(({ text }) => text) as [string, string, string]

test("Comet's three programs", async (t) => {
  t.mock.method(console, 'warn', () => {})
  await using network = await createTestNetwork({ nodes: 6 })
  const node = network.nodes[0]!
  const put = async (key: string, code: string) =>
    JSON.stringify((await node.put(key, { code })).warnings ?? [])

  assert.equal(await put('counter', counter), '[]')
  for (const count of [1, 2])
    assert.deepEqual((await node.get('counter')).value, ['Hello world!', count])

  assert.equal(await put('replication', replication), '[]')
  // Halley calls selectReplicas by itself. Under another name, only comet.put can make the copies.
  const byTimer = replication.replaceAll('selectReplicas', 'choose')
  await put('by-timer', byTimer)
  await put('undefined-key', byTimer.replace('put(this', 'put(undefined, this'))
  assert.equal(await put('monitor', monitor), '[]')
  const begunAt = network.time
  await network.advance('12m')
  for (const key of ['replication', 'by-timer', 'undefined-key']) {
    assert.equal(network.replicas(key).length, 5, key)
    assert.equal((await node.inspect(key)).versions[0]!.timerFailures, undefined, key)
  }
  const { neighbors } = (await node.get('monitor')).value as {
    neighbors: Record<string, unknown[]>
  }
  const [time, seen] = Object.entries(neighbors)[0]!
  assert.ok(Number(time) > begunAt && Number(time) < network.time, time)
  assert.equal(seen.length, 6)

  for (const [at, code] of [counter, replication, monitor].entries())
    assert.match(await put(`lua${at}`, code.replaceAll('this', 'self')), /write `this`/)
  assert.match(
    await put('misnamed', monitor.replace('systemTime', 'getID')),
    /write comet\.getNodeID/
  )

  for (const [call, error] of [
    ['put(this)', /takes nodes/],
    ['put({}, [])', /needs a key/],
    ['put(undefined, 1)', /needs a key/],
    ['get(this, [])', /needs a key/]
  ] as const) {
    await node.deploy('wrong', { code: `export default { onGet() { return comet.${call} } }` })
    await assert.rejects(node.get('wrong'), error)
  }
})

test('a workflow has systemTime, but does not list it among the members of comet', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  const source = `export default async function flow() {
    return [comet.systemTime() === comet.getSystemTime(), Object.keys(comet).includes('systemTime')]
  }`
  await node.classes.deploy('flow', { code: await classCode(source) })
  const run = node.workflow('flow', 'one')
  await run.start()
  assert.deepEqual(await run.result(), [true, false])
})

test('the linter knows every member of comet', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.put('names', {
    code: 'export default { onGet: () => Object.getOwnPropertyNames(comet) }'
  })
  const members = ((await node.get('names')).value as string[]).map((name) => `comet.${name}`)
  assert.equal(
    (await node.put('all', { code: `export default { onGet: () => [${members}] }` })).warnings,
    undefined
  )
})
