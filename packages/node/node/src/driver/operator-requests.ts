// Tracks long-running operator requests: leaving the ring, repairs, counting copies, listings and
// exports. The cores have no promises. So each request is fed to them with a number, and the effect
// that later answers it resolves its promise here.

import { defined } from '@halley/basics'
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
} from '../cores/index.ts'
import type { OrderOnDemand } from './order-on-demand.ts'

/** The effects that answer a request by its number. */
type Answer = Extract<Effect, { type: `operator.${string}` | 'membership.departed' }>

type AnswerOf<Type> = Extract<Answer, { type: Type }>

/**
 * For one key: its homes, how many of them missed versions, and how many could not be repaired. For
 * all keys: the exchanges that are now due.
 */
export type RepairReport = Extract<Effect, { type: 'operator.repaired' }>['report']

/**
 * Each request but `handOver` rejects with the HalleyError STOPPING if the node stops, or has
 * stopped.
 */
export class OperatorRequests {
  readonly #feed: (input: Input) => void
  readonly #order: (() => OrderOnDemand) | undefined
  readonly #gone = Promise.withResolvers<void>()
  readonly #left = Promise.withResolvers<number>()
  readonly #pending = new Map<number, PromiseWithResolvers<Answer>>()
  #nextId = 1
  #isStopped = false
  #backgroundSurvey: Promise<unknown> | undefined
  /** Resolves when this node has left the ring and holds no copies any more. */
  readonly gone = this.#gone.promise

  /**
   * @param feed gives the cores an input
   * @param order absent if the node has the core of ordered objects from its start
   */
  constructor(feed: (input: Input) => void, order?: () => OrderOnDemand) {
    this.#order = order
    this.#feed = feed
  }

  /** @throws HalleyError MEMBER_UNKNOWN, LAST_MEMBER */
  async leave(member: string): Promise<void> {
    const { failure } = await this.#send<'membership.departed'>({
      type: 'membership.leave',
      member
    })
    if (failure !== undefined) throw errorOf(failure)
  }

  /**
   * Hands the node's copies and its memberships of Raft groups to other nodes, before it stops.
   * Resolves to the number that it could not hand over.
   * @param forGood the node is known not to come back
   */
  handOver(forGood: boolean): Promise<number> {
    this.#feed({ type: 'placement.leave', forGood })
    return this.#left.promise
  }

  /**
   * Waits until no Raft group needs the node for its majority. Resolves to the number that still do
   * when the time runs out.
   */
  async excuse(): Promise<number> {
    return (await this.#send<'operator.excused'>({ type: 'order.stop' })).left
  }

  async repair(key: string | undefined): Promise<RepairReport> {
    return (await this.#send<'operator.repaired'>({ type: 'operator.repair', ...defined({ key }) }))
      .report
  }

  /**
   * Counts the copies of all objects, together with the other nodes.
   * @param before what the last count found
   */
  async count(before?: CopyCount): Promise<CopyCount> {
    return (await this.#send<'operator.counted'>({ type: 'operator.count', before: before?.cells }))
      .count
  }

  /** Gathers the records for one page of an export. */
  async collect(wanted: Collection): Promise<Collected> {
    return (await this.#send<'operator.collected'>({ type: 'operator.collect', wanted })).page
  }

  /**
   * The state of the groups of ordered objects; for `order.recover`, their state before the
   * recovery.
   */
  async survey(
    type: 'order.survey' | 'order.recover',
    only?: readonly number[]
  ): Promise<readonly GroupView[]> {
    // Wait for a background survey to end. The core would otherwise merge this survey into it, and
    // return answers older than the operator's question.
    await this.#backgroundSurvey
    return (await this.#send<'operator.surveyed'>({ type, ...(only && { only }) })).groups
  }

  /** A survey that the node makes for its own metrics. */
  async surveyInBackground(): Promise<readonly GroupView[]> {
    const survey = this.#send<'operator.surveyed'>({ type: 'order.survey' })
    this.#backgroundSurvey = survey
    return (await survey).groups
  }

  /** Asks the leader of a group. */
  async ask<Asked extends Question>(question: Asked): Promise<AnswerTo<Asked> | Failure> {
    const { answer } = await this.#send<'operator.answered'>({ type: 'order.ask', question })
    return answer as AnswerTo<Asked> | Failure
  }

  /**
   * Gives the cores a request with a new number. Resolves to the effect that answers it, which has
   * the type `Type`.
   */
  #send<Type extends Answer['type']>(request: WithoutId<Input>): Promise<AnswerOf<Type>> {
    if (this.#isStopped) return Promise.reject(stopping())
    const order = ORDERED.has(request.type) ? this.#order?.() : undefined
    if (order?.isMissing) return order.after(() => this.#send<Type>(request), refuse)
    const id = this.#nextId++
    const pending = Promise.withResolvers<Answer>()
    this.#pending.set(id, pending)
    this.#feed({ ...request, id } as Input)
    return pending.promise as Promise<AnswerOf<Type>>
  }

  /** Settles the request that this effect answers. */
  note(answer: Answer | Extract<Effect, { type: 'membership.gone' | 'placement.left' }>): void {
    if (answer.type === 'membership.gone') return this.#gone.resolve()
    if (answer.type === 'placement.left') return this.#left.resolve(answer.left)
    this.#pending.get(answer.id)?.resolve(answer)
    this.#pending.delete(answer.id)
  }

  stop(): void {
    this.#isStopped = true
    for (const { reject } of this.#pending.values()) reject(stopping())
    this.#pending.clear()
  }
}

/** The requests that need the core of ordered objects. */
const ORDERED: ReadonlySet<Input['type']> = new Set(['order.ask', 'order.survey', 'order.recover'])

function refuse(failure: Failure): never {
  throw errorOf(failure)
}

const stopping = (): HalleyError => new HalleyError('STOPPING', 'this node is shutting down')

type WithoutId<Request> = Request extends { readonly id: number } ? Omit<Request, 'id'> : never
