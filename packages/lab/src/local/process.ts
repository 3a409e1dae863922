// A process with some of the real nodes of a run (processes.ts). It ends when the runner does.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createPrng } from '@halley/model'
import type { Settings } from '../experiment/settings.ts'
import { createLatency, type Latency, resending } from '../overlay/latency.ts'
import { keepApart } from './distances.ts'
import { identityOf } from './identities.ts'
import type { Outcome, RealNode, Request } from './node.ts'

export interface Call {
  readonly id: number
  readonly name: keyof Functions
  readonly words: readonly unknown[]
}
export type Answer = { readonly id: number } & ({ readonly result: unknown } | { readonly error: string })

/** What a node did, and whom it knows. */
export interface Account {
  /** Undefined: its program does not tell. */
  readonly served: number | undefined
  /** Undefined: it runs no programs. */
  readonly instructions: number | undefined
  readonly contacts: readonly string[]
}

export interface Traffic {
  readonly sent: number
  readonly received: number
}

export type Functions = typeof functions

/** What this process knows of a node that is there. */
interface Known {
  readonly number: number
  readonly life: number
  readonly isOpen: boolean
}

const nodes = new Map<number, RealNode>()
/** By the number of the node. */
const stopping = new Map<number, Promise<void>>()
const known = new Map<string, Known>()
const ports = new Map<number, string>()
const traffic = new Map<string, { sent: number; received: number }>()
let settings: Settings
let folder = ''
let seed = 0
let latency: Latency
let placed = 0
let isApart = false
let jitter = createPrng('jitter')

const functions = {
  /** @param where the folder for databases */
  begin: async (chosen: Settings, drawn: number, where: string): Promise<void> => {
    settings = chosen
    folder = where
    seed = drawn
    const prng = createPrng(`lab ${seed}`)
    latency = createLatency(settings.latency, settings.nodes, prng.fork('latency'))
    jitter = prng.fork('jitter')
    keepApart({
      takes,
      at: (port) => ports.get(port),
      lifeOf: (id) => known.get(id)?.life,
      isOpen: (id) => known.get(id)?.isOpen === true,
      count: (from, to, bytes) => {
        trafficOf(from).sent += bytes
        trafficOf(to).received += bytes
      }
    })
  },
  /** A node is there from now on: all processes are told before it starts. */
  know: async (id: string, number: number, life: number, isOpen: boolean): Promise<void> => {
    for (; placed <= number; placed++) latency.add()
    known.set(id, { number, life, isOpen })
  },
  /** All processes are told where the node listens. */
  locate: async (id: string, port: number): Promise<void> => {
    ports.set(port, id)
  },
  /** The node has gone: all processes are told before it stops. */
  forget: async (id: string): Promise<void> => {
    known.delete(id)
  },
  /** From now on, nodes are as far apart as the experiment says. They join much faster before. */
  keepApart: async (): Promise<void> => {
    isApart = true
  },
  /** Starts a node, which joins through others. Returns its addresses; undefined if none of the others answered. */
  start: async (
    number: number,
    contacts: readonly string[],
    isHidden: boolean
  ): Promise<readonly string[] | undefined> => {
    const { privateKey } = await identityOf(seed, number)
    // Its database may still be open, if it was away for a moment only.
    await stopping.get(number)
    try {
      const node =
        settings.depth === 'nodes'
          ? await (await import('./halley.ts')).startHalley(
              privateKey,
              settings,
              join(folder, String(number)),
              contacts,
              isHidden,
              settings.program === undefined ? undefined : readFileSync(settings.program, 'utf8')
            )
          : await (await import('./kad-dht.ts')).startKadDht(privateKey, settings.overlay, contacts, isHidden)
      nodes.set(number, node)
      return node.addresses
    } catch (error) {
      if (error instanceof AggregateError) return undefined
      throw error
    }
  },
  lookAround: (number: number): Promise<void> => nodeOf(number).lookAround(),
  /** Does not wait for the end of connections whose other side is told nothing. */
  stop: async (number: number): Promise<void> => {
    const node = nodeOf(number)
    nodes.delete(number)
    stopping.set(
      number,
      node.stop().catch(() => {})
    )
  },
  /** Undefined: the node went meanwhile. */
  ask: async (number: number, request: Request, timeoutMs: number): Promise<Outcome | undefined> => {
    const node = nodes.get(number)
    try {
      return await node?.ask(request, timeoutMs)
    } catch (error) {
      if (nodes.get(number) !== node) return undefined
      throw error
    }
  },
  accountOf: async (number: number): Promise<Account> => {
    const { served, instructions, contacts } = nodeOf(number)
    return { served, instructions, contacts: contacts() }
  },
  /** What all nodes sent and received over connections that nodes of this process have dialled. */
  traffic: async (): Promise<ReadonlyMap<string, Traffic>> => traffic
}

function nodeOf(number: number): RealNode {
  const node = nodes.get(number)
  if (node === undefined) throw new Error(`there is no node ${number}`)
  return node
}

function takes(from: string, to: string): number {
  const [a, b] = [known.get(from), known.get(to)]
  if (!isApart || a === undefined || b === undefined) return 0
  const roundTrip = latency.roundTrip(a.number, b.number)
  const usual = (roundTrip / 2) * (1 + settings.latency.jitter * (2 * jitter.next() - 1))
  return usual + resending(settings.loss, roundTrip, jitter)
}

function trafficOf(id: string) {
  const found = traffic.get(id) ?? { sent: 0, received: 0 }
  traffic.set(id, found)
  return found
}

process.on('message', async ({ id, name, words }: Call) => {
  const answer = (outcome: { result: unknown } | { error: string }): void => {
    process.send?.({ id, ...outcome } satisfies Answer)
  }
  try {
    answer({ result: await (functions[name] as (...words: readonly unknown[]) => unknown)(...words) })
  } catch (error) {
    answer({ error: (error as Error).stack ?? String(error) })
  }
})
// Ctrl-C reaches all processes of a terminal. The runner decides when these end.
process.on('SIGINT', () => {})
process.on('disconnect', () => process.exit(0))
