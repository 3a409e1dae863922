// Counts and logs connections that the gateway closes. Any client can provoke this at will, so the
// log gets at most one line of each kind every ten seconds.
import { steadyMs } from '@halley/clock'
import { GATEWAY_LIMITS } from '../limits.ts'

/** Incidents of one kind. */
export class Incidents {
  count = 0
  readonly #notice: (line: string) => void
  #loggedCount = 0
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(notice: (line: string) => void) {
    this.#notice = notice
  }

  add(line: string): void {
    this.count++
    const nowMs = steadyMs()
    if (nowMs - this.#loggedMs < GATEWAY_LIMITS.noticeMs) return
    const unlogged = this.count - this.#loggedCount - 1
    this.#loggedCount = this.count
    this.#loggedMs = nowMs
    this.#notice(unlogged === 0 ? line : `${line} (and ${unlogged} more since the last such line)`)
  }
}
