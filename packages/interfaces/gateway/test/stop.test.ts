// How a gateway stops without cutting off open requests, and how it fails if it cannot listen.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import test, { type TestContext } from 'node:test'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import { type Gateway, startGateway } from '../src/start.ts'
import { FakeNode, GOT } from './fake-node.ts'
import { ask, connected, type Served, served } from './served.ts'

/**
 * Starts a gateway whose timeouts are longer than the test waits. Its stop ends only if it closes
 * each connection by itself.
 */
function servedPatiently(t: TestContext): Promise<Served> {
  for (const limit of ['graceMs', 'keepAliveMs'] as const)
    t.mock.property(GATEWAY_LIMITS as Record<typeof limit, number>, limit, 10 * LIMIT_MS)
  return served(t)
}

async function stop(gateway: Gateway): Promise<void> {
  let hasStopped = false
  await Promise.all([
    gateway.stop().then(() => (hasStopped = true)),
    until(() => hasStopped, 'the stop')
  ])
}

test('a stop lets open requests finish and then closes their connections', async (t) => {
  const { node, gateway } = await servedPatiently(t)
  let answer = (_: typeof GOT) => {}
  const asked = Promise.withResolvers<void>()
  node.getting = () => {
    asked.resolve()
    return new Promise((resolve) => {
      answer = resolve
    })
  }
  const agent = new Agent({ keepAlive: true })
  t.after(() => agent.destroy())
  const open = new Promise<{ status: number | undefined; connection: string | undefined }>(
    (resolve, reject) => {
      const asking = request(`${gateway.url}/v1/objects/k`, { agent }, (response) => {
        response.resume()
        response.on('end', () =>
          resolve({ status: response.statusCode, connection: response.headers.connection })
        )
      })
      asking.on('error', reject)
      asking.end()
    }
  )
  await asked.promise
  const stopped = stop(gateway)
  await assert.rejects(ask(gateway.url, 'GET', '/healthz'), { code: 'ECONNREFUSED' })
  answer(GOT)
  assert.deepEqual(await open, { status: 200, connection: 'close' })
  await stopped
  await gateway.stop()
})

for (const earlier of [0, 1])
  test(`a stop does not cut off an answer that is being read, after ${earlier} others`, async (t) => {
    const { node, gateway } = await servedPatiently(t)
    const { socket, got, closed } = await connected(gateway.url)
    const get = 'GET /v1/objects/k HTTP/1.1\r\nHost: localhost\r\n\r\n'
    if (earlier > 0) socket.write(get)
    await until(() => earlier === 0 || got.text.endsWith('}'))
    // More than the kernel's buffers take.
    node.getting = async () => ({ ...GOT, value: '\x01'.repeat(2_000_000) })
    socket.write(get)
    await once(socket, 'data')
    socket.pause()
    const stopped = stop(gateway)
    await assert.rejects(ask(gateway.url, 'GET', '/healthz'), { code: 'ECONNREFUSED' })
    socket.resume()
    assert.ok((await closed).endsWith('}'), `only ${got.text.length} bytes have arrived`)
    await stopped
  })

test('an idle connection does not hold up a stop', async (t) => {
  const { gateway } = await servedPatiently(t)
  const agent = new Agent({ keepAlive: true })
  t.after(() => agent.destroy())
  await new Promise<void>((resolve, reject) => {
    request(`${gateway.url}/healthz`, { agent }, (response) => {
      response.resume()
      response.on('end', resolve)
    })
      .on('error', reject)
      .end()
  })
  await stop(gateway)
})

test('listening on a used port or a foreign address fails with a code and the address', async (t) => {
  const { gateway } = await served(t)
  const port = Number(new URL(gateway.url).port)
  await assert.rejects(startGateway(new FakeNode(), { host: '127.0.0.1', port }), {
    code: 'PORT_IN_USE',
    details: { address: `127.0.0.1:${port}` }
  })
  await assert.rejects(
    startGateway(new FakeNode(), { host: '192.0.2.1', port: 0, insecure: true }),
    {
      code: 'LISTEN_FAILED',
      details: { address: '192.0.2.1:0' }
    }
  )
})
