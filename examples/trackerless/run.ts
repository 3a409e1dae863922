// Runs a BitTorrent swarm without a tracker. Each peer announces itself at all gateways of a Halley
// network, asks them all, and is offered near peers. The results are compared with a tracker that
// offers random peers.
//
//   node examples/trackerless/run.ts [FILE.svg]
import { writeFile } from 'node:fs/promises'
import type { Print } from '../support/local-network.ts'
import { downloadTimes } from './download.ts'
import { pictureOf } from './picture.ts'
import { randomOffers } from './random-tracker.ts'
import { runSwarm } from './swarm.ts'
import { createWorld, PLACES, type World } from './world.ts'

const SEED = 'trackerless'
const PER_PLACE = 40
/** A gateway counts as near up to this round-trip time. */
const NEAR_MS = 40
const LINE_MBITS = [10, 100, 1_000]

/** Returns the picture. */
export async function runExample(print: Print): Promise<string> {
  const world = createWorld(PER_PLACE, SEED)
  const { peers, gateways } = world
  print(`${peers.length} peers in ${PLACES.length} places, ${gateways.length} gateways, no tracker`)
  const { offers, announcedAt, asked } = await runSwarm(world, SEED)
  print(
    `each was given one gateway, has announced itself at ${announcedAt}, and has asked ${asked}`
  )
  const panels = [
    { name: 'random tracker', offers: randomOffers(world, SEED) },
    { name: 'gateways', offers }
  ]
  const results = panels.map((panel) => ({
    name: panel.name,
    of: figuresOf(world, panel.offers, SEED)
  }))
  print('')
  print(row('', ['peers', 'round trip to them', '', 'median download with lines of']))
  print(row('', ['offered', 'quartile', 'median', '10 Mbit/s', '100 Mbit/s', '1,000 Mbit/s']))
  for (const [title, group] of groupsOf(world)) {
    print(`${title} (${group.length})`)
    for (const { name, of } of results) {
      const { offered, quartileMs, medianMs, seconds } = of(group)
      const times = [quartileMs, medianMs].map((ms) => `${Math.round(ms)} ms`)
      print(
        row(`  ${name}`, [`${offered}`, ...times, ...seconds.map((took) => `${took.toFixed(1)} s`)])
      )
    }
  }
  return pictureOf(world, panels)
}

/** Returns a function that computes the figures for a group of peers. */
export function figuresOf(world: World, offers: readonly (readonly number[])[], seed: string) {
  const downloads = LINE_MBITS.map((mbits) => downloadTimes(world, offers, mbits, seed))
  return (group: readonly number[]) => {
    const roundTrips = group.flatMap((peer) =>
      offers[peer]!.map((other) => world.between(peer, other))
    )
    return {
      offered: Math.round(roundTrips.length / group.length),
      quartileMs: quantile(roundTrips, 0.25),
      medianMs: quantile(roundTrips, 0.5),
      seconds: downloads.map((times) =>
        quantile(
          group.flatMap((peer) => times.get(peer) ?? []),
          0.5
        )
      )
    }
  }
}

function groupsOf(world: World): [title: string, peers: number[]][] {
  const all = [...world.peers.keys()]
  const hasNear = (peer: number) =>
    world.gateways.some((_, at) => world.toGateway(peer, at) <= NEAR_MS)
  return [
    ['all peers', all],
    [`with a gateway within ${NEAR_MS} ms`, all.filter(hasNear)],
    ['without one', all.filter((peer) => !hasNear(peer))]
  ]
}

function row(name: string, cells: readonly string[]): string {
  const line = (text: string, cell: string, at: number) => text.padEnd(19 + 12 * at) + cell
  return cells.reduce(line, name).trimEnd()
}

function quantile(numbers: readonly number[], share: number): number {
  return [...numbers].sort((a, b) => a - b)[Math.floor(share * (numbers.length - 1))]!
}

if (import.meta.main) {
  const file = process.argv[2] ?? new URL('trackerless.svg', import.meta.url)
  await writeFile(file, await runExample(console.log))
}
