// The origin's part of a checked get (plan.ts), which saves a round trip. A forwarded get takes two, because the coordinator reads another home before it
// runs onGet. Most handlers only reply, so the origin reads that second home itself, in parallel:
//
//   origin ──► coordinator: runs onGet on its own copy ──► answer ─┐
//      └─────► second home ──► its copy ───────────────────────────┴──► the answer is valid if it covers that copy
import {
  type GetResponse,
  includes,
  type Key,
  type Message,
  type Millis,
  type NodeId,
  type ObjectRecord
} from '@halley/model'
import { Hedging, type Replication, type ReplicationOptions, ResponseTimes } from '@halley/replication'

/** The second home is late after this long, until enough answers have come to estimate its latency. */
const LATE_MS = 100

export interface CheckedReadsInit {
  readonly self: NodeId
  readonly options: Pick<ReplicationOptions, 'replicaTimeoutMs' | 'hedgeLeastMs'>
  readonly replication: Pick<Replication, 'shared'>
  readonly now: () => Millis
}

/** The two answers that a checked get waits for. */
export interface Check {
  readonly secondHome: NodeId
  /** The second home's copy. Null if it did not arrive in time, or the home is full and may have missed a write. */
  copy?: ObjectRecord | null
  /** What the coordinator answered from its own copy. */
  answer?: GetResponse
}

export class CheckedReads {
  readonly #init: CheckedReadsInit
  readonly #responseTimes = new ResponseTimes()
  readonly #hedging: Hedging

  constructor(init: CheckedReadsInit) {
    this.#init = init
    this.#hedging = new Hedging(init.options.hedgeLeastMs, init.replication.shared.waitMs)
  }

  fastest(homes: readonly NodeId[]): NodeId | undefined {
    return this.#responseTimes.ordered(homes, this.#init.self)[0]
  }

  /** Reads the second home's copy into `check`, and then calls `done`. Returns after how many milliseconds that home is late. */
  read(check: Check, key: Key, done: () => void): Millis {
    const { replication, options, now } = this.#init
    const home = check.secondHome
    const since = now()
    const end = (answer?: Message): void => {
      const copy = answer?.type === 'record' && !answer.full ? answer.record : null
      const ms = now() - since
      this.#responseTimes.answered(home, ms)
      if (check.copy !== undefined) return
      if (copy !== null) this.#hedging.answered(ms)
      check.copy = copy
      done()
    }
    replication.shared.rpcs.query(home, since + options.replicaTimeoutMs, { type: 'read', key }, end, false)
    return this.#hedging.begin() ?? LATE_MS
  }

  /** The second home is late. Returns whether the get continues without it. Under overload it keeps waiting, because all homes are late. */
  giveUp(check: Check): boolean {
    if (check.copy !== undefined) return false
    this.#responseTimes.avoid(check.secondHome)
    if (!this.#hedging.hedge()) return false
    check.copy = null
    return true
  }
}

/** Whether the coordinator's answer covers the second home's copy. Undefined while one of the two is missing. */
export function isCurrent({ copy, answer }: Check): boolean | undefined {
  if (copy === undefined || answer === undefined) return undefined
  return copy !== null && includes({ context: answer.context, siblings: answer.replies }, copy)
}
