// Finds mistakes in an onMerge: calls that fail in a merge, and timers that it does not restore. An
// onMerge first runs after a partition, so without these warnings its author would hear of a
// mistake months later. The linter makes these checks for a single object (lint.ts), and the
// bundler for an always-writable class (bundle/merges.ts).
import type { Node } from '@babel/types'
import type { Calls, GlobalCall } from './syntax/calls.ts'

export interface MergeFinding {
  readonly message: string
  readonly at: Node
}

const CLOCK = 'use a time from the states, or the writtenAt of a sibling'
const RANDOMNESS =
  'draw the value in another handler and keep it in the state, or derive it with comet.hash()'
const ELSEWHERE = 'note in the state what is needed, and let another handler make the call'
const ABSOLUTE = 'give it a time from the merged state, as in comet.setTimer(name, { at })'

/**
 * The globals that throw in a merge (sandbox/src/guest), and what to do instead. A test compares
 * them with the sandbox's.
 */
const IMPURE: readonly (readonly [path: RegExp, advice: string])[] = [
  [/^(?:Date\.now|performance\.now|comet\.(?:getSystemTime|systemTime))$/, CLOCK],
  [/^(?:Math\.random|crypto\.(?:getRandomValues|randomUUID|subtle\.generateKey))$/, RANDOMNESS],
  [
    /^Intl\.\w+(?:\.prototype)?(?:\.\w+)?$/,
    'format in onGet, and compare texts with < or a plain localeCompare()'
  ],
  [/^comet\.(?:getNodeID|getNodeIP|coordinates|get|put|delete|lookup|rows\.\w+)$/, ELSEWHERE],
  [/^(?:fetch|comet\.(?:send|webhook|workflow|reply|replyAll|isWaiting|answer))$/, ELSEWHERE]
]

/** Longer names are cut, because the code may be a stranger's. */
const NAME_CHARACTERS = 64

/**
 * The warnings about the object's onMerge. There are none if it does not merge.
 * @param merges whether the object merges although its source may show no onMerge, as with crdt
 *   fields
 */
export function mergeFindings(calls: Calls, merges: boolean): MergeFinding[] {
  const { methods } = calls
  if (!merges && !methods.includes('onMerge')) return []
  const ofMerge = calls.madeBy(['onMerge'])
  const findings = ofMerge.flatMap((call) => impurity(call, calls) ?? [])
  if (ofMerge.some(({ path }) => path === 'comet.setTimer')) return findings
  // A timer that onPut clears is harmless: onPut runs before the object can have concurrent
  // versions.
  const later = methods.filter((name) => name !== 'onPut')
  const clearing = calls.madeBy(later).find(({ path }) => path === 'comet.clearTimer')
  return clearing === undefined
    ? findings
    : [...findings, { message: TIMER_NOT_SET, at: clearing.at }]
}

const TIMER_NOT_SET =
  'the object clears a timer, but its onMerge sets none, so the timer stays cleared even if the other side of a partition still needs it: in onMerge, derive the timer from the merged state, with comet.setTimer(name, { at })'

function impurity(call: GlobalCall, calls: Calls): MergeFinding | undefined {
  const [what, advice] = describeImpure(call, calls) ?? []
  if (what === undefined) return undefined
  const through = call.through === '' ? '' : ` through ${call.through.slice(0, NAME_CHARACTERS)}()`
  const message = `onMerge calls ${what}${through}, but has to be pure, so it fails and the siblings stay: ${advice}`
  return { message, at: call.at }
}

/** If the call fails in a merge: its name for the message, and advice. Otherwise undefined. */
function describeImpure(
  { path, at, operands }: GlobalCall,
  calls: Calls
): [string, string] | undefined {
  if (path === 'Date' && operands !== undefined) {
    if (at.type !== 'NewExpression') return ['Date()', CLOCK]
    return operands.length === 0 ? ['new Date()', CLOCK] : undefined
  }
  if (path === 'comet.setTimer') {
    const option = operands?.[1] && relativeOptionIn(operands[1], calls)
    return option ? [`comet.setTimer() with ${option}`, ABSOLUTE] : undefined
  }
  const advice = IMPURE.find(([pattern]) => pattern.test(path))?.[1]
  return advice
    ? [`${path.replace('.prototype', '').slice(0, NAME_CHARACTERS)}()`, advice]
    : undefined
}

/**
 * Names the option of a timer that counts from the current time, which a merge cannot read.
 * Undefined if there is none.
 */
function relativeOptionIn(options: Node, calls: Calls): string | undefined {
  const keys = calls.keysOf(options)
  if (keys?.has('after')) return '`after`'
  // An unknown object that is spread into the options may have the `at`.
  const isOpen =
    options.type === 'ObjectExpression' && options.properties.some((one) => !('key' in one))
  return keys?.has('every') && !keys.has('at') && !isOpen ? '`every` but no `at`' : undefined
}
