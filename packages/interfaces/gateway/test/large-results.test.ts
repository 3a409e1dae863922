// A large result reaches the client on every route without being built on the node's main thread.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { Agent } from 'node:http'
import { test } from 'node:test'
import { toJson, toPlainJson } from '@halley/model'
import { createNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { startGateway } from '../src/start.ts'
import { ask, opened } from './served.ts'

const MEMBER = 'a member'

const SETS = `import { indexes } from 'halley-dht/object'
const sets = (count: number) => Array(count).fill(new Set(['${MEMBER}']))
export default class Sets {
  static indexes = indexes({ byCount: { key: ['count'] } })
  count = 1_000
  resize(count: number) { this.count = count }
  read() { return sets(this.count) }
  static async all() { return sets(1_000) }
}`

const setsOf = (count: number) => Array(count).fill(new Set([MEMBER]))

test('large results', async (t) => {
  const node = await createNode({ listen: [], n: 1, workers: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0, onNotice: () => {} })
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  const socket = await opened(gateway.url)
  t.after(async () => {
    agent.destroy()
    socket.socket.terminate()
    await gateway.stop()
    await node.stop()
  })
  const sets = setsOf(1_000)
  await node.classes.deploy('sets', { code: await classCode(SETS) })
  await node.put('plain', { value: sets })

  await t.test('are written as JSON without being decoded', async (t) => {
    const add = t.mock.method(Set.prototype, 'add')
    for (const [types, expected] of Object.entries({
      true: toJson(sets),
      false: toPlainJson(sets)
    })) {
      const headers = { 'halley-types': types }
      for (const [method, path] of [
        ['POST', '/v1/classes/sets/one/read'],
        ['POST', '/v1/queries/sets/all'],
        ['GET', '/v1/objects/plain']
      ] as const) {
        // The second request on a connection takes the fast path.
        for (const _ of [1, 2])
          assert.deepEqual(
            (await ask(gateway.url, method, path, { headers, agent })).json.value,
            expected
          )
        assert.deepEqual((await socket.ask({ id: 1, method, path, headers })).body.value, expected)
      }
      for (const path of [
        '/v1/classes/sets/one/read',
        '/v1/queries/sets/all',
        '/v1/objects/plain/watch'
      ]) {
        const watcher = await opened(gateway.url)
        assert.deepEqual((await watcher.ask({ id: 1, path, headers })).body.value, expected)
        watcher.socket.terminate()
      }
    }
    const built = add.mock.calls.filter(({ arguments: [member] }) => member === MEMBER)
    assert.equal(built.length, 0)
  })

  await t.test('get patches, unless they have too many values to compare', async () => {
    const resized = async (count: number) => {
      await node.classes.call('sets', 'two', 'resize', [count])
      const { value, patch } = (await socket.next()).body
      return patch ?? value.length
    }
    await socket.ask({
      id: 2,
      path: '/v1/classes/sets/two/read',
      headers: { 'halley-patches': 'true' }
    })
    assert.deepEqual(await resized(1_001), [{ op: 'add', path: '/1000', value: [MEMBER] }])
    assert.equal(await resized(10_000), 10_000)
    assert.equal(await resized(9_999), 9_999)
    assert.deepEqual(await resized(9_998), [{ op: 'remove', path: '/9998' }])
  })
})
