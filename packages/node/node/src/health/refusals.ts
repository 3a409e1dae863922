// Tracks which other nodes refuse writes, so that `halley health` can name them. The driver shows
// it each message that arrives, outside the node's state machines.
//
// A node whose disk refuses writes sends a notice whenever it is asked to compare copies, as
// happens in every count of copies (copies.ts). The notice is a `failed` message with the id 0. No
// RPC has that id.

import { LruMap, type Millis } from '@halley/basics'
import type { Failure, Message, NodeId } from '@halley/model'
import type { DiskHealth } from './disk-health.ts'
import type { RefusingNode } from './views.ts'

const NOTICE_ID = 0
const PEERS = 4_096

/**
 * A full disk may still take a small write. So a stored copy ends a refusal only after this time.
 */
const MIN_REFUSAL_MS = 10_000

/** By the code of the storage error, or of the failure. */
const CAUSES = new Map([
  ['DISK_FULL', 'its disk is full'],
  ['WRITE_FAILED', 'its disk has failed or is read-only'],
  ['QUEUE_FULL', 'its disk is too slow'],
  ['STORAGE_EXCEEDED', 'it has reached a storage limit']
])

interface Refusal extends RefusingNode {
  /** When the node last refused a write, or sent a notice. */
  readonly at: Millis
  /** When the node last sent a notice. */
  readonly noticeAt: Millis
}

export class Refusals {
  readonly #disk: Pick<DiskHealth, 'refusal'>
  readonly #now: () => Millis
  readonly #peers = new LruMap<NodeId, Refusal>(PEERS)

  /** @param disk this node's disk */
  constructor(disk: Pick<DiskHealth, 'refusal'>, now: () => Millis) {
    this.#disk = disk
    this.#now = now
  }

  /** Whether this node refuses writes itself. */
  get isRefusing(): boolean {
    return this.#disk.refusal !== undefined
  }

  /** A message arrived. Returns the notice that its sender is to get, if any. */
  received(from: NodeId, message: Message): Message | undefined {
    if (message.type === 'compare') return this.#notice()
    if (message.type === 'failed') this.#refused(from, message.failure, message.id === NOTICE_ID)
    if (message.type !== 'stored') return undefined
    const refusal = this.#peers.peek(from)
    if (refusal !== undefined && this.#now() - refusal.at > MIN_REFUSAL_MS) this.#peers.delete(from)
    return undefined
  }

  /**
   * The nodes that refuse writes, at the end of a count: those that have sent a notice during the
   * count, and those that have refused earlier and lack copies. All other refusals are forgotten.
   *
   * @param since when the count began
   * @param lacking the nodes that are up and lack copies
   */
  after(since: Millis, lacking: ReadonlySet<NodeId>): RefusingNode[] {
    const refusing: RefusingNode[] = []
    for (const { node, cause, noticeAt } of [...this.#peers.values()]) {
      if (noticeAt >= since || lacking.has(node)) refusing.push({ node, cause })
      else this.#peers.delete(node)
    }
    return refusing
  }

  #notice(): Message | undefined {
    const own = this.#disk.refusal
    if (own === undefined) return undefined
    const failure = { code: 'STORAGE_FAILED', message: own.message, details: { reason: own.code } }
    return { type: 'failed', id: NOTICE_ID, failure }
  }

  #refused(from: NodeId, { code, details }: Failure, isNotice: boolean): void {
    const at = this.#now()
    const cause = CAUSES.get(code === 'STORAGE_FAILED' ? String(details?.reason) : code)
    const noticeAt = isNotice ? at : (this.#peers.peek(from)?.noticeAt ?? Number.NEGATIVE_INFINITY)
    if (cause !== undefined) this.#peers.set(from, { node: from, cause, at, noticeAt })
  }
}
