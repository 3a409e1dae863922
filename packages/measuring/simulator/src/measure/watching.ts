// Measures, in a simulation, how soon the clients that watch one object see a write, and how many
// messages that takes. Each message takes 1 to 10 ms, and a handler 1 ms. What the nodes compute
// takes no time here. `delayRatio` is the metric that the multicast system Scribe reports: the mean
// time from the beginning of the write until a watcher sees it, in relation to one message from the
// writer's node to the watcher's, as IP multicast would send it.

import type { Millis } from '@halley/basics'
import { encodeValue, type PutRequest } from '@halley/model'
import { createSimulation, type Watch } from '../scenario.ts'
import { sourceOf } from '../world/programs.ts'
import type { Results } from './large-world.ts'

export const WATCHING_DEFAULTS = {
  nodes: 20,
  watchers: 10_000,
  /** `yes`: the object has an `onGet`, which runs for each watcher. */
  handler: 'no',
  writes: 5,
  seed: 'watching'
}

const KEY = 'watched'
const STEP_MS = 0.5
/** When the measurement gives up. */
const GIVE_UP_MS = 60_000
/** Long enough for all notices and checks that a write causes. */
const REST_MS = 6_000

export function measureWatching(options: typeof WATCHING_DEFAULTS): Results {
  const { nodes, watchers, writes, seed, handler } = options
  // From 1 to 10 ms, by the numbers in the nodes' names, and the same in both directions.
  const latencyMs = (from: string, to: string): Millis =>
    1 + ((7 * Number(from.slice(1)) + 7 * Number(to.slice(1))) % 10)
  const simulation = createSimulation({ nodes, seed, latencyMs, coordinates: false, bytes: false })
  const put = (number: number, known: Pick<PutRequest, 'context'>): Pick<PutRequest, 'context'> => {
    const text = String(number)
    const value = encodeValue(handler === 'yes' ? { text } : text)
    const forHandlers = number === 0 ? { code: sourceOf('view') } : { update: true as const }
    const request = { key: KEY, value, ...(handler === 'yes' && forHandlers), ...known }
    const response = simulation.answer(simulation.put(`n${number % nodes}`, request))
    if (!response.ok) throw new Error(response.failure.message)
    return { context: response.context }
  }
  let known = put(0, {})
  simulation.advance(REST_MS)
  const nodeOf = (watcher: number): string => `n${watcher % nodes}`
  // Watchers with the same address would share a run of the handler.
  const callerOf = (watcher: number) => ({
    id: nodeOf(watcher),
    address: `fd00::${watcher.toString(16)}`
  })
  const watch = (watcher: number, seen?: unknown): Watch =>
    simulation.watch(nodeOf(watcher), { op: 'get', key: KEY }, callerOf(watcher), seen)
  let all = Array.from({ length: watchers }, (_, at) => watch(at))
  simulation.advance(GIVE_UP_MS, () => all.every(({ seen }) => seen !== undefined))
  const delays: Millis[] = []
  let [delayMs, directMs] = [0, 0]
  const sent = new Map<string, number>()
  for (let write = 1; write <= writes; write++) {
    // Each watcher that was shown a state waits for the next one.
    all = all.map((last, at) => (last.seen === undefined ? last : watch(at, last.seen)))
    simulation.advance(REST_MS)
    const from = simulation.events.length
    const begunAt = simulation.now
    known = put(write, known)
    const acknowledgedAt = simulation.now
    for (const at of all.keys()) directMs += latencyMs(`n${write % nodes}`, nodeOf(at))
    let left = all
    while (left.length > 0 && simulation.now < acknowledgedAt + GIVE_UP_MS) {
      const waiting = left.filter(({ seen }) => seen === undefined)
      // One delay for each watcher that was shown the write during the last step.
      for (let shown = waiting.length; shown < left.length; shown++) {
        delays.push(simulation.now - acknowledgedAt)
        delayMs += simulation.now - begunAt
      }
      left = waiting
      simulation.advance(STEP_MS)
    }
    for (const event of simulation.events.slice(from))
      if (event.type === 'sent') sent.set(event.node, (sent.get(event.node) ?? 0) + 1)
  }
  delays.sort((a, b) => a - b)
  return {
    ...options,
    shown: delays.length / (writes * watchers),
    halfMs: delays[Math.floor(delays.length / 2)] ?? Number.NaN,
    ninetyNineMs: delays[Math.floor(0.99 * delays.length)] ?? Number.NaN,
    delayRatio: Number((delayMs / directMs).toFixed(2)),
    messagesOfTheBusiest: Math.round(Math.max(...sent.values()) / writes)
  }
}
