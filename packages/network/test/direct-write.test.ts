import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import { TLSSocket } from 'node:tls'
import { writeDirectly } from '../src/direct-write.ts'

async function sockets(t: TestContext): Promise<{ near: Socket; far: Socket }> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const far = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [near] = (await once(server, 'connection')) as [Socket]
  t.after(() => {
    for (const socket of [near, far]) socket.destroy()
    server.close()
  })
  return { near, far }
}

const HELLO = Buffer.from('hello, and more')

describe('a direct write', { timeout: 30_000, skip: process.platform === 'win32' }, () => {
  it('finds the descriptor of a socket', async (t) => {
    const { near, far } = await sockets(t)
    assert.equal(writeDirectly(near, HELLO, 5), 5)
    near.end()
    assert.equal(String(await buffer(far)), 'hello')
  })

  it('says how much the system has taken, and does not wait for a client that reads nothing', async (t) => {
    const { near, far } = await sockets(t)
    const piece = Buffer.alloc(1_000_003)
    let total = 0
    for (let taken = 1; taken > 0; total += taken) taken = writeDirectly(near, piece, piece.length)
    near.end()
    assert.equal((await buffer(far)).length, total)
  })

  it('does not overtake what the stream still holds', async (t) => {
    const { near } = await sockets(t)
    near.cork()
    near.write('first')
    assert.equal(writeDirectly(near, HELLO, 5), 0)
  })

  it('does not bypass a `write` that somebody has replaced', async (t) => {
    const { near } = await sockets(t)
    near.write = () => true
    assert.equal(writeDirectly(near, HELLO, 5), 0)
  })

  it('leaves an encrypted, ended or destroyed socket to the stream', async (t) => {
    const [encrypted, ended, destroyed] = await Promise.all([sockets(t), sockets(t), sockets(t)])
    const secure = new TLSSocket(encrypted.near, { isServer: true })
    for (const socket of [secure, ended.near.end(), destroyed.near.destroy()])
      assert.equal(writeDirectly(socket, HELLO, 5), 0)
    secure.destroy()
  })
})
