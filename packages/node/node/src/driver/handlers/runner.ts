// Runs the handlers that the node's state machines (the cores) ask for, and records their metrics.
// evaluate.ts does the running.
//
//   cores ── sandbox.invoke, sandbox.resume ──► HandlerRunner.run ── sandbox.finished ──► cores
//   cores ── sandbox.accepted ────────────────► recordAccepted
//
// An invocation may bring along later ones, which are queued for the same object. Such a batch runs
// speculatively: the cores may still discard the later outcomes (dht/objects/src/turns/batch.ts).
// So only the first run is logged and counted at once, and each later one when the cores accept it.
import { countRunEvent } from '@halley/classes'
import { steadyMs } from '@halley/clock'
import { type Counters, countInvocation, type Logs, type Operators } from '@halley/local-client'
import { hasRunHandlers } from '@halley/model'
import type { Network } from '@halley/network'
import {
  type Invocation,
  type LaterInvocation,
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
 * Runs handlers that are due at the same time, of any objects. It takes one snapshot of what they
 * may know about the node, so the driver creates a new runner each time.
 */
export class HandlerRunner {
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
      nodeAddresses: () => nodeAddressesOf(network.peers(), { id, address }),
      getCache,
      dropsCache
    }
  }

  /**
   * Answers `sandbox.invoke` and `sandbox.resume`, at once if the sandbox can.
   * @param asked the effect's invocation or resumption. For an instance, the source of its class
   *   has already replaced the stub
   */
  run(effect: RunEffect, asked: Invocation | Resumption): FinishedInput | Promise<FinishedInput> {
    const startMs = steadyMs()
    const invocation = 'chain' in asked ? asked.invocation : asked
    const outcomes = evaluateJob(this.#parts.sandbox, asked, laterOf(effect), this.#facts)
    return outcomes instanceof Promise
      ? outcomes.then((settled) => this.#finish(effect, invocation, startMs, settled))
      : this.#finish(effect, invocation, startMs, outcomes)
  }

  #finish(
    effect: RunEffect,
    invocation: Invocation,
    startMs: number,
    outcomes: JobOutcomes
  ): FinishedInput {
    const event = invocation.isCall ? 'call' : invocation.event
    const msEach = (steadyMs() - startMs) / outcomes.length
    this.#parts.counters.timings.add('handler', event, msEach, outcomes.length)

    // A suspended handler is counted when it ends, and a trial run never.
    const outcome = outcomes[0]
    const isSuspended = 'chain' in outcome
    if (!isSuspended && !invocation.isTrial)
      countRun(this.#parts, this.#facts.id, invocation, outcome)

    const { turn } = effect
    if (laterOf(effect) === undefined) return { type: 'sandbox.finished', turn, outcome }
    const [, ...laterOutcomes] = outcomes
    return { type: 'sandbox.finished', turn, outcome, laterOutcomes }
  }
}

/** The later invocations of a batch. Undefined for a single handler. */
function laterOf(effect: RunEffect): readonly LaterInvocation[] | undefined {
  return effect.type === 'sandbox.invoke' ? effect.laterInvocations : undefined
}

/** Logs and counts a later run of a batch, whose outcome the cores have accepted. */
export function recordAccepted(
  parts: HandlerParts,
  { invocation, outcome }: Effect & { type: 'sandbox.accepted' },
  self: string
): void {
  outcome.writeLog?.()
  countRun(parts, self, invocation, outcome)
}

function countRun(
  { counters, onRun }: HandlerParts,
  self: string,
  invocation: Invocation,
  outcome: Outcome
): void {
  // A failure after which the handler runs again is not counted as one.
  const code = outcome.ok || willBeRerun(invocation, outcome) ? undefined : outcome.failure.code
  countInvocation(counters, invocation.event, code)
  counters.add('instructions', outcome.usage.instructions)
  // The counters of workflows follow from the states of their runs.
  const isOfWorkflow = outcome.ok && outcome.stateChanged && hasRunHandlers(outcome.handlers)
  if (isOfWorkflow && invocation.event !== 'upgrade')
    countRunEvent(counters, invocation.state, outcome.state)
  onRun?.(self, invocation, outcome)
}
