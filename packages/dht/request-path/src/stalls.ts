// Tracks which nodes are stalled: they answer pings, but their disk hangs, or their sandbox no
// longer answers. The driver detects this node's stalls.
//
// A stalled node leaves coordinating, timers and the leadership of Raft groups to a replica that is
// not stalled. If there is none, it continues as before. No write is failed because of a stall, so
// one that completes late is an ordinary slow write.
//
// A stalled node sends a notice to each peer that it hears from, and another when the stall ends. A
// notice is a `failed` message with the id 0, which no RPC has.

import { LruMap, type Millis } from '@halley/basics'
import type { Failure, Message, NodeId, StalledPart } from '@halley/model'

/**
 * Worst first: without its disk a node cannot even vote. A slow disk is no stall, and is reported
 * only so that every node can name it.
 */
const SYMPTOMS = ['disk', 'sandbox', 'slow-disk'] as const

export type Symptom = (typeof SYMPTOMS)[number]

export interface StallsInit {
  readonly self: NodeId
  readonly now: () => Millis
  readonly isDown: (node: NodeId) => boolean
  readonly send: (to: NodeId, message: Message) => void
}

/**
 * A disk hangs if it completes no write for this long. Even with a Raft election, other nodes then
 * have taken over within ten seconds.
 */
export const DISK_HANGS_MS = 4_000

/**
 * The failures with which a stalled node declines requests. The origin treats them like those of a
 * failed disk or worker.
 */
const FAILURES: Record<StalledPart, Failure> = {
  disk: { code: 'STORAGE_FAILED', message: 'the disk of this node hangs' },
  sandbox: { code: 'SANDBOX_FAULT', message: 'the sandbox of this node does not answer' }
}

/** The code of a notice. Its message is the symptom, or `none`. */
const NOTICE = 'STALLED'

/** Any notice may be lost, so they are repeated, and they expire. */
const REPEAT_MS = 2_000
const EXPIRY_MS = 60_000

const PEERS = 1_024

interface Notice {
  readonly node: NodeId
  readonly symptom: Symptom
  readonly at: Millis
}

export class Stalls {
  readonly #init: StallsInit
  readonly #symptoms = new Set<Symptom>()
  /** This node's worst symptom, or undefined if it has none. */
  #own: Symptom | undefined
  readonly #sent = new LruMap<NodeId, Notice>(PEERS)
  readonly #received = new LruMap<NodeId, Notice>(PEERS)

  constructor(init: StallsInit) {
    this.#init = init
  }

  /** Defined while this node is stalled. */
  get failure(): Failure | undefined {
    const part = this.of(this.#init.self)
    return part && FAILURES[part]
  }

  /** The stalled part of this node or of a peer. */
  of(node: NodeId): StalledPart | undefined {
    const symptom = this.#symptomOf(node)
    return symptom === 'slow-disk' ? undefined : symptom
  }

  /** The worst symptom of this node or of a peer. */
  #symptomOf(node: NodeId): Symptom | undefined {
    if (node === this.#init.self) return this.#own
    const notice = this.#received.peek(node)
    return notice !== undefined && this.#init.now() - notice.at < EXPIRY_MS
      ? notice.symptom
      : undefined
  }

  /** This node and the wanted peers, by their worst symptoms. */
  bySymptom(isWanted: (peer: NodeId) => boolean): Partial<Record<Symptom, NodeId[]>> {
    const peers = [...this.#received.values()].map(({ node }) => node).filter(isWanted)
    return Object.groupBy([this.#init.self, ...peers], (node) => this.#symptomOf(node) ?? 'none')
  }

  /**
   * Whether a later one of a key's homes can coordinate in this node's place. An origin asks no
   * node twice, so earlier ones do not count.
   */
  hasSuccessor(homes: readonly NodeId[]): boolean {
    const { self, isDown } = this.#init
    const lastWorking = homes.findLastIndex((home) => this.of(home) === undefined && !isDown(home))
    return homes.includes(self) && homes.indexOf(self) < lastWorking
  }

  set(symptom: Symptom, isPresent: boolean): void {
    if (isPresent) this.#symptoms.add(symptom)
    else this.#symptoms.delete(symptom)
    this.#own = SYMPTOMS.find((one) => this.#symptoms.has(one))
    for (const { node } of [...this.#sent.values()]) this.#notify(node)
  }

  /** To be called for each message that arrives. */
  receive(from: NodeId, message: Message): void {
    const { now } = this.#init
    if (message.type === 'failed' && message.failure.code === NOTICE) {
      const symptom = SYMPTOMS.find((one) => one === message.failure.message)
      if (symptom !== undefined) this.#received.set(from, { node: from, symptom, at: now() })
      else this.#received.delete(from)
    }
    if (this.#own === undefined) return
    const sent = this.#sent.peek(from)
    if (sent === undefined || now() - sent.at >= REPEAT_MS) this.#notify(from)
  }

  /**
   * The connection to a peer is new or has ended. The peer may have restarted, and would then not
   * report the end of its stall.
   */
  forget(peer: NodeId): void {
    this.#received.delete(peer)
  }

  #notify(node: NodeId): void {
    const { now, send } = this.#init
    const symptom = this.#own
    if (symptom === undefined) this.#sent.delete(node)
    else this.#sent.set(node, { node, symptom, at: now() })
    send(node, { type: 'failed', id: 0, failure: { code: NOTICE, message: symptom ?? 'none' } })
  }
}
