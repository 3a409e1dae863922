// Runs a trial: one event of an object, without a node, for `halley try` and for the console, in
// the same sandbox and with the same limits that a node uses.
//
// First the module is loaded, and the given state overrides its initial data, as in a put with code
// and value. Then the handler runs.

import type { Warning } from '@halley/aso/lint'
import { defined } from '@halley/basics'
import { wallMs } from '@halley/clock'
import {
  CLASS_BYTES,
  classLimitsOf,
  classNameOf,
  codeLimits,
  DEPLOYED_CLASS_BYTES,
  deployedSandboxLimits,
  encodeValue,
  HIGHEST_OBJECT_LIMITS,
  isBundle,
  isLargeCode,
  isPlainObject,
  loweredSandboxLimits,
  lowerLimits,
  OBJECT_LIMITS,
  type ObjectLimits,
  sandboxLimits,
  toJson,
  type Value
} from '@halley/model'
import { misspeltCode, timersFull } from '@halley/objects'
import type {
  EventType,
  Failed,
  Finished,
  Invocation,
  Limits,
  PlainObject,
  Sandbox,
  SandboxEvent
} from '@halley/sandbox'
import {
  declarationOf,
  mergeFields,
  mergeValues,
  orRefused,
  unlessConflict,
  withCheckedFields,
  withRenamedFields
} from './crdt.ts'
import { type AnsweredCall, type Ended, NODE, runToCompletion } from './network.ts'
import { checkSends, refused, runOrdered, trialRefusal } from './ordered.ts'

export const EVENTS = [
  'get',
  'put',
  'update',
  'timer',
  'merge',
  'delete',
  'select',
  'upgrade',
  'message',
  'answer'
] as const

export interface Trial {
  /** `load`: the module is loaded, and no handler runs. */
  readonly event: (typeof EVENTS)[number] | 'load'
  readonly state?: Value
  readonly local?: Value
  /** The rows of an ordered object, by their keys. */
  readonly rows?: PlainObject | undefined
  readonly payload?: Value
  /** The handlers' `caller.user`. */
  readonly user?: string
  /** The handlers' `caller.claims`. */
  readonly claims?: Value
  readonly incoming?: Value
  /** For an upgrade: the state that the object had with its former code. */
  readonly previous?: Value
  /**
   * For a merge: the properties in which each version differs from the initial state. The latest
   * version is the last.
   */
  readonly siblings?: readonly PlainObject[]
  /** Whether the object may address other keys, as if an operator had signed its code. */
  readonly signed?: boolean
  /**
   * Whether the object is ordered. What an ordered object cannot do fails with ORDERED_UNSUPPORTED,
   * as at a node.
   */
  readonly ordered?: boolean
  /**
   * Whether an operator has deployed the code. The sandbox then needs the options TRIAL_SANDBOX.
   */
  readonly deployed?: boolean
}

/**
 * Handlers run in the caller's thread, because starting a worker takes longer than most handlers.
 */
export const TRIAL_SANDBOX = {
  workers: 0,
  deployedLimits: deployedSandboxLimits(HIGHEST_OBJECT_LIMITS)
}

/** The limits of the sandbox for this code, as at a node with these limits. */
export function trialLimits(code: string, limits: ObjectLimits, deployed = false) {
  // A class is stored as a value, so `--max-code` does not apply to it.
  const classBytes = deployed ? DEPLOYED_CLASS_BYTES : CLASS_BYTES
  const sourceBytes = classNameOf(code) === undefined ? limits.codeBytes : classBytes
  if (!deployed) return { ...sandboxLimits(limits), ...codeLimits(code), sourceBytes }
  const lowered = deployedSandboxLimits(lowerLimits(limits, classLimitsOf(code)))
  const steps = Math.min(lowered.steps, loweredSandboxLimits(code)?.steps ?? Infinity)
  return { ...lowered, steps, sourceBytes }
}

/** Runs the trial. @param name the name of the code's file, for the positions in errors */
export async function runEvent(
  sandbox: Sandbox,
  code: string,
  name: string,
  trial: Trial,
  limits: ObjectLimits = OBJECT_LIMITS
): Promise<Ended> {
  const { event, state, local, payload, siblings = [] } = trial
  const refusal = trial.ordered === true ? trialRefusal(trial) : undefined
  if (refusal !== undefined) return refusal
  const common = {
    code,
    name,
    limits: trialLimits(code, limits, trial.deployed),
    isDeployed: trial.deployed,
    key: NODE,
    node: { id: NODE },
    ...defined({ local })
  }
  const given = defined({ state })
  const run = async (invocation: Pick<Invocation, 'event' | 'state'>) =>
    trial.ordered === true
      ? checkSends(await runOrdered(sandbox, { ...common, ...invocation }, trial.rows), true)
      : checkSends(
          await runToCompletion(sandbox, { ...common, ...invocation }, trial.signed === true),
          false
        )
  // The first run loads the module. For a put, it is also the event itself.
  const first = await run({
    ...given,
    event: event === 'put' ? eventOf(event, trial, payload) : eventOf('load', trial, undefined)
  })
  const misspelt = first.outcome.ok ? misspeltCode(code, first.outcome.handlers) : undefined
  if (misspelt !== undefined) return refused(misspelt, first.outcome.usage)
  const declaration = declarationOf(first)
  const invoke = async (invocation: Parameters<typeof run>[0]) =>
    withCheckedFields(await run(invocation), declaration)
  const loaded = withCheckedFields(first, declaration)
  if (event === 'load' || event === 'put' || !loaded.outcome.ok) return loaded
  const initial = loaded.outcome.state
  if (event === 'upgrade') {
    // `own` is the given state and `previous` the former one, both with their crdt fields renamed.
    // A result with `outcome`, here and below, is a refusal. onUpgrade begins with `previous` on
    // top of `own`.
    const renamed = orRefused(loaded, () => ({
      own: withRenamedFields(declaration, state ?? {}) as PlainObject,
      previous: withRenamedFields(declaration, trial.previous === undefined ? {} : trial.previous)
    }))
    if ('outcome' in renamed) return renamed
    const { own, previous } = renamed
    const kept = isPlainObject(previous) ? { state: { ...own, ...previous } } : given
    // Without onUpgrade, the new code simply loads the former state.
    return loaded.outcome.handlers.includes('onUpgrade')
      ? invoke({ ...kept, event: { ...eventOf(event, trial, payload), incoming: previous } })
      : invoke({ state: previous, event: eventOf('load', trial, undefined) })
  }
  if (event !== 'merge') return invoke({ state: initial, event: eventOf(event, trial, payload) })
  // A merge: each given sibling changes the initial state. The versions are first merged as a node
  // would do it, and the event then runs on that result.
  const versions = siblings.map((version) => ({ ...(initial as PlainObject), ...version }))
  const sides = declaration
    ? orRefused(loaded, () => mergeFields(declaration, initial as PlainObject, versions))
    : mergeValues(initial as PlainObject, versions, loaded.outcome.handlers.includes('onMerge'))
  if ('outcome' in sides) return sides
  const merged = await run({
    state: sides.merged,
    event: { ...eventOf(event, trial, payload), siblings: siblingsOf(sides.versions) }
  })
  return withCheckedFields(sides.isExact ? merged : unlessConflict(merged), declaration)
}

/** A warning if the handler leaves more timers than an object may have. */
export function timerWarnings({ actions }: Finished): Warning[] {
  const names = new Set<string>()
  for (const action of actions) {
    if (action.type === 'setTimer') names.add(action.name)
    if (action.type === 'clearTimer') names.delete(action.name)
    if (action.type === 'deleteSelf') return []
  }
  const failure = timersFull([...names])
  return failure === undefined
    ? []
    : [{ message: `a node refuses this with ${failure.code}: ${failure.message}` }]
}

/**
 * Lints the code. The parser is loaded only here, so that commands which do not need it start
 * faster.
 */
export async function warningsAbout(
  code: string,
  { handlers }: Finished,
  isOrdered = false
): Promise<Warning[]> {
  // Most of a large bundle is packages, and checking them would take seconds.
  if (isBundle(code) && isLargeCode(code)) return []
  const { inOwnFiles, warningsOf } = await import('@halley/aso/lint')
  const warnings = warningsOf(code, handlers).flatMap(({ isAboutMerges, ...warning }) =>
    isAboutMerges && isOrdered ? [] : warning
  )
  if (!isBundle(code)) return warnings
  const { originOf } = await import('@halley/sandbox/source-map')
  return inOwnFiles(code, warnings, originOf)
}

/** How much of a limit an event has used. */
export interface Share {
  readonly limit: 'instructions' | 'steps' | 'memory' | 'state' | 'local' | 'code'
  readonly used: number
  readonly allowed: number
}

/** The share of each limit, the largest first. */
export function sharesOf(
  outcome: Finished | Failed,
  code: string,
  given: ObjectLimits,
  deployed = false
): Share[] {
  const limits = trialLimits(code, given, deployed)
  const { instructions, steps, memory, extra = 0 } = outcome.usage
  const stored = (limit: 'state' | 'local', value: unknown): Share => ({
    limit,
    used: encodeValue(value, limit, Number.POSITIVE_INFINITY).length,
    allowed: limits.stateBytes
  })
  const shares: Share[] = [
    { limit: 'instructions', used: instructions, allowed: limits.instructions },
    { limit: 'steps', used: steps, allowed: limits.steps + extra },
    { limit: 'memory', used: memory, allowed: limits.memoryBytes + extra },
    ...(outcome.ok ? [stored('state', outcome.state), stored('local', outcome.local)] : []),
    { limit: 'code', used: Buffer.byteLength(code), allowed: limits.sourceBytes }
  ]
  return shares.sort((a, b) => b.used / b.allowed - a.used / a.allowed)
}

/** A trial's result, as JSON. */
export function trialJson(
  { decision, state, local, reply, actions, handlers, usage }: Finished,
  calls: readonly AnsweredCall[],
  limits: Limits
): object {
  return {
    decision,
    ...(reply === undefined ? {} : { reply: toJson(reply as Value) }),
    state: toJson(state as Value),
    local: toJson(local as Value),
    actions,
    ...(calls.length === 0
      ? {}
      : { calls: calls.map(({ call, result }) => toJson({ call, result } as unknown as Value)) }),
    handlers,
    usage,
    limits
  }
}

/** The argument of onMerge: each state with the name of its version and the time of its write. */
function siblingsOf(versions: readonly PlainObject[]): Value {
  const now = wallMs()
  return versions.map((state, at) => ({
    state,
    version: `${NODE}:${at + 1}`,
    writtenAt: now - 1_000 * (versions.length - at)
  }))
}

/** The `caller.object` of a message: the object that its `from` names, if any. */
function senderOf(message: Value): { object?: string } {
  const { from } = { ...(message as { from?: unknown }) }
  return typeof from === 'string' ? { object: from } : {}
}

function eventOf(type: EventType, trial: Trial, payload: Value | undefined): SandboxEvent {
  const { incoming = payload === undefined ? {} : payload, user, claims } = trial
  const time = wallMs()
  return {
    type,
    caller: {
      id: NODE,
      address: '127.0.0.1',
      ...(type === 'message' ? senderOf(incoming) : defined({ payload })),
      ...defined({ user, claims })
    },
    ...(type === 'update' || type === 'message' || type === 'answer' ? { incoming } : {}),
    ...(type === 'select' ? { neighbors: payload ?? [{ id: NODE, address: '127.0.0.1' }] } : {}),
    ...(type === 'timer'
      ? { timer: payload ?? { name: 'tick', due: time, missed: 0, on: 'primary' } }
      : {}),
    time,
    seed: 'try'
  }
}
