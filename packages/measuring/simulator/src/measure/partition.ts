// Measures, in a simulation, how long replicas take to converge after a partition. While the
// network is split, both halves write. Then it heals, and nobody reads: the nodes find the
// differences through anti-entropy.

import type { Millis } from '@halley/basics'
import { type ClientResponse, encodeValue, type Key } from '@halley/model'
import { versionsOf } from '../check/versions.ts'
import { bothWays } from '../world/network/links.ts'
import { nearestToKey } from '../world/network/overlay.ts'
import type { TraceEvent } from '../world/trace.ts'
import { type LargeWorld, largeWorld, type Results } from './large-world.ts'

export const PARTITION_DEFAULTS = {
  nodes: 10,
  keys: 10_000,
  /** Keys that are written while the network is split. */
  written: 1_000,
  seed: 'partition'
}

const PUT_EVERY_MS = 5
/** How often the copies are compared. */
const COMPARE_EVERY_MS = 100
/** When the measurement gives up. */
const GIVE_UP_MS = 3_600_000

export function measurePartition(options: typeof PARTITION_DEFAULTS): Results {
  const { nodes, keys: count, written, seed } = options
  let messages = 0
  const listen = (event: TraceEvent): void => {
    if (event.type === 'sent') messages++
  }
  const large = largeWorld({ seed, reach: 'all', listen })
  const { world, prng, live } = large
  large.populate(nodes, 1_000)
  world.agenda.pass(10_000)
  const keys = Array.from({ length: count }, (_, at) => `key ${at}`)
  const outcome = { answered: 0, failed: 0 }
  const put = (key: Key, text: string, from: readonly string[]): void => {
    const answered = ({ ok }: ClientResponse) => outcome[ok ? 'answered' : 'failed']++
    world.ask(
      prng.pick(from),
      'writer',
      { op: 'put', key, value: encodeValue(text), context: {} },
      { answered }
    )
    world.agenda.pass(PUT_EVERY_MS)
  }
  for (const key of keys) put(key, `${key} first`, live)
  world.agenda.pass(30_000)
  const [loaded, loadedFailed] = [outcome.answered, outcome.failed]

  const sides = [live.slice(0, nodes / 2), live.slice(nodes / 2)] as const
  for (const [from, to] of bothWays(...sides)) world.cut(from, to)
  world.agenda.pass(10_000)
  for (let at = 0; at < written; at++)
    put(prng.pick(keys), `second ${at}`, sides[at % 2] as string[])
  world.agenda.pass(20_000)

  for (const [from, to] of bothWays(...sides)) world.heal(from, to)
  const healedAt = world.agenda.now
  messages = 0
  const differing = differ(large, keys)
  const took = until(large, differing, healedAt)
  return {
    ...options,
    loaded,
    loadedFailed,
    writtenInPartition: outcome.answered - loaded,
    failedInPartition: outcome.failed - loadedFailed,
    differingKeys: differing.length,
    ...took,
    messages
  }
}

/** The keys whose homes hold different records. */
function differ({ live, holds }: LargeWorld, keys: readonly Key[]): Key[] {
  return keys.filter((key) => {
    const held = nearestToKey(key, live, 3).map((node) => versionsOf(holds(node, key)))
    return new Set(held).size > 1
  })
}

/** Measures when 50 %, 90 %, 99 % and all of the keys have equal copies at all homes. */
function until(large: LargeWorld, keys: readonly Key[], from: Millis): Results {
  const { agenda } = large.world
  const sharesLeft = { halfMs: 0.5, nineTenthsMs: 0.1, ninetyNineMs: 0.01, allMs: 0 }
  const reached: Record<string, number> = {}
  let left = [...keys]
  for (;;) {
    left = differ(large, left)
    const passed = agenda.now - from
    for (const [name, share] of Object.entries(sharesLeft))
      if (left.length <= share * keys.length) reached[name] ??= passed
    if (left.length === 0 || passed > GIVE_UP_MS) return { ...reached, leftInTheEnd: left.length }
    agenda.pass(COMPARE_EVERY_MS)
  }
}
