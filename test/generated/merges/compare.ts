// Replays a trace of the test network in the model (model/terms.ts defines the terms). Where the
// manual leaves a choice, the model follows each one, and drops those that the next get rules out.
// Model and network disagree if no choice is left.
import { isDeepStrictEqual } from 'node:util'
import type { History } from './histories.ts'
import { type Copy, isLive, runTimers, seenOf, serve, settle } from './model/objects.ts'
import { seenOfWrites, serveWrite, settleWrites, type Write } from './model/plain.ts'
import { RULES, type Rule, Unpredicted } from './model/rules.ts'
import { type Code, OFFSETS, type Seen, type SeenVersion, timeOf } from './model/terms.ts'
import { type Version, withTimer } from './model/versions.ts'
import type { Entry } from './network.ts'

export const OUTCOMES = [
  ...RULES,
  'latest plain value won',
  'plain values conflicted',
  'update changed the last sibling',
  'call failed with CONFLICT',
  'context resolved a conflict',
  'deploy resolved a conflict'
] as const

export type Outcome = (typeof OUTCOMES)[number]

export interface Verdict {
  readonly outcomes: ReadonlySet<Outcome>
  /** Why the model has not followed the history to its end. */
  readonly unpredicted?: string
  /** The index of the entry that the model has not expected, and what it has expected. */
  readonly failure?: { readonly at: number; readonly expected: readonly (Seen | string)[] }
}

export function compare({ code }: History, trace: readonly Entry[]): Verdict {
  if (!code) return comparePlain(trace)
  const outcomes = new Set<Outcome>()
  try {
    return compareObject(code, trace, outcomes)
  } catch (error) {
    if (error instanceof Unpredicted) return { outcomes, unpredicted: error.message }
    throw error
  }
}

function comparePlain(trace: readonly Entry[]): Verdict {
  const outcomes = new Set<Outcome>()
  let sides: (readonly Write[])[] = [[]]
  let read: readonly Write[] = []
  for (const [at, entry] of trace.entries()) {
    if (entry.is === 'fault' || (entry.is === 'request' && entry.error))
      return { outcomes, failure: { at, expected: ['success'] } }
    if (entry.is === 'split') sides = Array(entry.sides).fill(sides[0])
    if (entry.is === 'heal') sides = [settleWrites(sides.flat())]
    if (entry.is === 'request' && entry.request.do === 'save') read = sides[entry.side]!
    if (entry.is === 'request')
      sides[entry.side] = serveWrite(sides[entry.side]!, entry.request, at, read)
    if (entry.is !== 'seen') continue
    const expected = seenOfWrites(sides[entry.side]!)
    const hasValue =
      expected.isConflict || isDeepStrictEqual(expected.versions.at(-1), entry.seen.versions.at(-1))
    if (!hasValue || !orderOf(expected, entry.seen))
      return { outcomes, failure: { at, expected: [expected] } }
    if (expected.versions.length > 1)
      outcomes.add(expected.isConflict ? 'plain values conflicted' : 'latest plain value won')
  }
  return { outcomes }
}

/** One state that the model considers possible: the copy on each side, and the last export. */
interface Possibility {
  readonly sides: readonly Copy[]
  readonly saved: Copy
}

/**
 * The most possibilities that are kept after a get. Most differ only in the order of their merges.
 */
const POSSIBILITIES = 24

function compareObject(first: Code, trace: readonly Entry[], outcomes: Set<Outcome>): Verdict {
  const applied = new Set<Rule>()
  let possible: Possibility[] = [{ sides: [[]], saved: [] }]
  let ofClass = first.isClass ? first : undefined

  for (const [at, entry] of trace.entries()) {
    const now = { step: at + 1, beat: entry.beat }
    const expected: (Seen | string)[] = []
    /**
     * Merges the siblings, runs the timers that are due by then, and merges what they have changed.
     */
    const calm = (copy: Copy, offset: number): Copy[] =>
      settle(copy, now.beat, applied)
        .flatMap((settled) => runTimers(settled, timeOf(now.beat, offset), now))
        .flatMap((ticked) => settle(ticked, now.beat, applied))

    possible = possible.flatMap(({ sides, saved }): Possibility[] => {
      if (entry.is === 'fault') return []
      if (entry.is === 'split') return [{ sides: Array(entry.sides).fill(sides[0]), saved }]
      if (entry.is === 'heal')
        return calm([...new Set(sides.flat())], 0).map((copy) => ({ sides: [copy], saved }))
      const copy = sides[entry.side]!
      const becoming = (next: Copy) => ({ sides: sides.with(entry.side, next), saved })
      const live = copy.filter((version) => isLive(version, now.beat))
      if (entry.is === 'ticks') return calm(copy, OFFSETS.expiry).map(becoming)

      if (entry.is === 'seen') {
        const cause = trace[at - 1]
        // The get after a restore races with the timers that were restored.
        if (cause?.is === 'request' && cause.request.do === 'restore') return [{ sides, saved }]
        expected.push(seenOf(copy, now.beat))
        const order = orderOf(seenOf(copy, now.beat), entry.seen)
        const dead = copy.filter((version) => !live.includes(version))
        return order
          ? [
              becoming([
                ...dead,
                ...order.map((index, at) => withOnce(live[index]!, entry.seen.versions[at]!))
              ])
            ]
          : []
      }

      const { request, error } = entry
      if (request.do === 'save') return [{ sides, saved: live }]
      const result = serve(copy, request, now, saved, ofClass)
      expected.push(typeof result === 'string' ? result : 'success')
      if (result === 'CONFLICT') outcomes.add('call failed with CONFLICT')
      if (typeof result === 'string') return result === error ? [{ sides, saved }] : []
      if (error) return []
      const results = calm(result, 0)
      if (live.length > 1 && request.do === 'update')
        outcomes.add('update changed the last sibling')
      if (live.length > 1 && request.do === 'resolve') outcomes.add('context resolved a conflict')
      if (live.length > 1 && request.do === 'deploy' && results[0]!.length === 1)
        outcomes.add('deploy resolved a conflict')
      return results.map(becoming)
    })

    if (possible.length === 0) return { outcomes, failure: { at, expected } }
    if (entry.is === 'seen') {
      possible = possible.slice(0, POSSIBILITIES)
      for (const rule of applied) outcomes.add(rule)
    }
    if (ofClass && entry.is === 'request' && entry.request.do === 'deploy')
      ofClass = entry.request.code
  }
  return { outcomes }
}

function withOnce(version: Version, { timers }: SeenVersion): Version {
  if (version.timers.once === timers.once) return version
  return { ...version, timers: withTimer(version.timers, 'once', timers.once) }
}

/**
 * @returns the indexes of the expected versions in the order of the get, or undefined if they
 *   differ
 */
function orderOf(expected: Seen, seen: Seen): number[] | undefined {
  if (expected.isConflict !== seen.isConflict || expected.versions.length !== seen.versions.length)
    return undefined
  const order: number[] = []
  const versions = withAllTimers(expected)
  for (const version of withAllTimers(seen))
    order.push(
      versions.findIndex((one, at) => !order.includes(at) && isDeepStrictEqual(one, version))
    )
  return order.includes(-1) ? undefined : order
}

/**
 * The versions, each with the timers of all. The manual does not say which sibling holds a timer.
 * A repeating timer runs once for all, so only its latest time counts.
 */
function withAllTimers({ versions }: Seen): object[] {
  const repeat = Math.max(...versions.map(({ timers }) => timers.repeat ?? -1))
  const once = Math.min(...versions.map(({ timers }) => timers.once ?? Infinity))
  return versions.map((version) => ({ ...version, timers: { once, repeat } }))
}
