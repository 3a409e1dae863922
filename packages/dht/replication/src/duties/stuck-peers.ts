// Tells other nodes of the objects that are stuck here (stuck.ts), so that the health of any node
// covers the whole cluster.
//
// Each count of copies asks all nodes to `compare` (../repair/count-copies.ts). A node with stuck
// objects precedes its answer with a notice for each kind: a `failed` message with the id 0, which
// no RPC has. On an open network nodes neither send nor believe notices, because the keys are not
// for strangers.

import { LruMap, type Millis } from '@halley/basics'
import { type Failure, type Message, type NodeId, STUCK_KINDS } from '@halley/model'
import type { Parts } from '../parts.ts'
import { MAX_KEYS, type StuckCount, type StuckObjects } from './stuck.ts'

/** The code of a notice. Its message is the kind. */
const NOTICE = 'STUCK'

/**
 * How many notices are remembered: one of each of the three kinds, for the 64 nodes that a count
 * asks at most.
 */
const NOTICES = 192

export interface StuckAtNode extends StuckCount {
  readonly node: NodeId
}

export class StuckPeers {
  readonly #init: Pick<Parts, 'self' | 'options' | 'now' | 'send'>
  readonly #own: StuckObjects
  readonly #received = new LruMap<string, StuckAtNode & { readonly at: Millis }>(NOTICES)

  constructor(init: Pick<Parts, 'self' | 'options' | 'now' | 'send'>, own: StuckObjects) {
    this.#init = init
    this.#own = own
  }

  /** What is stuck at this node, and at those that have said so since that time. */
  since(time: Millis): StuckAtNode[] {
    const own = this.#own.counts.map((count) => ({ ...count, node: this.#init.self }))
    return [...own, ...Iterator.from(this.#received.values()).filter(({ at }) => at >= time)]
  }

  /** To be called for each message that arrives. */
  receive(from: NodeId, message: Message): void {
    if (this.#init.options.isOpenNetwork) return
    if (message.type === 'compare') this.#sendNotices(from)
    if (message.type === 'failed' && message.failure.code === NOTICE)
      this.#onNotice(from, message.failure)
  }

  #sendNotices(to: NodeId): void {
    for (const { kind, count, isPartial, keys } of this.#own.counts) {
      // Details are flat, so each key is a field, named by its index.
      const details = { ...Object.fromEntries(keys.entries()), count, isPartial: Number(isPartial) }
      const failure = { code: NOTICE, message: kind, details }
      this.#init.send(to, { type: 'failed', id: 0, failure })
    }
  }

  #onNotice(node: NodeId, { message, details = {} }: Failure): void {
    const kind = STUCK_KINDS.find((one) => one === message)
    const { count, isPartial, ...keys } = details
    const isCount = typeof count === 'number' && count >= 1 && count <= MAX_KEYS
    if (kind === undefined || !isCount) return
    this.#received.set(`${kind} ${node}`, {
      node,
      kind,
      count,
      isPartial: isPartial === 1,
      keys: Object.values(keys).map(String),
      at: this.#init.now()
    })
  }
}
