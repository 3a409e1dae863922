// Remembers which clients reported a completed download to this gateway, so that each is counted
// once. A client repeats the report if it missed the answer, and at each of its addresses; some
// repeat it with every announcement. A swarm cannot recognize all of these: it knows peers only by
// their addresses, and the code of a stored object may count every report.
import { LruMap } from '@halley/basics'
import { MAX_COMPLETIONS, SILENT_MS } from './limits.ts'

export class Reports {
  /** Time of the last report, by each name of the client. */
  readonly #reportedAt = new LruMap<string, number>(MAX_COMPLETIONS)

  /** Whether this is the first report of the client, by any of its names. */
  isFirst(names: readonly string[], now: number): boolean {
    const isKnown = names.some(
      (name) => now - (this.#reportedAt.get(name) ?? Number.NEGATIVE_INFINITY) < SILENT_MS
    )
    for (const name of names) this.#reportedAt.set(name, now)
    return !isKnown
  }

  /** Forgets a report that could not be stored: the client will repeat it. */
  forget(names: readonly string[]): void {
    for (const name of names) this.#reportedAt.delete(name)
  }
}
