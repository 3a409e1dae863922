// A storm: a simulated cluster of slow nodes serves a steady load, a trigger disturbs it for a
// while, and the load continues. Requests arrive whether or not earlier ones were answered. The
// result depends only on the settings.
import { setImmediate } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { createPrng, type Millis, type Prng } from '@halley/basics'
import { type ClientResponse, encodeValue, type Key } from '@halley/model'
import { NODE_DEFAULTS, Node } from '@halley/node/cores'
import { Cpu, emptyWorld, type TraceEvent, type World } from '@halley/simulator'
import { beginHealthChecks } from './health-checks.ts'
import { type Outcome, PATIENCE_MS, Server } from './server.ts'

export const STORM_DEFAULTS = {
  nodes: 20,
  placement: 'xor' as 'xor' | 'ring',
  /** Requests a second for each node. */
  rate: 5,
  /** The trigger pauses this many nodes, which no client uses. */
  paused: 0,
  /** The trigger multiplies the rate by this. */
  surge: 1,
  /** The keys at the beginning, for each node. */
  keys: 5,
  calmSeconds: 3,
  triggerSeconds: 10,
  afterSeconds: 12,
  seed: 'storm'
}

export type StormSettings = typeof STORM_DEFAULTS

export interface StormResult {
  /** The used percentage of the CPUs before the trigger. */
  readonly calmCpu: number
  /** The percentage of the requests that succeeded within GOOD_MS, by when they were sent. */
  readonly good: { readonly calm: number; readonly trigger: number; readonly after: number }
  readonly goodBySecond: readonly number[]
  /**
   * From the trigger's end to the end of the last second below RECOVERED_PERCENT. It equals
   * `afterSeconds` if the cluster did not recover.
   */
  readonly recoverySeconds: number
  readonly outcomes: Readonly<Record<Outcome, number>>
  /** The messages between nodes under load, by type. */
  readonly messages: Readonly<Record<string, number>>
  readonly acknowledged: number
  /** The acknowledged writes that a get did not return in the end. */
  readonly lost: readonly Key[]
}

/** Slow nodes keep a run cheap, because few requests saturate them. */
const COSTS = { inputMs: 0.5, messageMs: 6 }
const FREE = { inputMs: 0, messageMs: 0 }

const GOOD_MS = 1_000
const RECOVERED_PERCENT = 90
const WRITE_SHARE = 0.2

/** The health checks use promises, which settle only between two slices of virtual time. */
const SLICE_MS = 10

/** The requests that were sent in one second. */
interface Second {
  sent: number
  good: number
}

export class Storm {
  readonly #settings: StormSettings
  readonly #prng: Prng
  readonly #world: World
  readonly #names: readonly string[]
  readonly #servers: Server[] = []
  /** The keys of the acknowledged writes. Each is written once, with itself as the value. */
  readonly #written: Key[] = []
  readonly #outcomes: Record<Outcome, number> = {}
  #messages: Record<string, number> = {}
  #writes = 0

  constructor(changes: Partial<StormSettings>) {
    this.#settings = { ...STORM_DEFAULTS, ...changes }
    const { nodes, seed, placement } = this.#settings
    this.#prng = createPrng(seed)
    this.#names = Array.from({ length: nodes }, (_, at) => `n${at}`)
    this.#world = emptyWorld({
      seed,
      reach: 'all',
      areAlike: true,
      node: { ...NODE_DEFAULTS, probationMs: 0, placement },
      links: { latency: { leastMs: 0.5, spreadMs: 1, slowChance: 0, slowMs: 0 } },
      overlay: { refreshMs: 60_000 },
      build: (init) => new Node(init),
      listen: (event) => this.#note(event)
    })
  }

  async run(): Promise<StormResult> {
    const { nodes, rate, paused, surge, calmSeconds, triggerSeconds, afterSeconds } = this.#settings
    await this.#populate()
    this.#messages = {}
    for (const { cpu } of this.#servers) cpu.costs = COSTS
    const calm = await this.#offer(rate, calmSeconds)
    const usedMs = this.#servers.reduce((sum, { cpu }) => sum + cpu.usedMs, 0)
    for (const { host } of this.#servers.slice(nodes - paused)) host.stall(triggerSeconds * 1_000)
    const trigger = await this.#offer(surge * rate, triggerSeconds)
    const after = await this.#offer(rate, afterSeconds)
    await this.#pass(PATIENCE_MS)
    const messages = { ...this.#messages }
    const lost = await this.#readBack()
    return {
      calmCpu: Math.round((100 * usedMs) / (nodes * calmSeconds * 1_000)),
      good: { calm: percentGood(calm), trigger: percentGood(trigger), after: percentGood(after) },
      goodBySecond: [...calm, ...trigger, ...after].map((second) =>
        Math.round(percentGood([second]))
      ),
      recoverySeconds:
        after.findLastIndex((second) => percentGood([second]) < RECOVERED_PERCENT) + 1,
      outcomes: this.#outcomes,
      messages,
      acknowledged: this.#written.length,
      lost
    }
  }

  #note(event: TraceEvent): void {
    if (event.type === 'sent') increment(this.#messages, event.message.type)
    else if (event.type === 'threw') throw new Error(`${event.node}: ${event.error}`)
    else if (event.type === 'broken') throw new Error(`${event.node}: ${event.message}`)
  }

  /** Starts the nodes and writes the first keys, at no cost. */
  async #populate(): Promise<void> {
    const world = this.#world
    for (const [at, name] of this.#names.entries())
      world.add(name, this.#names.slice(0, at), { offsetMs: 0, drift: 0 })
    await this.#pass(3_000)
    for (const host of world.hosts.values()) {
      const server = new Server(world, host, new Cpu(world.agenda, FREE))
      beginHealthChecks(world, server, this.#prng.fork(host.id))
      this.#servers.push(server)
    }
    for (let round = 0; round < this.#settings.keys; round++) {
      for (const server of this.#servers) this.#write(server)
      await this.#pass(50)
    }
    await this.#pass(3_000)
  }

  /** Sends `rate` requests a second for each node, for `length` seconds. */
  async #offer(rate: number, length: number): Promise<Second[]> {
    const sent = Math.round(rate * this.#settings.nodes)
    const seconds = Array.from({ length }, () => ({ sent, good: 0 }))
    for (const second of seconds) {
      for (let at = 0; at < sent; at++)
        this.#world.agenda.after(1_000 * this.#prng.next(), () => this.#request(second))
      await this.#pass(1_000)
    }
    return seconds
  }

  #request(second: Second): void {
    const { nodes, paused } = this.#settings
    const { agenda } = this.#world
    const sentAt = agenda.now
    const cancelTimeout = agenda.after(PATIENCE_MS, () => increment(this.#outcomes, 'timeout'))
    const settle = (outcome: Outcome): void => {
      if (agenda.now >= sentAt + PATIENCE_MS) return
      cancelTimeout()
      increment(this.#outcomes, outcome)
      if (outcome === 'ok' && agenda.now <= sentAt + GOOD_MS) second.good++
    }
    const server = this.#servers[this.#prng.below(nodes - paused)]!
    if (this.#prng.chance(WRITE_SHARE)) this.#write(server, settle)
    else server.receive({ op: 'get', key: this.#prng.pick(this.#written) }, settle)
  }

  #write(server: Server, settle?: (outcome: Outcome) => void): void {
    const key = `k${this.#writes++}`
    server.receive({ op: 'put', key, value: encodeValue(key) }, (outcome) => {
      if (outcome === 'ok') this.#written.push(key)
      settle?.(outcome)
    })
  }

  /**
   * Returns the keys that are missing. The CPUs are free again, so that a collapsed cluster can be
   * checked too.
   */
  async #readBack(): Promise<Key[]> {
    for (const { cpu } of this.#servers) cpu.costs = FREE
    await this.#pass(5_000)
    const missing = new Set(this.#written)
    for (const key of this.#written) {
      const answered = (response: ClientResponse): void => {
        const replies = response.ok && response.op === 'get' ? response.replies : []
        if (replies.some(({ value }) => isDeepStrictEqual(value, encodeValue(key))))
          missing.delete(key)
      }
      this.#world.ask(this.#prng.pick(this.#names), 'checker', { op: 'get', key }, { answered })
      this.#world.agenda.pass(0.1)
    }
    await this.#pass(PATIENCE_MS)
    return [...missing]
  }

  async #pass(ms: Millis): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += SLICE_MS) {
      this.#world.agenda.pass(SLICE_MS)
      await setImmediate()
    }
  }
}

function increment(counts: Record<string, number>, name: string): void {
  counts[name] = (counts[name] ?? 0) + 1
}

function percentGood(seconds: readonly Second[]): number {
  const sent = seconds.reduce((sum, second) => sum + second.sent, 0)
  const good = seconds.reduce((sum, second) => sum + second.good, 0)
  return Math.round((1_000 * good) / sent) / 10
}
