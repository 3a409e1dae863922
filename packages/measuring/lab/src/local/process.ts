// A child process that hosts some of the real nodes of an experiment. The runner calls the
// functions below over IPC (processes.ts). The process exits when the runner disconnects.
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { PrivateKey } from '@libp2p/interface'
import type { Settings } from '../experiment/settings.ts'
import type { LoggedFailure } from '../objects/collector.ts'
import { HANDOVER_MS } from '../script.ts'
import { delayDatagrams } from './datagrams.ts'
import { type Delays, NO_DELAYS } from './delays.ts'
import { Distances, delayedTcp, type Traffic } from './distances.ts'
import { identityOf } from './identities.ts'
import type { Outcome, RealNode, Request } from './node.ts'

export interface Call {
  readonly id: number
  readonly name: keyof Functions
  readonly args: readonly unknown[]
}
export type Answer = { readonly id: number } & (
  | { readonly result: unknown }
  | { readonly error: string }
)

export type Functions = typeof functions

/** How long a node that has stopped gracefully stays reachable, so that its last packets arrive. */
const LAST_PACKETS_MS = 1_000

const nodes = new Map<number, RealNode>()
/** Shutdowns in progress, by node number. */
const stopping = new Map<number, Promise<void>>()
/** The failures of handlers, also at nodes that have left. */
const failures: LoggedFailure[] = []
let settings: Settings
let folder = ''
let seed = 0
let distances: Distances

const functions = {
  /**
   * Sets up the process and its latency emulation.
   * @param drawn the run's seed
   * @param where the folder for databases
   */
  begin: async (chosen: Settings, drawn: number, where: string): Promise<void> => {
    settings = chosen
    folder = where
    seed = drawn
    distances = new Distances(settings, seed)
    delayDatagrams(distances)
  },
  /** Registers a node. Called in all processes before the node starts. */
  know: async (id: string, number: number, incarnation: number, isOpen: boolean): Promise<void> => {
    distances.latency.place(number)
    distances.online.set(id, { number, incarnation, isOpen })
  },
  /** Registers the port on which a node listens. Called in all processes. */
  locate: async (id: string, port: number): Promise<void> => {
    distances.ports.set(port, id)
  },
  /** Unregisters a node. Called in all processes before the node stops. */
  forget: async (id: string): Promise<void> => {
    distances.online.delete(id)
  },
  /** Called when the initial nodes have joined. */
  addLatency: async (): Promise<void> => {
    distances.hasLatency = true
  },
  /**
   * Starts a node, and joins through its contacts. Returns its addresses, or undefined if no
   * contact answered.
   */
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
  /**
   * Stops a node without notice. It does not wait for the shutdown: the node's peers no longer hear
   * it, so its connections do not close cleanly.
   */
  stop: async (number: number): Promise<void> => {
    const node = nodeOf(number)
    nodes.delete(number)
    const stopped = node.stop().catch(() => {})
    stopping.set(number, stopped)
  },
  /**
   * Shuts a node down while its peers still hear it.
   * @param isLost whether it does not come back
   */
  stopGracefully: async (number: number, isLost: boolean): Promise<void> => {
    const node = nodeOf(number)
    nodes.delete(number)
    if (isLost) await Promise.race([node.handOver?.(), setTimeout(HANDOVER_MS)])
    await node.stop()
    await setTimeout(LAST_PACKETS_MS)
  },
  /** Runs a request at a node. Returns undefined if the node left in the meantime. */
  ask: async (
    number: number,
    request: Request,
    timeoutMs: number
  ): Promise<Outcome | undefined> => {
    const node = nodes.get(number)
    try {
      return await node?.ask(request, timeoutMs)
    } catch (error) {
      if (nodes.get(number) !== node) return undefined
      throw error
    }
  },
  /** A node's counters and routing table. */
  accountOf: async (number: number) => {
    const { served, instructions, contacts } = nodeOf(number)
    return { served, instructions, contacts: contacts() }
  },
  /** The delays of the packets since the last call. */
  takeDelays: async (): Promise<Delays> => {
    const { delays } = distances
    distances.delays = NO_DELAYS
    return delays
  },
  failures: async (): Promise<readonly LoggedFailure[]> => failures,
  traffic: async (): Promise<ReadonlyMap<string, Traffic>> => distances.traffic
}

/** Loads only the implementation that the experiment needs. */
async function startNode(
  key: PrivateKey,
  data: string,
  contacts: readonly string[],
  isHidden: boolean
) {
  const transport = delayedTcp(distances)
  return settings.depth === 'nodes'
    ? (await import('./halley.ts')).startHalley(
        key,
        settings,
        data,
        contacts,
        isHidden,
        transport,
        (one) => failures.push(one)
      )
    : (await import('./kad-dht.ts')).startKadDht(
        key,
        settings.overlay,
        contacts,
        isHidden,
        transport
      )
}

function nodeOf(number: number): RealNode {
  const node = nodes.get(number)
  if (node === undefined) throw new Error(`there is no node ${number}`)
  return node
}

process.on('message', async ({ id, name, args }: Call) => {
  try {
    const result = await (functions[name] as (...args: readonly unknown[]) => unknown)(...args)
    process.send?.({ id, result } satisfies Answer)
  } catch (error) {
    process.send?.({ id, error: (error as Error).stack ?? String(error) } satisfies Answer)
  }
})
// Ctrl-C reaches all processes of a terminal. Ignore it, because the runner decides when this
// process exits.
process.on('SIGINT', () => {})
process.on('disconnect', () => process.exit(0))
