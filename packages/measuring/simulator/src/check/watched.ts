// Checks that watchers (clients that follow an object's changes) do not miss the last state. Some
// time after all faults are over, each simulated watcher has been shown the object as its replicas
// have it. In a run without faults, they are also shown each write that is not immediately followed
// by another. The watcher of an object whose onGet changes it is shown a failure.

import type { Millis } from '@halley/basics'
import {
  activeSiblings,
  covers,
  type Dot,
  distinctSiblings,
  EMPTY_RECORD,
  liveSiblings,
  type ObjectRecord
} from '@halley/model'
import { isCalm, isScarce, plainKeysOf } from '../plan/plan.ts'
import { readingOf } from '../world/clock.ts'
import { CHANGED_BY_GETS, programOf } from '../world/programs.ts'
import { homesOf } from './homes.ts'
import { type Checker, successOf, type Violation } from './story.ts'
import { AHEAD } from './versions.ts'

/** A write is shown within this time, even if all notices of it are lost. */
const SOON_MS = 6_000

export const watched: Checker = (story, plan) => {
  // Without a budget, onGet does not run for watchers.
  if (plan.watchers.length === 0 || isScarce(plan)) return []
  const { only, operations, stores, held, clocks, live, endedAt } = story
  // Clocks differ on whether a value has expired, so the state at either of these times is
  // accepted.
  const times = [readingOf(AHEAD, endedAt), clocks.latestTrusted(endedAt)]
  /** What each watcher was shown last, as text that can be compared with `shownOf`. */
  const last = new Map<string, string>()
  for (const event of only('shown')) {
    const { response } = event
    const dots =
      response.ok && response.op === 'get' ? response.replies.map(({ dot }) => dot) : undefined
    const failure = response.ok ? 'another answer' : response.failure.code
    last.set(event.watcher, dots === undefined ? failure : textOf(dots))
  }
  const isReadable = (key: string): boolean =>
    operations
      .filter(({ phase, request }) => phase === 'last look' && request.key === key)
      .every((operation) => successOf(operation) !== undefined)
  return plan.watchers.flatMap(({ node, key }, at): Violation[] => {
    const changedAt = stores.findLast((stored) => stored.key === key)?.at ?? 0
    if (!live.includes(node) || !isReadable(key) || changedAt > endedAt - SOON_MS) return []
    const present = new Set(
      homesOf(story, plan, key).flatMap((home) =>
        times.map((now) => shownOf(held.get(key)?.get(home) ?? EMPTY_RECORD, now))
      )
    )
    const seen = last.get(`w${at}`) ?? 'nothing'
    if (present.has(seen)) return []
    const message = `the watcher w${at} of ${key} at ${node} was shown ${seen} last, but there is ${[...present].join(' or ')}`
    return [{ check: 'watched', message }]
  })
}

/**
 * Less than the time between two polls of a watched key. A watcher that is shown a write this soon
 * must have been notified of it.
 */
const PROMPT_MS = 2_000

/**
 * In a run without faults, watchers are shown each put within PROMPT_MS, unless another write
 * follows it.
 */
export const prompt: Checker = ({ only, operations }, plan) => {
  if (plan.watchers.length === 0 || !isCalm(plan)) return []
  const shown = only('shown')
  const plainKeys = plainKeysOf(plan)
  return operations.flatMap((operation): Violation[] => {
    const { request } = operation
    const { key } = request
    const response = successOf(operation)
    const at = operation.answers[0]?.at ?? 0
    if (request.op !== 'put' || response?.op !== 'put' || !plainKeys.has(key)) return []
    // By the watcher's clock, a lifetime may be over before the value arrives.
    if (request.expiresAt !== undefined) return []
    // The put is not judged if another write of the key overlaps it or the PROMPT_MS after it.
    const isFollowed = operations.some(
      (other) =>
        other !== operation &&
        other.request.key === key &&
        other.request.op !== 'get' &&
        other.askedAt < at + PROMPT_MS &&
        (other.answers[0]?.at ?? at) >= operation.askedAt
    )
    if (isFollowed) return []
    return plan.watchers.flatMap((watcher, index): Violation[] => {
      const states = shown.filter(
        (event) => event.watcher === `w${index}` && event.at < at + PROMPT_MS
      )
      // A watcher is judged only if it had been shown a state before the put began.
      const isWatching = states.some((state) => state.at < operation.askedAt)
      const isShown = states.some(
        ({ response: state }) =>
          state.ok && response.dots.every((dot) => covers(state.context, dot))
      )
      if (watcher.key !== key || !isWatching || isShown) return []
      const message = `the watcher w${index} of ${key} at ${watcher.node} was not shown what call ${operation.call} wrote`
      return [{ check: 'prompt', message, at }]
    })
  })
}

/** What a watcher of this record should be shown: its versions as text, or an error code. */
function shownOf(record: ObjectRecord, now: Millis): string {
  // Once an object is deleted or expired, the rivals that had lost against it count as gone too
  // (docs/build/objects/guarding.md).
  if (activeSiblings(record, now).length === 0) return textOf([])
  const versions = distinctSiblings(liveSiblings(record, now))
  if (versions.some(({ code }) => CHANGED_BY_GETS.has(programOf(code?.source ?? ''))))
    return 'METHOD_WRITES'
  return textOf(versions.map(({ dot }) => dot))
}

/** Sorted, because a get shows outranked rivals first. */
function textOf(dots: readonly Dot[]): string {
  const names = dots.map(({ actor, counter }) => `${actor}:${counter}`)
  return dots.length === 0 ? 'no object' : names.sort().join(' ')
}
