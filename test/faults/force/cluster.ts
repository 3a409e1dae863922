// A cluster of real nodes, each behind a proxy. Nodes only announce the address of their proxy, so
// that all their connections pass through it.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import { freePort, LAUNCHER } from '../../support/program.ts'
import type { Backup } from './backups.ts'
import { acquainted, Processes, type Started } from './processes.ts'
import { Proxies } from './proxies.ts'

/**
 * The address on which the nodes listen. Outgoing sockets use 127.0.0.1 instead, so none takes the
 * port of a node that is down.
 */
const HOST = '127.0.0.2'

const WRONG_CLOCK = new URL('./wrong-clock.ts', import.meta.url)
const SLOW_DISK = new URL('./slow-disk.ts', import.meta.url)

/** How long a node may take to answer on a busy machine. */
const ANSWER_MS = 30_000

/** How long the nodes may take to have all copies again after a fault. */
const HEALTHY_MS = 600_000

/** A node, whether it runs or not. */
interface Member {
  readonly port: number
  readonly proxyPort: number
  /** Its process, while it runs. */
  up?: Started
  paused: boolean
  /** The last part of its stderr. */
  said: string
}

export interface ClusterSettings {
  readonly names: readonly string[]
  readonly placement: 'xor' | 'ring'
  readonly seed: string
  /** Further flags of all nodes. */
  readonly flags?: readonly string[]
  /** Whether `setClock` works. Nodes then take longer to start. */
  readonly hasClocks?: boolean
  /** Whether `setDiskDelay` works. Nodes then take longer to start, too. */
  readonly hasSlowDisks?: boolean
  /** The program. Default: that of this checkout. */
  readonly launcher?: string | undefined
}

export class Cluster {
  readonly names: readonly string[]
  readonly proxies: Proxies
  readonly processes: Processes
  /**
   * The failures found so far, such as a node that exited by itself, wrote an error to stderr, or
   * stayed unhealthy. These are not the injected faults of faults.ts. Each fails the run.
   */
  readonly faults: string[] = []
  /** The backups that have not been restored yet. */
  readonly backups: Backup[] = []
  readonly #placement: string
  readonly #flags: readonly string[]
  readonly #launcher: string
  /** The modules that each node loads first. */
  readonly #preloads: URL[] = []
  readonly #members = new Map<string, Member>()
  readonly #addresses = new Map<string, readonly string[]>()

  private constructor(
    {
      names,
      placement,
      seed,
      flags = [],
      hasClocks = false,
      hasSlowDisks = false,
      launcher = LAUNCHER
    }: ClusterSettings,
    processes: Processes
  ) {
    this.names = names
    this.#placement = placement
    this.#flags = flags
    this.#launcher = launcher
    if (hasClocks) this.#preloads.push(WRONG_CLOCK)
    if (hasSlowDisks) this.#preloads.push(SLOW_DISK)
    this.processes = processes
    this.proxies = new Proxies(seed)
  }

  /** Starts all nodes, and waits until they are connected. */
  static async start(settings: ClusterSettings): Promise<Cluster> {
    const cluster = new Cluster(settings, await Processes.create())
    try {
      for (const name of settings.names) {
        const [port, proxyPort] = await Promise.all([freePort(HOST), cluster.proxies.open(name)])
        cluster.#members.set(name, { port, proxyPort, paused: false, said: '' })
      }
      const [first, ...others] = settings.names as [string, ...string[]]
      await cluster.up(first)
      await cluster.up(...others)
      await cluster.acquainted()
      return cluster
    } catch (error) {
      await cluster.close()
      throw error
    }
  }

  /** The URL of the node's HTTP API, or undefined while it is down. */
  http(name: string): string | undefined {
    return this.#member(name).up?.http
  }

  pid(name: string): number | undefined {
    return this.#member(name).up?.process.pid
  }

  isUp(name: string): boolean {
    return this.#member(name).up !== undefined
  }

  /** Starts those of the nodes that are down, at the same time. */
  async up(...names: readonly string[]): Promise<void> {
    await Promise.all(names.filter((name) => !this.isUp(name)).map((name) => this.#up(name)))
  }

  /**
   * Starts a node whose data file is damaged. If the whole file is unreadable, the node has to
   * refuse, and to tell the operator about --refill. Then it is started with this flag.
   * @returns whether the node needed --refill
   */
  async upDamaged(name: string): Promise<boolean> {
    try {
      await this.#up(name)
      return false
    } catch (error) {
      const { said } = this.#member(name)
      if (!/"code":"(DAMAGED|TRUNCATED|NOT_A_DATABASE)".*--refill/.test(said)) throw error
      await this.#up(name, '--refill')
      return true
    }
  }

  /** Sends SIGKILL to all these nodes at once. */
  async kill(...names: readonly string[]): Promise<void> {
    const nodes = names.flatMap((name) => this.#member(name).up ?? [])
    for (const name of names) {
      delete this.#member(name).up
      this.#member(name).paused = false
    }
    await this.processes.kill(...nodes)
  }

  /** Stops a node with SIGTERM. From now on clients use other nodes, as behind a load balancer. */
  async stop(name: string): Promise<void> {
    const member = this.#member(name)
    const { up } = member
    if (up === undefined) return
    delete member.up
    const code = await this.processes.stop(up)
    if (code !== 0)
      this.faults.push(
        `${name} was stopped, and ended with ${code}; its last words: ${member.said}`
      )
  }

  /**
   * Kills a node and removes its data folder with its identity. The next node of this name is a new
   * one. Returns the id of the old one.
   */
  async lose(name: string): Promise<string> {
    const id = this.#member(name).up?.id
    assert.ok(id !== undefined, `${name} is down`)
    await this.kill(name)
    await rm(this.processes.folderOf(name), { recursive: true })
    this.#addresses.delete(name)
    return id
  }

  /**
   * Removes a lost member from the ring, as an operator does. In the overlay, nothing needs doing.
   */
  async forget(id: string): Promise<void> {
    if (this.#placement !== 'ring') return
    const http = this.names.map((name) => this.http(name)).find((http) => http !== undefined)
    const { code, err } = await this.processes.run('leave', id, '--node', http as string)
    assert.equal(code, 0, `halley leave ${id}: ${err}`)
  }

  /** Runs a command of halley. Returns whether it has succeeded; a failure is added to `faults`. */
  async command(...words: readonly string[]): Promise<boolean> {
    const { code, err } = await this.processes.run(...words)
    if (code !== 0) this.faults.push(`halley ${words.join(' ')} ended with ${code}: ${err}`)
    return code === 0
  }

  pause(name: string): void {
    this.#member(name).up?.process.kill('SIGSTOP')
    this.#member(name).paused = true
  }

  resume(name: string): void {
    this.#member(name).up?.process.kill('SIGCONT')
    this.#member(name).paused = false
  }

  /** Sets the wall clock of a node that is up, until it is restarted. */
  setClock(name: string, aheadMs: number): void {
    assert.ok(this.#preloads.includes(WRONG_CLOCK), 'the cluster was started without clocks')
    writeFileSync(this.#clockFile(name), String(aheadMs))
    this.#member(name).up?.process.kill('SIGUSR2')
  }

  /**
   * Sets how long each write takes at a node that is up, until it is restarted. That includes the
   * writes in flight.
   */
  setDiskDelay(name: string, ms: number): void {
    assert.ok(this.#preloads.includes(SLOW_DISK), 'the cluster was started without slow disks')
    writeFileSync(this.#diskFile(name), String(ms))
    this.#member(name).up?.process.kill('SIGURG')
  }

  #diskFile(name: string): string {
    return `${this.processes.folderOf(name)}.disk`
  }

  #clockFile(name: string): string {
    return `${this.processes.folderOf(name)}.clock`
  }

  /** Starts the nodes that are down, and waits until all nodes are connected. */
  async acquainted(): Promise<void> {
    await this.up(...this.names)
    await acquainted(this.names.flatMap((name) => this.#member(name).up ?? []))
  }

  /**
   * Waits until each node reports that another node may safely be stopped, which is the check of
   * `halley health --before-stop`. A timeout is added to `faults`. Nodes that have exited by
   * themselves are started again.
   */
  async healthy(): Promise<void> {
    const deadline = performance.now() + HEALTHY_MS
    for (let left = this.names; ; await setTimeout(500)) {
      await this.up(...this.names)
      const reasons = await Promise.all(left.map((name) => this.#whyNoStop(name)))
      left = left.filter((_, at) => reasons[at]?.length !== 0)
      if (left.length === 0) return
      if (performance.now() < deadline) continue
      this.faults.push(
        `after ${HEALTHY_MS / 1_000} s no other node may be stopped: ${reasons.flat().join('; ')}`
      )
      return
    }
  }

  async #whyNoStop(name: string): Promise<string[]> {
    try {
      const answer = await fetch(`${this.http(name)}/v1/health`, {
        signal: AbortSignal.timeout(ANSWER_MS)
      })
      const { beforeStop } = (await answer.json()) as { beforeStop?: string[] }
      return (beforeStop ?? [`status ${answer.status}`]).map((reason) => `${name}: ${reason}`)
    } catch (error) {
      return [`${name}: ${error}`]
    }
  }

  /**
   * Checks that no node knows the real address of another one, because it could then bypass the
   * proxies.
   */
  async checkProxies(): Promise<void> {
    for (const name of this.names) {
      const answer = await fetch(`${this.http(name)}/v1/peers`, {
        signal: AbortSignal.timeout(ANSWER_MS)
      })
      if ((await answer.text()).includes(`/${HOST}/`))
        this.faults.push(`${name} knows an address that bypasses the proxies`)
    }
  }

  async close(): Promise<void> {
    for (const member of this.#members.values()) delete member.up
    await this.processes.close()
    await this.proxies.close()
  }

  async #up(name: string, ...more: readonly string[]): Promise<void> {
    const member = this.#member(name)
    member.said = ''
    const others = [...this.#addresses]
      .filter(([other]) => other !== name)
      .flatMap(([, addresses]) => addresses)
    const flags = [
      ...['--placement', this.#placement],
      ...['--announce', `/ip4/127.0.0.1/tcp/${member.proxyPort}`],
      ...this.#flags,
      ...more
    ]
    const imports = this.#preloads.map((url) => `--import=${url}`).join(' ')
    const files = [`CLOCK_FILE=${this.#clockFile(name)}`, `DISK_FILE=${this.#diskFile(name)}`]
    const starting = this.processes.start(name, others, flags, {
      within: imports === '' ? [] : ['env', `NODE_OPTIONS=${imports}`, ...files],
      launcher: this.#launcher,
      listen: `/ip4/${HOST}/tcp/${member.port}`,
      onError: (text) => this.#said(name, text),
      onSpawn: (pid) => this.proxies.lead(name, { pid, host: HOST, port: member.port })
    })
    const up = await starting.catch((error: unknown) => {
      throw new Error(`${name} did not start; its last words: ${member.said}`, { cause: error })
    })
    up.process.once('exit', (code, signal) => {
      if (member.up !== up) return
      delete member.up
      this.faults.push(`${name} ended by itself: ${code ?? signal}; its last words: ${member.said}`)
    })
    member.up = up
    this.#addresses.set(name, up.addresses)
  }

  #said(name: string, text: string): void {
    const member = this.#member(name)
    member.said = `${member.said}${text}`.slice(-2_000)
    // Messages of the storage engine about failed commits are expected. Clients see the outcome of
    // those writes.
    for (const line of text.split('\n'))
      if (/^\s+at .*:\d+:\d+|"event":"fault"|unhandled|uncaught|fatal|abort/i.test(line))
        this.faults.push(`${name} says: ${line}`)
  }

  #member(name: string): Member {
    const member = this.#members.get(name)
    assert.ok(member !== undefined, `no node is called ${name}`)
    return member
  }
}
