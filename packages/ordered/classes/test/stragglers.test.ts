// An outdated instance that cannot be upgraded now holds up no other. The node's disk, clock and
// client are a few lines here.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { HalleyError } from '@halley/local-client'
import { type ObjectRecord, sha256, stubOf } from '@halley/model'
import type { Catalog } from '../src/classes/catalog.ts'
import type { ClassParts } from '../src/classes/parts.ts'
import type { ClassRecord } from '../src/classes/record.ts'
import { Stragglers } from '../src/classes/stragglers.ts'

const [OLD, NEW] = [1, 2].map((version) => ({ version, hash: sha256(`${version}`), deployedAt: 0 }))
const CLASS = {
  state: 'current',
  ordered: false,
  versions: [OLD, NEW],
  stable: 2,
  percent: 100,
  failures: []
}
const OLD_COPY = { siblings: [{ code: { source: stubOf(OLD!) } }] } as unknown as ObjectRecord

/** A node on which the upgrades of `cart/stuck` fail until it `isCured`. */
function node() {
  const sleepers: (() => void)[] = []
  const world = {
    outdated: new Set<string>(),
    isCured: false,
    scans: 0,
    store(key: string): void {
      world.outdated.add(key)
      world.stragglers.stored(key, OLD_COPY)
    },
    /** Ends the pauses that have begun by now. */
    async wake(): Promise<void> {
      for (const wake of sleepers.splice(0)) wake()
      await settled()
    },
    stragglers: undefined as unknown as Stragglers
  }
  const get = async (key: string): Promise<void> => {
    if (key === 'cart/stuck' && !world.isCured)
      throw new HalleyError('READ_QUORUM_UNMET', 'its homes are down')
    world.outdated.delete(key)
  }
  const scanOwn = async () => {
    world.scans++
    return { objects: [...world.outdated].map((key) => ({ key, codeHashes: [] })), silent: [] }
  }
  const parts = {
    clients: { plain: { get } },
    scanOwn,
    sleep: () => new Promise<void>((resolve) => sleepers.push(resolve)),
    stopping: new AbortController().signal,
    warn: () => {}
  }
  const catalog = {
    records: new Map([['cart', CLASS as unknown as ClassRecord]]),
    nameOf: () => 'cart',
    classOf: () => NEW
  }
  world.stragglers = new Stragglers(parts as unknown as ClassParts, catalog as unknown as Catalog)
  return world
}

test('a look through the copies passes over an instance that lacks its quorum, and returns to it', async () => {
  const world = node()
  world.outdated.add('cart/stuck').add('cart/fine')
  world.stragglers.review(new Map(), new Set())
  await world.wake()
  assert.deepEqual([...world.outdated], ['cart/stuck'])
  world.isCured = true
  await world.wake()
  assert.deepEqual([...world.outdated], [])
})

test('copies that arrive behind such an instance, or later, are upgraded', async () => {
  const world = node()
  for (const key of ['cart/stuck', 'cart/behind']) world.store(key)
  await world.wake()
  assert.deepEqual([...world.outdated], ['cart/stuck'])
  world.store('cart/later')
  await world.wake()
  assert.deepEqual([...world.outdated], ['cart/stuck'])
  world.isCured = true
  await world.wake()
  assert.deepEqual([...world.outdated], [])
})

test('more outdated copies than wait in memory are found on the disk', async () => {
  const world = node()
  for (let at = 0; at < 10_050; at++) world.store(`cart/${at}`)
  await world.wake()
  await world.wake()
  assert.equal(world.outdated.size, 0)
  assert.ok(world.scans > 0)
})
