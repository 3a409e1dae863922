// The lease of a node's copy of the catalog, with clocks and peers that the test controls.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { HalleyError } from '@halley/local-client'
import { CatalogLease } from '../src/classes/catalog-lease.ts'

/** A node with two peers, whose checks take `checkMs`. */
function nodeWithLease() {
  const world = {
    ...{ now: 0, suspendedMs: 0, checkMs: 10, checks: 0, stored: 1 },
    ...{
      isReadable: true,
      reachesGroups: true,
      peers: new Map(Object.entries({ b: true, c: true }))
    }
  }
  const sleepers = new Set<{ readonly until: number; readonly wake: () => void }>()
  const sleep = (ms: number) =>
    new Promise<void>((wake) => sleepers.add({ until: world.now + ms, wake }))
  const copy = {
    revision: 1,
    async check() {
      const [renew, found] = [lease.renewal(), world.stored]
      world.checks++
      await sleep(world.checkMs)
      if (!world.isReadable) throw new HalleyError('NO_MAJORITY', 'no leader')
      copy.revision = Math.max(copy.revision, found)
      renew()
    }
  }
  const lease: CatalogLease = new CatalogLease(
    {
      sleep,
      steady: () => world.now,
      wall: () => world.now + world.suspendedMs,
      stopping: new AbortController().signal,
      others: () => world.peers,
      reachesMostGroups: async () => world.reachesGroups
    },
    copy
  )
  /** Wakes the sleepers in turn, until the time has passed or `isOver`. */
  async function advance(ms: number, isOver = () => false): Promise<void> {
    const end = world.now + ms
    for (await setImmediate(); !isOver(); await setImmediate()) {
      const [next] = [...sleepers].sort((a, b) => a.until - b.until)
      world.now = Math.max(world.now, Math.min(next?.until ?? end, end))
      if (next === undefined || next.until > end) return
      sleepers.delete(next)
      next.wake()
    }
  }
  async function timed<T>(promise: Promise<T>): Promise<[result: T | string, ms: number]> {
    const since = world.now
    let result: [T | string] | undefined
    void promise.catch((error: HalleyError) => error.code).then((ended) => (result = [ended]))
    await advance(60_000, () => result !== undefined)
    assert.ok(result, 'it has ended')
    return [result[0], world.now - since]
  }
  /** The revision that a call uses, or its error, and how long it has waited. */
  const call = (isOrdered = true) =>
    timed(Promise.resolve(lease.wait(isOrdered)).then(() => copy.revision))
  return { world, lease, advance, timed, call }
}

test('only the first call waits, and an idle node stops checking', async () => {
  const { world, lease, advance, call } = nodeWithLease()
  assert.deepEqual(await call(), [1, 10])
  for (const pauseMs of [0, 2_900, 10_000, 25_000]) {
    await advance(pauseMs)
    assert.equal(lease.wait(true), undefined)
  }
  await advance(40_000)
  const { checks } = world
  await advance(600_000)
  assert.equal(world.checks, checks)
})

test('a node that has missed a deploy in a pause or a suspension checks before its next call', async () => {
  for (const isOrdered of [true, false])
    for (const clock of ['now', 'suspendedMs'] as const) {
      const { world, call } = nodeWithLease()
      await call(isOrdered)
      world.stored = 2
      world[clock] += 3_100
      assert.deepEqual(await call(isOrdered), [2, 10])
    }
})

test('a check from before a pause does not count for a call after it', async () => {
  const { world, lease, call } = nodeWithLease()
  void lease.wait(true)
  world.stored = 2
  world.now += 3_100
  assert.equal((await call())[0], 2)
})

test('a node that is cut off refuses ordered calls, and serves always-writable ones after one wait', async () => {
  const { world, advance, call } = nodeWithLease()
  await call()
  Object.assign(world, { isReadable: false, checkMs: 4_000, stored: 2 })
  world.peers = new Map(Object.entries({ b: false, c: false }))
  await advance(3_100)
  assert.deepEqual(await call(false), [1, 1_000])
  assert.deepEqual(await call(false), [1, 0])
  assert.equal((await call())[0], 'NO_MAJORITY')
})

test('calls continue if only the catalog is lost, unless a peer knows a later revision', async () => {
  const { world, lease, call } = nodeWithLease()
  Object.assign(world, { isReadable: false, reachesGroups: false })
  assert.equal((await call())[0], 'NO_MAJORITY')
  world.reachesGroups = true
  assert.deepEqual(await call(), [1, 10])
  assert.deepEqual(await call(), [1, 0])
  lease.heard(2, 'b')
  assert.equal((await call())[0], 'NO_MAJORITY')
})

test('a pause ends the exception for a lost catalog, and slow checks do not', async () => {
  const { world, advance, call } = nodeWithLease()
  Object.assign(world, { isReadable: false, checkMs: 8_000 })
  await call()
  await advance(5_000)
  assert.deepEqual(await call(), [1, 0])
  Object.assign(world, { isReadable: true, checkMs: 10, stored: 2, now: world.now + 3_100 })
  assert.deepEqual(await call(), [2, 10])
})

test('a false announcement costs one check', async () => {
  const { lease, call } = nodeWithLease()
  await call()
  lease.heard(2 ** 40, 'stranger')
  assert.deepEqual(await call(), [1, 10])
  assert.deepEqual(await call(), [1, 0])
})

test('a deploy waits for the announcements of all nodes, or until their leases have run out', async () => {
  const { world, lease, timed } = nodeWithLease()
  lease.heard(1, 'b')
  assert.equal((await timed(lease.spread()))[1], 3_100)
  const spread = lease.spread()
  lease.heard(1, 'c')
  assert.equal((await timed(spread))[1], 0)
  for (let at = 0; at < 20; at++) {
    world.peers.set(`peer${at}`, true)
    lease.heard(1, `peer${at}`)
  }
  assert.equal(
    (await timed(lease.spread()))[1],
    3_100,
    'there may be nodes that this one does not know'
  )
})
