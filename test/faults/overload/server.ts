// For storm.ts: a model of what surrounds the cores in a real process: the load meter
// (dht/clock/src/load.ts), the driver's reports of it, and the gateway's use of the request queue
// (gateway/src/access/overload.ts). Those files need the real event loop. The queue itself is the
// real one.

import type { Millis } from '@halley/basics'
import type { ClientRequest, ClientResponse } from '@halley/model'
import type { Cpu, Host, World } from '@halley/simulator'
import { RequestQueue } from '../../../packages/interfaces/gateway/src/access/request-queue.ts'

// These have the names and values of the constants in the modelled files.
const SAMPLE_MS = 100
const LATEST_WEIGHT = 0.3
const LONGEST_SAMPLE_MS = 1_000
const LOST_MS = 20
const BEHIND_MS = 250

/** A client closes its connection after this time. */
export const PATIENCE_MS = 2_000

/** `ok`, `timeout` if the client gave up, or an error code. */
export type Outcome = string

interface Client {
  readonly request: ClientRequest
  readonly leavesAt: Millis
  readonly settle: (outcome: Outcome) => void
}

export class Server {
  readonly host: Host
  readonly cpu: Cpu
  readonly #world: World
  readonly #queue = new RequestQueue()
  #lagMs = 0
  #lastSampleMs = 0
  #dueAt = 0
  #toldWaitMs = 0

  constructor(world: World, host: Host, cpu: Cpu) {
    this.#world = world
    this.host = host
    this.cpu = cpu
    host.cpu = cpu
    cpu.beforeTimeouts = () => {
      if (this.#now > this.#dueAt) this.#sample()
    }
    this.#scheduleSample()
  }

  /** The node's measure of its load. */
  get waitMs(): Millis {
    return Math.max(this.#lagMs, this.#unreadMs, this.#queue.waitMs(this.#now))
  }

  /**
   * A request arrives on an open connection.
   * @param settle gets the node's answer, even if the client has left
   */
  receive(request: ClientRequest, settle: Client['settle']): void {
    const client = { request, settle, leavesAt: this.#now + PATIENCE_MS }
    this.cpu.run(() => this.#admit(client))
  }

  get #now(): Millis {
    return this.#world.agenda.now
  }

  get #unreadMs(): Millis {
    return Math.max(this.#lastSampleMs, this.#now - this.#dueAt)
  }

  #admit(client: Client): void {
    const queue = this.#queue
    const isGone = (): boolean => this.#now >= client.leavesAt
    this.cpu.charge('messageMs')
    // A node drops the write of a client that has left.
    if (client.request.op !== 'get' && isGone()) return
    if (this.#unreadMs >= BEHIND_MS && isGone()) return
    const start = (ended: (now: Millis) => void): void => this.#start(client, ended)
    const drop = (why: 'refused' | 'gone'): void => {
      if (why === 'refused')
        this.host.after(this.cpu.charge('messageMs'), () => client.settle('BUSY'))
    }
    const ended = queue.tryStart(this.#now)
    if (ended !== undefined) return start(ended)
    queue.add({ source: 'clients', connection: client, isGone, start, drop }, this.#now)
    this.#advanceQueue()
  }

  #start({ request, leavesAt, settle }: Client, ended: (now: Millis) => void): void {
    const { id } = this.host
    const caller = {
      answered: (response: ClientResponse): void => {
        ended(this.#now)
        this.#advanceQueue()
        settle(response.ok ? 'ok' : response.failure.code)
      }
    }
    this.#world.ask(id, 'client', request, caller)
    if (request.op === 'get') return
    this.host.after(leavesAt - this.#now, () => this.cpu.run(() => this.#world.hangUp(id, caller)))
  }

  #advanceQueue(): void {
    const queue = this.#queue
    if (queue.size > 0) this.cpu.run(() => queue.advance(this.#now))
  }

  #scheduleSample(): void {
    const dueAt = this.#now + SAMPLE_MS
    const sampleUnlessTaken = (): void => {
      if (this.#dueAt === dueAt) this.#sample()
    }
    this.#dueAt = dueAt
    this.host.after(SAMPLE_MS, () => this.cpu.run(sampleUnlessTaken))
  }

  #sample(): void {
    const lateMs = this.#now - this.#dueAt
    this.#lastSampleMs = lateMs
    this.#lagMs += LATEST_WEIGHT * (Math.min(lateMs, LONGEST_SAMPLE_MS) - this.#lagMs)
    this.#scheduleSample()
    this.#tellLoad(lateMs)
    this.#queue.sampled(this.#lagMs, this.#now)
    this.#advanceQueue()
  }

  #tellLoad(lateMs: Millis): void {
    const waitMs = Math.floor(this.waitMs)
    const lostMs = lateMs < LOST_MS ? 0 : Math.ceil(lateMs)
    if (lostMs === 0 && Math.abs(waitMs - this.#toldWaitMs) <= this.#toldWaitMs / 2) return
    this.#toldWaitMs = waitMs
    this.host.take({ type: 'node.load', waitMs, lostMs })
  }
}
