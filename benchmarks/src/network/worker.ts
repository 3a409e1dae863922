// A child process that hosts one node of a system and its client. The parent calls the functions of `worker` by name over IPC (network.ts),
// one at a time.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Start, StartOptions, System } from '../systems/system.ts'
import { fill, type Load, load, type Objects } from './load.ts'
import { beginProfile, type Profile, type Profiled } from './profiler.ts'

const STARTS: Readonly<Record<string, () => Promise<{ start: Start }>>> = {
  halley: () => import('../systems/halley.ts'),
  'halley-owned': () => import('../systems/halley-owned.ts'),
  'http-client': () => import('../systems/http-client.ts'),
  'socket-client': () => import('../systems/socket-client.ts'),
  'halley-http': () => import('../systems/halley-http.ts'),
  'kad-dht': () => import('../systems/kad-dht.ts'),
  hyperdht: () => import('../systems/hyperdht.ts'),
  'bittorrent-dht': () => import('../systems/bittorrent-dht.ts'),
  opendht: () => import('../systems/opendht.ts'),
  redis: () => import('../systems/redis.ts')
}

let system: System
let profile: Profile
/** What the watchers of the current object saw, and when. */
let states: { readonly text: string; readonly at: number }[] = []

// New contexts have the function `gc` after this. The process itself was started without the flag, as nodes are.
setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

const worker = {
  async start(name: string, options: StartOptions) {
    const found = STARTS[name]
    if (found === undefined) throw new Error(`there is no system ${name}`)
    system = await (await found()).start(options)
    return { addresses: system.addresses, pids: [process.pid, ...(system.pids ?? [])] }
  },
  fill: (objects: Objects, from?: number, inFlight?: number) => fill(system, objects, from, inFlight),
  load: (what: Load) => load(system, what),
  putActive: (key: string, code: string) => system.putActive?.(key, code),
  serve: () => system.serve?.(),
  serveNothing: () => system.serveNothing?.(),
  /** Resolves to the time of the acknowledgement, which other processes can compare. */
  async putText(key: string, text: string) {
    await system.put(key, Buffer.from(text))
    return now()
  },
  /** Resolves when all watchers have the current state. */
  async watch(key: string, watchers: number) {
    states = []
    const { promise, resolve } = Promise.withResolvers<void>()
    const shown = (value: unknown): void => {
      states.push({ text: Buffer.from(value as Uint8Array).toString(), at: now() })
      if (states.length === watchers) resolve()
    }
    for (let at = 0; at < watchers; at++) system.watch?.(key, shown)
    await promise
  },
  seen: async () => states,
  messagesSent: async () => system.messagesSent?.() ?? 0,
  /** The JavaScript heap after a garbage collection. */
  async heapBytes() {
    collectGarbage()
    return process.memoryUsage().heapUsed
  },
  async beginProfile(isSampled: boolean) {
    profile = await beginProfile(isSampled)
  },
  endProfile: (): Promise<Profiled> => profile.end(),
  stop: () => system.stop()
}

/** Milliseconds of a clock that all processes share. */
function now(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

export type Worker = typeof worker

export interface Call {
  readonly name: keyof Worker
  readonly args: readonly unknown[]
}

export type Answer = { readonly result: unknown } | { readonly failure: string }

process.on('message', ({ name, args }: Call) => {
  const called = (worker[name] as (...args: readonly unknown[]) => Promise<unknown>)(...args)
  called.then(
    (result) => process.send?.({ result } satisfies Answer),
    (error: Error) => process.send?.({ failure: error.stack ?? error.message } satisfies Answer)
  )
})
process.on('disconnect', () => process.exit(0))
