// A sampling profiler that finds out which part of Halley or its dependencies uses the CPU time of a process.
//
// Sampling slows the thread that is sampled. So the suite `where` takes times from a run without sampling, and shares from a second run
// with it.
import { type Profiler, Session } from 'node:inspector/promises'

export interface Profiled {
  /** Microseconds of CPU: of the main thread, and of all threads together. */
  readonly mainMicros: number
  readonly allMicros: number
  /** Each part's share of the main thread's time, from 0 to 1. Empty if the run was not sampled. */
  readonly shares: Readonly<Record<string, number>>
}

export interface Profile {
  end(): Promise<Profiled>
}

const SAMPLE_MICROS = 500

export async function beginProfile(isSampled: boolean): Promise<Profile> {
  const session = new Session()
  if (isSampled) {
    session.connect()
    await session.post('Profiler.enable')
    await session.post('Profiler.setSamplingInterval', { interval: SAMPLE_MICROS })
    await session.post('Profiler.start')
  }
  const [all, main] = [process.cpuUsage(), process.threadCpuUsage()]
  return {
    async end() {
      const [allNow, mainNow] = [process.cpuUsage(all), process.threadCpuUsage(main)]
      const times = { mainMicros: mainNow.user + mainNow.system, allMicros: allNow.user + allNow.system }
      if (!isSampled) return { ...times, shares: {} }
      const { profile } = await session.post('Profiler.stop')
      session.disconnect()
      return { ...times, shares: sharesOf(profile) }
    }
  }
}

function sharesOf({ nodes, samples = [], timeDeltas = [] }: Profiler.Profile): Record<string, number> {
  const parts = new Map(nodes.map(({ id, callFrame }) => [id, partOf(callFrame)]))
  const micros: Record<string, number> = {}
  let all = 0
  for (const [at, id] of samples.entries()) {
    const part = parts.get(id)
    if (part === undefined) continue
    micros[part] = (micros[part] ?? 0) + (timeDeltas[at] ?? 0)
    all += timeDeltas[at] ?? 0
  }
  return Object.fromEntries(Object.entries(micros).map(([part, own]) => [part, own / all]))
}

/** Functions of Node's native code, by the names that profiles give them. */
const NATIVE: Readonly<Record<string, string>> = {
  '(garbage collector)': 'garbage collection',
  writeBuffer: 'writing to sockets',
  writev: 'writing to sockets'
}

/** The part that a file belongs to. The first path that the file's URL contains decides. */
const PARTS: readonly (readonly [path: string, part: string])[] = [
  ['node_modules/lmdb', 'storage'],
  ['packages/dht/storage/', 'storage'],
  ['internal/crypto', 'encryption'],
  ['packages/dht/network/src/libp2p/ciphers', 'encryption'],
  ['node_modules/', 'libp2p'],
  ['packages/dht/network/', 'frames and links'],
  ['packages/dht/model/src/wire', 'encoding of messages and records'],
  ['packages/dht/model/', 'versions, keys, values'],
  ['packages/dht/replication/', 'replication'],
  ['packages/dht/objects/', 'objects'],
  ['packages/dht/membership/', 'membership'],
  ['packages/dht/request-path/', 'routing between cores'],
  ['packages/interfaces/library/', 'driver of the node'],
  ['sandbox/', 'sandbox'],
  ['wasm:', 'sandbox'],
  ['benchmarks/', 'client']
]

/** The part that a sampled function belongs to, or undefined if the thread was idle or took the sample. */
export function partOf({
  functionName,
  url
}: {
  readonly functionName: string
  readonly url: string
}): string | undefined {
  if (functionName === '(idle)' || url.startsWith('node:inspector')) return undefined
  if (url === '') return NATIVE[functionName] ?? 'event loop'
  return PARTS.find(([path]) => url.includes(path))?.[1] ?? 'event loop'
}
