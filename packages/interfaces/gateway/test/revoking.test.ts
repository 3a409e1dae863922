// Rights last only as long as their token: what is in flight ends when the token is removed or
// downgraded.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import test, { type TestContext } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import { GOT, WRITTEN } from './fake-node.ts'
import { bearer, connected, fileOf, opened, served } from './served.ts'

/**
 * A gateway with the tokens `kept` and `lost`, whose watches and gets continue until they are
 * ended.
 */
async function guarded(t: TestContext) {
  const tokens = await fileOf(t, 'operate kept\noperate lost')
  const serving = await served(t, {}, { tokens })
  const watches: AbortSignal[] = []
  serving.node.watching = async function* (signal = assert.fail('a watch has a signal')) {
    watches.push(signal)
    yield GOT
    if (!signal.aborted) await once(signal, 'abort')
  }
  serving.node.getting = () => new Promise(() => {})
  const change = async (text: string) => {
    await writeFile(tokens, text)
    await serving.gateway.reload()
  }
  return { ...serving, watches, change }
}

const head = (line: string, token: string, more = '') =>
  `${line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${token}\r\n${more}\r\n`

for (const [how, text, code] of [
  ['removed', 'operate kept', 'TOKEN_INVALID'],
  ['downgraded', 'operate kept\nmonitor lost', 'RIGHT_MISSING']
] as const) {
  test(`HTTP watches, waiting gets, copies and uploads end when their token is ${how}`, async (t) => {
    const { gateway, node, watches, change } = await guarded(t)
    const part = Buffer.alloc(1 << 20)
    node.copy = function* () {
      for (;;) yield part
    }
    const begin = async (bytes: string) => {
      const client = await connected(gateway.url)
      client.socket.write(bytes)
      await once(client.socket, 'data')
      return client
    }
    await begin(head('GET /v1/objects/k/watch', 'kept'))
    const watch = await begin(head('GET /v1/objects/k/watch', 'lost'))
    const body = 'Content-Type: application/json\r\nContent-Length: 9\r\nExpect: 100-continue\r\n'
    const upload = await begin(head('PUT /v1/objects/k', 'lost', body))
    const waiting = await connected(gateway.url)
    waiting.socket.write(head('GET /v1/objects/k?wait=60s', 'lost'))
    await until(() => node.last?.op === 'get')
    const copy = await begin(head('GET /v1/copy', 'lost'))
    copy.socket.pause()

    await change(text)
    copy.socket.resume()
    await Promise.all([watch, upload, waiting].map(({ closed }) => closed))
    assert.ok(
      !(await copy.closed).endsWith('0\r\n\r\n'),
      'a copy that was cut off does not look complete'
    )
    await until(() => watches[1]?.aborted === true)
    assert.equal(watches[0]?.aborted, false)
  })

  test(`reads on a WebSocket end when their token is ${how}, and a write gets its answer`, async (t) => {
    const { gateway, node, watches, change } = await guarded(t)
    const writing = Promise.withResolvers<typeof WRITTEN>()
    node.putting = () => writing.promise
    const { send, ask, next, closed } = await opened(gateway.url)
    send({ token: 'lost' })
    assert.equal((await ask({ id: 1, path: '/v1/objects/k/watch' })).more, true)
    send({ id: 2, path: '/v1/objects/k?wait=60s' })
    send({ id: 3, method: 'PUT', path: '/v1/objects/k', body: { value: 1 } })
    await until(() => node.asked.length === 3)

    await change(text)
    // A get may have run a handler; a watch changes nothing.
    for (const [ended, outcome] of [[1], [2, 'unknown']]) {
      const { id, body, more } = await next()
      assert.deepEqual(
        [id, body.error.code, body.error.outcome, more],
        [ended, code, outcome, undefined]
      )
    }
    assert.equal(watches[0]?.aborted, true)
    writing.resolve(WRITTEN)
    const { id, status } = await next()
    assert.deepEqual([id, status], [3, 200])
    if (how === 'removed') assert.deepEqual(await closed, [1008, code])
    else assert.equal((await ask({ id: 4, path: '/healthz' })).status, 200)
  })
}

test('an idle WebSocket ends with its token, and the others continue', async (t) => {
  const { gateway, change } = await guarded(t)
  const [kept, lost] = [await opened(gateway.url), await opened(gateway.url)]
  await kept.ask({ token: 'kept', id: 1, path: '/healthz' })
  await lost.ask({ token: 'lost', id: 1, path: '/healthz' })
  await change('operate kept')
  assert.deepEqual(await lost.closed, [1008, 'TOKEN_INVALID'])
  assert.equal((await kept.ask({ id: 2, path: '/v1/objects/k/inspect' })).status, 200)
})

test('an idle HTTP connection ends a few seconds after its token', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const { gateway, change } = await guarded(t)
  const [kept, lost] = [await connected(gateway.url), await connected(gateway.url)]
  const ask = async ({ socket }: typeof kept, token: string) => {
    socket.write(head('GET /v1/peers', token))
    assert.match(String(await once(socket, 'data')), /^HTTP\/1\.1 200/)
  }
  await Promise.all([ask(kept, 'kept'), ask(lost, 'lost')])
  await change('operate kept')
  t.mock.timers.tick(GATEWAY_LIMITS.strangerMs)
  await lost.closed
  await ask(kept, 'kept')
})

test('the last token can be removed, but a file that is empty for a moment locks nobody out', async (t) => {
  const { gateway, ask, change } = await guarded(t)
  const status = async () => (await ask('GET', '/v1/status', { headers: bearer('lost') })).status
  await change('')
  assert.equal(await status(), 200)
  await change('# operate lost')
  await gateway.reload()
  assert.equal(await status(), 401)
  await change('operate lost')
  assert.equal(await status(), 200)
})
