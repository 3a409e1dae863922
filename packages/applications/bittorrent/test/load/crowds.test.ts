// What a real gateway does when many clients come at once.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { test } from 'node:test'
import { meterOf } from '@halley/clock'
import { until } from '../../../../../test/support/wait.ts'
import { ObjectChooser } from '../../src/choice/tracker-object.ts'
import { guardedSwarms } from '../../src/choice/tracker-swarms.ts'
import { SwarmTable } from '../../src/table/swarm-table.ts'
import { loneNode, proxiedGateway } from '../proxied.ts'
import { CLIENT, range, WANT } from '../swarm/stub-node.ts'
import { MemoryNetwork } from '../table/memory-network.ts'

/** A tracker object that admits so many peers to a swarm, and asks them back in an hour. */
const atATime = (
  most: number
) => `export default { perClient: true, onGet: ({ payload: { peers } }) =>
  peers.length >= ${most} ? { refuse: 'full' } : { peers, interval: 3600 } }`

test('a crowded gateway', async (t) => {
  const node = await loneNode(t)
  await using gateway = await proxiedGateway(node, {
    trackerObject: atATime(3),
    meter: meterOf(node)
  })
  const { announce, scrape, admin, notices } = gateway
  const hash = randomBytes(20)
  const admittedOf = async (hosts: number[]) => {
    const answers = await Promise.all(hosts.map((host) => announce(hash, `192.0.2.${host}`, 1)))
    return hosts.filter((_, at) => answers[at].failure === undefined)
  }

  await t.test(
    'keeps a peer for one and a half of the object’s interval, and counts its download once',
    async (t) => {
      const { mock } = t.mock.method(SwarmTable.prototype, 'announce')
      const { complete, downloaded } = await announce(
        randomBytes(20),
        '192.0.2.1',
        1,
        '&left=0&event=completed'
      )
      assert.deepEqual(
        [complete, downloaded, mock.calls.map((call) => call.arguments[2].lifetimeMs)],
        [1, 1, [5_400_000]]
      )
    }
  )

  await t.test(
    'admits exactly as many as the object allows, also when that number falls',
    async (t) => {
      const { mock } = t.mock.method(meterOf(node)!, 'include')
      const admitted = await admittedOf(range(12))
      assert.deepEqual([admitted.length, (await scrape(hash)).incomplete], [3, 3])
      assert.ok(mock.callCount() > 0, 'the queue is a part of the node’s load')
      await admin.deploy(atATime(1))
      await announce(hash, '192.0.2.99', 0)
      assert.deepEqual(
        [(await admittedOf(admitted)).length, (await scrape(hash)).incomplete],
        [1, 1]
      )
    }
  )

  await t.test(
    'stores a client of the DHT only once the object has stopped refusing its lookup',
    async () => {
      const [dht] = gateway.ways
      await admin.configure({ joinDht: true })
      const hash = randomBytes(20)
      for (const port of [1, 2]) await dht.announce(hash, port)
      await admin.deploy(atATime(9))
      await dht.announce(hash, 3)
      assert.deepEqual((await dht.ask(hash)).sort(), [1, 3])
    }
  )

  await t.test(
    'asks the object about an announcement by DHT that follows no lookup, and only then',
    async (t) => {
      const { dht, ways } = gateway
      await admin.deploy(atATime(1))
      const { mock } = t.mock.method(ObjectChooser.prototype, 'choose')
      await ways[0].announce(randomBytes(20), 1)
      assert.equal(mock.callCount(), 1)
      const { token } = (await dht.ask('get_peers', { info_hash: randomBytes(20) })).r
      const info_hash = randomBytes(20)
      for (const port of [1, 2])
        assert.ifError((await dht.ask('announce_peer', { info_hash, port, token })).e)
      assert.equal((await scrape(info_hash)).incomplete, 1)
    }
  )

  await t.test(
    'reports the packets that Linux has dropped',
    { skip: process.platform !== 'linux' },
    async () => {
      for (const address of [gateway.tracker, gateway.mainline]) {
        await using socket = createSocket('udp4')
        socket.connect(Number(address.split(':')[1]), '127.0.0.1')
        await once(socket, 'connect')
        // The gateway shares this thread, so it reads nothing until 12 MB were sent.
        const packet = Buffer.alloc(4_000)
        for (const _ of range(3_000)) socket.send(packet)
        await until(
          () => notices.some((line) => line.includes(`packets to ${address}`)),
          'the warning'
        )
      }
      assert.ok(Number.isFinite(meterOf(node)!.sinceRefusalMs))
    }
  )
})

test('a client that leaves while it waits for the object stays out', async (t) => {
  const { table } = new MemoryNetwork(t).gateway('a')
  const object = new ObjectChooser({ code: atATime(1), probe: false }, { now: Date.now })
  t.after(() => object.settle())
  const swarms = guardedSwarms(table, object)
  const hash = randomBytes(20)
  await Promise.all([
    swarms.admit!(hash, CLIENT, WANT, () => ({ event: 'started' })),
    swarms.admit!(hash, CLIENT, { ...WANT, max: 0 }, () => ({ event: 'stopped' }))
  ])
  assert.equal(table.has(hash, CLIENT), false)
})
