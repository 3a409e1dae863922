// Gets with a second. A coordinator reads another home before it runs an onGet, so a client that is no home would wait for two round trips.
// Most handlers only answer. So the client's node asks the other home itself, at the same time:
//
//   client's node ──► coordinator: runs onGet on its own copy ──► answer ─┐
//         └─────────► second home ──► its copy ──────────────────────────┴──► the coordinator knew all of it: the answer counts
//
// In all other cases the coordinator carries the get out as usual. It does so at once if the handler would do more than answer. Such keys
// are remembered, and later gets of them have no second.
import {
  type Caller,
  type ClientRequest,
  FORMS,
  type GotResponse,
  includes,
  isForCoordinator,
  type Key,
  LruMap,
  type Millis,
  type NodeId,
  type ObjectRecord,
  type Quorum
} from '@halley/model'
import type { PreferenceList } from '../preference-lists.ts'
import type { Questions } from '../questions.ts'
import { Hedging, ResponseTimes } from './response-times.ts'

/** One get in so many has no second, so that its coordinator finds homes that are behind. */
const USUAL_EVERY = 16

const KEYS_REMEMBERED = 10_000

/** After so many milliseconds a second is late, as long as there were too few answers to compute it. */
const LATE_MS = 100

export interface SecondsOptions {
  /** (N, R, W) of objects that do not choose their own. */
  readonly quorum: Quorum
  /** Milliseconds a replica has to answer; then a fallback is asked instead. A late coordinator has as long to say that it is there. */
  readonly replicaTimeoutMs: number
  /** Milliseconds within which no replica is late. */
  readonly hedgeLeastMs: number
}

export interface SecondsInit {
  readonly self: NodeId
  readonly options: SecondsOptions
  readonly questions: Questions
  readonly isDown: (node: NodeId) => boolean
  /** Whether the program of the node reads a form (see model/program.ts). */
  readonly reads: (node: NodeId, form: number) => boolean
  readonly now: () => Millis
}

export interface Second {
  readonly home: NodeId
  /** What the second home has. Null: it has not answered in time. */
  copy?: ObjectRecord | null
  /** What the coordinator answered from its own copy. */
  answer?: GotResponse
}

export class Seconds {
  readonly #init: SecondsInit
  readonly #responseTimes = new ResponseTimes()
  readonly #hedging: Hedging
  /** Keys whose handlers do more than answer. */
  readonly #unsuitable = new LruMap<Key, true>(KEYS_REMEMBERED)
  #gets = 0

  constructor(init: SecondsInit) {
    this.#init = init
    this.#hedging = new Hedging(init.options.hedgeLeastMs)
  }

  /** The second for a request to this coordinator, if it may have one. */
  find(
    request: ClientRequest,
    caller: Caller,
    list: PreferenceList,
    coordinator: NodeId
  ): Second | undefined {
    const { self, options, isDown, reads } = this.#init
    const { n, r, w } = options.quorum
    if (request.op !== 'get' || r !== 2 || r + w <= n || isForCoordinator(request, caller)) return undefined
    const isOfAnswer = request.alone !== true && request.source !== true && request.watching !== true
    if (!isOfAnswer || caller.capability !== undefined || caller.object === request.key) return undefined
    const homes = list.slice(0, n)
    if (homes.includes(self) || !homes.includes(coordinator) || !reads(coordinator, FORMS.seconded))
      return undefined
    if (this.#unsuitable.get(request.key) === true || ++this.#gets % USUAL_EVERY === 0) return undefined
    const others = homes.filter((home) => home !== coordinator && !isDown(home))
    const [home] = this.#responseTimes.ordered(others, self)
    return home === undefined ? undefined : { home }
  }

  /** Asks the second for its copy. Returns after how many milliseconds it is late. */
  ask(second: Second, key: Key, heard: () => void): Millis {
    const { questions, options, now } = this.#init
    const since = now()
    const over = (copy: ObjectRecord | null): void => {
      const ms = now() - since
      this.#responseTimes.answered(second.home, ms)
      if (copy !== null) this.#hedging.answered(ms)
      if (second.copy !== undefined) return
      second.copy = copy
      heard()
    }
    questions.ask(second.home, since + options.replicaTimeoutMs, (id) => ({ type: 'read', id, key }), {
      answered: (answer) => over(answer.type === 'record' ? answer.record : null),
      unanswered: () => over(null)
    })
    return this.#hedging.begin() ?? LATE_MS
  }

  /** The second is late. Returns whether the get should go on without it. In an overload it waits, because all homes are late. */
  late(second: Second): boolean {
    if (second.copy !== undefined || !this.#hedging.hedge()) return false
    second.copy = null
    return true
  }

  /** The coordinator has carried out a get as usual, although it had a second. */
  declined(key: Key): void {
    this.#unsuitable.set(key, true)
  }
}

/** Whether the coordinator's copy had all that the second home knows. Undefined: one of them has yet to answer. */
export function agree({ copy, answer }: Second): boolean | undefined {
  if (copy === undefined || answer === undefined) return undefined
  return copy !== null && includes({ context: answer.context, siblings: answer.replies }, copy)
}
