// Tests how connections are dialled and accepted on the UDP paths to a topic's peers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Connections } from '../src/meetings/connections.ts'
import type { Packet } from '../src/meetings/packets.ts'
import type { Path } from '../src/meetings/paths.ts'
import { MINUTE, SECOND, World } from './world.ts'

function setUp() {
  const world = new World(1)
  const path = { ip: '30.0.0.1', port: 5_000, id: 'ben', failures: 0 } as Path
  const sent: Partial<Packet>[] = []
  const ends: (() => void)[] = []
  const connections = new Connections({
    paths: {
      to: (id) => (id === 'ben' ? path : undefined),
      send: (kind, _, streams) => sent.push({ kind, ...streams })
    },
    secure: async ({ peer }) => {
      const closed = new Promise<void>((end) => ends.push(end))
      return { peer, isLive: true, closed, openChannel: () => peer } as never
    },
    clock: world.clock,
    signal: new AbortController().signal,
    onChannel() {},
    onChange() {}
  })
  const open = (peer: string) => connections.openChannel(peer, new AbortController().signal)
  return { world, path, sent, ends, connections, open }
}

test('dials share one connection, repeat a lost packet, and give up after ten', async () => {
  const { world, path, sent, ends, connections, open } = setUp()
  await assert.rejects(world.until(open('ben')), /does not answer/)
  await assert.rejects(open('eve'), /does not answer/)
  assert.deepEqual([sent.splice(0).length, path.failures], [10, 10])
  const both = Promise.all([open('ben'), open('ben')])
  await world.pass(1.5 * SECOND)
  for (const { stream } of sent)
    connections.receive({ kind: 'opened', stream: 7, peerStream: stream } as Packet, path)
  assert.deepEqual([await world.until(both), await open('ben')], [['ben', 'ben'], 'ben'])
  connections.receive({ kind: 'opened', stream: 7, peerStream: sent[0]!.stream } as Packet, path)
  await world.pass(MINUTE)
  assert.deepEqual([sent.length, ends.length, path.failures], [2, 1, 0])
  ends[0]!()
  await world.pass(1)
  assert.equal(connections.live('ben'), undefined)
})

test('a repeated open gets the same answer, and inbound connections are limited', async () => {
  const { world, path, sent, ends, connections } = setUp()
  const open = (stream: number, port = path.port) =>
    connections.receive({ kind: 'open', stream } as Packet, { ...path, port })
  for (const stream of [1, 1, 2, 3, 4, 5]) open(stream)
  assert.deepEqual(
    [sent.map(({ peerStream }) => peerStream), sent[0], ends.length],
    [[1, 1, 2, 3, 4], sent[1], 4]
  )
  ends[0]!()
  await world.pass(1)
  open(5)
  assert.equal(ends.length, 5)
  for (let port = 6_000; port < 7_000; port++) open(1, port)
  assert.equal(ends.length, 1 + 512)
})
