// Tests lookups among peers that answer badly, and the parsers of what such peers send.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { after, describe, it, type TestContext } from 'node:test'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import * as fc from 'fast-check'
import { until } from '../../../../test/support/wait.ts'
import { PEER_ADDRESSES } from '../src/addresses.ts'
import { readIntroduction } from '../src/cluster/introduction.ts'
import {
  decodeRequest,
  decodeResponse,
  encodeMessage,
  encodePeer,
  TYPES
} from '../src/overlay/kad-messages.ts'
import { BUCKET_SIZE, KAD_PROTOCOL } from '../src/protocol.ts'
import { bytes, Recorder } from './recorder.ts'
import { addressOf, startHost, startNode, stopAll } from './world.ts'

after(stopAll)

/** A response that names more nodes is refused. */
const MOST_NAMED = 2 * BUCKET_SIZE

/** The multihash of an Ed25519 id. */
const madeUpId = (): Buffer => Buffer.concat([Buffer.of(0, 36, 8, 1, 18, 32), randomBytes(32)])

/**
 * Lets a node look a key up, while a plain kad-dht peer names `count` made-up nodes in each
 * response. Their address is a port that hangs up. Resolves to how often that was dialled.
 *
 * @param count undefined: the peer never responds
 */
async function dialsOfLookup(t: TestContext, count: number | undefined): Promise<number> {
  let [dials, requests] = [0, 0]
  const dead = createServer((socket) => {
    dials++
    socket.destroy()
  })
  t.after(() => dead.close())
  await once(dead.listen(0, '127.0.0.1'), 'listening')
  const address = multiaddr(`/ip4/127.0.0.1/tcp/${(dead.address() as AddressInfo).port}`).bytes
  const named = Array.from({ length: count ?? 0 }, () => encodePeer(madeUpId(), [address]))
  const peer = await startHost(t)
  await peer.handle(
    KAD_PROTOCOL,
    async (stream) => {
      for (const messages = lpStream(stream); await messages.read(); requests++)
        if (count !== undefined)
          await messages.write(encodeMessage(TYPES.findNode, undefined, named))
    },
    { force: true }
  )
  const recorder = new Recorder()
  const other = await startNode(recorder)
  const node = await startNode(new Recorder(), {
    bootstrap: other.addresses(),
    lookupTimeoutMs: 2_000
  })
  await until(() => node.neighbours().length === 2, 'the other node')
  await peer.dial(addressOf(node))
  let before = 0
  await until(async () => {
    before = dials
    const found = await node.closest('key', 3, { isFull: true })
    assert.deepEqual(found.toSorted(), [node.self, other.self].sort())
    return count === MOST_NAMED ? dials > before : requests > 0
  }, 'a lookup that asks the peer')
  const during = dials - before
  node.send(other.self, bytes('still here'))
  await recorder.until('the frame', () => recorder.texts().includes('still here'))
  await Promise.all([node.stop(), other.stop()])
  return during
}

describe('a lookup finds the honest nodes, although a peer', { concurrency: true }, () => {
  it('never responds', async (t) => assert.equal(await dialsOfLookup(t, undefined), 0))

  it('names thousands of nodes, of which none is dialled', async (t) =>
    assert.equal(await dialsOfLookup(t, 5_000), 0))

  // A failed dial is repeated three times, and the node may check its own position meanwhile.
  it('names dead addresses', async (t) => {
    const dials = await dialsOfLookup(t, MOST_NAMED)
    assert.ok(dials <= 5 * (BUCKET_SIZE + 1), `${dials} dials`)
  })
})

const SEEDED = { seed: 1, numRuns: 500 }

describe('a message of the overlay', () => {
  const some = fc.uint8Array({ maxLength: 200, size: 'max' }).map((array) => Buffer.from(array))
  const peers = fc.array(fc.record({ id: some, addresses: fc.array(some, { maxLength: 3 }) }), {
    maxLength: 4
  })
  const parts = fc.tuple(fc.nat(5), some, peers)
  const encode = ([type, key, named]: typeof parts extends fc.Arbitrary<infer T>
    ? T
    : never): Buffer =>
    encodeMessage(
      type,
      key,
      named.map(({ id, addresses }) => encodePeer(id, addresses))
    )

  it('is read as it was written', async () => {
    const property = fc.property(parts, (written) => {
      const [type, key, named] = written
      assert.deepEqual(decodeRequest(encode(written)), { type, key })
      assert.deepEqual(
        decodeResponse(encode(written)),
        named.map((peer) => ({ ...peer }))
      )
    })
    await fc.assert(property, SEEDED)
  })

  it('that is damaged is refused as a violation, or yields only its own bytes', async () => {
    const outcomes = new Set<unknown>()
    // At some place, a few bytes are removed and others inserted.
    const damage = fc.tuple(
      fc.nat(1_000),
      fc.nat(3),
      fc.array(fc.constantFrom(0, 1, 66, 127, 128, 255), { maxLength: 12 })
    )
    const property = fc.property(parts, damage, (written, [at, removed, added]) => {
      const whole = [...encode(written)]
      const message = Buffer.from(whole.toSpliced(at % whole.length, removed, ...added))
      try {
        const fields = decodeResponse(message).flatMap(({ id, addresses }) => [id, ...addresses])
        fields.push(decodeRequest(message).key ?? Buffer.alloc(0))
        outcomes.add(
          Buffer.concat(fields).length < message.length + 1 &&
            fields.every((one) => message.includes(one))
        )
      } catch (error) {
        outcomes.add((error as { code?: string }).code)
      }
    })
    await fc.assert(property, SEEDED)
    assert.deepEqual(outcomes, new Set([true, 'PROTOCOL_VIOLATED']))
  })
})

it('an introduction is refused, or has only texts and a few addresses', async () => {
  const mostly = <T>(usual: fc.Arbitrary<T>) =>
    fc.oneof({ arbitrary: usual, weight: 6 }, fc.jsonValue())
  const address = fc.oneof(
    fc.nat(70_000).map((port) => `/ip4/127.0.0.1/tcp/${port}`),
    fc.constantFrom('/', '/ip4', '/new/1'),
    fc.string()
  )
  const introductions = fc.record({
    agent: mostly(fc.string()),
    protocols: mostly(fc.array(fc.string())),
    hasMore: fc.jsonValue(),
    addresses: mostly(fc.array(address, { maxLength: 3 * PEER_ADDRESSES, size: 'max' })),
    observed: mostly(address)
  })
  const outcomes = new Set<unknown>()
  const property = fc.property(introductions, (introduction) => {
    try {
      const { agentVersion, protocols, listenAddrs } = readIntroduction(
        JSON.stringify(introduction)
      ).told
      const areTexts = [agentVersion, ...protocols].every((text) => typeof text === 'string')
      outcomes.add(areTexts && listenAddrs.length <= 2 * PEER_ADDRESSES)
    } catch (error) {
      outcomes.add((error as Error).message)
    }
  })
  await fc.assert(property, SEEDED)
  assert.deepEqual(outcomes, new Set([true, 'the introduction is incomplete']))
})
