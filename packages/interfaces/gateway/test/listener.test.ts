// A gateway whose connections have had to wait accepts them through several sockets.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { eventually, until } from '../../../../test/support/wait.ts'
import { GOT } from './fake-node.ts'
import { served } from './served.ts'

function socketsAt(port: number): number {
  const listening = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')} 00000000:0000 0A`
  return readFileSync('/proc/net/tcp', 'utf8').split(listening).length - 1
}

async function afterStall(t: TestContext) {
  const { node, gateway, ask } = await served(t)
  const port = Number(new URL(gateway.url).port)
  assert.equal(socketsAt(port), 1)
  const answered = ask('GET', '/healthz')
  await new Promise((resolve) => process.nextTick(resolve))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 700)
  await answered
  return { node, gateway, ask, port }
}

describe('a gateway that has been late to accept', { skip: process.platform !== 'linux' }, () => {
  it('listens with more sockets, and still shares its port with no other gateway', async (t) => {
    const { port } = await afterStall(t)
    await eventually(async () => assert.equal(socketsAt(port), 16))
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
