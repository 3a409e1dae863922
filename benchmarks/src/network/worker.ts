// A child process that hosts one node of a system and its client. The parent calls the functions of
// `worker` (network.ts).
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Start, StartOptions, System } from '../systems/system.ts'
import { serveParent } from './child.ts'
import { fill, type Load, load, type Objects } from './load.ts'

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

// New contexts have the function `gc` after this. The process itself was started without the flag,
// as nodes are.
setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

const worker = {
  async start(name: string, options: StartOptions) {
    const found = STARTS[name]
    if (found === undefined) throw new Error(`there is no system ${name}`)
    system = await (await found()).start(options)
    return { addresses: system.addresses, pids: [process.pid, ...(system.pids ?? [])] }
  },
  fill: (objects: Objects, inFlight?: number) => fill(system, objects, inFlight),
  load: (what: Load) => load(system, what),
  serve: () => system.serve?.(),
  serveNothing: () => system.serveNothing?.(),
  /** The JavaScript heap after a garbage collection. */
  async heapBytes() {
    collectGarbage()
    return process.memoryUsage().heapUsed
  },
  stop: () => system.stop()
}

export type Worker = typeof worker

serveParent(worker)
