// Tests which work the network avoids while it is idle, and which events wake it.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { tuned } from '../src/options.ts'
import { IdleConnections } from '../src/peers/idle.ts'
import { DIAL_BACK_PROTOCOL } from '../src/protocol.ts'
import { Reachability } from '../src/reach/reachability.ts'
import { stopTime } from './time.ts'

const OWN = '/ip4/127.0.0.1/tcp/1'

it('a node asks for a dial-back until it is reachable, and then only when that result has expired', async (t) => {
  const pass = stopTime(t)
  const host = { addEventListener() {}, getMultiaddrs: () => [OWN], peerId: 'self' }
  const ask = t.mock.fn(async () => {
    if (ask.mock.callCount() < 2) throw new Error('the peer is busy')
    return { isOpen: true }
  })
  const reachability = new Reachability(host as never, { ask } as never, [])
  t.after(() => reachability.stop())
  const remotePeer = { toString: t.mock.fn(() => 'peer') }
  const connection = { direct: true, remoteAddr: multiaddr(OWN), remotePeer, addEventListener() {} }
  reachability.onAdmitted(connection as never, { protocols: [DIAL_BACK_PROTOCOL], listenAddrs: [] })
  await pass(20_000, 1_000)
  // The first two requests have failed, and each was repeated after 5 s.
  assert.deepEqual([ask.mock.callCount(), reachability.isOpen], [3, true])
  // A call of `toString` shows that the node has looked at its peers.
  let looks = 0
  for (let ms = 0; ms < 100_000; ms += 5_000) {
    remotePeer.toString.mock.resetCalls()
    await pass(5_000, 1_000)
    if (remotePeer.toString.mock.callCount() > 0) looks++
  }
  assert.ok(looks <= 2, `${looks} looks at the peers in 100 s`)
  // The result expires after ten minutes.
  await pass(600_000, 5_000)
  assert.equal(ask.mock.callCount(), 4)
})

it('idle connections are looked for seldom, but every two seconds while there are many', async (t) => {
  const pass = stopTime(t)
  const connections = { size: 4 }
  let opened = (_event: object): void => {}
  const host = {
    addEventListener: (_name: string, listener: typeof opened) => (opened = listener),
    use() {},
    getConnections: t.mock.fn(() => []),
    services: { connectionManager: { getConnectionsMap: () => connections } }
  }
  const tuning = tuned({ idleMs: 15_000, maxConnections: 8 })
  const idle = new IdleConnections(host as never, tuning, { homes: () => [], mayPart: () => true })
  t.after(idle.stop)
  const sweepsWith = async (size: number): Promise<number> => {
    connections.size = size
    opened({ detail: { remotePeer: 'peer' } })
    host.getConnections.mock.resetCalls()
    await pass(30_000, 1_000)
    return host.getConnections.mock.callCount()
  }
  // Connections are many if they exceed half of `maxConnections`. So 30 s have 2 sweeps or 15, give
  // or take one, because the timers are aligned with the start of the process.
  for (const [size, least, most] of [
    [4, 1, 3],
    [5, 14, 16],
    [4, 1, 3]
  ] as const) {
    const sweeps = await sweepsWith(size)
    assert.ok(sweeps >= least && sweeps <= most, `${sweeps} sweeps with ${size} connections`)
  }
  idle.stop()
  assert.deepEqual([await sweepsWith(5), await sweepsWith(4)], [0, 0])
})
