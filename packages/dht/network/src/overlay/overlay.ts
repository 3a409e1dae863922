// Drives the overlay of a real node. The decisions are those of the core
// (membership/src/overlay/overlay.ts); this file gives it kad-dht's routing table, FIND_NODE
// requests, and timers.
import { steadyMs } from '@halley/clock'
import {
  BUCKET_SIZE,
  type ClosestOptions,
  Overlay as Core,
  PATHS,
  type Roster
} from '@halley/membership'
import type { Datagrams } from '../datagrams/datagrams.ts'
import { parsedPeerId } from '../libp2p/dial.ts'
import { afterAdaptiveTimeout } from '../libp2p/timeouts.ts'
import type { NetworkTuning } from '../options.ts'
import type { Presence } from '../peers/presence.ts'
import type { NodeId } from '../port.ts'
import { peerTimeoutMs } from '../protocol.ts'
import type { AskNearest } from './find-node.ts'
import { nodePosition } from './nearest.ts'
import type { RoutingTable } from './routing-table.ts'

/** The limit on concurrent lookups. Most of a lookup's time is spent waiting for other nodes. */
const LOOKUPS_AT_ONCE = 16

/** The nodes that a peer has named, or undefined if it has not answered. */
type Named = NodeId[] | undefined

interface OverlayInit {
  readonly roster: Roster
  readonly stores: boolean
  readonly rangeOf: (id: NodeId) => string | undefined
  readonly table: RoutingTable
  readonly presence: Presence
  readonly ask: AskNearest
  readonly datagrams: Datagrams | undefined
  readonly tuning: NetworkTuning
  /** A request is sent, or has ended. */
  readonly onProgress?: () => void
}

export class Overlay {
  readonly core: Core
  readonly #init: OverlayInit
  /** For each running timer, the function that cancels it. */
  readonly #timers = new Set<() => void>()
  readonly #requests = new Set<AbortController>()

  constructor(init: OverlayInit) {
    const { roster, stores, table, presence, tuning } = init
    this.#init = init
    this.core = new Core({
      roster,
      ownKey: parsedPeerId(roster.self).toMultihash().bytes,
      stores,
      options: {
        k: BUCKET_SIZE,
        paths: PATHS,
        askTimeoutMs: peerTimeoutMs(tuning.lookupTimeoutMs),
        lookupTimeoutMs: tuning.lookupTimeoutMs,
        refreshMs: tuning.refreshMs,
        lookupsAtOnce: LOOKUPS_AT_ONCE
      },
      positionOf: nodePosition,
      rangeOf: init.rangeOf,
      table: (position) => table.nearest(position, BUCKET_SIZE),
      connected: () => presence.seeds(),
      ask: (id, key, done, ...how) => {
        init.onProgress?.()
        void this.#ask(id, key, ...how).then((named) => {
          init.onProgress?.()
          done(named)
        })
      },
      // If this fails, so does the request's own dial, which reports it.
      dial: (id) =>
        void presence
          .reach(parsedPeerId(id), { signal: AbortSignal.timeout(tuning.dialTimeoutMs) })
          .catch(() => {}),
      after: (ms, run) => {
        const timer = setTimeout(() => this.#timers.delete(cancel) && run(), ms).unref()
        const cancel = (): void => clearTimeout(timer)
        this.#timers.add(cancel)
      },
      afterAdaptiveTimeout: (ms, run) => {
        const cancel = afterAdaptiveTimeout(ms, () => this.#timers.delete(cancel) && run())
        this.#timers.add(cancel)
      },
      now: steadyMs
    })
  }

  /**
   * The core's `closest`. Returns the list itself if the core answers at once, and otherwise a
   * promise.
   */
  closest(key: string, count: number, options: ClosestOptions = {}): NodeId[] | Promise<NodeId[]> {
    let known: NodeId[] | undefined
    let found = (list: NodeId[]): void => {
      known = list
    }
    this.core.closest(key, count, options, (list) => found(list))
    return known ?? new Promise((resolve) => (found = resolve))
  }

  /**
   * The roster has dropped a node to make room. The node leaves kad-dht's table too, which has no
   * useful limit of its own.
   */
  onEvicted(id: NodeId): void {
    this.core.onEvicted(id)
    void this.#init.table.remove(parsedPeerId(id))
  }

  join(): Promise<void> {
    return new Promise((resolve) => this.core.join(resolve))
  }

  stop(): void {
    this.core.stop()
    for (const cancel of this.#timers) cancel()
    for (const request of this.#requests) request.abort()
  }

  /**
   * Asks by datagram if it can, and on a stream as soon as that has failed or is overdue. The first
   * answer counts.
   */
  #ask(id: NodeId, key: Uint8Array, timeoutMs: number, mustConnect: boolean): Promise<Named> {
    const { datagrams } = this.#init
    const { promise, resolve } = Promise.withResolvers<Named>()
    const request = new AbortController()
    const { signal } = request
    const cancel = afterAdaptiveTimeout(timeoutMs, () => request.abort())
    this.#requests.add(request)
    // `dial` asks on a stream, at most once. If the datagram's answer wins, that request still runs
    // to its end.
    let dialled: Promise<void> | undefined
    const dial = () => (dialled ??= this.#askOnStream(id, key, signal, timeoutMs).then(resolve))
    const run = async (): Promise<void> => {
      const named = mustConnect
        ? undefined
        : await datagrams?.ask(id, key, { signal, onOverdue: dial })
      if (named === undefined && !signal.aborted) return dial()
      resolve(named)
      await dialled
    }
    void run().finally(() => {
      cancel()
      this.#requests.delete(request)
    })
    return promise
  }

  async #askOnStream(
    id: NodeId,
    key: Uint8Array,
    signal: AbortSignal,
    timeoutMs: number
  ): Promise<Named> {
    const { ask, presence } = this.#init
    try {
      const [named] = await Promise.all([
        ask(id, key, signal, timeoutMs),
        presence.reach(parsedPeerId(id), { signal })
      ])
      return named
    } catch {
      // Other nodes may still name a node that has left. The roster has its own rule for forgetting
      // it.
      return undefined
    }
  }
}
