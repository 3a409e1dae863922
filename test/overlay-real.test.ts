// Compares the simulator's model of the overlay with the real one: twelve kad-dht nodes on loopback, and twelve nodes of the model at the
// same positions. Both answer the same lookups. They must find the nearest nodes, and ask about as many nodes for it.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import { createPrng } from '@halley/model'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import type { Libp2p } from '@libp2p/interface'
import { type KadDHT, kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { keyPosition, nearest, nodePosition } from '../packages/dht/network/src/overlay/nearest.ts'
import { OVERLAY_DEFAULTS, Overlay } from '../packages/measuring/simulator/src/world/network/overlay.ts'

const NODES = 12
/** Smaller than the number of nodes, so that lookups are not trivial. */
const K = 4
const ALPHA = 3

/** How long a node may take to answer on a busy machine. A node that is late would count as not asked. */
const PATIENT_MS = 60_000

type Real = Libp2p<{ dht: KadDHT }>

const real: Real[] = []
const answers: Answer[] = []
const model = new Overlay({ ...OVERLAY_DEFAULTS, k: K, alpha: ALPHA }, (name) =>
  ids().includes(name) ? nodePosition(name) : keyPosition(name)
)

/** The ids of all real nodes. */
function ids(): string[] {
  return real.map(({ peerId }) => peerId.toString())
}

before(async () => {
  const prng = createPrng('overlay-real')
  const contacts: number[] = []
  for (let at = 0; at < NODES; at++) {
    const node = await start(at)
    const contact = at === 0 ? undefined : real[prng.below(at)]
    contacts.push(contact === undefined ? -1 : real.indexOf(contact))
    real.push(node)
    if (contact === undefined) continue
    await node.dial(contact.getMultiaddrs())
    await lookUp(node, node.peerId.toMultihash().bytes)
  }
  // Nodes that started early learn of the later ones by another lookup, in the model as well.
  for (const node of real) await lookUp(node, node.peerId.toMultihash().bytes)
  const names = ids()
  names.forEach((name, at) => {
    const contact = names[contacts[at] as number]
    if (contact !== undefined) model.meet(name, contact)
    model.join(name, 0, AT_ONCE)
  })
  for (const name of names) model.join(name, 0, AT_ONCE)
  for (const [at, node] of real.entries()) answers.push(await ask(node, at))
})

after(async () => {
  await Promise.all(real.map((node) => node.stop()))
})

test('the model and the real overlay find the nodes nearest to a key', () => {
  const wrong = { real: 0, model: 0 }
  for (const { from, key, asked, list } of answers) {
    // Only the nearer half of the k nodes has to be right, because these would hold the copies.
    const others = ids().filter((id) => id !== from)
    const nearer = nearest(others, key, K / 2)
    if (!nearer.every((id) => asked.has(id))) wrong.real++
    if (
      list
        .filter((id) => id !== from)
        .slice(0, K / 2)
        .join() !== nearer.join()
    )
      wrong.model++
  }
  assert.deepEqual(wrong, { real: 0, model: 0 })
})

test('a lookup of the model asks about as many nodes as a real one', (t) => {
  const mean = (count: (answer: Answer) => number): number =>
    answers.reduce((sum, answer) => sum + count(answer), 0) / answers.length
  const [modelled, real] = [mean(({ hops }) => hops), mean(({ asked }) => asked.size)]
  t.diagnostic(`${modelled} questions a lookup in the model, ${real} in kad-dht`)
  for (const { hops } of answers) assert.ok(hops >= K / 2 && hops < NODES, `${hops} questions of the model`)
  assert.ok(modelled > real / 2 && modelled < real * 2, `${modelled} and ${real} questions a lookup`)
})

const AT_ONCE = (): number => 10

interface Answer {
  readonly from: string
  readonly key: string
  /** The nodes that were asked in the real overlay. */
  readonly asked: ReadonlySet<string>
  /** The nodes that the model found. */
  readonly list: readonly string[]
  /** How many nodes the model asked. */
  readonly hops: number
}

/** Looks up one key in both overlays. */
async function ask(node: Real, at: number): Promise<Answer> {
  const [from, key] = [node.peerId.toString(), `key ${at}`]
  const asked = await lookUp(node, Buffer.from(key))
  const { list, hops } = model.lookup(from, key, 0, AT_ONCE)
  return { from, key, asked, list, hops }
}

/** Returns the nodes that answered. */
async function lookUp(node: Real, key: Uint8Array): Promise<Set<string>> {
  const asked = new Set<string>()
  const signal = AbortSignal.timeout(PATIENT_MS)
  for await (const event of node.services.dht.getClosestPeers(key, { isSelfQuery: true, signal } as object))
    if (event.name === 'PEER_RESPONSE') asked.add(event.from.toString())
  return asked
}

/** The identities are fixed: with buckets of four, some positions leave a near node out of every routing table that a lookup reaches. */
async function start(at: number): Promise<Real> {
  return createLibp2p({
    privateKey: await generateKeyPairFromSeed('Ed25519', new Uint8Array(32).fill(at)),
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionManager: {
      inboundConnectionThreshold: 1_000,
      maxIncomingPendingConnections: 1_000,
      dialTimeout: PATIENT_MS,
      inboundUpgradeTimeout: PATIENT_MS
    },
    services: {
      identify: identify(),
      ping: ping(),
      dht: kadDHT({
        protocol: '/halley/kad/test',
        clientMode: false,
        peerInfoMapper: passthroughMapper,
        kBucketSize: K,
        alpha: ALPHA,
        networkDialTimeout: { minTimeout: PATIENT_MS },
        pingNewContactTimeout: { minTimeout: PATIENT_MS },
        // The test starts these lookups itself.
        initialQuerySelfInterval: 600_000
      })
    }
  })
}
