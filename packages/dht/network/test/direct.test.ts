// Tests direct connections (../src/reach/direct.ts), which run between UDP sockets without the
// libp2p host.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createLibp2p } from 'libp2p'
import type { Channel } from '../src/libp2p/channels.ts'
import { DirectConnection, directConnections, UdpSocket } from '../src/reach/direct.ts'

/** Two sockets on loopback. `connect` sets up one end of their connection, which expects `peer`. */
async function ends(t: TestContext) {
  const open = async () => {
    const [host, socket] = [await createLibp2p({ start: false }), await UdpSocket.open('127.0.0.1')]
    t.after(() => socket.close())
    const end = { id: `${host.peerId}`, socket, channels: [] as Channel[], changes: 0 }
    return Object.assign(end, { secure: directConnections(host as never)(socket) })
  }
  const [ann, ben] = [await open(), await open()]
  const connect = (from: typeof ann, to: typeof ann, peer = to.id) =>
    from.secure({
      ...(from === ann
        ? { direction: 'outbound', id: 100, peerId: 200 }
        : { direction: 'inbound', id: 200, peerId: 100 }),
      to: { host: '127.0.0.1', port: to.socket.port },
      peer,
      onChannel: (channel) => from.channels.push(channel),
      onChange: () => from.changes++,
      signal: t.signal
    })
  return { ann, ben, connect }
}

test('another node than the expected one gets no connection', async (t) => {
  const { ann, ben, connect } = await ends(t)
  const [dialled] = await Promise.allSettled([connect(ann, ben, ann.id), connect(ben, ann)])
  assert.match(String(Object(dialled).reason), /another node has answered/)
})

/** A connection whose peer is played by the test, and whose seconds pass at once. */
function fake(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const seen: string[] = []
  const end = (how: string) => async () =>
    void (seen.push(how) && raw.dispatchEvent(new Event('close')))
  const raw = Object.assign(new EventTarget(), {
    status: 'open',
    close: end('close'),
    abort: end('abort')
  })
  const muxer = Object.assign(new EventTarget(), {
    streams: [{}],
    ping: async () => seen.push('ping')
  })
  const listener = { peer: 'ben', onChannel() {}, onChange: () => seen.push('change') }
  const connection = new DirectConnection(raw as never, muxer as never, listener)
  // Returns what has happened meanwhile. Each of the connection's seconds takes one tick here, of
  // 1.5 s, because its timer is aligned to the real clock and may wait that long.
  const pass = (seconds: number): string[] => {
    for (let second = 0; second < seconds; second++) t.mock.timers.tick(1_501)
    return seen.splice(0)
  }
  return { raw, muxer, connection, pass }
}

test('a quiet connection is pinged, then reported as silent, and then given up', (t) => {
  const { raw, connection, pass } = fake(t)
  // The three steps come after 4, 10 and 55 s without a byte from the peer.
  assert.deepEqual([pass(3), pass(1), pass(5), connection.isLive], [[], ['ping'], [], true])
  assert.deepEqual([pass(1), connection.isSilent, connection.isLive], [['change'], true, false])
  raw.dispatchEvent(new Event('message'))
  assert.deepEqual([connection.isLive, pass(54), pass(1)], [true, ['ping', 'change'], ['abort']])
})

test('a connection closes ten seconds after its last channel', (t) => {
  const { raw, muxer, connection, pass } = fake(t)
  muxer.streams.pop()
  pass(9)
  raw.dispatchEvent(new Event('message'))
  assert.deepEqual([connection.isLive, pass(1), connection.isLive], [true, ['close'], false])
})
