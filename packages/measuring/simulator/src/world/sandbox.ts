// The simulator's stand-in for the sandbox. The code of an object is JSON that names one of the
// programs in programs.ts.
//
// The simulator tests what a node does around a handler, not the JavaScript engine. So a program
// runs in no time, and the world then waits as long as a handler would take.
// packages/measuring/testing puts the real sandbox in its place.

import { defined, type Prng } from '@halley/basics'
import { RowTransaction } from '@halley/class-model'
import {
  ChangedAttachments,
  decodeValue,
  type EncodedValue,
  encodeValue,
  NO_USAGE,
  type NodeId,
  type Value
} from '@halley/model'
import type { Effect } from '@halley/node/cores'
import { ORDERED_PROGRAMS } from '../ordered/programs.ts'
import type { Agenda } from './agenda.ts'
import type { Host } from './host.ts'
import { draw, type Latency } from './latency.ts'
import {
  type CallResult,
  type HandlerCall,
  type Invocation,
  type LaterInvocation,
  type LaterOutcome,
  type Outcome,
  PROGRAMS,
  type Properties,
  programOf,
  type Resumption
} from './programs.ts'
import type { EventBody, Trace } from './trace.ts'

/**
 * Runs a handler for a node, or resumes one that waited for an answer. It passes the outcome to
 * `yielded`, with those of as many `later` invocations as it chooses to run in the same job.
 */
export type Handle = (
  node: NodeId,
  asked: Invocation | Resumption,
  yielded: (outcome: Outcome, laterOutcomes?: readonly LaterOutcome[]) => void,
  later?: readonly LaterInvocation[]
) => void

/** Called with each handler outcome that a node rejects. */
export type OnRejected = (node: NodeId, rejected: Effect & { type: 'sandbox.rejected' }) => void

export interface SandboxInit {
  readonly handle: Handle
  readonly rejecting: OnRejected
  /** How long a handler runs. */
  readonly handling: Latency
  readonly agenda: Agenda
  readonly trace: Trace
  readonly prng: Prng
}

/** Executes the sandbox effects of all nodes, and writes them into the trace. */
export class Sandbox {
  readonly #init: SandboxInit

  constructor(init: SandboxInit) {
    this.#init = init
  }

  perform(host: Host, effect: Effect & { type: `sandbox.${string}` }): void {
    const { rejecting, trace, prng } = this.#init
    const { turn } = effect
    switch (effect.type) {
      case 'sandbox.invoke': {
        const { invocation, laterInvocations: offered } = effect
        const { key, event, timer } = invocation
        trace.add(host.id, { type: 'invoking', turn, key, event, ...(timer && { tick: timer }) })
        // A real job may end after any invocation, when it has done enough work.
        const later =
          offered && prng.chance(0.3) ? offered.slice(0, prng.below(offered.length)) : offered
        return this.#run(host, turn, invocation, later)
      }
      // The handler has already run in a batch. It is traced now, when the node takes its outcome.
      case 'sandbox.accepted': {
        const { key, event } = effect.invocation
        effect.outcome.writeLog?.()
        trace.add(host.id, { type: 'invoking', turn, key, event, isBatched: true })
        return trace.add(host.id, invoked(turn, effect.invocation, effect.outcome))
      }
      case 'sandbox.resume':
        return this.#run(host, turn, effect.resumption)
      case 'sandbox.drop':
        return trace.add(host.id, { type: 'given up', turn, key: effect.key })
      case 'sandbox.rejected':
        return rejecting(host.id, effect)
    }
  }

  #run(
    host: Host,
    turn: number,
    asked: Invocation | Resumption,
    later?: readonly LaterInvocation[]
  ): void {
    const { life, id } = host
    const { handle, handling, agenda, trace, prng } = this.#init
    const invocation = 'chain' in asked ? asked.invocation : asked
    const yielded: Parameters<Handle>[2] = (outcome, laterOutcomes) => {
      agenda.after(draw(handling, prng), () => {
        if (life !== host.life || !host.isUp) return
        host.hangs.sandbox.pass(() => {
          trace.add(id, invoked(turn, invocation, outcome))
          host.take({
            type: 'sandbox.finished',
            turn,
            outcome,
            ...(laterOutcomes && { laterOutcomes })
          })
        })
      })
    }
    handle(id, asked, yielded, later)
  }
}

/**
 * In the trace, the outcome of a handler that has not ended: it waits for an answer from the
 * network.
 */
export const WAITS = 'waits'

function invoked(turn: number, { key, event, source }: Invocation, outcome: Outcome): EventBody {
  const used = 'chain' in outcome ? {} : { usage: outcome.usage }
  return {
    type: 'invoked',
    turn,
    key,
    event,
    program: programOf(source),
    outcome: wordFor(outcome),
    ...used
  }
}

function wordFor(outcome: Outcome): string {
  if (!outcome.ok) return outcome.failure.code
  return 'chain' in outcome ? WAITS : outcome.decision
}

// ── running a program ──

/** The handler that each event calls. */
const HANDLERS = {
  put: 'onPut',
  update: 'onUpdate',
  get: 'onGet',
  delete: 'onDelete',
  merge: 'onMerge',
  timer: 'onTimer',
  select: 'selectReplicas',
  upgrade: 'onUpgrade',
  message: 'onMessage',
  answer: 'onAnswer',
  load: ''
} as const

/** The stand-in for the sandbox. It runs the program and passes on its outcome at once. */
export const handleAtOnce: Handle = (_, asked, yielded, later) => {
  const outcome = 'chain' in asked ? resumeProgram(asked) : runProgram(asked, [])
  if ('chain' in asked || 'chain' in outcome || later === undefined) yielded(outcome)
  else yielded(outcome, runLater(asked, outcome, later))
}

/**
 * Runs the later invocations of a batch in order, each on the state and rows that the successful
 * ones before it have left, as the real sandbox does.
 */
function runLater(
  first: Invocation,
  ofFirst: LaterOutcome,
  invocations: readonly LaterInvocation[]
): LaterOutcome[] {
  const outcomes = [ofFirst]
  const attachments = first.attachments && new ChangedAttachments(first.attachments)
  let object = attachments === undefined ? first : { ...first, attachments }
  for (const later of invocations) {
    const last = outcomes.at(-1) as LaterOutcome
    if (last.ok) {
      if (last.deleteSelf) break
      object = { ...object, state: last.state, local: last.local }
      for (const [name, value] of last.attached ?? []) attachments?.set(name, value)
    }
    const outcome = runProgram({ ...object, ...later }, [])
    if ('chain' in outcome) break
    outcomes.push(outcome)
  }
  return outcomes.slice(1)
}

// A program that waited runs again from its beginning, with all answers so far. `chain`, the id of
// the waiting handler, encodes the earlier answers.
function resumeProgram({ chain, results, invocation }: Resumption): Outcome {
  const before = decodeValue(Buffer.from(chain, 'base64')) as unknown as CallResult[]
  return runProgram(invocation, [...before, ...results])
}

function runProgram(invocation: Invocation, results: readonly CallResult[]): Outcome {
  const program = programOf(invocation.source)
  const handlers = PROGRAMS[program] ?? ORDERED_PROGRAMS[program]
  if (handlers === undefined) return failed('CODE_INVALID', 'the source names no program')
  const state = propertiesOf(invocation.state)
  const local = propertiesOf(invocation.local)
  const handler = handlers[HANDLERS[invocation.event]]
  const rows = invocation.attachments && new RowTransaction(invocation.attachments)
  const siblings = (invocation.siblings ?? []).map((version) => propertiesOf(version.state))
  const result =
    handler?.({
      key: invocation.key,
      caller: invocation.caller,
      payload: invocation.payload && decodeValue(invocation.payload),
      results,
      state,
      local,
      rows,
      incoming: propertiesOf(invocation.incoming),
      siblings,
      rivals: siblings.filter((_, at) => invocation.siblings?.[at]?.rival),
      now: invocation.time,
      seed: invocation.seed,
      timer: invocation.timer,
      neighbors: invocation.neighbors ?? []
    }) ?? {}
  if (result.asks !== undefined) return waits(result.asks, results, result.signed ?? false)
  if (result.fails !== undefined)
    return failed(result.fails, 'the handler failed, as it always does')
  return {
    ok: true,
    decision: result.decision ?? 'keep',
    state: encodeValue(result.state ?? state),
    stateChanged: result.state !== undefined,
    local: encodeValue(result.local ?? local),
    localChanged: result.local !== undefined,
    ...(result.reply === undefined ? {} : { reply: encodeValue(result.reply) }),
    deleteSelf: result.deleteSelf ?? false,
    ...defined({ replies: result.replies, timers: result.timers, sends: result.sends }),
    attached: rows?.changes,
    handlers: Object.keys(handlers),
    usage: { instructions: 20, steps: 5, memory: 1_000 }
  }
}

function waits(
  asks: Omit<HandlerCall, 'id'>,
  results: readonly CallResult[],
  privileged: boolean
): Outcome {
  const chain = Buffer.from(encodeValue(results)).toString('base64')
  const calls = [{ id: results.length + 1, ...asks }]
  return { ok: true, chain, calls, privileged, usage: NO_USAGE }
}

function failed(code: string, message: string): Outcome {
  return { ok: false, failure: { code, message }, usage: NO_USAGE }
}

function propertiesOf(encoded: EncodedValue | undefined): Properties {
  const value = encoded === undefined ? {} : decodeValue(encoded)
  return isProperties(value) ? value : { value }
}

function isProperties(value: Value): value is Properties {
  return (
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    !(value instanceof Uint8Array)
  )
}
