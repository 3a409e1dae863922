// Upgrades one version of a single object to new code, for a deploy (deploy.ts) or for a write that was concurrent with one (catch-up.ts).
//
//   [trial] … ──► [upgrade], or [load] with the old state ──► [trial] …
//
// A trial repeats the upgrade without effect, and with one thing changed:
//
//   a part of the state   shows whether the upgrade converts that part, or only drops or copies it (conversions.ts). A deploy remembers what it converts,
//                         and the upgrade of a write that has missed that deploy must convert it too, unless other handlers read it (old-shapes.ts).
//   clock and randomness  show whether the upgrade of a concurrent write may repeat those of the deploy (repeated-inputs.ts).
import {
  areSameBytes,
  type Caller,
  type Code,
  continuesState,
  defined,
  type EncodedValue,
  type Failure,
  isUpgradeOf,
  plainStateOf,
  type Sibling,
  sha256,
  UPGRADE_CLAIMS_BYTES,
  UPGRADE_SEED_DIGITS,
  type UpgradeInputs
} from '@halley/model'
import { hasDeployedLimits } from '../budgets/trust.ts'
import type { Invocation, Succeeded } from '../invocation.ts'
import { tooLargeForHandlers } from '../size-limits.ts'
import { type EventFacts, handles, invoke, propertiesOf, type Step } from '../step.ts'
import { classUpgrade, isClass, isTransient, type Upgraded } from './class-upgrade.ts'
import { showPart, suspectsOf, type Trial, tryParts, unlessConverted } from './conversions.ts'
import { tryOldShape } from './old-shapes.ts'
import { mayRepeatClock, mayRepeatSeed } from './repeated-inputs.ts'

interface Upgrade {
  readonly code: Code
  readonly version: Sibling
  /** The clock and the randomness of the runs. */
  readonly inputs: Pick<UpgradeInputs, 'time' | 'seed'>
  /** The parts that earlier code has converted, and that the version still has. */
  readonly missed: readonly string[]
  /** The deployed version that the upgraded one will meet, unless the upgrade belongs to a deploy. */
  readonly successor?: Sibling
}

type Run = { readonly next: Step } | Upgraded

/** The next run, or the result. `runs` counts the trials too. */
export type UpgradeResult<More = unknown> =
  | { readonly next: Step }
  | (Upgraded &
      More & {
        /** Present if the upgrade has succeeded, but has not converted what the version has missed. */
        readonly unconverted?: Failure
      })

/**
 * The upgrade of a deploy, with the parts that it has converted.
 * @param declared the initial state of the new code; absent if no write can be concurrent
 * @param at the index of the upgrade's first outcome
 */
export function upgradeForDeploy(
  facts: EventFacts,
  asked: Upgrade,
  declared: Succeeded | undefined,
  at: number
): UpgradeResult<{ readonly converted?: readonly string[] }> {
  const result = upgrade(facts, asked, at)
  if (!hasSucceeded(result) || declared === undefined || !asked.code.handlers.includes('onUpgrade'))
    return result
  const suspects = suspectsOf(asked.version, result.outcome, declared)
  const trials = tryUpgrade(facts, asked, result, suspects, at)
  return 'next' in trials ? trials : { ...result, runs: trials.end - at, converted: trials.used }
}

/** The upgrade of a write that was concurrent with the deploy of `successor`. */
export function upgradeAgain(
  facts: EventFacts,
  asked: Omit<Required<Upgrade>, 'inputs'>,
  at: number
): UpgradeResult {
  const chosen = chooseInputs(facts, { ...asked, inputs: freshInputs(facts, at) }, at)
  if ('next' in chosen) return chosen
  const result = upgrade(facts, { ...asked, inputs: chosen.inputs }, chosen.end)
  return 'next' in result ? result : { ...result, runs: chosen.end - at + result.runs }
}

/** The next trial, or the deploy's inputs as far as they are safe to repeat, and else the fresh ones. `end` is the index after the last trial's outcome. */
function chooseInputs(
  facts: EventFacts,
  asked: Required<Upgrade>,
  at: number
): { readonly next: Step } | { readonly inputs: Upgrade['inputs']; readonly end: number } {
  const { inputs: fresh, version, successor } = asked
  const first = asked.code.upgradeInputs
  // Otherwise equal ids and time stamps would stand for different writes.
  if (first?.from === undefined || !continuesState(version, first.from)) return { inputs: fresh, end: at }
  const outcomes: (Succeeded | undefined)[] = []
  let end = at
  for (const inputs of [first, { time: fresh.time, seed: first.seed }, fresh]) {
    const trial = runTrial(facts, { ...asked, inputs }, end)
    if ('next' in trial) return trial
    end += trial.runs
    outcomes.push(hasSucceeded(trial) ? trial.outcome : undefined)
  }
  const [then, now, anew] = outcomes
  const deployed = { state: plainStateOf(successor) }
  const written = { state: plainStateOf(version) }
  // Another node may draw the same further values for another write, and a merge by id would then drop one of the two entries.
  const mayDrawMore = at === 0 && isUpgradeOf(successor, first.from) && !handles(successor, 'onMerge')
  const repeatsSeed =
    now &&
    anew &&
    haveSameEffects(now, anew) &&
    mayRepeatSeed({ repeated: now, fresh: anew, deployed }, mayDrawMore)
  const repeatsClock =
    then &&
    now &&
    haveSameEffects(then, now) &&
    mayRepeatClock({ repeated: then, fresh: now, deployed }, written, [first.time, fresh.time])
  return {
    inputs: { time: (repeatsClock ? first : fresh).time, seed: (repeatsSeed ? first : fresh).seed },
    end
  }
}

/** Compares two trials in all but the state. A repeated value in `local` could be a secret there, and public in the deploy's state. */
function haveSameEffects(a: Succeeded, b: Succeeded): boolean {
  const hasSameLocal = areSameBytes(a.triedLocal ?? a.local, b.triedLocal ?? b.local)
  return hasSameLocal && JSON.stringify(a.timers) === JSON.stringify(b.timers)
}

function upgrade(facts: EventFacts, asked: Upgrade, at: number): UpgradeResult {
  const result = runUpgrade(facts, asked, at)
  if (!hasSucceeded(result)) return result
  const trials = tryUpgrade(facts, asked, result, asked.missed, at)
  if ('next' in trials) return trials
  const ignored = asked.missed.filter((part) => !trials.used.includes(part))
  const reading = tryOldShape(facts, { ...asked, state: result.outcome.state }, ignored, trials.end)
  if ('next' in reading) return reading
  const { unread, end } = reading
  return { ...result, runs: end - at, ...(unread.length > 0 && { unconverted: notConverted(unread) }) }
}

interface Success extends Upgraded {
  readonly outcome: Succeeded
}

function hasSucceeded(result: UpgradeResult): result is Success {
  return (
    'outcome' in result && result.outcome.ok && result.outcome.decision !== 'refuse' && !result.unconverted
  )
}

/** The next trial, or the parts on which the result depends, apart from carrying them along. */
function tryUpgrade(
  facts: EventFacts,
  asked: Upgrade,
  { outcome, runs }: Success,
  parts: readonly string[],
  at: number
): ReturnType<typeof tryParts> {
  const tryOn = (state: EncodedValue, index: number): Trial => {
    const trial = runTrial(facts, { ...asked, version: { ...asked.version, state } }, index)
    if ('next' in trial) return trial
    return { result: hasSucceeded(trial) ? trial.outcome.state : undefined, runs: trial.runs }
  }
  return tryParts({ given: asked.version, isUnaffected: unlessConverted(outcome), tryOn }, parts, at + runs)
}

function notConverted(parts: readonly string[]): Failure {
  const names = [...new Set(parts.map(showPart))].join(', ')
  const message = `this write has missed the deploy that converted ${names}. Deploy code whose onUpgrade converts that too`
  return { code: 'REFUSED', message, details: { handler: 'onUpgrade' } }
}

function runTrial(facts: EventFacts, asked: Upgrade, at: number): Run {
  const trial = runUpgrade(facts, asked, at, { isTrial: true })
  if ('next' in trial || trial.outcome.ok || !isTransient(trial.outcome.failure)) return trial
  return { next: { do: 'fail', failure: trial.outcome.failure } }
}

function runUpgrade(facts: EventFacts, asked: Upgrade, at: number, parts: Partial<Invocation> = {}): Run {
  const result = nextRun(facts, asked, at)
  if (!('next' in result) || result.next.do !== 'invoke') return result
  const { time, seed } = asked.inputs
  // The upgrade of a class takes several runs.
  const run = facts.outcomes.length - at
  const invocation = { ...result.next.invocation, time, seed: () => `${seed}/${run}`, ...parts }
  return { next: { do: 'invoke', invocation } }
}

function nextRun(facts: EventFacts, { code, version }: Upgrade, at: number): Run {
  const [state, former] = [plainStateOf(version), version.code]
  // With the same code, the deploy only adds a signature or the mark `isDeployed`, so no upgrade runs.
  const isSameCode = former?.hash === code.hash
  const { limits, deployedLimits } = facts.options
  const { stateBytes } = (hasDeployedLimits(facts, code.source) && deployedLimits) || limits
  const failure = former === undefined ? tooLargeForHandlers(state, stateBytes) : undefined
  if (failure !== undefined) return { next: { do: 'fail', failure } }
  if (isClass(code) && !isSameCode) return classUpgrade(facts, version, code, at)
  const outcome = facts.outcomes[at]
  if (outcome !== undefined) return { outcome, runs: 1 }
  const hasProperties = propertiesOf({ state }) !== undefined
  // The sandbox lays `state` over the code's initial data, so `this` begins as it would without an onUpgrade.
  if (code.handlers.includes('onUpgrade') && !isSameCode)
    return { next: invoke(facts, code, 'upgrade', { incoming: state, ...(hasProperties && { state }) }) }
  if (former === undefined && !hasProperties) return { next: { do: 'fail', failure: STATE_NOT_AN_OBJECT } }
  return { next: invoke(facts, code, 'load', { state }) }
}

/** The inputs of an upgrade that repeats none. Each has its own seed, so that the ids which it draws differ from those of its siblings. */
export function freshInputs({ now, seed, caller }: EventFacts, at: number): UpgradeInputs {
  return {
    time: Math.floor(now),
    seed: sha256(`${seed()}/upgrade/${at}`).slice(0, UPGRADE_SEED_DIGITS),
    ...defined({ claims: claimsToKeep(caller) })
  }
}

function claimsToKeep({ login }: Caller): Uint8Array | undefined {
  return login?.claims !== undefined && login.claims.length <= UPGRADE_CLAIMS_BYTES ? login.claims : undefined
}

const STATE_NOT_AN_OBJECT: Failure = {
  code: 'CODE_INVALID',
  message:
    'there is a value without named properties, which cannot be the state of an object: give the new code an onUpgrade(previous) that makes one of it'
}
