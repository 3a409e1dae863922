// The failures of timers with on: 'replica' at this node, for inspections. An inspection comes to
// the object's coordinator, which is one of the replicas. The failures are kept only in memory,
// because a tick at a replica must not make a new version of the object.

import { LruMap } from '@halley/basics'
import { type Key, type Sibling, TIMERS, type TimerFailure } from '@halley/model'

/** How a tick at this replica has ended. */
export interface ReplicaTick {
  readonly version: Sibling
  readonly timer: string
  readonly failure: TimerFailure | undefined
}

/** The number of objects whose failures are kept. */
const OBJECTS = 1_024

export class ReplicaFailures {
  readonly #byKey = new LruMap<
    Key,
    { readonly of: string; readonly failures: readonly TimerFailure[] }
  >(OBJECTS)

  note(key: Key, { version, timer, failure }: ReplicaTick): void {
    const before = this.#of(key, version)
    if (failure === undefined && before.length === 0) return
    this.#byKey.set(key, { of: programOf(version), failures: withFailure(before, timer, failure) })
  }

  /** The version with these failures beside those that it has stored. */
  addTo(key: Key, version: Sibling): Sibling {
    const timerFailures = this.#of(key, version).reduce(
      (all, failure) => withFailure(all, failure.timer, failure),
      version.timerFailures ?? []
    )
    return timerFailures.length === 0 ? version : { ...version, timerFailures }
  }

  #of(key: Key, version: Sibling): readonly TimerFailure[] {
    const kept = this.#byKey.peek(key)
    return kept?.of === programOf(version) ? kept.failures : []
  }
}

/** A failure belongs to one incarnation of an object, and to its code. */
function programOf({ born, code }: Sibling): string {
  return `${born} ${code?.hash}`
}

/**
 * Replaces the timer's last failure with `failure`, or removes it if `failure` is absent. Only the
 * latest TIMERS entries are kept, because those of cleared timers could add up.
 */
export function withFailure(
  failures: readonly TimerFailure[],
  timer: string,
  failure?: TimerFailure
): readonly TimerFailure[] {
  return failures
    .filter((one) => one.timer !== timer)
    .concat(failure ?? [])
    .slice(-TIMERS)
}
