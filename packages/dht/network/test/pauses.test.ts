// Tests which silent connections are kept because their peer seems paused: its port accepts a new
// connection, but nothing answers there (../src/peers/pauses.ts). resilience.test.ts pauses a real
// process.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Pauses } from '../src/peers/pauses.ts'

/**
 * Returns the seconds after which a silent connection is given up, if its timeout is ten.
 * @param serve absent: nobody listens
 */
async function keptFor(
  t: TestContext,
  serve?: (socket: Socket) => void,
  ip = '127.0.0.1'
): Promise<number> {
  const server = createServer((socket) => serve?.(socket.resume())).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`
  t.after(() => server.close())
  if (serve === undefined) server.close()
  t.mock.timers.enable({ apis: ['setInterval'] })
  const pauses = new Pauses({ addressesOf: () => [address], onPaused() {}, onResumed() {} })
  const connection = {
    direct: true,
    remotePeer: 'b',
    remoteAddr: `/ip4/${ip}/tcp/50000`,
    timeline: {}
  }
  const giveUp = t.mock.fn()
  t.after(pauses.timer(connection as never, 10_000, giveUp))
  let ms = 0
  for (; giveUp.mock.callCount() === 0 && ms < 60_000; ms += 100) {
    t.mock.timers.tick(100)
    await setTimeout(0)
  }
  return ms / 1_000
}

for (const [what, seconds, serve, ip] of [
  ['accepts a connection and says nothing', 30, () => {}],
  ['answers on a new connection', 10, (socket: Socket) => socket.write('hello')],
  ['closes a new connection', 10, (socket: Socket) => socket.end()],
  ['refuses a new connection', 10, undefined],
  ['has named another machine than its own', 10, () => {}, '127.0.0.2']
] as const)
  test(`a silent peer that ${what} is given up after ${seconds} s`, async (t) => {
    assert.equal(await keptFor(t, serve, ip), seconds)
  })
