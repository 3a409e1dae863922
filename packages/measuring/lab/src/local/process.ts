// A child process that hosts some of the real nodes of an experiment. The runner calls the functions below over IPC (processes.ts). The
// process exits when the runner disconnects.
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { createPrng } from '@halley/model'
import type { PrivateKey } from '@libp2p/interface'
import type { Settings } from '../experiment/settings.ts'
import { createLatency, type Latency, retransmitDelay } from '../overlay/latency.ts'
import { HANDOVER_MS } from '../script.ts'
import { type Delays, NO_DELAYS, sumOf } from './delays.ts'
import { delayedTcp, type Tcp } from './distances.ts'
import { identityOf } from './identities.ts'
import type { Outcome, RealNode, Request } from './node.ts'

export interface Call {
  readonly id: number
  readonly name: keyof Functions
  readonly args: readonly unknown[]
}
export type Answer = { readonly id: number } & ({ readonly result: unknown } | { readonly error: string })

/** A node's counters and routing table. */
export interface NodeStats {
  /** RPCs served. Undefined if the implementation does not report them. */
  readonly served: number | undefined
  /** Instructions executed by handlers. Undefined if the node runs none. */
  readonly instructions: number | undefined
  readonly contacts: readonly string[]
}

export interface Traffic {
  readonly sent: number
  readonly received: number
}

export type Functions = typeof functions

/** What this process knows about an online node, which may run in any process. */
interface OnlineNode {
  readonly number: number
  readonly incarnation: number
  readonly isOpen: boolean
}

/** The time for the last packets of a node to arrive, before it goes silent. */
const LAST_PACKETS_MS = 1_000

const nodes = new Map<number, RealNode>()
/** Shutdowns in progress, by node number. */
const stopping = new Map<number, Promise<void>>()
const known = new Map<string, OnlineNode>()
const ports = new Map<number, string>()
const traffic = new Map<string, { sent: number; received: number }>()
let delays: Delays = NO_DELAYS
let settings: Settings
let folder = ''
let seed = 0
let latency: Latency
let transport: Tcp
let isLatencyOn = false
let jitter = createPrng('jitter')

const functions = {
  /** Sets up the process and its latency emulation. @param drawn the run's seed @param where the folder for databases */
  begin: async (chosen: Settings, drawn: number, where: string): Promise<void> => {
    settings = chosen
    folder = where
    seed = drawn
    const prng = createPrng(`lab ${seed}`)
    latency = createLatency(settings.latency, settings.nodes, prng.fork('latency'))
    jitter = prng.fork('jitter')
    transport = delayedTcp({
      delayMs,
      at: (port) => ports.get(port),
      incarnationOf: (id) => known.get(id)?.incarnation,
      isOpen: (id) => known.get(id)?.isOpen === true,
      count: (from, to, bytes) => {
        trafficOf(from).sent += bytes
        trafficOf(to).received += bytes
      },
      delivered: (delayMs, lateMs) => {
        delays = sumOf([delays, { packets: 1, delayMs, lateMs }])
      }
    })
  },
  /** Registers a node. Called in all processes before the node starts. */
  know: async (id: string, number: number, incarnation: number, isOpen: boolean): Promise<void> => {
    latency.place(number)
    known.set(id, { number, incarnation, isOpen })
  },
  /** Registers the port on which a node listens. Called in all processes. */
  locate: async (id: string, port: number): Promise<void> => {
    ports.set(port, id)
  },
  /** Unregisters a node. Called in all processes before the node stops. */
  forget: async (id: string): Promise<void> => {
    known.delete(id)
  },
  /** Turns on the latency emulation. It is off at first, so that the initial nodes join quickly. */
  addLatency: async (): Promise<void> => {
    isLatencyOn = true
  },
  /** Starts a node, and joins through its contacts. Returns its addresses, or undefined if no contact answered. */
  start: async (
    number: number,
    contacts: readonly string[],
    isHidden: boolean
  ): Promise<readonly string[] | undefined> => {
    const { privateKey } = await identityOf(seed, number)
    // After a short absence, the node's database may still be open.
    await stopping.get(number)
    try {
      const node = await startNode(privateKey, join(folder, String(number)), contacts, isHidden)
      nodes.set(number, node)
      return node.addresses
    } catch (error) {
      if (error instanceof AggregateError) return undefined
      throw error
    }
  },
  refreshTable: (number: number): Promise<void> => nodeOf(number).refreshTable(),
  /** Does not wait for the shutdown: peers of a departed node hear nothing, so its connections do not close cleanly. */
  stop: async (number: number): Promise<void> => {
    const node = nodeOf(number)
    nodes.delete(number)
    const stopped = node.stop().catch(() => {})
    stopping.set(number, stopped)
  },
  /** Shuts a node down while its peers still hear it. @param isLost whether it does not come back */
  stopGracefully: async (number: number, isLost: boolean): Promise<void> => {
    const node = nodeOf(number)
    nodes.delete(number)
    if (isLost) await Promise.race([node.handOver?.(), setTimeout(HANDOVER_MS)])
    await node.stop()
    await setTimeout(LAST_PACKETS_MS)
  },
  /** Runs a request at a node. Returns undefined if the node left in the meantime. */
  ask: async (number: number, request: Request, timeoutMs: number): Promise<Outcome | undefined> => {
    const node = nodes.get(number)
    try {
      return await node?.ask(request, timeoutMs)
    } catch (error) {
      if (nodes.get(number) !== node) return undefined
      throw error
    }
  },
  accountOf: async (number: number): Promise<NodeStats> => {
    const { served, instructions, contacts } = nodeOf(number)
    return { served, instructions, contacts: contacts() }
  },
  /** The delays of the packets since the last call. */
  takeDelays: async (): Promise<Delays> => {
    const taken = delays
    delays = NO_DELAYS
    return taken
  },
  /** Bytes sent and received by each node, over the connections that this process dialled. */
  traffic: async (): Promise<ReadonlyMap<string, Traffic>> => traffic
}

/** Loads only the implementation that the experiment needs. */
async function startNode(key: PrivateKey, data: string, contacts: readonly string[], isHidden: boolean) {
  return settings.depth === 'nodes'
    ? (await import('./halley.ts')).startHalley(key, settings, data, contacts, isHidden, transport)
    : (await import('./kad-dht.ts')).startKadDht(key, settings.overlay, contacts, isHidden, transport)
}

function nodeOf(number: number): RealNode {
  const node = nodes.get(number)
  if (node === undefined) throw new Error(`there is no node ${number}`)
  return node
}

function delayMs(from: string, to: string): number {
  const [a, b] = [known.get(from), known.get(to)]
  if (!isLatencyOn || a === undefined || b === undefined) return 0
  const roundTrip = latency.roundTrip(a.number, b.number)
  const usual = (roundTrip / 2) * (1 + settings.latency.jitter * (2 * jitter.next() - 1))
  return usual + retransmitDelay(settings.loss, roundTrip, jitter)
}

function trafficOf(id: string) {
  const found = traffic.get(id) ?? { sent: 0, received: 0 }
  traffic.set(id, found)
  return found
}

process.on('message', async ({ id, name, args }: Call) => {
  try {
    const result = await (functions[name] as (...args: readonly unknown[]) => unknown)(...args)
    process.send?.({ id, result } satisfies Answer)
  } catch (error) {
    process.send?.({ id, error: (error as Error).stack ?? String(error) } satisfies Answer)
  }
})
// Ctrl-C reaches all processes of a terminal. Ignore it, because the runner decides when this process exits.
process.on('SIGINT', () => {})
process.on('disconnect', () => process.exit(0))
