// Names that every object inherits, wherever a client chooses a name: each is an ordinary name, or
// is refused with a proper error.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { LIMIT_MS } from '../../../../test/support/wait.ts'
import { createClient, createUser } from '../src/index.ts'

const SOURCE = `export default class Notes {
  notes = {}
  set(name: string, value: unknown) { this.notes = { ...this.notes, [name]: value } }
  all() { return this.notes }
  echo(value: unknown) { return value }
  make(name: string) { return { [name]: 1 } }
  row(name: string) { const before = comet.rows.get(name) ?? null; comet.rows.put(name, 1); return [before, comet.rows.get(name)] }
  timer(name: string) { comet.setTimer(name, { after: '1m' }); comet.clearTimer(name) }
  onTimer() {}
  fail(name: string) { throw Object.assign(new Error(name), { code: name }) }
}`

type Notes = Record<
  'set' | 'all' | 'echo' | 'make' | 'row' | 'timer' | 'fail',
  (...args: unknown[]) => unknown
>

test('inherited names', async (t) => {
  const node = await createNode({
    n: 1,
    r: 1,
    w: 1,
    workers: 0,
    tuning: { requestTimeoutMs: LIMIT_MS }
  })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  const user = await createUser()
  const client = createClient({ nodes: gateway.url, user, timeoutMs: LIMIT_MS })
  t.after(async () => {
    client.close()
    await gateway.stop()
    await node.stop()
  })
  await node.classes.deploy('notes', { code: await classCode(SOURCE) })
  const before = Object.getOwnPropertyDescriptors(Object.prototype)

  for (const name of ['constructor', 'toString', 'hasOwnProperty', '__proto__']) {
    const notes = client.object<Notes>('notes', name)

    await t.test(`${name} as a key, an id, a row, a timer, an entry and a code`, async () => {
      for (const space of [client, client.ordered]) {
        assert.equal((await space.get(name)).found, false)
        await space.set(name, name)
        assert.equal((await space.get(name)).value, name)
      }
      assert.deepEqual(await notes.row(name), [null, 1])
      await notes.timer(name)
      await assert.rejects(notes.fail(name), { message: name })
      await client.owned.put(`${user.id}/${name}`, 1, { name })
      assert.partialDeepStrictEqual((await client.owned.get(`${user.id}/${name}`)).entries, [
        { name, value: 1 }
      ])
    })

    await t.test(`${name} as a property`, async () => {
      const value = { [name]: 1 }
      if (name === '__proto__') {
        for (const use of [
          () => client.set('k', value),
          () => notes.echo(value),
          () => notes.make(name),
          () => notes.set(name, 1)
        ])
          await assert.rejects(use, { code: /_INVALID$/ })
        return
      }
      assert.deepEqual([await notes.echo(value), await notes.make(name)], [value, value])
      // The long text makes a patch shorter than the whole value.
      const long = 'x'.repeat(2_000)
      await notes.set('long', long)
      await using states = notes.all.watch()
      await states.next()
      await notes.set(name, 1)
      assert.deepEqual((await states.next()).value, { value: { long, ...value } })
    })

    await t.test(`${name} in a request over HTTP`, async () => {
      const requests: [string, RequestInit?][] = [
        [`/${name}`],
        [`/v1/${name}`],
        [`/console/a.${name}`],
        [`/v1/classes/${name}`],
        [`/v1/classes/${name}/a/all`, { method: 'POST' }],
        [`/v1/classes/notes/a/${name}`, { method: 'POST' }],
        [`/v1/objects/k?${name}=1`],
        [
          '/v1/objects/k',
          { method: 'PUT', headers: { 'content-type': name }, body: '{"value":1}' }
        ],
        [
          '/v1/objects/k',
          {
            method: 'PUT',
            headers: { 'content-type': 'application/json' },
            body: `{"value":1,"${name}":1}`
          }
        ]
      ]
      for (const [path, init] of requests) {
        const response = await fetch(gateway.url + path, init)
        assert.match(
          `${response.status} ${await response.text()}`,
          /^4\d\d .*"code":"[A-Z_]+"/s,
          path
        )
      }
    })
  }
  assert.deepEqual(Object.getOwnPropertyDescriptors(Object.prototype), before)
})
