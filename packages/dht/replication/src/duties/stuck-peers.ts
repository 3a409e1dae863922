// Tells other nodes of the objects that are stuck here (stuck.ts), so that the health of any node
// covers the whole cluster.
//
// Each count of copies asks all nodes to `compare` (../repair/count-copies.ts). A node with stuck
// objects precedes its answer with a notice for each kind: a `failed` message with the id 0, which
// no RPC has. On an open network nodes neither send nor believe notices, because the keys are not
// for strangers.
import { LruMap, type Message, type Millis, type NodeId, STUCK_KINDS } from '@halley/model'
import type { Parts } from '../parts.ts'
import { MAX_KEYS, type StuckCount, type StuckObjects } from './stuck.ts'

/** The code of a notice. Its message is the kind. */
const NOTICE = 'STUCK'

/** Three for each of the 64 nodes that a count asks at most. */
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
    const { options, now, send } = this.#init
    if (options.isOpenNetwork) return
    if (message.type === 'compare')
      for (const { kind, count, isPartial, keys } of this.#own.counts) {
        const details = {
          ...Object.fromEntries(keys.entries()),
          count,
          isPartial: Number(isPartial)
        }
        send(from, { type: 'failed', id: 0, failure: { code: NOTICE, message: kind, details } })
      }
    if (message.type !== 'failed' || message.failure.code !== NOTICE) return
    const kind = STUCK_KINDS.find((one) => one === message.failure.message)
    const { count, isPartial, ...named } = message.failure.details ?? {}
    if (kind === undefined || typeof count !== 'number' || !(count >= 1 && count <= MAX_KEYS))
      return
    const keys = Object.values(named).map(String)
    this.#received.set(`${kind} ${from}`, {
      node: from,
      kind,
      count,
      isPartial: isPartial === 1,
      keys,
      at: now()
    })
  }
}
