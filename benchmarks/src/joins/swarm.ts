// A child process that hosts many nodes of one system, for the suites `joins` and `unseen`. The
// parent calls the functions of `swarm`.
import { setTimeout as pause } from 'node:timers/promises'
import { sum } from '../figures.ts'
import { serveParent } from '../network/child.ts'
import type { StartInMemory, System } from '../systems/system.ts'

const { start } = (await import(`../systems/${process.argv[2]}.ts`)) as { start: StartInMemory }
const nodes: System[] = []
const VALUE = new Uint8Array(128)

const keyOf = (at: number): string => `key-${at}`
const connectionsOf = (node: System): number => node.connections?.() ?? Number.NaN

function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

async function timed(act: () => Promise<unknown>): Promise<{ ms: number; cpuMs: number }> {
  const [begun, before] = [performance.now(), cpuMs()]
  await act()
  return { ms: performance.now() - begun, cpuMs: cpuMs() - before }
}

/** An overloaded network may not answer at all. */
const REQUEST_MS = 10_000
/** `grow` estimates the time of a join from this many recent ones. */
const PACE_JOINS = 10

function succeeds(request: Promise<unknown>): Promise<boolean> {
  const answered = request.then(() => true).catch(() => false)
  return Promise.race([answered, pause(REQUEST_MS, false, { ref: false })])
}

const swarm = {
  /** Starts the first node of a network. Resolves to its addresses. */
  async found() {
    nodes.push(await start({ bootstrap: [] }))
    return nodes[0]!.addresses
  },

  /**
   * Starts nodes one after the other. Gives up when the rest would take longer than `limitMs` at
   * the present pace.
   */
  async grow(bootstrap: readonly string[], size: number, limitMs: number) {
    const times = [performance.now()]
    const cost = await timed(async () => {
      while (nodes.length < size) {
        nodes.push(await start({ bootstrap }))
        times.push(performance.now())
        const paceMs = (times.at(-1)! - (times.at(-1 - PACE_JOINS) ?? times[0]!)) / PACE_JOINS
        if (times.at(-1)! - times[0]! + (size - nodes.length) * paceMs > limitMs) return
      }
    })
    return { ...cost, nodes: nodes.length }
  },

  /** Starts nodes within one second, without waiting for each. */
  burst: (bootstrap: readonly string[], count: number) =>
    timed(() =>
      Promise.all(
        Array.from({ length: count }, async (_, at) => {
          await pause((1_000 * at) / count)
          nodes.push(await start({ bootstrap }))
        })
      )
    ),

  wait: (ms: number) => timed(() => pause(ms)),

  /**
   * Puts or gets the keys with these numbers, each through another node. Resolves to the number of
   * failures.
   */
  async request(op: 'put' | 'get', from: number, count: number) {
    let failures = 0
    for (let at = from; at < from + count; at++) {
      // The offset makes a get go through another node than the put of its key.
      const node = nodes[(op === 'put' ? at : at + 7) % nodes.length]!
      const request = op === 'put' ? node.put(keyOf(at), VALUE) : node.get(keyOf(at))
      if (!(await succeeds(request))) failures++
    }
    return failures
  },

  /** What `request` costs all nodes together. */
  async costOf(
    op: 'put' | 'get',
    from: number,
    count: number
  ): Promise<Record<'cpuMs' | 'dials' | 'failures', number>> {
    const dials = (): number => sum(nodes.map((node) => node.dials?.() ?? Number.NaN))
    const [cpuBefore, dialsBefore] = [cpuMs(), dials()]
    const failures = await swarm.request(op, from, count)
    return { cpuMs: cpuMs() - cpuBefore, dials: dials() - dialsBefore, failures }
  },

  /** A new visitor gets the first keys, and stays. */
  async browse(bootstrap: readonly string[], count: number) {
    const visitor = await start({ bootstrap, isVisitor: true })
    let failures = 0
    for (let at = 0; at < count; at++) if (!(await succeeds(visitor.get(keyOf(at))))) failures++
    return { connections: connectionsOf(visitor), failures }
  },

  /**
   * A new visitor starts and makes one get. Its CPU time is that of the get alone, with the lookup
   * and its connections.
   */
  async visit(bootstrap: readonly string[], key: number) {
    const begun = performance.now()
    const visitor = await start({ bootstrap, isVisitor: true })
    let isFound = false
    const { cpuMs } = await timed(async () => {
      isFound = await succeeds(visitor.get(keyOf(key)))
    })
    const visit = {
      ms: performance.now() - begun,
      cpuMs,
      connections: connectionsOf(visitor),
      isFound
    }
    await visitor.stop()
    return visit
  },

  async memory() {
    globalThis.gc?.()
    const { heapUsed, arrayBuffers, rss } = process.memoryUsage()
    const connections = sum(nodes.map(connectionsOf))
    return { heapBytes: heapUsed + arrayBuffers, residentBytes: rss, connections }
  }
}

export type Swarm = typeof swarm

serveParent(swarm)
