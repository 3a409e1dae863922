// Checks the README's output and picture, and checks its claims in a smaller swarm with another
// seed.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { Print } from '../support/local-network.ts'
import { checkReadme } from '../test/check-readme.ts'
import { downloadTimes } from './download.ts'
import { randomOffers } from './random-tracker.ts'
import { figuresOf, runExample } from './run.ts'
import { runSwarm } from './swarm.ts'
import { createWorld } from './world.ts'

test('trackerless: the script prints what the README shows, and draws its picture [release]', async () => {
  let picture = ''
  const tellAll = async (print: Print) => {
    picture = await runExample(print)
  }
  await checkReadme(import.meta.url, tellAll)
  assert.equal(picture, await readFile(new URL('trackerless.svg', import.meta.url), 'utf8'))
})

test('trackerless: peers that ask all gateways are offered near peers, and all get the file about as fast', async () => {
  const seed = 'another'
  const world = createWorld(12, seed)
  const { offers, announcedAt, asked } = await runSwarm(world, seed)
  assert.deepEqual([announcedAt, asked], [6, 6])
  for (const [peer, offered] of offers.entries())
    assert.ok(offered.length >= 4 && !offered.includes(peer), `peer ${peer}: ${offered}`)
  const all = [...world.peers.keys()]
  const near = figuresOf(world, offers, seed)(all)
  const random = figuresOf(world, randomOffers(world, seed), seed)(all)
  assert.ok(near.quartileMs <= 20 && near.medianMs <= 90, JSON.stringify(near))
  for (const [at, seconds] of near.seconds.entries())
    assert.ok(seconds <= 1.1 * random.seconds[at]!, `${near.seconds}, random ${random.seconds}`)
  assert.ok([...downloadTimes(world, offers, 1_000, seed).values()].every(Number.isFinite))
})

test('trackerless: the slowest limit decides how long a download takes', () => {
  // Two peers in one place, of which one has the file of 64 MB.
  const world = { peers: [0, 0], gateways: [], toGateway: () => 1, betweenGateways: () => 0 }
  const seconds = (offers: number[][], mbits: number, ms: number) =>
    Math.max(...downloadTimes({ ...world, between: () => ms }, offers, mbits, 'two').values())
  const kilobytes = 256 * 256
  assert.ok(Math.abs(seconds([[1], [0]], 100, 1) - kilobytes / 12_500) < 0.2)
  assert.ok(Math.abs(seconds([[1], [0]], 1_000, 100) - kilobytes / 560) < 0.2)
  assert.equal(seconds([[], []], 100, 1), Number.POSITIVE_INFINITY)
})
