// Checks the README's output and picture, apart from random variation, and checks its claims in a smaller swarm with another seed.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { Print } from '../support/local-network.ts'
import { checkReadme } from '../test/check-readme.ts'
import { downloadTimes } from './download.ts'
import { runExample } from './run.ts'
import { Swarm } from './swarm.ts'
import { byOracle, drawn } from './trackers.ts'
import { createWorld } from './world.ts'

test('trackerless: the script prints what the README shows, and draws its picture', async () => {
  let picture = ''
  const tellAll = async (print: Print) => {
    picture = await runExample(print)
  }
  // The search ends when the last of 400 peers is sampled, so the number of queries has a long tail. The script itself caps it.
  await checkReadme(import.meta.url, tellAll, { questions: Number.POSITIVE_INFINITY, gateways: 0.25 })
  const shown = await readFile(new URL('trackerless.svg', import.meta.url), 'utf8')
  const [before, gateways, after] = panelsOf(picture)
  assert.deepEqual([before, after], [panelsOf(shown)[0], panelsOf(shown)[2]])
  // In the gateways' map, widths and radii vary with the network's random choices.
  const places = (panel: string | undefined) => panel?.replace(/(width|r)="[\d.]+"/g, '')
  assert.equal(places(gateways), places(panelsOf(shown)[1]))
})

test('trackerless: announced peers are found through other gateways, and offered peers are nearer than random ones', async () => {
  const seed = 'another'
  const world = createWorld(16, seed)
  const swarm = await Swarm.open(world, seed)
  try {
    await swarm.announce()
    const offers = await swarm.offers()
    for (const [peer, offered] of offers.entries()) {
      assert.equal(new Set(offered).size, offered.length)
      assert.ok(offered.length >= 80 && !offered.includes(peer), `peer ${peer}: ${offered.length}`)
    }
    const { missing } = await swarm.findAll(300)
    assert.deepEqual(missing, [])
    const mean = (all: readonly (readonly number[])[]) => {
      const away = all.flatMap((offered, peer) => offered.map((other) => world.between(peer, other)))
      return away.reduce((sum, ms) => sum + ms, 0) / away.length
    }
    const [random, oracle] = [drawn(world, seed), byOracle(world, seed)]
    assert.ok(mean(offers) < 0.9 * mean(random), `${mean(offers)}, random ${mean(random)}`)
    assert.ok(mean(oracle) < mean(offers), `${mean(offers)}, oracle ${mean(oracle)}`)
    for (const tracker of [random, offers, oracle])
      assert.ok(downloadTimes(world, tracker, 1_000, seed).every(Number.isFinite))
  } finally {
    await swarm.close()
  }
})

test('trackerless: the slowest limit decides how long a download takes', () => {
  // Two peers in one place, of which one has the file: 64 MB over a line of 100 Mbit/s.
  const world = {
    peers: [0, 0],
    gateways: [],
    between: () => 1,
    toGateway: () => 1,
    betweenGateways: () => 0
  }
  const each = [[1], [0]]
  const near = (mbits: number, ms: number) =>
    downloadTimes({ ...world, between: () => ms }, each, mbits, 'two')[0]!
  const kilobytes = 256 * 256
  assert.ok(Math.abs(near(100, 1) - kilobytes / 12_500) < 0.2)
  assert.ok(Math.abs(near(1_000, 100) - kilobytes / 560) < 0.2)
  assert.equal(downloadTimes(world, [[], []], 100, 'two')[0], Number.POSITIVE_INFINITY)
})

/** The picture's three panels: random, gateways, oracle. */
function panelsOf(picture: string): string[] {
  return picture.split('<g ').slice(1)
}
