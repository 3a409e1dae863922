// Keeps the DHT node from being used for amplification attacks. The sender address of a UDP packet
// can be forged. If a query of 100 bytes were answered with 1,000, an attacker could make this node
// flood a victim with ten times the attacker's own traffic. The rules:
//
//   1. An answer that is longer than its query is sent only to a proven address. An address is
//      proven for 15 minutes when it answers a query of ours or shows a valid token.
//   2. An unproven address is pinged, and its answer waits for the reply, which takes one round
//      trip. A ping is shorter than any query. An address that does not reply gets no further one
//      from here for a minute, and all together get `CHALLENGES.all` a second.
//   3. If no reply comes, or if the client says that it answers no queries (BEP 43), the answer is
//      shortened to the length of the query.
//   4. Items, samples and filters cannot be shortened. They are sent in full, but at a low rate
//      (`UNPROVEN`).

import { LruMap } from '@halley/basics'
import type { Endpoint } from '@halley/mainline'
import { RateLimit } from '../rates.ts'
import {
  CHALLENGES,
  MAX_ADDRESSES,
  MAX_WAITING,
  MAX_WAITING_PER_ADDRESS,
  MUTE_MS,
  PROOF_MS,
  PROVEN_MS,
  SHORT_BYTES,
  UNPROVEN
} from './limits.ts'

export interface Delivery {
  readonly to: Endpoint
  /** Length of the query. */
  readonly bytes: number
  /** The complete answer. */
  readonly full: Buffer
  /** Whether the client answers no queries, and so cannot prove its address. */
  readonly readOnly: boolean
  /** Whether the answer is useless if it is shortened. */
  readonly isIndivisible?: boolean
  /** Returns the answer shortened to the length of the query; undefined if nothing fits. */
  shorten(): Buffer | undefined
}

interface Queue {
  readonly since: number
  readonly answers: Delivery[]
}

export interface ProofsOptions {
  send(packet: Buffer, to: Endpoint): void
  /** Sends a ping. `prove` has to be called when the reply arrives. */
  challenge(to: Endpoint): void
}

export class Proofs {
  /** Number of answers that wait for a proof. */
  waiting = 0
  readonly #options: ProofsOptions
  /** Proven addresses, each with the end of its proof. */
  readonly #proven = new LruMap<string, number>(MAX_ADDRESSES)
  /** Addresses that did not reply, each with the time from which it may be pinged again. */
  readonly #unresponsive = new LruMap<string, number>(MAX_ADDRESSES)
  /** Answers that wait for a proof, by address, oldest first. */
  readonly #queues = new Map<string, Queue>()
  readonly #unprovenRate = new RateLimit(UNPROVEN)
  readonly #challengeRate = new RateLimit(CHALLENGES)

  constructor(options: ProofsOptions) {
    this.#options = options
  }

  /** Sends an answer by the rules above. */
  deliver(answer: Delivery, now: number): void {
    const { to, bytes, full, readOnly } = answer
    const isSmall = full.length <= Math.max(bytes, SHORT_BYTES)
    if (isSmall || now < (this.#proven.get(to.ip) ?? 0)) this.#options.send(full, to)
    else if (readOnly || !this.#wait(answer, now)) this.#sendUnproven(answer, now)
  }

  /** Marks the address as proven, and sends the answers that wait for that. */
  prove(ip: string, now: number): void {
    this.#proven.set(ip, now + PROVEN_MS)
    this.#unresponsive.delete(ip)
    for (const { full, to } of this.#take(ip)) this.#options.send(full, to)
  }

  /** Sends the answers whose proof did not come in time, as rules 3 and 4 say. */
  expire(now: number): void {
    for (const [ip, { since }] of this.#queues) {
      if (now - since < PROOF_MS) return
      this.#unresponsive.set(ip, now + MUTE_MS)
      for (const answer of this.#take(ip)) this.#sendUnproven(answer, now)
    }
  }

  /** Queues an answer until its address is proven. Returns false if it cannot wait. */
  #wait(answer: Delivery, now: number): boolean {
    const { ip } = answer.to
    if (this.waiting >= MAX_WAITING || now < (this.#unresponsive.get(ip) ?? 0)) return false
    const queue = this.#queues.get(ip)
    if (queue === undefined) {
      if (!this.mayChallenge(ip, now)) return false
      this.#queues.set(ip, { since: now, answers: [answer] })
      this.#options.challenge(answer.to)
    } else if (queue.answers.length < MAX_WAITING_PER_ADDRESS) queue.answers.push(answer)
    else return false
    this.waiting++
    return true
  }

  /** Counts a ping to an unproven address. @returns whether it may be sent */
  mayChallenge(ip: string, now: number): boolean {
    return this.#challengeRate.take(ip, now) === undefined
  }

  #take(ip: string): readonly Delivery[] {
    const answers = this.#queues.get(ip)?.answers ?? []
    this.#queues.delete(ip)
    this.waiting -= answers.length
    return answers
  }

  #sendUnproven({ to, full, isIndivisible = false, shorten }: Delivery, now: number): void {
    const sent =
      isIndivisible && this.#unprovenRate.take(to.ip, now) === undefined ? full : shorten()
    if (sent !== undefined) this.#options.send(sent, to)
  }
}
