// What the month measures of its cluster: health, repair, disks, memory and traffic.
import { encodeMessage, encodeRecord, type Message } from '@halley/model'
import { bySection } from '@halley/node/problems'
import type { HealthView } from 'halley'
import type { assembleNetwork } from '../../../packages/measuring/testing/src/network.ts'
import { VALUE_BYTES } from './application.ts'
import { HOUR, VETERANS } from './calendar.ts'
import { takeCensus } from './census.ts'
import { addTo, type Figures } from './growth.ts'

export type Assembly = Awaited<ReturnType<typeof assembleNetwork>>

/**
 * All problems that `halley health` reports, also with `--check` and `--before-stop`. Its
 * notices are about objects, and do not count.
 */
export function complaintsOf(health: HealthView): string[] {
  const { beforeStop, copies, summary } = health
  const { failing, degraded, warnings, notes } = bySection(health)
  const isCounted = copies.short.length === 0 && copies.unknown === 0
  const sentences = [...failing, ...degraded, ...warnings, ...notes, ...beforeStop]
  return [...new Set(sentences.length > 0 || isCounted ? sentences : [summary])]
}

/**
 * The counters that rise when a copy or a group's member is moved or dropped, other than by the
 * write itself or the purge. They must stay constant without a fault.
 */
const REPAIR_COUNTERS = [
  'transfers',
  'readRepairs',
  'hintsKept',
  'hintsDelivered',
  'leftoversDropped',
  'disowned',
  'memberChanges'
] as const

export function repairsOf({ simulation }: Assembly): Figures {
  const sums = new Map<string, number>()
  for (const counts of simulation.nodes.flatMap((node) => simulation.cores(node)?.counts ?? []))
    for (const counter of REPAIR_COUNTERS) addTo(sums, counter, counts[counter])
  return sums
}

/** The copies that still hold a value whose lifetime ended before this time of the wall clock. */
export function valuesExpiredBefore(time: number, { simulation }: Assembly): number {
  const disks = simulation.nodes
    .map((node) => simulation.machine(node))
    .flatMap(({ isUp, disk }) => (isUp ? disk : []))
  const records = disks.flatMap((disk) => [...disk.keys()].map((key) => disk.copy(key).record))
  return records.filter(({ siblings }) =>
    siblings.some(
      ({ kind, state, expiresAt = Infinity }) =>
        kind === 'value' && expiresAt < time && state.length >= VALUE_BYTES
    )
  ).length
}

/** The keys and encoded values at all nodes that are up, without the overhead of a database. */
export function diskOf({ simulation }: Assembly): Figures {
  const sizes = new Map<string, number>()
  const add = (table: string, bytes: number) => addTo(sizes, `bytes on disk: ${table}`, bytes)
  for (const { disk, isUp } of simulation.nodes.map((node) => simulation.machine(node))) {
    if (!isUp) continue
    for (const key of disk.keys()) {
      const { record, local } = disk.copy(key)
      add(
        `copies of ${key.match(/[a-z]+/)}`,
        key.length + encodeRecord(record).length + (local?.length ?? 0)
      )
    }
    for (const keys of disk.hints().values()) for (const key of keys) add('hints', key.length)
    for (const debt of disk.debts()) add('debts', JSON.stringify(debt).length)
    for (const [key, value] of disk.order.scan({ after: '', before: '\uffff' }))
      add(`groups, keys ${tableOf(key)}`, key.length + value.length)
  }
  return sizes
}

/**
 * The letters that say what a key of the Raft groups holds
 * (packages/ordered/order/src/disk/layout.ts), without the group's number.
 */
function tableOf(key: string): string {
  return key.match(/^G.(d.|.)/s)?.[1] ?? key.slice(0, 1)
}

/**
 * The classes of the simulator through which a node's callbacks reach the other nodes and the
 * disks.
 */
const SIMULATOR = new Set(['World', 'Host', 'Disk', 'SimulatedOrderDisk', 'Time'])

/** The cores, classes, topics, health checks and logs of the nodes that have never restarted. */
export function memoryOf({ network, simulation, nodeParts, logs, sandbox }: Assembly): Figures {
  const surroundings = new Set<object>([
    network,
    network.nodes,
    simulation,
    nodeParts,
    logs,
    sandbox
  ])
  const census = takeCensus(
    VETERANS.map((node) => [simulation.cores(node), nodeParts.get(node), logs.get(node)]),
    (value) =>
      surroundings.has(value) ||
      isCancelled(value) ||
      SIMULATOR.has(Object.getPrototypeOf(value)?.constructor?.name)
  )
  return new Map([...census].map(([table, size]) => [`values in memory: ${table}`, size]))
}

/**
 * Whether this is a cancelled entry of `Deadlines`. Those are removed only when they are half of
 * all entries, so their number fluctuates. The census counts each as one value, and does not look
 * inside.
 */
function isCancelled(value: object): boolean {
  return Object.getOwnPropertyDescriptor(value, 'cancelled')?.value === true
}

export class Traffic {
  readonly #messages = new Map<string, number>()
  readonly #bytes = new Map<string, number>()

  add(message: Message): void {
    addTo(this.#messages, message.type, 1)
    addTo(this.#bytes, message.type, encodeMessage(message).length)
  }

  /** Returns the rates since the last call, in which the cluster has worked for `ms`. */
  take(ms: number): Figures {
    const rates = new Map<string, number>()
    for (const [unit, sums] of Object.entries({ messages: this.#messages, bytes: this.#bytes })) {
      for (const [type, sum] of sums) rates.set(`${unit} an hour: ${type}`, (sum * HOUR) / ms)
      sums.clear()
    }
    return rates
  }
}
