// The fault by which a simulated disk or sandbox hangs: it completes nothing until the fault ends.
// It also stands in for the driver's watchdogs, which tell a real node of that.

import type { Cancel } from '@halley/basics'
import { DISK_HANGS_MS } from '@halley/node/cores'
import type { Agenda } from './agenda.ts'

export class Hang {
  onStalled = (_isStalled: boolean): void => {}
  readonly #agenda: Agenda
  #isActive = false
  #waiting: (() => void)[] = []
  #cancelWatchdog: Cancel | undefined

  constructor(agenda: Agenda) {
    this.#agenda = agenda
  }

  begin(): void {
    this.#isActive = true
  }

  /** Completes a store or a handler: now, or when the fault ends. */
  pass(complete: () => void): void {
    if (!this.#isActive) return complete()
    this.#waiting.push(complete)
    this.#cancelWatchdog ??= this.#agenda.after(DISK_HANGS_MS, () => this.onStalled(true))
  }

  end(): void {
    const waiting = this.#waiting
    this.#isActive = false
    this.dropWaiting()
    for (const complete of waiting) complete()
    if (waiting.length > 0) this.onStalled(false)
  }

  /** For a crash of the node, which the fault outlasts. */
  dropWaiting(): void {
    this.#waiting = []
    this.#cancelWatchdog?.()
    this.#cancelWatchdog = undefined
  }
}
