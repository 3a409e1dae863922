// Measures what handlers cost a single real node, as the Comet paper does: local operations on a
// store in memory, without a network.
import { Session } from 'node:inspector/promises'
import { setImmediate } from 'node:timers/promises'
import { eachOf, steadyMs } from '@halley/clock'
import { createNode, type HalleyNode, type PutOptions } from 'halley'
import { quantile } from '../results/statistics.ts'

/** The paper's concurrent operations. */
const IN_FLIGHT = 8
/** The warm-up rounds are needed because V8 takes several seconds to compile the request path. */
const ROUNDS = { warmUp: 3, measured: 3 }
/**
 * The paper's "instructions" are turns of this loop (`LuaNodeWorkload` in the authors' source,
 * alevy/comet), so equal work is an equal number of turns. Reading the clock keeps the node from
 * answering out of its cache of gets.
 */
const LOOP = `export default { turns: 0, onGet() {
  comet.getSystemTime()
  let last = 0
  for (let turn = 1, end = this.turns; turn <= end; turn++) last = turn
  return last
} }`
const TURNS = [0, 10, 100, 1_000, 10_000, 100_000]
/** The loop lengths for which the paper states a latency. */
const TIMED_TURNS = [100, 1_000_000]
/** A round of latencies has at least this many gets, so that it has a p90. */
const MIN_TIMED = 10
const NULL_HANDLER = 'export default { data: null, onGet() { return this.data } }'
const VALUE_BYTES = [10, 1_000]
const MEMORY_STEPS = 5

export interface Throughput {
  /** Undefined for a plain value. */
  readonly turns: number | undefined
  /** Gets per second of CPU time, in each round. */
  readonly rates: readonly number[]
}

export interface Latency {
  readonly turns: number
  /** In each round. */
  readonly p90Ms: readonly number[]
}

export interface Memory {
  /** Whether the node holds objects with a handler, or plain values. */
  readonly isActive: boolean
  readonly valueBytes: number
  /** The heap and its buffers before the node is filled. */
  readonly emptyBytes: number
  /** The growth of the heap and of its buffers. */
  readonly steps: readonly { readonly objects: number; readonly bytes: number }[]
}

/** The budgets are as high as they go, so that they throttle nothing. */
function startNode(): Promise<HalleyNode> {
  const tuning = { handlerPercent: 6_400, objectCpuMs: 3_840_000, ownerCpuMs: 3_840_000 }
  return createNode({ n: 1, r: 1, w: 1, workers: 1, limits: { instructions: 50_000_000 }, tuning })
}

/** @param roundMs the CPU time of a round */
export async function measureThroughput(
  roundMs: number,
  signal: AbortSignal
): Promise<Throughput[]> {
  const node = await startNode()
  try {
    const results = []
    for (const turns of [undefined, ...TURNS]) {
      const keys = Array.from({ length: IN_FLIGHT }, (_, line) => `object ${turns} ${line}`)
      for (const key of keys)
        await node.put(key, turns === undefined ? { value: 0 } : { code: LOOP, value: { turns } })
      results.push({ keys, turns, rates: [] as number[] })
    }
    // The rounds with negative numbers are the warm-up.
    for (let round = -ROUNDS.warmUp; round < ROUNDS.measured; round++)
      for (const { keys, rates } of results) {
        await setImmediate()
        signal.throwIfAborted()
        const began = cpuMs()
        let gets = 0
        for (; cpuMs() - began < roundMs; gets += keys.length)
          await Promise.all(keys.map((key) => node.get(key)))
        if (round >= 0) rates.push((1_000 * gets) / (cpuMs() - began))
      }
    return results
  } finally {
    await node.stop()
  }
}

/** Measures with one get in flight. The paper has eight, but also a hardware thread for each. */
export async function measureLatency(roundMs: number, signal: AbortSignal): Promise<Latency[]> {
  const node = await startNode()
  try {
    const results = []
    for (const turns of TIMED_TURNS) {
      const key = `object ${turns}`
      await node.put(key, { code: LOOP, value: { turns } })
      const p90Ms: number[] = []
      for (let round = -1; round < ROUNDS.measured; round++) {
        await setImmediate()
        signal.throwIfAborted()
        const times: number[] = []
        const least = round < 0 ? 1 : MIN_TIMED
        for (const until = steadyMs() + roundMs; times.length < least || steadyMs() < until;) {
          const began = steadyMs()
          await node.get(key)
          times.push(steadyMs() - began)
        }
        if (round >= 0) p90Ms.push(quantile(Float64Array.from(times).sort(), 0.9))
      }
      results.push({ turns, p90Ms })
    }
    return results
  } finally {
    await node.stop()
  }
}

export async function measureMemory(objects: number, signal: AbortSignal): Promise<Memory[]> {
  // No node is stopped before all are measured. The garbage of a stopped node could be freed during
  // the next measurement, and distort it.
  const nodes: HalleyNode[] = []
  const results: Memory[] = []
  try {
    for (const valueBytes of VALUE_BYTES)
      for (const isActive of [true, false]) {
        const node = await startNode()
        nodes.push(node)
        const data = new Uint8Array(valueBytes)
        const object = isActive ? { code: NULL_HANDLER, value: { data } } : { value: data }
        results.push({ isActive, valueBytes, ...(await fill(node, object, objects, signal)) })
      }
    return results
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

async function fill(
  node: HalleyNode,
  object: PutOptions,
  objects: number,
  signal: AbortSignal
): Promise<Pick<Memory, 'emptyBytes' | 'steps'>> {
  // The first object starts the sandbox.
  await node.put('first', object)
  const [before, each] = [await liveBytes(), objects / MEMORY_STEPS]
  const steps = [{ objects: 0, bytes: 0 }]
  for (let step = 1; step <= MEMORY_STEPS; step++) {
    await eachOf(Array(each).keys(), { atOnce: IN_FLIGHT, signal }, (at) =>
      node.put(`object ${step} ${at}`, object)
    )
    steps.push({ objects: step * each, bytes: (await liveBytes()) - before })
  }
  return { emptyBytes: before, steps }
}

async function liveBytes(): Promise<number> {
  const session = new Session()
  session.connect()
  await session.post('HeapProfiler.collectGarbage')
  // Disconnecting within the inspector's own callback would deadlock.
  await setImmediate()
  session.disconnect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

/** The CPU time of the process, with all its threads. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}
