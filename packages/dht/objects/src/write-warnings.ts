// Warns of what a deploy, or an owner's put, does to its object, by comparing the new versions with those that they replace.
// The linter cannot find these mistakes, because it sees only the code. A warning changes nothing but the response.
import {
  type ClientResponse,
  type Content,
  type Edit,
  encodeValue,
  includesDot,
  isPlainObject,
  PLAIN_VALUE_BYTES,
  type WriteWarning,
  writeWarning
} from '@halley/model'
import { isClass } from './events/class-upgrade.ts'
import { nextStep } from './next-step.ts'
import type { ReplicaFailures } from './replica-failures.ts'
import { type EventFacts, propertiesOf } from './step.ts'
import type { Turn } from './turn.ts'
import { deploys, isDryRun } from './turn-request.ts'

interface Replacement {
  readonly before: Content
  readonly after: Content
}

export function withWriteWarnings(
  response: ClientResponse,
  { request, facts }: Turn,
  replicaFailures: ReplicaFailures
): ClientResponse {
  if (request.op !== 'put' || !(deploys(request) || request.claim)) return response
  if (!response.ok || response.op !== 'put' || facts === undefined) return response
  // The last step is computed again from the same outcomes, because that of a dry run has no edits.
  const step = nextStep(isDryRun(request) ? { ...facts, request: { ...request, over: 'deploy' } } : facts)
  const warnings = step.do === 'commit' ? warningsOf(facts, step.edits, replicaFailures) : []
  return warnings.length === 0 ? response : { ...response, warnings }
}

function warningsOf(
  { key, live }: EventFacts,
  edits: readonly Edit[],
  replicaFailures: ReplicaFailures
): WriteWarning[] {
  const replacements: Replacement[] = []
  for (const { supersedes, content: after } of edits)
    for (const version of live)
      if (after?.code && after.code.hash !== version.code?.hash && includesDot(supersedes, version.dot))
        replacements.push({ before: replicaFailures.addTo(key, version), after })

  const warnings: WriteWarning[] = []
  const upgrades = replacements.filter(beginsWithNewData)
  const properties = upgrades.flatMap(droppedProperties)
  if (properties.length > 0 || upgrades.some(dropsPlainValue))
    warnings.push(writeWarning('state-dropped', properties))
  const timers = replacements.flatMap(droppedTimers)
  if (timers.length > 0) warnings.push(writeWarning('timer-dropped', timers))
  if (edits.some(({ content }) => content?.ownership && !hasHandler(content, 'onDelete')))
    warnings.push(writeWarning('delete-unguarded'))
  return warnings
}

function hasHandler({ code }: Content, handler: string): boolean {
  return code?.handlers.includes(handler) === true
}

/** A class, and code without an onUpgrade, begin with the old state. */
function beginsWithNewData({ after }: Replacement): boolean {
  return after.code !== undefined && hasHandler(after, 'onUpgrade') && !isClass(after.code)
}

/**
 * The properties whose data the upgrade has lost. If it has kept nothing, those are all that it has changed. Otherwise it may have converted or removed
 * some on purpose, so only those count that it has left empty. A value that has moved to another property is not lost.
 */
function droppedProperties({ before, after }: Replacement): string[] {
  const previous = new Map(Object.entries(propertiesOf(before) ?? {}))
  const present = new Map(Object.entries(propertiesOf(after) ?? {}))
  const isUnchanged = (name: string): boolean =>
    previous.has(name) && present.has(name) && textOf(previous.get(name)) === textOf(present.get(name))
  const newValues = new Set([...present].flatMap(([name, value]) => (isUnchanged(name) ? [] : textOf(value))))
  const hasKeptNothing = keepsNothing(after)
  return [...previous].flatMap(([name, value]) => {
    if (isEmpty(value) || isUnchanged(name) || newValues.has(textOf(value))) return []
    return hasKeptNothing || isEmpty(present.get(name)) ? name : []
  })
}

function dropsPlainValue({ before, after }: Replacement): boolean {
  return before.code === undefined && propertiesOf(before) === undefined && keepsNothing(after)
}

/** The head of an onUpgrade, with its first parameter unless that is a pattern. All repetitions are bounded, because the code may be a stranger's. */
const UPGRADE_HEAD =
  /(?<![.\w])onUpgrade(?: ?: ?(?:async ?)?(?:function)?)? ?\( ?(\w{0,64})(?:, ?\w{1,64})? ?\) ?(?:\{|=>)/

/** Whether the upgraded state is empty, or its onUpgrade never uses the old state. */
function keepsNothing(after: Content): boolean {
  const properties = propertiesOf(after)
  if (properties !== undefined && Object.values(properties).every(isEmpty)) return true
  const source = after.code?.source ?? ''
  const parameter = UPGRADE_HEAD.exec(source)?.[1]
  if (parameter === undefined) return false
  return parameter === '' || source.match(new RegExp(`\\b${parameter}\\b`, 'g'))?.length === 1
}

/** An absent property is not empty. */
function isEmpty(value: unknown): boolean {
  if (value instanceof Map || value instanceof Set) return value.size === 0
  if (Array.isArray(value) || value instanceof Uint8Array) return value.length === 0
  if (isPlainObject(value)) return Object.keys(value).length === 0
  return value !== undefined && !value
}

/** Equal values have equal texts, because their encoding is deterministic. */
function textOf(value: unknown): string {
  return Buffer.from(encodeValue(value, 'the state', PLAIN_VALUE_BYTES)).toString('latin1')
}

/** The dropped timers that the new code could run, but that nothing has set since. A timer at each replica stays in the version when it is dropped. */
function droppedTimers({ before, after }: Replacement): string[] {
  if (!hasHandler(after, 'onTimer')) return []
  return (before.timerFailures ?? []).flatMap(({ timer, at, isDropped }) => {
    const isSetAgain = after.timers?.some(({ name, due }) => name === timer && due > at)
    return isDropped && !isSetAgain ? timer : []
  })
}
