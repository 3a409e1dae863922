// Tests what a node does with addresses that parse, but that libp2p cannot store or must not dial.
// They arrive as text: in an introduction, an announcement, and the record of a ring's member.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrames } from '../../../packages/dht/network/src/links/frames.ts'
import { INTRODUCTION_PROTOCOL } from '../../../packages/dht/network/src/protocol.ts'
import { ringView } from '../../../packages/interfaces/library/src/api/operating.ts'
import { usableAddresses } from '../../../packages/node/node/src/driver/cluster/ring.ts'
import { decodeContact } from '../../../packages/node/topics/src/entries.ts'
import { until } from '../../support/wait.ts'
import { startNode, startPlain } from './nodes.ts'

const USABLE = '/ip4/127.0.0.1/udp/9'
const ODD = ['/ip4/127.0.0.1/ipcidr/999', '/unix/socket', '/dns/a\nb/tcp/1', '/new/1']

test('an outsider’s odd addresses reach neither the program nor the peer store', async (t) => {
  const { libp2p } = await startNode(t, { secrets: ['a'.repeat(64)] })
  const told: unknown[] = []
  const outsider = await startPlain(t)
  const introduction = { agent: '', protocols: [], addresses: [...ODD, USABLE], observed: ODD[0] }
  const stream = await outsider.dialProtocol(libp2p.getMultiaddrs(), INTRODUCTION_PROTOCOL)
  // A listener from before the node's own introduction would make it run identify instead.
  await new Promise((resolve) => stream.addEventListener('message', resolve))
  libp2p.addEventListener('peer:identify', ({ detail }) =>
    told.push(`${detail.listenAddrs}`, detail.observedAddr)
  )
  stream.send(encodeFrames([Buffer.from(JSON.stringify(introduction))]))
  await until(() => told.length > 0)
  assert.deepEqual(told, [USABLE, undefined])
  const stored = (await libp2p.peerStore.all()).flatMap(({ addresses }) => addresses)
  assert.deepEqual(
    stored.map(({ multiaddr }) => `${multiaddr}`),
    [USABLE]
  )
})

test('an announcement keeps its usable addresses', () => {
  assert.equal(
    `${decodeContact(JSON.stringify({ addresses: [...ODD, USABLE] }))?.addresses}`,
    USABLE
  )
})

test('a member of a ring is shown with its usable addresses', () => {
  const members = [{ id: 'self', addresses: [...ODD, USABLE] }]
  const node = {
    membership: { members, ring: { shares: () => new Map() }, digest: '' },
    isDown: () => false
  }
  assert.deepEqual(ringView(node as never, 'self', 1, usableAddresses)?.members[0]?.addresses, [
    USABLE
  ])
})
