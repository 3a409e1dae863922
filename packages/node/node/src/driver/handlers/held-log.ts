// Holds back what the later calls of a batch log. Their outcomes may be discarded
// (dht/objects/src/turns/batch.ts), and the object's log must show only the runs that count.

import type { Logs } from '@halley/local-client'
import type { LaterOutcome, Outcome, Waiting } from '@halley/objects'

type Log = Pick<Logs, 'heard' | 'rejected'>

export class HeldLog implements Log {
  readonly #log: Log
  readonly #writes: (() => void)[] = []

  constructor(log: Log) {
    this.#log = log
  }

  readonly heard: Log['heard'] = (key, event, outcome, invocation) => {
    if (!outcome.ok || outcome.actions.length > 0)
      this.#writes.push(() => this.#log.heard(key, event, outcome, invocation))
  }

  readonly rejected: Log['rejected'] = (rejection) => {
    this.#writes.push(() => this.#log.rejected(rejection))
  }

  /** Attaches the lines that were held since the previous outcome, as the function `writeLog`. */
  attachTo(outcome: Outcome | Waiting): LaterOutcome | Waiting {
    if (this.#writes.length === 0 || 'chain' in outcome) return outcome
    const writes = this.#writes.splice(0)
    const writeLog = (): void => {
      for (const write of writes) write()
    }
    return { ...outcome, writeLog }
  }
}
