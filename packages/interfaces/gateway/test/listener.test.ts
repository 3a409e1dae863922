// A gateway whose connections have had to wait accepts them through several sockets.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import type { KernelQueue } from '@halley/clock'
import { fastify } from 'fastify'
import { eventually, until } from '../../../../test/support/wait.ts'
import { Listener } from '../src/connections/listener.ts'
import { GOT } from './fake-node.ts'
import { ask as askAt, served } from './served.ts'

/** Counts the sockets that listen at the address. `0100007F` is 127.0.0.1, and `0A` is LISTEN. */
function socketsAt(port: number, hostInHex = '0100007F'): number {
  const listening = `${hostInHex}:${port.toString(16).toUpperCase().padStart(4, '0')} 00000000:0000 0A`
  return readFileSync('/proc/net/tcp', 'utf8').split(listening).length - 1
}

/**
 * Starts a gateway, and blocks the event loop while a client connects. Waits for the new sockets.
 */
async function afterStall(t: TestContext) {
  const { node, gateway, ask } = await served(t)
  const port = Number(new URL(gateway.url).port)
  assert.equal(socketsAt(port), 1)
  const answered = ask('GET', '/healthz')
  await new Promise((resolve) => process.nextTick(resolve))
  // The meter sees a stall only from its next sample on, which at rest is up to 750 ms away.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000)
  await answered
  await eventually(async () => assert.equal(socketsAt(port), 16))
  return { node, gateway, ask, port }
}

describe('a gateway that has been late to accept', { skip: process.platform !== 'linux' }, () => {
  it('listens with more sockets, and still shares its port with no other gateway', async (t) => {
    const { port } = await afterStall(t)
    await assert.rejects(served(t, {}, { port }), { code: 'PORT_IN_USE' })
  })

  it('closes all sockets at a stop, and waits for the requests of each', async (t) => {
    const { node, gateway, ask, port } = await afterStall(t)
    const waiting: (() => void)[] = []
    node.getting = () => new Promise((resolve) => waiting.push(() => resolve(GOT)))
    const answers = []
    for (let count = 1; count <= 3; count++) {
      answers.push(ask('GET', '/v1/objects/k'))
      await until(() => waiting.length === count)
    }
    const stopped = gateway.stop().then(() => waiting.length)
    await until(() => socketsAt(port) === 0)
    for (const answer of answers) {
      waiting.shift()?.()
      assert.equal((await answer).status, 200)
    }
    assert.equal(await stopped, 0)
  })
})

describe('a listener at a given port', { skip: process.platform !== 'linux' }, () => {
  function lateListener(t: TestContext) {
    const app = fastify()
    const listener = new Listener(app, { count: () => {}, waitMs: 1_000 } as unknown as KernelQueue)
    t.after(() => listener.close())
    return { app, listener }
  }

  /** The port stays bound at 127.0.0.1, so that no other test is given it. */
  async function freeAddress(t: TestContext) {
    const { gateway } = await served(t)
    return { host: '127.0.0.77', port: Number(new URL(gateway.url).port) }
  }

  it('fails if another takes the port just after it was found free', async (t) => {
    const address = await freeAddress(t)
    const { app, listener } = lateListener(t)
    const listen = app.listen.bind(app)
    t.mock.method(app, 'listen', async (options: object) => {
      await assert.doesNotReject(lateListener(t).listener.listen(address))
      return listen(options)
    })
    await assert.rejects(listener.listen(address), { code: 'PORT_IN_USE' })
  })

  it('can open more sockets, also after a restart', async (t) => {
    const address = await freeAddress(t)
    const earlier = lateListener(t).listener
    await earlier.listen(address)
    await earlier.close()
    await lateListener(t).listener.listen(address)
    await askAt(`http://${address.host}:${address.port}`, 'GET', '/')
    await until(() => socketsAt(address.port, '4D00007F') === 16)
  })
})
