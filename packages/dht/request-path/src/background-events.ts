// Runs the events of objects that no request causes: merging concurrent versions, a timer that is
// due, or choosing nodes for extra copies. Like a request, each gets a turn (one execution of an
// event) in the objects core, the state machine that runs handlers.

import type { Millis } from '@halley/basics'
import { type Failure, type Key, REPLICAS } from '@halley/model'
import type { ReplicationEffect } from '@halley/replication'
import type { Parts } from './parts.ts'

type MergeOrTimer = ReplicationEffect & { type: 'merge' | 'timer' }

export class BackgroundEvents {
  readonly #init: Parts
  readonly #byTurn = new Map<number, MergeOrTimer | { readonly type: 'select' }>()

  constructor(init: Parts) {
    this.#init = init
  }

  /** This node's copy has concurrent versions, or a timer that is due. */
  run(event: MergeOrTimer, now: Millis): void {
    const { objects, self, declines, nextTurn } = this.#init
    const { key } = event
    const turn = nextTurn()
    this.#byTurn.set(turn, event)
    const declined = declines()
    if (declined !== undefined) return this.ended(turn, false, now, declined)
    const request =
      event.type === 'merge'
        ? { op: 'merge' as const, key }
        : { op: 'tick' as const, key, on: event.on }
    objects.arrive(turn, request, { id: self }, now)
  }

  /**
   * The object wants to choose the nodes for its extra copies. Only its coordinator runs that
   * event.
   */
  select(key: Key, now: Millis): void {
    const { objects, replication, self, declines, nextTurn, isDown } = this.#init
    replication.nodesOf(key, now, (list) => {
      if (list.find((node) => node === self || !isDown(node)) !== self || declines() !== undefined)
        return
      const turn = nextTurn()
      this.#byTurn.set(turn, { type: 'select' })
      const request = { op: 'select' as const, key, neighbors: list.slice(0, REPLICAS) }
      // The lookup may have taken seconds, so the time is read again. With the old time, the
      // handlers' CPU budget would be refilled twice for that span.
      objects.arrive(turn, request, { id: self }, this.#init.now())
    })
  }

  /**
   * The objects core has ended a background event. Tells the part of replication that asked for it.
   * @param done false if the object could not be read or written, or its handler could not run
   * @param failure why not, or why a merge that is done has left the versions as they were
   */
  ended(turn: number, done: boolean, now: Millis, failure?: Failure): void {
    const event = this.#byTurn.get(turn)
    this.#byTurn.delete(turn)
    if (event === undefined) return this.#init.broken('a background event ended twice')
    if (event.type === 'select') return
    const { merges, timers, stuck } = this.#init.replication.background(now)
    if (failure === undefined) stuck.onSuccess(event)
    else stuck.onFailure(event, failure, done)
    if (event.type === 'merge') merges.merged(event.key, done)
    else timers.ran(event.key, done)
  }
}
