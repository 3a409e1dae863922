// A node that asks for ever new keys in a network of a million nodes meets ever new peers. Once its
// caches are full, it stops growing.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { BUCKET_SIZE, Overlay, ownPeerVersion, PATHS, Roster, targetOf } from '@halley/membership'
import type { NodeId } from '@halley/model'
import { actor } from '../../../../dht/model/test/words.ts'
import type { Effect } from '../../src/cores/effects.ts'
import type { Input } from '../../src/cores/inputs.ts'
import { Node } from '../../src/cores/node.ts'
import { NODE_DEFAULTS } from '../../src/cores/options.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

const KEYS = { cores: 8_000, overlay: 1_500 }
const usage = { instructions: 0, steps: 0, memory: 0 }
const NOT_FOUND = { ok: true, op: 'get', context: {}, replies: [], usage } as const

/** There is one node for each prefix of 20 bits, which is its id. */
function nearestTo(position: Uint8Array): NodeId[] {
  const prefix = Buffer.from(position).readUInt32BE() >>> 12
  return Array.from({ length: BUCKET_SIZE }, (_, at) => `${prefix ^ at}`)
}

function positionOf(id: NodeId): Uint8Array {
  const position = Buffer.alloc(32)
  position.writeUInt32BE(Number(id) * 2 ** 12)
  return position
}

/** Asks for `count` keys, which fills the caches, and then for as many again. */
function assertBounded(
  t: TestContext,
  count: number,
  ask: (key: string, at: number) => void
): void {
  const [empty, full, later] = [0, 1, 2].map((round) => {
    for (let at = Math.max(0, round - 1) * count; at < round * count; at++) ask(`key ${at}`, at)
    collect()
    return process.memoryUsage().heapUsed
  }) as [number, number, number]
  t.diagnostic(
    `${full - empty} bytes after ${count} keys, and ${later - full} more after as many again`
  )
  // If the node kept an entry for each key or peer, it would grow by more than this.
  assert.ok(later - full < 600_000)
}

test('the cores forget keys, and peers that have parted or gone', (t) => {
  const options = {
    ...NODE_DEFAULTS,
    placement: 'xor',
    isOpenNetwork: true,
    preferenceLists: 1_000
  } as const
  const node = new Node({ self: 'A', actor: actor('a'), boot: 4_096, secret: 'A', options })
  const version = ownPeerVersion('0.0.0')
  const peers: NodeId[] = []
  let [now, answers] = [0, 0]
  const feed = (input: Input): void => {
    for (const effect of node.step(input, now)) perform(effect)
  }
  function perform(effect: Effect): void {
    if (effect.type === 'client.respond') answers += Number(effect.response.ok)
    if (effect.type === 'placement.find') {
      const list = nearestTo(targetOf(effect.key).position)
      peers.push(...list.slice(0, options.quorum.n))
      for (const peer of peers) feed({ type: 'peer.connected', peer, version })
      feed({ type: 'placement.found', key: effect.key, list })
    }
    if (effect.type !== 'message.send' || effect.message.type !== 'request') return
    const { to: from, message } = effect
    const response = { ...NOT_FOUND, coordinator: from }
    feed({
      type: 'message.received',
      from,
      message: { type: 'response', id: message.id, response }
    })
  }
  assertBounded(t, KEYS.cores, (key, id) => {
    feed({ type: 'client.request', id, request: { op: 'get', key }, caller: { id: 'A' } })
    assert.equal(answers, id + 1)
    for (const [at, peer] of peers.splice(0).entries())
      feed(
        at > 0 ? { type: 'peer.parted', peer } : { type: 'peer.lost', peer, isDisconnected: true }
      )
    now += 100
    feed({ type: 'time.reached' })
  })
})

test('the overlay forgets nodes and regions', (t) => {
  const onEvicted = ({ id }: { id: NodeId }): void => overlay.onEvicted(id)
  const roster = new Roster({
    self: '0',
    forgetAfterMs: 60_000,
    positionOf,
    capacity: 100,
    onEvicted
  })
  roster.hasSelf = false
  const answers: (() => void)[] = []
  let now = 0
  const overlay: Overlay = new Overlay({
    roster,
    ownKey: Buffer.from('A'),
    stores: false,
    options: {
      k: BUCKET_SIZE,
      paths: PATHS,
      askTimeoutMs: 2_000,
      lookupTimeoutMs: 5_000,
      refreshMs: 60_000,
      lookupsAtOnce: 16
    },
    positionOf,
    table: () => ['1'],
    connected: () => [],
    ask: (id, key, done) =>
      answers.push(() => {
        // Every fourth node is no home.
        if (Number(id) % 4 > 0 && roster.reached(id, [], now)) overlay.onNewNode(id)
        roster.lost(id, now)
        done(nearestTo(targetOf(key).position))
      }),
    after: () => {},
    now: () => now
  })
  assertBounded(t, KEYS.overlay, (key) => {
    const homes = nearestTo(targetOf(key).position).filter((id) => Number(id) % 4 > 0)
    let found: NodeId[] = []
    overlay.closest(key, 3, {}, (list) => {
      found = list
    })
    while (answers.length > 0) answers.shift()!()
    assert.deepEqual(found, homes.slice(0, 3))
    now += 100
  })
})
