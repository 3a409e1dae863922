// Tests how a node finds out, for each IP version, whether others can dial it: it asks peers to
// dial back. The peers are scripted, so nothing is sent. `npm run nat -- rented-servers` has real
// ones.
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { until } from '../../../../test/support/wait.ts'
import { DIAL_BACK_PROTOCOL, PUNCH_PROTOCOL } from '../src/protocol.ts'
import type { DialBackRequest } from '../src/reach/messages.ts'
import { familyOf, OwnNetworks } from '../src/reach/own-networks.ts'
import { Reachability } from '../src/reach/reachability.ts'
import { stopTime } from './time.ts'

/** A public address of the machine with this number. Machine 1 is the node itself. */
const at = (version: 4 | 6, host: number, port = 4001): string =>
  version === 4 ? `/ip4/12.${host}.0.2/tcp/${port}` : `/ip6/2d00:${host}::2/tcp/${port}`
const [OWN_4, OWN_6, LOOPBACK] = [at(4, 1), at(6, 1), '/ip4/127.0.0.1/tcp/4001']

/**
 * A server that listens on wildcards, so that libp2p advertises only its loopback address.
 * @param open where a dial-back succeeds
 */
function server(
  t: TestContext,
  open: string[],
  listening = [OWN_4, OWN_6],
  announced: string[] = []
) {
  t.mock.method(OwnNetworks.prototype, 'isOwn', (ip: string) =>
    /^(12\.1\.0\.2|2d00:1::2|127\.0\.0\.1)$/.test(ip)
  )
  t.mock.method(OwnNetworks.prototype, 'isNear', (ip: string) => /^(127|192)\./.test(ip))
  const asked: string[] = []
  const dialled: string[] = []
  const pushes = t.mock.fn()
  const host = {
    peerId: '12D3KooWNpALJ2ssHph3tbxR3mXLhRGz6rpE4tcp81QNfziqyckV',
    addEventListener() {},
    getMultiaddrs: () => reachability.announce([multiaddr(LOOPBACK)]),
    dial: (address: unknown) =>
      Promise.reject(dialled.push(String(address).replace(/\/p2p.*/, ''))),
    services: { push: { push: pushes } }
  }
  const ask = t.mock.fn(
    async ({ remoteAddr }: { remoteAddr: unknown }, { port }: DialBackRequest) => {
      asked.push(String(remoteAddr))
      const tried = at(familyOf(String(remoteAddr)) === 'IPv4' ? 4 : 6, 1, port)
      return { at: tried, isOpen: open.includes(tried) }
    }
  )
  const reachability: Reachability = new Reachability(host as never, { ask } as never, announced, {
    listening: () => [LOOPBACK, ...listening].map((one) => multiaddr(one)),
    isVisitor: () => false
  })
  t.after(() => reachability.stop())
  let peers = 0
  /**
   * A new peer is connected at `address`. It listens at `others`, and sees this node as `seenAs`.
   */
  const meet = async (
    address: string,
    direction = 'outbound',
    others: string[] = [],
    seenAs = OWN_4
  ) => {
    const remotePeer = `${host.peerId.slice(0, -1)}${'abcdefgh'[peers++]}`
    const connection = { direct: true, direction, remoteAddr: multiaddr(address), remotePeer }
    reachability.onAdmitted(Object.assign(new EventTarget(), connection) as never, {
      protocols: [DIAL_BACK_PROTOCOL, PUNCH_PROTOCOL],
      listenAddrs: others.map((one) => multiaddr(one)),
      observedAddr: multiaddr(seenAs)
    })
    await setImmediate()
  }
  // This also drops the first address, which is that of loopback.
  const withoutIds = (all: readonly unknown[]) =>
    all.map((one) => String(one).replace(/\/p2p.*/, '')).slice(1)
  const advertised = () => withoutIds(host.getMultiaddrs())
  const listed = () => withoutIds(reachability.addresses)
  return { reachability, meet, advertised, listed, ask, asked, host, dialled, pushes }
}

it('each version has its own verdict, and only a proved address is advertised', async (t) => {
  const { reachability, meet, advertised, listed, pushes } = server(t, [OWN_6])
  assert.deepEqual(
    [advertised(), listed(), reachability.invitations],
    [[], [OWN_4, OWN_6], [OWN_4, OWN_6]]
  )
  await meet(at(4, 2))
  assert.deepEqual(reachability.view.byIpVersion, { IPv4: 'no', IPv6: 'unknown' })
  assert.deepEqual([reachability.isClosed, listed(), pushes.mock.callCount()], [true, [], 0])
  await meet(at(6, 2))
  assert.deepEqual(reachability.view, {
    reachable: 'yes',
    byIpVersion: { IPv4: 'no', IPv6: 'yes' },
    at: OWN_6,
    relays: []
  })
  assert.deepEqual([advertised(), listed(), pushes.mock.callCount()], [[OWN_6], [OWN_6], 1])
  assert.deepEqual(reachability.directAddresses().length, 2)
})

it("a proof counts for the machine's other ports at that address", async (t) => {
  const webSocket = `${at(4, 1, 4002)}/ws`
  const { reachability, meet, advertised } = server(t, [OWN_4], [webSocket, OWN_4, OWN_6])
  assert.deepEqual(reachability.invitations, [OWN_4, OWN_6])
  await meet(at(4, 2))
  assert.deepEqual(advertised(), [webSocket, OWN_4])
})

it('each version is tested at its own port, by three peers', async (t) => {
  const listening = [OWN_4, at(6, 1, 4006)]
  const { meet, advertised, asked } = server(t, listening, listening)
  for (const host of [2, 3, 4, 5]) await meet(at(4, host))
  await meet(at(6, 2))
  assert.deepEqual([advertised(), asked], [listening, [at(4, 2), at(4, 3), at(4, 4), at(6, 2)]])
})

it('a peer that has connected by itself is asked once for the address', async (t) => {
  const { meet, advertised, asked } = server(t, [OWN_4])
  for (const host of [2, 3]) await meet(at(4, host), 'inbound')
  assert.deepEqual([advertised(), asked], [[OWN_4], [at(4, 2)]])
})

it('a neighbour counts only until there is a peer in another network', async (t) => {
  const { reachability, meet } = server(t, [])
  await meet('/ip4/192.168.1.2/tcp/4001', 'inbound')
  assert.equal(reachability.isOpen, true)
  await meet(at(4, 2))
  assert.equal(reachability.isOpen, false)
})

it('a node dials up to three peers in a version in which it listens and has none', async (t) => {
  const dialsOf = async (listening: string[], announced?: string[]) => {
    const { meet, dialled } = server(t, [OWN_4], listening, announced)
    for (const host of [2, 3, 4, 5])
      await meet(at(4, host), 'outbound', ['/ip6/fd00::1/tcp/4001', at(6, host)])
    return dialled
  }
  assert.deepEqual(await dialsOf([OWN_4, OWN_6]), [at(6, 2), at(6, 3), at(6, 4)])
  assert.deepEqual(await dialsOf([OWN_4, '/ip6/::1/tcp/4001']), [])
  assert.deepEqual(await dialsOf([OWN_4, OWN_6], [OWN_4]), [])
})

it('peers in other networks are observers in each version that they have', async (t) => {
  const { reachability, meet } = server(t, [])
  await meet('/ip4/192.168.1.2/tcp/4001')
  await meet(at(4, 3), 'inbound')
  await meet(at(4, 2), 'outbound', [at(6, 2)])
  assert.deepEqual(
    reachability.observers.map(({ host }) => host),
    ['12.2.0.2', '2d00:2::2']
  )
})

it('an address that the machine keeps is advertised until a new test has failed', async (t) => {
  const open = [OWN_4]
  const { reachability, meet, advertised } = server(t, open)
  await meet(at(4, 2))
  open.pop()
  reachability.moved()
  assert.deepEqual(advertised(), [OWN_4])
  await setImmediate()
  assert.deepEqual(advertised(), [])
})

it('a node that listens only for WebSockets is tested there', async (t) => {
  const { meet, ask } = server(t, [], [`${OWN_4}/ws`])
  await meet(at(4, 2))
  assert.deepEqual(ask.mock.calls[0]?.arguments[1], { port: 4001, isWebSocket: true })
})

it('a busy peer is asked again within seconds', async (t) => {
  const { meet, ask, advertised } = server(t, [OWN_4])
  ask.mock.mockImplementationOnce(() => Promise.reject(new Error('busy')))
  await meet(at(4, 2))
  await until(() => advertised().includes(OWN_4), 'the second test', 50_000)
})

it('an unreachable node tests again after a minute, and finds the port that was opened', async (t) => {
  const pass = stopTime(t)
  const open: string[] = []
  const { reachability, meet, asked } = server(t, open)
  await meet(at(4, 2))
  open.push(OWN_4)
  await pass(55_000, 1_000)
  assert.deepEqual([asked.length, reachability.isOpen], [1, false])
  await pass(15_000, 1_000)
  assert.deepEqual([asked.length, reachability.isOpen], [2, true])
})

it('an answer from before a move does not count, and the test is repeated', async (t) => {
  const { reachability, meet, ask, advertised } = server(t, [])
  const late = Promise.withResolvers<{ at: string; isOpen: boolean }>()
  ask.mock.mockImplementationOnce(() => late.promise)
  await meet(at(4, 2))
  assert.equal(reachability.awaitsAddress, true)
  reachability.moved()
  late.resolve({ at: OWN_4, isOpen: true })
  await setImmediate()
  assert.deepEqual([advertised(), reachability.isOpen], [[], false])
})

it('until there is a verdict, a node counts as closed only if a peer sees another address, and until it moves', async (t) => {
  const { reachability, meet, ask } = server(t, [])
  ask.mock.mockImplementation(() => new Promise(() => {}))
  await meet(at(4, 2))
  assert.equal(reachability.isClosed, false)
  await meet(at(4, 3), 'outbound', [], at(4, 9))
  assert.equal(reachability.isClosed, true)
  reachability.moved()
  assert.equal(reachability.isClosed, false)
})

it('peers are dialled in the other version one at a time, until one answers', async (t) => {
  const { meet, host } = server(t, [OWN_4])
  const first = Promise.withResolvers<never>()
  const dial = t.mock.method(
    host,
    'dial',
    (): Promise<never> => Promise.resolve(undefined as never)
  )
  dial.mock.mockImplementationOnce(() => first.promise)
  for (const peer of [2, 3, 4]) await meet(at(4, peer), 'outbound', [at(4, peer), at(6, peer)])
  assert.equal(dial.mock.callCount(), 1)
  first.reject(new Error('no route'))
  await setImmediate()
  const dialled = dial.mock.calls.map((call) => String(call.arguments[0]).replace(/\/p2p.*/, ''))
  assert.deepEqual(dialled, [at(6, 2), at(6, 3)])
})
