// Executes the effects with which the node's state machines (the cores) ask for handlers. It runs
// each through evaluate.ts, records the metrics, and returns the outcome as an input for the cores.
//
// Invariant: a later handler of a batch is logged and counted only when the cores accept its
// outcome, because they may discard it.
import { countRunEvent } from '@halley/classes'
import { steadyMs } from '@halley/clock'
import { type Counters, countInvocation, type Logs, type Operators } from '@halley/local-client'
import { hasRunHandlers } from '@halley/model'
import type { Network } from '@halley/network'
import {
  type Invocation,
  type LaterOutcome,
  type Outcome,
  type Resumption,
  willBeRerun
} from '@halley/objects'
import type { Sandbox } from '@halley/sandbox'
import type { Effect, FinishedInput, Node } from '../../cores/index.ts'
import type { GetCache } from '../caches/get-cache.ts'
import { nodeAddressesOf } from './calls.ts'
import { evaluateJob, type JobOutcomes } from './evaluate.ts'
import type { NodeFacts } from './node-facts.ts'

/** The parts of a node that run handlers. */
export interface HandlerParts {
  /** The operators whose signed code may address other keys. Default: none. */
  readonly operators?: Operators
  readonly sandbox: Sandbox
  readonly node: Node
  /** This machine's address as handlers may know it. */
  readonly address: string
  readonly counters: Counters
  readonly logs: Logs
  readonly getCache: GetCache
  readonly dropsCache?: NodeFacts['dropsCache']
  /** Called for each handler that has ended at this node. */
  readonly onRun?: (node: string, invocation: Invocation, outcome: Outcome) => void
}

export type RunEffect = Extract<Effect, { type: 'sandbox.invoke' | 'sandbox.resume' }>

/**
 * The handlers that are due together, of any objects. They run back to back, and what they know of
 * the node is found once.
 */
export class Job {
  readonly #parts: HandlerParts
  readonly #facts: NodeFacts

  constructor(parts: HandlerParts, network: Pick<Network, 'self' | 'peers'>) {
    const { node, address, operators, logs, getCache, dropsCache } = parts
    const id = network.self
    this.#parts = parts
    this.#facts = {
      id,
      address,
      coordinates: node.peers.coordinates.own,
      operators,
      logs,
      whereabouts: () => nodeAddressesOf(network.peers(), { id, address }),
      recollections: getCache,
      dropsCache
    }
  }

  /**
   * Answers `sandbox.invoke` and `sandbox.resume`, at once if the sandbox can.
   * @param asked the effect's invocation or resumption. For an instance, the source of its class
   *   has already replaced the stub
   */
  run(effect: RunEffect, asked: Invocation | Resumption): FinishedInput | Promise<FinishedInput> {
    const since = steadyMs()
    const invocation = 'chain' in asked ? asked.invocation : asked
    const later = effect.type === 'sandbox.invoke' ? effect.behind : undefined
    const found = evaluateJob(this.#parts.sandbox, asked, later, this.#facts)
    return found instanceof Promise
      ? found.then((outcomes) => this.#finished(effect, invocation, since, outcomes))
      : this.#finished(effect, invocation, since, found)
  }

  #finished(
    effect: RunEffect,
    invocation: Invocation,
    since: number,
    outcomes: JobOutcomes
  ): FinishedInput {
    const outcome = outcomes[0]
    const event = invocation.isCall ? 'call' : invocation.event
    const msEach = (steadyMs() - since) / outcomes.length
    this.#parts.counters.timings.add('handler', event, msEach, outcomes.length)
    if (!('chain' in outcome) && !invocation.isTrial)
      count(this.#parts, this.#facts.id, invocation, outcome)
    const finished = { type: 'sandbox.finished', turn: effect.turn, outcome } as const
    return 'behind' in effect && effect.behind
      ? { ...finished, behind: outcomes.slice(1) as LaterOutcome[] }
      : finished
  }
}

/**
 * Executes the effect `sandbox.taken`: the cores have accepted the outcome of a later call in a
 * batch. Only now is that run logged and counted.
 */
export function taken(
  parts: HandlerParts,
  { invocation, outcome }: Effect & { type: 'sandbox.taken' },
  self: string
): void {
  outcome.writeLog?.()
  count(parts, self, invocation, outcome)
}

function count(
  { counters, onRun }: HandlerParts,
  self: string,
  invocation: Invocation,
  outcome: Outcome
): void {
  const code = outcome.ok || willBeRerun(invocation, outcome) ? undefined : outcome.failure.code
  countInvocation(counters, invocation.event, code)
  counters.add('instructions', outcome.usage.instructions)
  const isRunEvent = outcome.ok && outcome.stateChanged && hasRunHandlers(outcome.handlers)
  if (isRunEvent && invocation.event !== 'upgrade')
    countRunEvent(counters, invocation.state, outcome.state)
  onRun?.(self, invocation, outcome)
}
