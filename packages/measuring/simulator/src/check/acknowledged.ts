// Checks, in the trace of a simulated run, that no acknowledged write is lost.
//
// Each simulated put writes a unique text, its tag (tags.ts). A put is safe if, at the end of the
// run, its tag can be read or a safe write has superseded it. A client cannot have meant to replace
// a version that it never saw, so only these writes may supersede a put:
//
// - a put or delete whose context (the versions that its client had seen) covers it;
// - a delete or a put without a context, or an update that overwrites the state, if it had not
//   finished when the put began. A first attempt that was still in flight when its retry was sent
//   ("overtaken") counts only if its coordinator could not find the retry's receipt (once.ts).
//
// A put with a lifetime is also safe if a disk held it until it expired, by a clock that is not far
// ahead of the others. A wrong clock counts too, if it is that of a coordinator that has just
// started, and has not yet been able to compare its clock with another home's.
//
// A rival is a second object that a stranger has created under the same key. On an open network, a
// rival that has lost (is "outranked") ends when the winning object is deleted or expires
// (docs/build/objects/guarding.md). Otherwise the stranger could inherit the key.
//
// A loss is excused if W (the write quorum) of the nodes that held the write have died or lost
// their copies. It is also excused if some have, and all other holders were away for longer than
// the grace time: such a copy looks like that of a deleted object, and is set aside.

import type { Millis } from '@halley/basics'
import {
  activeSiblings,
  type Dot,
  type Key,
  type NodeId,
  outrankedIn,
  sameDot,
  type VersionVector
} from '@halley/model'
import { type Plan, quorumOf } from '../plan/plan.ts'
import { COLLECTING, MERGING } from '../world/programs.ts'
import { everHeld, lostHolders } from './holders.ts'
import { homesOf } from './homes.ts'
import { missesReceipt, overtaken } from './once.ts'
import { Absences } from './sleepers.ts'
import {
  type Checker,
  endOf,
  hasComparedClock,
  type Operation,
  type Story,
  successOf,
  type Violation
} from './story.ts'
import { TagHistory, tagOf } from './tags.ts'
import { EVER_MS, forgetsWithin, knows, nameOf } from './versions.ts'

export const acknowledged: Checker = (story, plan) => {
  const tags = new TagHistory(story)
  const isSafe = safetyOfWrites(story, plan, tags)
  return story.operations.flatMap((operation): Violation[] => {
    const success = successOf(operation)
    const tag = tagOf(operation.request)
    if (success?.op !== 'put' || tag === undefined) return []
    const dot = success.dots.at(-1)
    const { key } = operation.request
    if (dot === undefined || isSafe(operation, dot) || isLossExcused(story, plan, key, dot))
      return []
    const lost = lostHolders(story, key, dot)
    const missing = tags.isHeld(key, tag) ? 'cannot be read, though a disk has it' : 'is lost'
    const message = `${tag}, acknowledged by call ${operation.call} as ${nameOf(key, dot)}, ${missing}; lost holders: ${lost.join(' ') || 'none'}`
    return [{ check: 'acknowledged', message, at: operation.answers[0]?.at ?? operation.askedAt }]
  })
}

/** Whether too many of the nodes that held the write have lost it. */
export function isLossExcused(story: Story, plan: Plan, key: Key, dot: Dot): boolean {
  const lost = lostHolders(story, key, dot)
  if (lost.length === 0) return false
  if (lost.length >= quorumOf(plan, key).w) return true
  const absences = new Absences(story, plan)
  const others = [...story.nodes].filter(
    (node) => !lost.includes(node) && everHeld(story, node, key, dot)
  )
  return others.length > 0 && others.every((node) => absences.wasAway(node))
}

/**
 * Whether the coordinator's clock had reached `time`, and it had no way to compare that clock with
 * another since its start.
 */
function ranOnUncheckedClock(
  story: Story,
  plan: Plan,
  operation: Operation,
  time: Millis
): boolean {
  const coordinator = successOf(operation)?.coordinator
  const endedAt = endOf(operation)
  if (coordinator === undefined || story.clocks.earliest(coordinator, endedAt, endedAt) < time)
    return false
  if (hasComparedClock(story, coordinator, operation.askedAt, endedAt)) return false
  return !wasPongInFlight(story, plan, operation, coordinator)
}

/**
 * Whether another home answered a ping that the coordinator had sent before the request. A read of
 * that home would have waited for the pong.
 */
function wasPongInFlight(
  story: Story,
  plan: Plan,
  operation: Operation,
  coordinator: NodeId
): boolean {
  const { links, node: options } = plan.world
  // The read queues behind the pong only on a link that keeps its order. With N = 1, no other home
  // is read.
  if (!links.ordered || options.quorum.n === 1) return false
  const homes = homesOf(story, plan, operation.request.key)
  const startedAt =
    story.starts.findLast(({ node, at }) => node === coordinator && at <= endOf(operation))?.at ?? 0
  const pings = new Set<string>()
  for (const event of story.only('sent', 'received')) {
    const { node, at, message } = event
    if (node !== coordinator || at < startedAt) continue
    if (
      event.type === 'sent' &&
      message.type === 'ping' &&
      at < operation.askedAt &&
      homes.includes(event.to)
    )
      pings.add(`${event.to} ${message.id}`)
    if (
      event.type === 'received' &&
      message.type === 'pong' &&
      pings.has(`${event.from} ${message.id}`)
    )
      return at < operation.askedAt + options.replicaTimeoutMs
  }
  return false
}

/**
 * Whether a disk has held the version as the outranked rival of an object that was deleted or had
 * expired.
 */
function hasEndedAsRival({ stores, clocks, endedAt }: Story, key: Key, dot: Dot): boolean {
  const ofKey = stores.filter((store) => store.key === key)
  return ofKey.some(({ node, record }, index) => {
    const version = record.siblings.find((one) => sameDot(one.dot, dot))
    if (version === undefined || !outrankedIn(record).has(version.born)) return false
    // An expiry stores nothing, so a copy is judged at the last moment at which its node held it.
    const until = ofKey.slice(index + 1).find((next) => next.node === node)?.at ?? endedAt
    return activeSiblings(record, clocks.latestTrusted(until)).length === 0
  })
}

/**
 * Returns a function that finds out whether a write is safe: it can be read, has expired, or was
 * superseded by a safe write.
 */
function safetyOfWrites(
  story: Story,
  plan: Plan,
  tags: TagHistory
): (write: Operation, dot: Dot) => boolean {
  const lateAttempts = overtaken(story)
  const verdicts = new Map<string, boolean>()
  const byKey = Map.groupBy(story.operations, ({ request }) => request.key)
  return isSafe

  function isSafe(operation: Operation, dot: Dot): boolean {
    const { key } = operation.request
    const name = nameOf(key, dot)
    const known = verdicts.get(name)
    if (known !== undefined) return known
    const tag = tagOf(operation.request) as string
    // A write only supersedes earlier ones, so the recursion ends. If faulty nodes break that rule,
    // this provisional verdict ends the cycle.
    verdicts.set(name, false)
    const safe =
      tags.isReadable(key, tag) ||
      hasLivedOut(operation, tag) ||
      hasEndedAsRival(story, key, dot) ||
      (byKey.get(key) ?? []).some((by) => supersedes(by, operation, dot))
    verdicts.set(name, safe)
    return safe
  }

  /** Whether the write has a lifetime, and was held until that ended. */
  function hasLivedOut(write: Operation, tag: string): boolean {
    const { request } = write
    const { key } = request
    const expiresAt = lifetimeOf(write, tag)
    if (expiresAt === undefined) return false
    // A version that a later put has superseded in the same quorum write (a "shared commit") has
    // reached no disk. It counts as held until its put ended.
    const heldUntil = tags.heldUntil(key, tag) ?? endOf(write)
    if (expiresAt <= story.clocks.latestTrusted(Math.min(heldUntil, story.endedAt))) return true
    return (byKey.get(key) ?? [])
      .filter((other) => endOf(other) >= write.askedAt && other.askedAt <= heldUntil)
      .some((other) => ranOnUncheckedClock(story, plan, other, expiresAt))
  }

  /**
   * When the put's value expires, if at all. An update has the lifetime of its object, which counts
   * only if a put of code has asked for it.
   */
  function lifetimeOf({ request }: Operation, tag: string): Millis | undefined {
    if (request.op !== 'put') return undefined
    if (!request.update) return request.expiresAt
    const expiresAt = tags.versionsOf(request.key, tag).at(-1)?.version.expiresAt
    const isAskedFor = byKey
      .get(request.key)
      ?.some(
        (one) =>
          one.request.op === 'put' &&
          one.request.code !== undefined &&
          one.request.expiresAt === expiresAt
      )
    return isAskedFor ? expiresAt : undefined
  }

  /** Whether the request `by` has legitimately replaced `write`, whose version is `dot`. */
  function supersedes(by: Operation, write: Operation, dot: Dot): boolean {
    const { request } = by
    const { key } = write.request
    if (by === write) return false
    const program = plan.keys.find((one) => one.key === key)?.program
    // The test object `once` (world/programs.ts) deletes itself when it is read.
    if (request.op === 'get') return program === 'once'
    if (request.op === 'delete') {
      const meant =
        request.context === undefined
          ? mayFollow(by, write, dot)
          : covers(request.context, write, dot)
      // A tombstone has to cover the write (its "burial"), unless this run prunes entries of
      // vectors, so that it may not cover it any more.
      return meant && (tags.burialOf(key, dot) !== undefined || forgetsWithin(EVER_MS, plan))
    }
    if (request.op !== 'put') return false
    const tag = tagOf(write.request) as string
    const isCovered = request.context !== undefined && covers(request.context, write, dot)
    if (program !== undefined && COLLECTING.has(program)) {
      // Such a program adds each put to its state. Only the resolution of a conflict discards any.
      const isSibling = tags.hadSeenAsSibling(by.client, key, tag, by.askedAt)
      const resolvesConflict = !MERGING.has(program) && request.update && isCovered && isSibling
      return resolvesConflict ? hasTakenEffect(by, key) : false
    }
    // No get of `failing` succeeds, so its tags cannot be seen.
    const hasSeen =
      isCovered && (program === 'failing' || tags.hadSeen(by.client, key, tag, by.askedAt))
    return (hasSeen || overwrites(by, write, dot)) && hasTakenEffect(by, key)
  }

  /**
   * Whether a client's context covers `write`, whose version is `dot`. Two coordinators may have
   * carried out the same put, as two versions. A client that has seen one of them has seen the put.
   */
  function covers(context: VersionVector, { request }: Operation, dot: Dot): boolean {
    if (knows(context, dot)) return true
    return tags.dotsOf(request.key, tagOf(request) as string).some((equal) => knows(context, equal))
  }

  /** Whether the put `by` has made a version that is safe, or one that has expired. */
  function hasTakenEffect(by: Operation, key: Key): boolean {
    const { request } = by
    // A version that was superseded within a shared commit has reached no disk, so only its answer
    // names it.
    const success = successOf(by)
    const dots = [
      ...tags.dotsOf(key, tagOf(request) as string),
      ...(success?.op === 'put' ? success.dots : [])
    ]
    if (dots.length > 0) return dots.some((made) => isSafe(by, made))
    // If that commit then missed its quorum, nothing names the version. The next put of the commit
    // has dropped it if it had expired.
    const wasStored = by.answers.some(
      ({ response }) => !response.ok && response.failure.code === 'WRITE_QUORUM_UNMET'
    )
    return wasStored && hasLivedOut(by, tagOf(request) as string)
  }

  /** Whether the put `by` replaces whatever it finds, and may have found the write. */
  function overwrites(by: Operation, write: Operation, dot: Dot): boolean {
    const { request } = by
    const tag = tagOf(request)
    if (request.op !== 'put' || tag === undefined || request.code !== undefined) return false
    // An update of an object with code overwrites its state even if it has a context. Otherwise
    // only a put without a context overwrites what its client has not seen.
    const found = tags.versionsOf(request.key, tagOf(write.request) as string)
    const isForCode =
      request.update === true && found.every(({ version }) => version.code !== undefined)
    if (request.context !== undefined && !isForCode) return false
    // It must have read the write. Otherwise any later put would excuse any loss.
    const made = tags.versionsOf(request.key, tag)
    const hasRead = made.some(({ record }) => knows(record.context, dot))
    if (made.length > 0 && !hasRead && !forgetsWithin(EVER_MS, plan)) return false
    // It had not finished when the write began, or else its overtaken first attempt had not. That
    // attempt counts only if it could not find the receipt of its retry (see the top of this file).
    if (endOf(by) >= write.askedAt) return true
    const late = lateAttempts.find(({ first }) => first.id === by.id)
    if (late === undefined || endOf(late.first) < write.askedAt) return false
    const written = successOf(by)?.context
    return made.some(
      ({ record }) => written === undefined || missesReceipt(record.context, written, plan)
    )
  }

  // Whether the delete `by`, which has no context, may have run after the write. A failed delete
  // may still take effect at any time. A successful one takes effect before its answer, and only
  // once: even if it reached two coordinators, only one of them had permission to write
  // (permission.ts).
  function mayFollow(by: Operation, write: Operation, dot: Dot): boolean {
    const success = successOf(by)
    if (success === undefined || endOf(by) >= write.askedAt) return true
    const late = lateAttempts.find(({ first }) => first.id === by.id)
    if (late === undefined || endOf(late.first) < write.askedAt) return false
    return missesReceipt(tags.burialOf(write.request.key, dot) ?? {}, success.context, plan)
  }
}
