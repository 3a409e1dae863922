// The UDP sockets by which two nodes find a way through their routers. `npm run nat` has routers.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it, type TestContext } from 'node:test'
import { Punch } from '../src/reach/punch.ts'
import { answerToSee, UdpSocket } from '../src/reach/udp-socket.ts'
import { listenUdp } from '../src/udp.ts'

async function open(t: TestContext): Promise<UdpSocket> {
  const socket = await UdpSocket.open('127.0.0.1')
  assert.ok(socket !== undefined, 'there is no build of udx-native for this machine')
  t.after(() => socket.close())
  return socket
}

const at = ({ port }: UdpSocket) => ({ host: '127.0.0.1', port })
/** The port of the discard service, which never answers. */
const NOBODY = { host: '127.0.0.1', port: 9 }
const LONG_MS = 60_000
const A = { token: 'a', peerToken: 'b' }
const B = { token: 'b', peerToken: 'a' }

it('a node learns at which address others see it', async (t) => {
  const socket = await open(t)
  const node = await listenUdp(
    { ip: '127.0.0.1', port: 0 },
    (packet, { address: ip, port }): void => {
      const answer = answerToSee(packet, { host: ip, port })
      if (answer !== undefined) node.send(answer, { ip, port })
    },
    { onFault: assert.ifError, signal: t.signal }
  )
  const observer = { host: '127.0.0.1', port: node.local.port }
  assert.deepEqual(await socket.seenBy(observer, 'c', LONG_MS), at(socket))
  // A valid request is `see` and a token, padded to 96 bytes.
  const isAnswered = (text: string, bytes = 96) =>
    answerToSee(Buffer.from(text.padEnd(bytes)), observer) !== undefined
  assert.deepEqual(
    [
      isAnswered('see c'),
      isAnswered('see c', 95),
      isAnswered('see no-token'),
      isAnswered('seen c')
    ],
    [true, false, false, false]
  )
})

it('two nodes that knock at the same time find the way, although one does not know the address of the other', async (t) => {
  const [a, b] = [await open(t), await open(t)]
  // The first node has the private address of the other one, too.
  const ways = await Promise.all([
    a.probe([at(a), at(b)], A, LONG_MS),
    b.probe([NOBODY], B, LONG_MS)
  ])
  assert.deepEqual(ways, [at(b), at(a)])
  const [one, other] = [a.connect(1, 2, ways[0]!), b.connect(2, 1, ways[1]!)]
  one.write(Buffer.from('hello'))
  assert.equal(String((await once(other, 'data'))[0]), 'hello')
})

it('a node does not answer a probe with another token', async (t) => {
  const [a, b] = [await open(t), await open(t)]
  const ways = [a.probe([at(b)], A, 200), b.probe([at(a)], { ...B, token: 'c' }, 200)]
  assert.deepEqual(await Promise.all(ways), [at(b), undefined])
})

it('an address that the library cannot send to is a lost packet, also in a timer', async (t) => {
  const socket = await open(t)
  const odd = ['localhost', '::1'].map((host) => ({ host, port: socket.port }))
  assert.equal(await socket.probe(odd, A, 250), undefined)
})

it('a node opens one socket for its punches, but none within its machine unless it listens beyond, and none once it has stopped', async (t) => {
  const { mock } = t.mock.method(UdpSocket, 'open', async () => undefined)
  const opened = async (listen: string[], ip: string, isStopped = false) => {
    mock.resetCalls()
    const punch = new Punch(
      {} as never,
      listen.map((own) => `/ip4/${own}/tcp/1`),
      () => []
    )
    const connection = { remoteAddr: `/ip4/${ip}/tcp/1` } as never
    if (isStopped) await punch.stop()
    assert.equal(await punch.through(connection), false)
    await assert.rejects(punch.accept({} as never, connection), /cannot punch/)
    return mock.calls.map(({ arguments: [host] }) => host)
  }
  assert.deepEqual(await opened(['127.0.0.1'], '127.0.0.1'), [])
  assert.deepEqual(await opened(['127.0.0.1'], '192.0.2.1'), [undefined])
  assert.deepEqual(await opened(['127.0.0.1', '192.0.2.2'], '127.0.0.1'), ['192.0.2.2'])
  assert.deepEqual(await opened([], '192.0.2.1', true), [])
})
