// Measures what handlers cost a single real node, as the Comet paper does: local operations on a store in memory, without a network.
import { Session } from 'node:inspector/promises'
import { setImmediate } from 'node:timers/promises'
import { createNode, type HalleyNode, type PutOptions } from 'halley'
import { eachOf } from '../objects/each.ts'

/** The paper's concurrent operations. */
const IN_FLIGHT = 8
/** V8 takes several seconds to compile the request path. */
const ROUNDS = { warmUp: 3, measured: 3 }
/** A turn of the loop takes about ten instructions. The figure has those that the sandbox has counted. */
const TURNS = [0, 10, 100, 1_000, 10_000, 100_000]
/** Reading the clock keeps the node from answering out of its cache of gets. */
const LOOP = `export default { turns: 0, onGet() { comet.getSystemTime(); for (let turn = 0; turn < this.turns; turn++); } }`
const NULL_HANDLER = 'export default { data: null, onGet() { return this.data } }'
const VALUE_BYTES = [10, 1_000]
const MEMORY_STEPS = 5

export interface Throughput {
  /** 0 for a plain value. */
  readonly instructions: number
  /** Gets per second of CPU time, in each round. */
  readonly rates: readonly number[]
}

export interface Memory {
  readonly isActive: boolean
  readonly valueBytes: number
  /** The growth of the heap and of its buffers. */
  readonly steps: readonly { readonly objects: number; readonly bytes: number }[]
}

/** The budgets are as high as they go, so that they throttle nothing. */
function startNode(): Promise<HalleyNode> {
  const tuning = { handlerPercent: 6_400, objectCpuMs: 3_840_000, ownerCpuMs: 3_840_000 }
  return createNode({ n: 1, r: 1, w: 1, workers: 1, limits: { instructions: 2_000_000 }, tuning })
}

/** @param roundMs the CPU time of a round */
export async function measureThroughput(roundMs: number, signal: AbortSignal): Promise<Throughput[]> {
  const node = await startNode()
  try {
    const objects = [{ value: 0 }, ...TURNS.map((turns) => ({ code: LOOP, value: { turns } }))]
    const results = []
    for (const [at, object] of objects.entries()) {
      const keys = Array.from({ length: IN_FLIGHT }, (_, line) => `object ${at} ${line}`)
      for (const key of keys) await node.put(key, object)
      const { instructions } = (await node.get(keys[0] as string)).usage
      results.push({ keys, instructions, rates: [] as number[] })
    }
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

export async function measureMemory(objects: number, signal: AbortSignal): Promise<Memory[]> {
  // All nodes run to the end. The garbage of a stopped one could be freed while the next is measured.
  const nodes: HalleyNode[] = []
  const results: Memory[] = []
  try {
    for (const valueBytes of VALUE_BYTES)
      for (const isActive of [true, false]) {
        const node = await startNode()
        nodes.push(node)
        const data = new Uint8Array(valueBytes)
        const object = isActive ? { code: NULL_HANDLER, value: { data } } : { value: data }
        results.push({ isActive, valueBytes, steps: await fill(node, object, objects, signal) })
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
): Promise<Memory['steps']> {
  // The first object starts the sandbox.
  await node.put('first', object)
  const [before, each] = [await liveBytes(), objects / MEMORY_STEPS]
  const steps = [{ objects: 0, bytes: 0 }]
  for (let step = 1; step <= MEMORY_STEPS; step++) {
    await eachOf(Array(each).keys(), IN_FLIGHT, signal, (at) => node.put(`object ${step} ${at}`, object))
    steps.push({ objects: step * each, bytes: (await liveBytes()) - before })
  }
  return steps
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

/** Of all threads. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}
