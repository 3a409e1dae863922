// Finds out whether code copes with a write in an old shape, although its onUpgrade does not convert that shape (upgrade.ts). The write then needs no
// protection. The trials follow its way to a reader:
//
//   [merge] with the deployed version, which may convert the old part ──► [get], which may show it
//
// Nor does a write that has left the old part alone, because the deployed version has that part's data. But the merge must keep them.
import { areSameBytes, type Code, type EncodedValue, hasCrdtFields, type Sibling } from '@halley/model'
import type { Succeeded } from '../invocation.ts'
import { type EventFacts, handles, invoke, propertiesOf, type Step } from '../step.ts'
import { areEqual, changedPaths, type Path, valueAt } from './changed-paths.ts'
import { isTransient } from './class-upgrade.ts'
import { hasPart, isTyped, isUntouched, type Trial, tryParts, unlessConverted } from './conversions.ts'
import { invokeMerge } from './merge.ts'

/** The next trial, or the parts that would get lost. `end` is the index after the last trial's outcome. */
type Reading = { readonly next: Step } | { readonly unread: readonly string[]; readonly end: number }

interface Write {
  readonly version: Sibling
  /** After the upgrade. */
  readonly state: EncodedValue
  readonly successor?: Sibling
}

/** @param at the index of the first trial's outcome */
export function tryOldShape(
  facts: EventFacts,
  { version, state, successor }: Write,
  parts: readonly string[],
  at: number
): Reading {
  const isComparable = successor !== undefined && facts.live.includes(successor) && !hasCrdtFields(successor)
  if (parts.length === 0 || !isComparable) return { unread: parts, end: at }
  const touched = parts.filter((part) => !isUntouched(version, successor, part))
  if (!handles(successor, 'onMerge')) return tryGet(facts, { ...successor, state }, touched, at)

  const upgraded = { ...version, state }
  const tryOn = (state: EncodedValue, index: number): Trial => {
    const start = () => invokeMerge(facts, [{ ...version, state }, successor], { isTrial: true })
    return trialAt(facts, index, start, (outcome) => outcome.state)
  }
  const real = tryOn(upgraded.state, at)
  if ('next' in real) return real
  if (real.result === undefined) return { unread: parts, end: at + 1 }
  const merged = { ...successor, state: real.result }
  // Values of the old type beside those of the new one are no conversion, whatever a get makes of them.
  const mixed = parts.filter((part) => isTyped(part) && hasPart(merged, part))
  const load = () => invoke(facts, successor.code as Code, 'load', { isTrial: true })
  const initial = trialAt(facts, at + 1, load, (outcome) => outcome.state)
  if ('next' in initial) return initial
  const isReset =
    initial.result === undefined ||
    resetsNewProperty({ version, successor, merged, declared: { state: initial.result } })
  const others = (isReset ? parts : touched).filter((part) => !mixed.includes(part))
  const trials = tryParts({ given: upgraded, isUnaffected: unlessConverted(merged), tryOn }, others, at + 2)
  if ('next' in trials) return trials
  const unconverted = others.filter((part) => !trials.used.includes(part))
  const shown = tryGet(facts, merged, unconverted, trials.end)
  return 'next' in shown ? shown : { ...shown, unread: [...mixed, ...shown.unread] }
}

/** Whether the merge has removed a deployed property that the write lacks, or has given it its initial value. */
function resetsNewProperty(
  all: Record<'version' | 'successor' | 'merged' | 'declared', Pick<Sibling, 'state'>>
): boolean {
  const [written, merged, declared] = [all.version, all.merged, all.declared].map(propertiesOf)
  const isReset = (path: Path): boolean =>
    [undefined, valueAt(declared, path)].some((initial) => areEqual(valueAt(merged, path), initial))
  return changedPaths(all.successor, all.merged).some(
    (path) => valueAt(written, path) === undefined && isReset(path)
  )
}

function tryGet(facts: EventFacts, version: Sibling, parts: readonly string[], at: number): Reading {
  const kept = parts.filter((part) => hasPart(version, part))
  const without = (shown: readonly string[]) => parts.filter((part) => !shown.includes(part))
  // Without an onGet, a reader gets the whole state.
  if (kept.length === 0 || !handles(version, 'onGet')) return { unread: without(kept), end: at }

  const tryOn = (state: EncodedValue, index: number): Trial => {
    // All runs get the same randomness.
    const start = () => invoke(facts, version.code as Code, 'get', { state, isTrial: true, seed: facts.seed })
    return trialAt(facts, index, start, (outcome) => outcome.reply)
  }
  const real = tryOn(version.state, at)
  if ('next' in real) return real
  const { result: reply } = real
  if (reply === undefined) return { unread: parts, end: at + 1 }
  const isUnaffected = (result: EncodedValue): boolean => areSameBytes(result, reply)
  const trials = tryParts({ given: version, isUnaffected, tryOn }, kept, at + 1)
  return 'next' in trials ? trials : { unread: without(trials.used), end: trials.end }
}

function trialAt(
  { outcomes }: EventFacts,
  index: number,
  start: () => Step,
  resultOf: (outcome: Succeeded) => EncodedValue | undefined
): Trial {
  const outcome = outcomes[index]
  if (outcome === undefined) return { next: start() }
  if (!outcome.ok && isTransient(outcome.failure)) return { next: { do: 'fail', failure: outcome.failure } }
  return { result: outcome.ok ? resultOf(outcome) : undefined, runs: 1 }
}
