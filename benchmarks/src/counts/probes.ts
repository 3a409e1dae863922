// Counts what the main thread does during some work, by layer. A layer is a package of Halley. What Node.js or a library does on its behalf
// belongs to it, except for function calls, of which V8 does not record the caller.
import type { HeapProfiler } from 'node:inspector'
import { Session } from 'node:inspector/promises'
import { getCallSites } from 'node:util'
import { promiseHooks } from 'node:v8'

export type Tally = Map<string, number>

export type Probe = (work: () => Promise<void>) => Promise<Tally>

const session = new Session()
session.connect()

/** @param stack the innermost file first */
function layerOf(stack: readonly string[]): string {
  const files = stack.filter((file) => !file.includes('/benchmarks/'))
  for (const file of files) {
    const [, name] = /\/(\w+)\/src\/.*\.ts$/.exec(file) ?? []
    if (name !== undefined) return name
  }
  return files.some((file) => file.includes('/node_modules/')) ? 'libraries' : 'Node.js'
}

function add(tally: Tally, stack: readonly string[], amount: number): void {
  const layer = layerOf(stack)
  tally.set(layer, (tally.get(layer) ?? 0) + amount)
}

function addHere(tally: Tally): void {
  const stack = getCallSites(12).map(({ scriptName }) => scriptName)
  add(tally, stack, 1)
}

/** On V8's heap, by its sampling profiler. That leaves compiled code as it is, so what the compiler has optimized away is not counted. */
export const bytes: Probe = async (work) => {
  const collected = { includeObjectsCollectedByMajorGC: true, includeObjectsCollectedByMinorGC: true }
  await session.post('HeapProfiler.startSampling', { samplingInterval: 8_192, ...collected })
  await work()
  const { profile } = await session.post('HeapProfiler.stopSampling')
  const tally: Tally = new Map()
  const visit = (node: HeapProfiler.SamplingHeapProfileNode, callers: readonly string[]): void => {
    // That is the profile itself.
    if (node.callFrame.url === 'node:inspector') return
    const stack = [node.callFrame.url, ...callers]
    add(tally, stack, node.selfSize)
    for (const child of node.children) visit(child, stack)
  }
  visit(profile.head, [])
  return tally
}

export const promises: Probe = async (work) => {
  const tally: Tally = new Map()
  const stop = promiseHooks.onInit(() => addHere(tally))
  await work()
  stop()
  return tally
}

const MAKERS: readonly (readonly [owner: object, names: readonly string[]])[] = [
  [globalThis, ['ArrayBuffer', 'DataView', 'Uint8Array', 'Int32Array', 'Uint32Array', 'Float64Array']],
  [Object.getPrototypeOf(Uint8Array.prototype), ['slice', 'subarray']],
  [Buffer, ['alloc', 'allocUnsafe', 'concat', 'from']],
  [Buffer.prototype, ['slice', 'subarray']],
  [TextEncoder.prototype, ['encode']]
]

/** Typed arrays, buffers and views that JavaScript asks for. Those that native code makes, as for the data of a socket, are not seen. */
export const buffers: Probe = async (work) => {
  const tally: Tally = new Map()
  let depth = 0
  const counted = (make: () => object): object => {
    if (depth++ === 0) addHere(tally)
    try {
      return make()
    } finally {
      depth--
    }
  }
  const restores = MAKERS.flatMap(([owner, names]) =>
    names.map((name) => {
      const maker = Reflect.get(owner, name)
      const counting = new Proxy(maker, {
        apply: (_, self, args) => counted(() => Reflect.apply(maker, self, args)),
        construct: (_, args, type) => counted(() => Reflect.construct(maker, args, type))
      })
      Reflect.set(owner, name, counting)
      return () => Reflect.set(owner, name, maker)
    })
  )
  await work()
  for (const restore of restores) restore()
  return tally
}

/** Of JavaScript functions, by V8's precise coverage. That discards compiled code, so this probe has to come last. */
export const functionCalls: Probe = async (work) => {
  await session.post('Profiler.enable')
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false })
  await work()
  const { result } = await session.post('Profiler.takePreciseCoverage')
  await session.post('Profiler.stopPreciseCoverage')
  const tally: Tally = new Map()
  for (const { url, functions } of result)
    for (const { ranges } of functions) add(tally, [url], ranges[0]?.count ?? 0)
  return tally
}
