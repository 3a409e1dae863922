// How many lookups it takes until a node answers from what it knows, in networks larger than a bucket.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { AbortOptions, Libp2p, PeerId } from '@libp2p/interface'
import type { KadDHT } from '@libp2p/kad-dht'
import { until } from '../../../../test/support/wait.ts'
import { tuned } from '../src/options.ts'
import { nearest, nearestTo, nodePosition } from '../src/overlay/nearest.ts'
import { Overlay } from '../src/overlay/overlay.ts'
import { Roster } from '../src/peers/roster.ts'
import { BUCKET_SIZE } from '../src/protocol.ts'

/** A node among others that it knows nothing of at first; its lookups find the truth, and are counted. */
function amongOthers(others: number, frozen?: string, failures = Number.POSITIVE_INFINITY) {
  const ids = Array.from({ length: others }, (_, at) => `node ${at}`)
  const roster = new Roster('self', 60_000)
  const peer = (id: string): PeerId =>
    ({ toString: () => id, toMultihash: () => ({ bytes: Buffer.from(id) }) }) as unknown as PeerId
  const lookups: Uint8Array[] = []
  const signals: WeakRef<AbortSignal>[] = []
  const dht = {
    async *getClosestPeers(key: Uint8Array, { signal }: { signal: AbortSignal }) {
      lookups.push(key)
      signals.push(new WeakRef(signal))
      const found = nearestTo(hash('sha256', key, 'buffer'), ids, nodePosition, BUCKET_SIZE)
      const closer = found.map((id) => ({ id: peer(id) }))
      yield { name: 'PEER_RESPONSE', from: peer(found[0] as string), closer }
    }
  }
  const libp2p = {
    peerId: peer('self'),
    logger: { forComponent: () => () => {} }
  }
  let nowMs = 0
  const contact = {
    connected: () => ids,
    isVisitor: () => false,
    reach: async (id: PeerId, { signal }: AbortOptions) => {
      if (id.toString() === frozen && failures-- > 0) await once(signal as AbortSignal, 'abort')
      signal?.throwIfAborted()
      roster.reached(id.toString(), ['/ip4/127.0.0.1/tcp/1'], nowMs)
    }
  }
  let questions = 0
  const ask = async (of: string, key: Uint8Array): Promise<string[]> => {
    questions++
    const others = ids.filter((id) => id !== of)
    return nearestTo(hash('sha256', key, 'buffer'), others, nodePosition, BUCKET_SIZE)
  }
  const overlay = new Overlay(
    libp2p as unknown as Libp2p,
    dht as unknown as KadDHT,
    roster,
    contact,
    ask,
    tuned({ lookupTimeoutMs: frozen === undefined ? undefined : 251 }),
    () => nowMs
  )
  const meet = (id: string): void => {
    ids.push(id)
  }
  /** Later, when all that is known is to be renewed: asks until that is done. */
  const later = async (): Promise<void> => {
    nowMs += 1.5 * tuned({}).refreshMs
    for (let at = 0; at < 100; at++) {
      await overlay.closest(`later ${at}`, BUCKET_SIZE)
      for (let turns = 0; turns < 10; turns++) await nextTurn()
    }
  }
  return { overlay, lookups, signals, meet, later, questions: () => questions, all: () => [...ids, 'self'] }
}

for (const size of [BUCKET_SIZE + 5, 50, 300]) {
  it(`answers for any key among ${size} nodes after few lookups, and as it should`, async () => {
    const { overlay, lookups, all } = amongOthers(size)
    for (let at = 0; at < 400; at++) {
      const key = `key ${at}`
      assert.deepEqual((await overlay.closest(key, BUCKET_SIZE)).slice(0, 10), nearest(all(), key, 10))
    }
    // A lookup proves a region of five to nine nodes.
    assert.ok(lookups.length <= size / 3 + 4, `${lookups.length} lookups`)
    const before = lookups.length
    for (let at = 0; at < 400; at++) await overlay.closest(`another key ${at}`, BUCKET_SIZE)
    assert.ok(lookups.length <= before + size / 20, `${lookups.length - before} lookups more`)
  })
}

for (const [size, max] of [
  [5, 4],
  [50, 30]
] as const) {
  it(`asks few lookups for what many keys at once need, among ${size}`, async () => {
    const { overlay, lookups } = amongOthers(size)
    await Promise.all(Array.from({ length: 200 }, (_, at) => overlay.closest(`key ${at}`, BUCKET_SIZE)))
    assert.ok(lookups.length <= max, `${lookups.length} lookups`)
  })
}

it('waits only once for a node that does not answer and keeps its connection', async () => {
  const { overlay, lookups, all } = amongOthers(5, 'node 0')
  const living = all().filter((id) => id !== 'node 0')
  assert.deepEqual(await overlay.closest('a key', 3), nearest(living, 'a key', 3))
  assert.deepEqual(await overlay.closest('another key', 3), nearest(living, 'another key', 3))
  assert.equal(lookups.length, 1)
})

it('finds a node whose first dial has failed, without another lookup', async () => {
  const { overlay, lookups, all } = amongOthers(9, 'node 0', 1)
  assert.ok(!(await overlay.closest('a key', 10)).includes('node 0'))
  await until(async () => (await overlay.closest('a key', 10)).includes('node 0'))
  assert.deepEqual(await overlay.closest('a key', 10), nearest(all(), 'a key', 10))
  assert.equal(lookups.length, 1)
})

it('learns all nodes around one key without lookups of other keys', async () => {
  const { overlay, lookups } = amongOthers(50)
  for (let at = 0; at < 20; at++) await overlay.closest('the only key', BUCKET_SIZE)
  assert.ok(lookups.length <= 8, `${lookups.length} lookups`)
})

for (const size of [BUCKET_SIZE - 1, 50])
  it(`renews stale regions among ${size} nodes with a few RPCs, without lookups`, async () => {
    const { overlay, lookups, later, questions, all } = amongOthers(size)
    for (let at = 0; at < 100; at++) await overlay.closest(`key ${at}`, BUCKET_SIZE)
    const [made, asked] = [lookups.length, questions()]
    await later()
    assert.equal(lookups.length, made)
    assert.ok(questions() > asked && questions() <= asked + 60, `${questions() - asked} questions`)
    assert.deepEqual((await overlay.closest('a key', 10)).slice(0, 10), nearest(all(), 'a key', 10))
  })

for (const size of [12, BUCKET_SIZE - 1, 50])
  it(`finds a new node among ${size} when it renews a region`, async () => {
    const { overlay, meet, later, all } = amongOthers(size)
    for (let at = 0; at < 100; at++) await overlay.closest(`key ${at}`, BUCKET_SIZE)
    for (let at = 0; at < 5; at++) meet(`newcomer ${at}`)
    await later()
    for (let at = 0; at < 100; at++)
      assert.deepEqual(await overlay.closest(`key ${at}`, 10), nearest(all(), `key ${at}`, 10))
  })

it('keeps nothing of a lookup whose time is over', async (t) => {
  const { overlay, signals } = amongOthers(5, 'nobody')
  t.after(() => overlay.stop())
  await overlay.closest('k', BUCKET_SIZE)
  assert.ok(signals.length > 0)
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  await until(() => {
    collect()
    return signals.every((signal) => signal.deref() === undefined)
  }, 'the signals to be collected')
})
