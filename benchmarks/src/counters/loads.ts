// The loads of the suite `counters`, and what is measured under each.
import type { ClassName } from './classes.ts'

export interface Load {
  readonly counters: number
  /** Each keeps one request in flight. */
  readonly clients: number
  /** Default: the first class that the contender has deployed. */
  readonly className?: ClassName
  /** The requests come from `halley-dht/client` over WebSockets, and not from wrk. */
  readonly isSocket?: true
}

export interface Rate {
  /** Of requests that succeeded. */
  readonly perSecond: number
  readonly succeeded: number
  readonly failed: number
  readonly medianMs: number
  readonly p99Ms: number
}

const LONE: Load = { counters: 1, clients: 1 }
const ONE: Load = { counters: 1, clients: 64 }
const MANY: Load = { counters: 1_000, clients: 64 }
const SOCKET: Load = { ...ONE, isSocket: true }

/** The columns of the table of rates. */
export const COLUMNS: readonly Load[] = [LONE, ONE, MANY]

/** A row of the table of costs. */
export interface Case {
  readonly title: string
  readonly nodes: number
  readonly load: Load
  /** The load of the system beside it: workerd for one node, and etcd for three. */
  readonly peer?: Load
}

const realistic = (className: ClassName): Load => ({ counters: 1, clients: 16, className })

/** By the names that choose them on the command line. */
export const CASES: Readonly<Record<string, Case>> = {
  one: { title: '1 instance, 1 node', nodes: 1, load: ONE, peer: ONE },
  many: { title: '1,000 instances, 1 node', nodes: 1, load: MANY, peer: ONE },
  lone: { title: 'one client, 1 node', nodes: 1, load: LONE, peer: LONE },
  socket: { title: 'WebSocket, 1 node', nodes: 1, load: SOCKET, peer: ONE },
  one3: { title: '1 instance, 3 nodes', nodes: 3, load: ONE, peer: ONE },
  many3: { title: '1,000 instances, 3 nodes', nodes: 3, load: MANY, peer: MANY },
  lone3: { title: 'one client, 3 nodes', nodes: 3, load: LONE, peer: LONE },
  socket3: { title: 'WebSocket, 3 nodes', nodes: 3, load: SOCKET, peer: ONE },
  '10kb': { title: '10 KB of state', nodes: 1, load: realistic('small') },
  '90kb': { title: '90 KB of state', nodes: 1, load: realistic('large') },
  cores: {
    title: '90 KB in each of 16 instances',
    nodes: 1,
    load: { ...realistic('large'), counters: 16 }
  },
  zod: { title: 'arguments checked by zod', nodes: 1, load: realistic('checked') }
}
