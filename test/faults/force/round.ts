// One round: clients work while faults happen one at a time. Then all faults end, every key is read
// through every node, and the checkers look at what the clients saw.
import { setTimeout } from 'node:timers/promises'
import { createPrng, type Prng } from '@halley/basics'
import { restoreEach } from './backups.ts'
import { check, checkRestored, type Violation } from './check.ts'
import { Journal, work } from './clients.ts'
import type { Cluster } from './cluster.ts'
import type { Fault } from './faults.ts'
import { type Call, type History, shownTo } from './history.ts'

export interface RoundSettings {
  readonly seed: string
  /** In the order in which they happen. */
  readonly faults: readonly Fault[]
  /** After this time, no further fault begins. */
  readonly forMs: number
  /** The number of keys of each use (history.ts). */
  readonly keys: number
  readonly clients: number
  /**
   * The average pause between two requests of a client. It keeps the load moderate, because speed
   * is not tested.
   */
  readonly thinkMs: number
  readonly say: (line: string) => void
}

/** A fault that has happened. */
export interface Episode {
  readonly fault: string
  readonly what: string
  /** The nodes that did not have to answer during the fault. */
  readonly out: readonly string[]
  /** When the fault began, by `performance.now()`. */
  readonly from: number
  /** When the fault was ended. Nodes may need more time to start and to recover. */
  readonly endedAt: number
  /** When `heal` had finished. */
  readonly to: number
}

export interface Round {
  readonly history: History
  readonly episodes: readonly Episode[]
  readonly violations: readonly Violation[]
}

/** The time before the first fault. */
const CALM_MS = 2_000
/** The pause between two faults. */
const PAUSE_MS = 700

/** How long the nodes may take to agree after the last fault. */
const AGREEMENT_MS = 120_000

/**
 * The longest time for an answer. A node gives up a request after 8 s, and the machine may be busy.
 */
const ANSWER_MS = 20_000

export async function playRound(cluster: Cluster, settings: RoundSettings): Promise<Round> {
  const { seed, say } = settings
  const prng = createPrng(seed)
  const keys = keysOf(seed, settings.keys)
  const journal = new Journal((name) => cluster.http(name))
  const from = performance.now()
  let over = false
  const working = Array.from({ length: settings.clients }, (_, at) =>
    work(`c${at}`, {
      journal,
      names: cluster.names,
      keys,
      prng: prng.fork(`client ${at}`),
      thinkMs: settings.thinkMs,
      until: () => over
    })
  )
  const episodes: Episode[] = []
  try {
    await setTimeout(CALM_MS)
    for (const fault of settings.faults) {
      if (performance.now() - from > settings.forMs) break
      const episode = await strike(fault, cluster, prng)
      episodes.push(episode)
      say(
        `  ${seconds(episode.from - from)} to ${seconds(episode.to - from)} s  ${fault.name}: ${episode.what}`
      )
      await setTimeout(PAUSE_MS)
    }
  } finally {
    over = true
  }
  await Promise.all(working)
  await cluster.acquainted()
  const lastLook = await look(cluster, keys)
  await cluster.checkProxies()
  const first = episodes[0]?.from ?? performance.now()
  const history: History = {
    calls: journal.calls,
    lastLook,
    calm: isCalm(journal.calls, first) ? [[from, first]] : [],
    damaged: episodes.some(({ fault }) => fault === 'damage' || fault === 'older-copy')
  }
  const restored = await restoreEach(cluster, say, async (http, backup) => {
    const reads = new Journal(() => http)
    for (const key of keys)
      await reads.ask({ client: 'last look', node: 'restored', op: 'get', key })
    return checkRestored(journal.calls, backup, reads.calls)
  })
  return {
    history,
    episodes,
    violations: [...check(history), ...restored, ...late(history, episodes), ...faultsOf(cluster)]
  }
}

/** Reads all keys of an earlier round again, and checks that nothing has been lost since. */
export async function checkAgain(
  cluster: Cluster,
  { history }: Round
): Promise<readonly Violation[]> {
  const keys = [...new Set(history.lastLook.map(({ key }) => key))]
  return check({ ...history, lastLook: await look(cluster, keys) })
}

/** Injects the fault, lets it last for a random time within its bounds, and heals it. */
export async function strike(fault: Fault, cluster: Cluster, prng: Prng): Promise<Episode> {
  const from = performance.now()
  const { what, out, heal } = await fault.strike(cluster, prng)
  await setTimeout(fault.min + prng.below(fault.max - fault.min))
  const endedAt = performance.now()
  const how = await heal()
  return {
    fault: fault.name,
    what: typeof how === 'string' ? `${what}: ${how}` : what,
    out,
    from,
    endedAt,
    to: performance.now()
  }
}

function keysOf(seed: string, count: number): string[] {
  return ['set', 'register', 'deleted'].flatMap((use) =>
    Array.from({ length: count }, (_, at) => `${use}-${seed}-${at}`)
  )
}

/**
 * Reads every key through every node until all answers agree, or the time is up. Returns the last
 * answers for each key.
 */
async function look(cluster: Cluster, keys: readonly string[]): Promise<Call[]> {
  const deadline = performance.now() + AGREEMENT_MS
  const calls: Call[] = []
  let left: readonly string[] = keys
  for (let id = -1; left.length > 0;) {
    const open: string[] = []
    for (const key of left) {
      const journal = new Journal((name) => cluster.http(name))
      await Promise.all(
        cluster.names.map((node) => journal.ask({ client: 'last look', node, op: 'get', key }))
      )
      const looks = journal.calls.map((call) => ({ ...call, id: id-- }))
      if (performance.now() < deadline && !alike(looks)) open.push(key)
      else calls.push(...looks)
    }
    left = open
    if (left.length > 0) await setTimeout(500)
  }
  return calls
}

function alike(looks: readonly Call[]): boolean {
  const seen = looks.map((call) =>
    call.answer?.ok === true
      ? shownTo(call)
          .map(({ version }) => version)
          .sort()
          .join(' ')
      : 'failed'
  )
  return new Set(seen).size === 1 && seen[0] !== 'failed'
}

/**
 * Whether all requests before the first fault were fast. If not, fallbacks may have stood in for
 * slow homes, and reads may miss writes.
 */
function isCalm(calls: readonly Call[], until: number): boolean {
  return calls.every((call) => call.startedAt >= until || call.endedAt - call.startedAt < 500)
}

/** Requests that took too long, although no fault affected their node. */
function late({ calls }: History, episodes: readonly Episode[]): Violation[] {
  return calls
    .filter((call) => call.endedAt - call.startedAt > ANSWER_MS)
    .filter(({ node, startedAt, endedAt }) =>
      episodes.every((one) => !one.out.includes(node) || one.to < startedAt || one.from > endedAt)
    )
    .map(({ id, node, key, startedAt, endedAt }) => {
      const message = `call ${id} waited ${seconds(endedAt - startedAt)} s for ${node}, which no fault affected`
      return { check: 'late', key, message }
    })
}

/** Takes the failures that the cluster has recorded (`Cluster.faults`), as violations. */
export function faultsOf(cluster: Cluster): Violation[] {
  return cluster.faults.splice(0).map((message) => ({ check: 'unbroken', key: '', message }))
}

export function seconds(ms: number): string {
  return (ms / 1_000).toFixed(1)
}
