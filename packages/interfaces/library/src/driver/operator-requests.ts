// Tracks long-running operator requests: leaving the ring, repairs, counting copies, listings and exports. The cores have no promises. So each
// request is fed to them with a number, and the effect that later answers it resolves its promise here.

import { errorOf, HalleyError } from '@halley/local-client'
import type { Failure } from '@halley/model'
import type {
  AnswerTo,
  Collected,
  Collection,
  CopyCount,
  Effect,
  GroupView,
  Input,
  Question
} from '@halley/request-path'

/** The effects that answer such requests. */
type Answer = Extract<
  Effect,
  { type: `operator.${string}` | 'membership.departed' | 'membership.gone' | 'placement.left' }
>

/**
 * For one key: its homes, how many of them missed versions, and how many could not be repaired. For all keys: the exchanges that are now
 * due.
 */
export type RepairReport = Extract<Effect, { type: 'operator.repaired' }>['report']

interface Waiting<T> {
  resolve(answer: T): void
  reject(error: HalleyError): void
}

/** Pending requests by id, each with the promise for its answer. */
class Pending<T> {
  readonly #waiting = new Map<number, Waiting<T>>()
  #next = 1

  /** @param begin hands the request to the node under this number */
  ask(begin: (id: number) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      const id = this.#next++
      this.#waiting.set(id, { resolve, reject })
      begin(id)
    })
  }

  take(id: number): Waiting<T> | undefined {
    const waiting = this.#waiting.get(id)
    this.#waiting.delete(id)
    return waiting
  }

  /** The node is stopping: rejects all pending requests. */
  stop(): void {
    for (const { reject } of this.#waiting.values())
      reject(new HalleyError('STOPPING', 'this node is shutting down'))
    this.#waiting.clear()
  }
}

/** Each request rejects with the HalleyError STOPPING if the node stops. */
export class OperatorRequests {
  readonly #gone = Promise.withResolvers<void>()
  readonly #left = Promise.withResolvers<number>()
  readonly #departures = new Pending<void>()
  readonly #repairs = new Pending<RepairReport>()
  readonly #counts = new Pending<CopyCount>()
  readonly #exports = new Pending<Collected>()
  readonly #surveys = new Pending<readonly GroupView[]>()
  #backgroundSurvey: Promise<unknown> | undefined
  readonly #questions = new Pending<AnswerTo<Question> | Failure>()

  /** Resolves when this node has left the ring and holds no copies any more. */
  get gone(): Promise<void> {
    return this.#gone.promise
  }

  /** @throws HalleyError MEMBER_UNKNOWN, LAST_MEMBER */
  leave(member: string, feed: (input: Input) => void): Promise<void> {
    return this.#departures.ask((id) => feed({ type: 'membership.leave', id, member }))
  }

  /** Resolves to the number of copies and memberships that the node could not hand over. */
  handOver(feed: (input: Input) => void, forGood: boolean): Promise<number> {
    feed({ type: 'placement.leave', forGood })
    return this.#left.promise
  }

  repair(key: string | undefined, feed: (input: Input) => void): Promise<RepairReport> {
    const wanted = key === undefined ? {} : { key }
    return this.#repairs.ask((id) => feed({ type: 'operator.repair', id, ...wanted }))
  }

  /** @param before what the last count found */
  count(before: CopyCount | undefined, feed: (input: Input) => void): Promise<CopyCount> {
    return this.#counts.ask((id) => feed({ type: 'operator.count', id, before: before?.cells }))
  }

  collect(wanted: Collection, feed: (input: Input) => void): Promise<Collected> {
    return this.#exports.ask((id) => feed({ type: 'operator.collect', id, wanted }))
  }

  /** The state of the groups of ordered objects; for `order.recover`, their state before the recovery. */
  async survey(
    type: 'order.survey' | 'order.recover',
    feed: (input: Input) => void
  ): Promise<readonly GroupView[]> {
    // Wait for a background survey to end. The core would otherwise merge this survey into it, and return answers older than the operator's question.
    await this.#backgroundSurvey
    return this.#surveys.ask((id) => feed({ type, id }))
  }

  /** A survey that the node makes for its own metrics. */
  surveyInBackground(feed: (input: Input) => void): Promise<readonly GroupView[]> {
    const survey = this.#surveys.ask((id) => feed({ type: 'order.survey', id }))
    this.#backgroundSurvey = survey
    return survey
  }

  /** Asks the leader of a group. */
  ask<Asked extends Question>(
    question: Asked,
    feed: (input: Input) => void
  ): Promise<AnswerTo<Asked> | Failure> {
    const answer = this.#questions.ask((id) => feed({ type: 'order.ask', id, question }))
    return answer as Promise<AnswerTo<Asked> | Failure>
  }

  /** Settles the request that this effect answers. */
  note(answer: Answer): void {
    switch (answer.type) {
      case 'membership.gone':
        return this.#gone.resolve()
      case 'placement.left':
        return this.#left.resolve(answer.left)
      case 'membership.departed': {
        const waiting = this.#departures.take(answer.id)
        return answer.failure === undefined ? waiting?.resolve() : waiting?.reject(errorOf(answer.failure))
      }
      case 'operator.repaired':
        return this.#repairs.take(answer.id)?.resolve(answer.report)
      case 'operator.counted':
        return this.#counts.take(answer.id)?.resolve(answer.count)
      case 'operator.collected':
        return this.#exports.take(answer.id)?.resolve(answer.page)
      case 'operator.surveyed':
        return this.#surveys.take(answer.id)?.resolve(answer.groups)
      case 'operator.answered':
        return this.#questions.take(answer.id)?.resolve(answer.answer)
    }
  }

  stop(): void {
    const all = [this.#departures, this.#repairs, this.#counts, this.#exports, this.#surveys, this.#questions]
    for (const pending of all) pending.stop()
  }
}
