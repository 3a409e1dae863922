// Checks, in a simulated run, how the "parts" of an object besides its state merge: its timers,
// lifetime, quorum and code (docs/build/objects/concurrent.md). It follows the test object `diary`
// (world/diary.ts), whose state says which values the parts may have. A "side" is one of the
// concurrent versions, as on the two sides of a partition.
//
// 1. Once versions are merged, each timer and the quorum have the value of their last change. Of
//    concurrent changes, any may win, except that setting a timer beats clearing it. A timer that
//    has run on one side is due again if that side had missed a request of the other. The lifetime
//    is that of the longest side.
// 2. A node does not run a timer at its former time if it holds a version that has moved or cleared
//    that timer.
// 3. The old code does not answer a get whose context covers the deploy of new code.

import type { Millis } from '@halley/basics'
import { type Dot, decodeValue, type Key, type Sibling } from '@halley/model'
import { EPOCH_MS } from '../world/clock.ts'
import {
  type Diary,
  diaryOf,
  LIFETIME_STEP_MS,
  latestValues,
  PARTS,
  type Part,
  UNSET
} from '../world/diary.ts'
import { DIARY, FIXED_DIARY, programOf } from '../world/programs.ts'
import { type Checker, type Stored, type Story, successOf, type Violation } from './story.ts'
import { knows, mayResurrect, nameOf } from './versions.ts'

const check = 'parts'

export const parts: Checker = function* (story, plan) {
  // A version that comes back looks like a concurrent change.
  if (mayResurrect(plan)) return
  for (const { key, program } of plan.keys) {
    if (program !== DIARY) continue
    const stores = story.stores.filter((store) => store.key === key)
    const origins = stores.flatMap(diariesIn).flatMap((diary) => diary.origins)
    // Objects that were created independently have no common ancestor.
    if (new Set(origins).size > 1) continue
    // Later versions inherit a fault, so only the first of each kind is reported.
    yield* staleParts(story, stores).take(1)
    yield* staleTicks(story, key).take(1)
    yield* staleCode(story, key, stores).take(1)
  }
}

/** Rule 1. */
function* staleParts({ clocks }: Story, stores: readonly Stored[]): Generator<Violation> {
  for (const { node, key, record, at } of stores) {
    const [version, ...others] = record.siblings
    if (version?.kind !== 'value' || others.length > 0) continue
    const diary = diaryIn(version)
    for (const part of PARTS) {
      const allowed = latestValues(diary, part)
      const value = valueIn(version, part)
      if (
        allowed.includes(value) ||
        (part === 'soon' && isPostponed(value, allowed, clocks.latest(at)))
      )
        continue
      if (isLeftByMerge(diary, part, value)) continue
      const message = `${node} holds ${nameOf(key, version.dot)}, whose "${part}" is ${value}, although it should be ${allowed.join(' or ')}`
      yield { check, message, at }
    }
  }
}

/**
 * Whether an allowed time has passed, and `due` is later. A merge gives a timer that has to run
 * again a new time.
 */
function isPostponed(due: Millis, allowed: readonly number[], now: Millis): boolean {
  return allowed.some((first) => first !== UNSET && first <= now && first < due)
}

/**
 * An exception to rule 1: a timer that was also cleared may have an earlier time than its last
 * change gave it. When two sides have set different times, a merge keeps only the earlier one. If a
 * clearing has seen only that earlier time, the timer stays set for the other side's sake, but
 * still with the earlier time.
 */
function isLeftByMerge(diary: Diary, part: Part, value: number): boolean {
  const isCleared = diary.notes.some(
    (note) => note.part === part && note.value === UNSET && !note.isReplaced
  )
  const isTimer = part === 'soon' || part === 'late'
  return (
    isTimer &&
    isCleared &&
    value !== UNSET &&
    latestValues(diary, part).some((later) => value < later)
  )
}

/** The value that the node has stored for a part, in the form in which the diary notes it. */
function valueIn({ timers, expiresAt, quorum }: Sibling, part: Part): number {
  if (part === 'quorum') return quorum?.r ?? UNSET
  if (part === 'lifetime')
    return expiresAt === undefined ? UNSET : Math.round((expiresAt - EPOCH_MS) / LIFETIME_STEP_MS)
  return timers?.find(({ name }) => name === part)?.due ?? UNSET
}

/** Rule 2. */
function* staleTicks({ only, clocks }: Story, key: Key): Generator<Violation> {
  /** The stores of each node, since it may last have lost its copy. */
  const held = new Map<string, Stored[]>()
  for (const event of only('started', 'stored', 'damaged', 'unloaded', 'invoking')) {
    const { node, at } = event
    if (event.type !== 'started' && event.key !== key) continue
    const stores = held.get(node) ?? []
    if (event.type === 'invoking') {
      const due = event.tick?.due
      if (due === undefined) continue
      // A version that arrives after the due time may have missed the tick's read.
      const before = stores.findLast((store) => clocks.latest(store.at) < due)
      if (before === undefined || !hasMoved(before, due)) continue
      yield {
        check,
        message: `${node} runs the timer of ${key} that was due at ${due}, although it holds a version that has moved or cleared it`,
        at
      }
    } else if (event.type !== 'stored' || event.forgotten) held.delete(node)
    else if (event.record !== undefined) held.set(node, [...stores, event as Stored])
  }
}

/** Whether a diary in the store says that the timer which was due at `due` was changed since. */
function hasMoved(store: Stored, due: number): boolean {
  return diariesIn(store).some(({ notes }) =>
    notes.some(({ value, isReplaced }) => value === due && isReplaced)
  )
}

/** Rule 3. */
function* staleCode(
  { operations }: Story,
  key: Key,
  stores: readonly Stored[]
): Generator<Violation> {
  const versions = stores.flatMap(({ record }) => record.siblings)
  const fixed: Dot[] = versions
    .filter(({ code }) => programOf(code?.source ?? '') === FIXED_DIARY)
    .map(({ dot }) => dot)
  for (const operation of operations) {
    const { request, call, askedAt } = operation
    const success = successOf(operation)
    // The context of a get that writes may know more than its handler did.
    if (request.key !== key || 'payload' in request || success?.op !== 'get') continue
    // Each answer of a diary names the `release` of its code: 1 before the deploy, and 2 after it.
    const isStale = success.replies.some(
      ({ value }) => (decodeValue(value) as { release: number }).release === 1
    )
    if (isStale && fixed.some((dot) => knows(success.context, dot)))
      yield {
        check,
        message: `call ${call} knows of the deploy to ${key}, but the replaced code answers it`,
        at: askedAt
      }
  }
}

function diariesIn({ record }: Stored): Diary[] {
  return record.siblings.filter(({ kind }) => kind === 'value').map(diaryIn)
}

function diaryIn({ state }: Sibling): Diary {
  return diaryOf(decodeValue(state))
}
