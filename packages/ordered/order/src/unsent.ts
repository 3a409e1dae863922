// Batches the outgoing messages of all Raft groups until the end of the core's step, so that those
// for one node share a packet. Answers to idle heartbeats may wait longer: for the next urgent
// message to their node.
import type { NodeId } from '@halley/model'
import type { GroupMessage } from './group-messages.ts'

/** The most answers to heartbeats that may wait for one node: two for each of 64 groups. */
const WAITING_MESSAGES = 128

interface Queue {
  readonly to: NodeId
  readonly messages: GroupMessage[]
  isUrgent: boolean
}

export class Unsent {
  /**
   * A queue stays until a heartbeat finds it empty. Otherwise a busy node would create it again in
   * each step.
   */
  readonly #queues = new Map<NodeId, Queue>()
  readonly #urgent: Queue[] = []

  add(to: NodeId, message: GroupMessage, mayWait: boolean): void {
    let queue = this.#queues.get(to)
    if (queue === undefined) {
      queue = { to, messages: [], isUrgent: false }
      this.#queues.set(to, queue)
    }
    if (queue.messages.push(message) > WAITING_MESSAGES || !mayWait) this.#urge(queue)
  }

  /** Makes every waiting message urgent, and drops the empty queues. Called at each heartbeat. */
  urgeAll(): void {
    for (const queue of this.#queues.values()) {
      if (queue.messages.length === 0) this.#queues.delete(queue.to)
      else this.#urge(queue)
    }
  }

  /** @param send must not keep the list */
  takeUrgent(send: (to: NodeId, messages: readonly GroupMessage[]) => void): void {
    for (const queue of this.#urgent) {
      send(queue.to, queue.messages)
      queue.messages.length = 0
      queue.isUrgent = false
    }
    this.#urgent.length = 0
  }

  #urge(queue: Queue): void {
    if (!queue.isUrgent) this.#urgent.push(queue)
    queue.isUrgent = true
  }
}
