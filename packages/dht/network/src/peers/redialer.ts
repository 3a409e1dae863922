// Redials bootstrap addresses and lost peers until they answer.
//
// Bootstrap addresses are dialled forever. A lost peer is dialled for `abandonAfterMs`, and longer
// while no peer is connected, because any of them may be the way back into the network. Redialling
// continues after the peer was dropped from the list of known nodes (roster.ts). So two halves of a
// network that were separated for an hour find each other again, even without a bootstrap node.
//
// Backoff: the pause after a failed dial doubles from `redialFirstMs` to `redialMaxMs`. It varies
// by a quarter at random, so that a node that restarts is not dialled by all others at the same
// moment.
import { steadyMs } from '@halley/clock'
import { backoffMs } from '@halley/model/retries'
import type { NetworkTuning } from '../options.ts'
import { type Holder, NO_SOURCE, Shares } from '../shares.ts'

type RedialTiming = Pick<NetworkTuning, 'redialFirstMs' | 'redialMaxMs' | 'abandonAfterMs'>

interface Target {
  /** Whether it is a bootstrap address, which is never abandoned. */
  readonly permanent: boolean
  readonly sinceMs: number
  /** Frees the slot of a target that is not permanent. */
  readonly release: () => void
  dueMs: number
  retries: number
  dialling: boolean
}

/**
 * At most this many lost peers are redialled at a time. If all of them are dead, that makes 25
 * dials a second with pauses of 10 s.
 */
const MAX_TARGETS = 256

export class Redialer {
  readonly #timing: RedialTiming
  readonly #dial: (target: string) => Promise<void>
  readonly #isAlone: () => boolean
  /** By peer id, or by bootstrap address. */
  readonly #targets = new Map<string, Target>()
  readonly #shares = new Shares(MAX_TARGETS)
  #timer: NodeJS.Timeout | undefined
  #stopped = false

  /**
   * @param dial resolves when the target is connected, and rejects if it cannot be reached
   * @param isAlone whether no peer is connected
   */
  constructor(
    timing: RedialTiming,
    dial: (target: string) => Promise<void>,
    isAlone: () => boolean
  ) {
    this.#timing = timing
    this.#dial = dial
    this.#isAlone = isAlone
  }

  /**
   * Dials a target after `delayMs`, and again until it answers. A bootstrap address is dialled
   * forever.
   * @param source the address that the peer was connected from; the peers of one address get only
   *   their share of the redials
   */
  redial(
    target: string,
    kind: 'bootstrap' | 'peer',
    delayMs: number,
    source: Holder = NO_SOURCE
  ): void {
    if (this.#stopped || this.#targets.has(target)) return
    const permanent = kind === 'bootstrap'
    const release = permanent ? () => {} : this.#shares.tryTake([source])
    if (release === undefined) return
    const now = steadyMs()
    this.#targets.set(target, {
      permanent,
      release,
      sinceMs: now,
      dueMs: now + delayMs,
      retries: 0,
      dialling: false
    })
    this.#schedule()
  }

  has(target: string): boolean {
    return this.#targets.has(target)
  }

  /** Stops redialling a target, because it is connected (by either side) or has been abandoned. */
  found(target: string): void {
    this.#targets.get(target)?.release()
    this.#targets.delete(target)
  }

  /** The network has changed: all targets are dialled at once, with short pauses again. */
  redialNow(): void {
    const now = steadyMs()
    for (const target of this.#targets.values()) {
      target.dueMs = now
      target.retries = 0
    }
    this.#schedule()
  }

  stop(): void {
    this.#stopped = true
    this.#targets.clear()
    clearTimeout(this.#timer)
  }

  async #attempt(name: string, target: Target): Promise<void> {
    target.dialling = true
    try {
      await this.#dial(name)
      if (this.#targets.get(name) === target) this.found(name)
    } catch {
      // Whatever the reason is, the target is dialled again later.
      const now = steadyMs()
      target.dialling = false
      const pauseMs = backoffMs(
        target.retries,
        this.#timing.redialFirstMs,
        this.#timing.redialMaxMs
      )
      target.dueMs = now + pauseMs * (0.75 + Math.random() / 2)
      target.retries++
      const isOver = now - target.sinceMs >= this.#timing.abandonAfterMs
      if (isOver && !target.permanent && !this.#isAlone() && this.#targets.get(name) === target)
        this.found(name)
      this.#schedule()
    }
  }

  // One timer serves all targets. It runs only if there is a target.
  #schedule(): void {
    clearTimeout(this.#timer)
    if (this.#stopped) return
    let dueMs = Number.POSITIVE_INFINITY
    for (const target of this.#targets.values())
      if (!target.dialling) dueMs = Math.min(dueMs, target.dueMs)
    if (dueMs === Number.POSITIVE_INFINITY) return
    this.#timer = setTimeout(() => this.#run(), Math.max(0, dueMs - steadyMs())).unref()
  }

  #run(): void {
    const now = steadyMs()
    for (const [name, target] of this.#targets) {
      if (!target.dialling && target.dueMs <= now) void this.#attempt(name, target)
    }
    this.#schedule()
  }
}
