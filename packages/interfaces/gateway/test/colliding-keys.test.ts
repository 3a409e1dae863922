// A visitor can choose numbers that collide in V8's hash tables, which then take quadratic time. So
// the numeric keys of a large Map or Set must never enter such a table on the main thread,
// whichever kind of request carries them. This test counts them.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toJson, toPlainJson } from '@halley/model'
import { createNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { until } from '../../../../test/support/wait.ts'
import { startGateway } from '../src/start.ts'
import { ask, opened } from './served.ts'

const KEEPER = `import { comet, indexes, Room } from 'halley-dht/object'
export default class Keeper extends Room<{ shown: unknown }> {
  static indexes = indexes({ byCount: { key: ['count'] } })
  static senders = { keep: ['keeper'] }
  count = 0
  kept: unknown = null
  keep(value: unknown) { this.kept = value }
  read() { return this.kept }
  echo(value: unknown) { return value }
  store(value: unknown) { comet.rows.put('row', value as never) }
  load() { return [comet.rows.get('row'), comet.rows.list({})[0].value] }
  pass(value: unknown) { comet.send('keeper/other').keep(value) }
  show(value: unknown) { this.room.broadcast('shown', value) }
  static async query(value: unknown) { return value }
}`

const FIRST = 77_000_000
const NUMBERS = Array.from({ length: 150 }, (_, at) => FIRST + at)
const PREFIXES = NUMBERS.map((number) => BigInt(number) << 64n)
const VALUE = [new Set(PREFIXES), new Map(NUMBERS.map((number) => [number, null]))]

test('numeric keys enter no hash table on the main thread', { timeout: 120_000 }, async (t) => {
  const node = await createNode({ listen: [], n: 1, workers: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0, onNotice: () => {} })
  const socket = await opened(gateway.url)
  t.after(async () => {
    socket.socket.terminate()
    await gateway.stop()
    await node.stop()
  })
  await node.classes.deploy('keeper', { code: await classCode(KEEPER) })
  const json = toJson(VALUE)
  const headers = { 'halley-types': 'true' }
  const http = async (method: string, path: string, body: unknown) => {
    const answer = await ask(gateway.url, method, path, {
      headers: { ...headers, 'content-type': 'application/json' },
      body: JSON.stringify(body)
    })
    assert.equal(answer.json.error, undefined)
    return answer.json.value
  }
  const call = (path: string, ...args: unknown[]) =>
    http('POST', `/v1/classes/keeper/${path}`, args)

  const ways: Record<string, () => Promise<void>> = {
    'arguments and replies': async () => {
      assert.deepEqual(await call('one/echo', json), json)
      assert.deepEqual(await http('POST', '/v1/queries/keeper/query', [json]), json)
      const request = {
        id: 1,
        method: 'POST',
        path: '/v1/classes/keeper/one/echo',
        headers,
        body: [json]
      }
      assert.deepEqual((await socket.ask(request)).body.value, json)
    },
    'a watch': async () => {
      const path = `/v1/classes/keeper/watched/echo?args=${encodeURIComponent(JSON.stringify([json]))}`
      assert.deepEqual((await socket.ask({ id: 2, path, headers })).body.value, json)
    },
    'a plain value': async () => {
      await http('PUT', '/v1/objects/plain', { value: json })
      assert.deepEqual(
        (await ask(gateway.url, 'GET', '/v1/objects/plain', { headers })).json.value,
        json
      )
    },
    rows: async () => {
      await call('one/store', json)
      assert.deepEqual(await call('one/load'), [json, json])
    },
    'a message and a state': async () => {
      await call('one/pass', json)
      await until(async () => (await call('other/read')) !== null)
      assert.deepEqual(await call('other/read'), json)
    },
    'an emit and an event': async () => {
      await socket.ask({ id: 3, method: 'POST', path: '/v1/rooms/keeper/room', body: {} })
      socket.send({ to: 3, body: { emit: { method: 'show', args: [json] } } })
      let event: unknown
      while (event === undefined)
        event = (await socket.next()).body.updates.find(
          ({ type }: { type: string }) => type === 'event'
        )
      assert.deepEqual(event, { type: 'event', name: 'shown', value: toPlainJson(VALUE) })
    }
  }
  for (const [name, way] of Object.entries(ways))
    await t.test(name, async (t) => {
      const methods = [t.mock.method(Set.prototype, 'add'), t.mock.method(Map.prototype, 'set')]
      await way()
      const keys = methods.flatMap(({ mock }) => mock.calls.map(({ arguments: [key] }) => key))
      assert.equal(keys.filter((key) => key === FIRST || key === PREFIXES[0]).length, 0)
    })

  await t.test('a program gets its keys without boxes', async () => {
    assert.deepEqual((await node.classes.call('keeper', 'one', 'load')).value, [VALUE, VALUE])
    assert.deepEqual((await node.get('plain')).value, VALUE)
    const heard: unknown[] = []
    const connection = node.classes.join('keeper', 'room', {}, (update) => {
      if (update.type === 'joined') connection.emit('show', [VALUE])
      if (update.type === 'event') heard.push(update.value)
    })
    await until(() => heard.length > 0)
    assert.deepEqual(heard, [VALUE])
  })
})
