// Five nodes of one network, each of which may run another version. A node keeps its folder, ports
// and flags. All connections pass through proxies, which can cut them.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { Processes, Started } from '../../faults/force/processes.ts'
import type { Proxies } from '../../faults/force/proxies.ts'
import { freePorts } from '../../support/program.ts'
import { eventually, LIMIT_MS, until } from '../../support/wait.ts'

const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5']

const HOST = '127.0.0.1'

const POLL_MS = 500

/** The names of the nodes on each side of a partition. */
export type Sides = readonly [readonly string[], readonly string[]]

interface Place {
  readonly port: number
  readonly proxyPort: number
  readonly http: string
  up?: Started | undefined
  /** The end of what it wrote to stderr. */
  said: string
}

/** The parts of answers that tests look at. */
interface Body {
  readonly value?: unknown
  readonly error?: { readonly code: string }
  readonly state?: string
  readonly result?: unknown
  readonly counters?: { readonly malformedMessages: number }
  readonly instances?: number
  readonly outdated?: number
  readonly peers?: number
  readonly problems?: readonly { readonly kind: string; readonly nodes: readonly string[] }[]
  readonly beforeStop?: readonly string[]
}

export class Network {
  readonly names = NAMES
  /** Things that no node should do: exit with a failure, or log a fault. */
  readonly faults: string[] = []
  readonly #processes: Processes
  readonly #proxies: Proxies
  readonly placement: string
  readonly #places = new Map<string, Place>()
  #turn = 0

  private constructor(processes: Processes, proxies: Proxies, placement: string) {
    this.#proxies = proxies
    this.#processes = processes
    this.placement = placement
  }

  static async start(
    processes: Processes,
    proxies: Proxies,
    placement: string,
    launcher: string
  ): Promise<Network> {
    const network = new Network(processes, proxies, placement)
    // The proxies admit only processes that they know, and this one has visiting nodes.
    await proxies.lead('visitors', { pid: process.pid, host: HOST, port: 0 })
    // Outgoing sockets never get these ports, so they stay free while a node is down.
    let port = await freePorts(2 * NAMES.length)
    for (const name of NAMES) {
      const proxyPort = await proxies.open(name)
      network.#places.set(name, { port: port++, proxyPort, http: `${HOST}:${port++}`, said: '' })
    }
    for (const name of NAMES) await network.#start(name, launcher)
    await network.#healthy(NAMES)
    return network
  }

  /** Where clients reach the nodes, whether they are up or not. */
  get urls(): string[] {
    return NAMES.map((name) => this.urlOf(name))
  }

  urlOf(name: string): string {
    return `http://${this.#place(name).http}`
  }

  /** Where visiting nodes reach the nodes that are up. */
  get addresses(): string[] {
    return [...this.#places.values()].flatMap(({ up }) => up?.addresses ?? [])
  }

  /** Waits until the cluster can spare a node, as `halley health --before-stop` does there. */
  mayStop(at: number): Promise<void> {
    return this.poll(at, 'health', ({ beforeStop }) => beforeStop?.length === 0)
  }

  /**
   * Waits for an answer that satisfies a condition. It asks seldom, because each question may be
   * costly.
   */
  async poll(at: number, path: string, isDone: (answer: Body) => boolean): Promise<void> {
    let answer: Body
    const attempt = async () => {
      answer = await this.succeed(at, 'GET', path)
      return isDone(answer) || setTimeout(POLL_MS, false)
    }
    await until(
      attempt,
      () => `another answer to ${path} than ${JSON.stringify(answer)}`,
      3 * LIMIT_MS
    )
  }

  /** Restarts a node with another version. @param how whether it is stopped cleanly or killed */
  async replace(name: string, launcher: string, how: 'stop' | 'kill'): Promise<void> {
    await this.#stop(name, how)
    await this.#start(name, launcher)
    await this.#healthy([name])
  }

  /** Stops all nodes, and then starts them with another version. */
  async replaceAll(launcher: string): Promise<void> {
    await Promise.all(NAMES.map((name) => this.#stop(name, 'stop')))
    for (const name of NAMES) await this.#start(name, launcher)
    await this.#healthy(NAMES)
  }

  /** Keeps two sides apart while `work` runs. Returns when they have met again. */
  async split(sides: Sides, work: () => Promise<unknown>): Promise<void> {
    await this.#proxies.between(...sides, { cut: true })
    await this.#proxies.break(...sides)
    await work()
    // This shows that no connection has bypassed the proxies.
    for (const side of sides) await this.#missing(side, NAMES.length - side.length)
    await this.#proxies.between(...sides, { cut: false })
    await this.#missing(NAMES, 0)
  }

  /** Waits until each of the nodes reports that this many others are down. */
  async #missing(names: readonly string[], count: number): Promise<void> {
    for (const name of names)
      await this.poll(NAMES.indexOf(name), 'status', ({ problems = [] }) => {
        const down = problems.find(({ kind }) => kind === 'node-down')
        return (down?.nodes.length ?? 0) === count
      })
  }

  async #stop(name: string, how: 'stop' | 'kill'): Promise<void> {
    const { up } = this.#place(name)
    assert.ok(up !== undefined, `${name} is not up`)
    if (how === 'kill') await this.#processes.kill(up)
    else {
      const code = await this.#processes.stop(up)
      if (code !== 0) this.faults.push(`${name} ended with ${code}: ${this.#place(name).said}`)
    }
    this.#place(name).up = undefined
  }

  expect(what: string, found: unknown, expected: unknown): void {
    if (!isDeepStrictEqual(found, expected))
      this.faults.push(`${what} is ${JSON.stringify(found)}, not ${JSON.stringify(expected)}`)
  }

  async expectAllUnderstood(): Promise<void> {
    for (const name of NAMES)
      this.expect(`the number of messages that ${name} could not read`, await this.#unread(name), 0)
  }

  /** How many messages of its peers a node could not read. */
  async #unread(name: string): Promise<number | undefined> {
    return (await this.ask(NAMES.indexOf(name), 'GET', 'status')).counters?.malformedMessages
  }

  /**
   * Retries a request under one id until it succeeds.
   * @param at the position of a node; with `any`, each attempt goes to the next one
   */
  succeed(at: number | 'any', method: string, path: string, body?: object | string): Promise<Body> {
    const id = crypto.randomUUID()
    return eventually(async () => {
      const answer = await this.ask(
        at === 'any' ? this.#turn++ % NAMES.length : at,
        method,
        path,
        body,
        id
      )
      // The status of a cancelled run has that run's error.
      if (answer.error === undefined || answer.state === 'cancelled') return answer
      throw new Error(`${method} ${path}: ${JSON.stringify(answer.error)}`)
    })
  }

  /** @param body text is code */
  async ask(
    at: number,
    method: string,
    path: string,
    body?: object | string,
    id = ''
  ): Promise<Body> {
    const isCode = typeof body === 'string'
    const headers = {
      'content-type': isCode ? 'text/javascript' : 'application/json',
      'idempotency-key': id
    }
    const sent = body === undefined ? {} : { headers, body: isCode ? body : JSON.stringify(body) }
    return (await (await fetch(`${this.urls[at]}/v1/${path}`, { method, ...sent })).json()) as Body
  }

  async #start(name: string, launcher: string): Promise<void> {
    const place = this.#place(name)
    place.said = ''
    const starting = this.#processes.start(
      `${this.placement}-${name}`,
      this.addresses,
      ['--placement', this.placement, '--announce', `/ip4/${HOST}/tcp/${place.proxyPort}`],
      {
        listen: `/ip4/${HOST}/tcp/${place.port}`,
        http: place.http,
        launcher,
        onError: (text) => this.#said(name, text),
        onSpawn: (pid) => this.#proxies.lead(name, { pid, host: HOST, port: place.port })
      }
    )
    place.up = await starting.catch((error: unknown) => {
      throw new Error(`${name} did not start; its last words: ${place.said}`, { cause: error })
    })
  }

  async #healthy(names: readonly string[]): Promise<void> {
    for (const name of names)
      await this.poll(NAMES.indexOf(name), 'status', ({ peers = 0 }) => peers >= NAMES.length - 1)
  }

  #said(name: string, text: string): void {
    const place = this.#place(name)
    place.said = `${place.said}${text}`.slice(-2_000)
    for (const line of text.split('\n'))
      if (/^\s+at .*:\d+:\d+|"event":"fault"|unhandled|uncaught|fatal|abort/i.test(line))
        this.faults.push(`${name} says: ${line}`)
  }

  #place(name: string): Place {
    const place = this.#places.get(name)
    assert.ok(place !== undefined, `no node is called ${name}`)
    return place
  }
}
