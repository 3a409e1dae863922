// Checks that a refused put of a simulated run has written nothing (docs/start/consistency.md,
// "After an error"). The danger is a second coordinator: it must not give a final refusal for a put
// that the first coordinator has written, or is about to write. Each put writes a unique text, its
// tag (tags.ts), by which its versions are found in the story, the record of the run.
//
// A client may make several attempts at a put. What a refusal promises about them:
// - With `details.outcome`: nothing.
// - For load or for a signature: only this attempt has written nothing.
// - For lack of storage: no attempt has written, unless the client itself has added
//   `details.outcome`.
// - Any other: no attempt has written, except at another coordinator whose write the refusing one
//   had not seen (docs/internals/replication.md, "Retries").

import type { Millis } from '@halley/basics'
import type { Dot, Failure, Key, NodeId } from '@halley/model'
import { effectOf } from '@halley/model/retries'
import type { Plan } from '../plan/plan.ts'
import { missesOtherWriters } from './once.ts'
import type { Checker, Operation, Story, Violation } from './story.ts'
import { TagHistory, tagOf } from './tags.ts'
import { knows, nameOf, supersedes } from './versions.ts'

/**
 * Refusals that a node gives without looking for earlier attempts, or that it does not remember for
 * later ones.
 */
const OF_ONE_ATTEMPT = /^(BUSY|BUDGET_EXCEEDED|PROOF_\w+)$/

/**
 * The other failures with a status of 4xx that simulated puts meet, and the refusal for lack of
 * room.
 */
const OF_ALL_ATTEMPTS =
  /^(PRECONDITION_FAILED|REFUSED|HANDLER_THREW|SIBLINGS_FULL|RECORD_FULL|VALUE_TOO_LARGE|STORAGE_EXCEEDED)$/

export const refusals: Checker = (story, plan) => {
  const tags = new TagHistory(story)
  return story.operations.flatMap(({ call, request, isRetry, answers: [answer] }): Violation[] => {
    const tag = tagOf(request)
    if (tag === undefined || answer?.response.ok !== false) return []
    const { failure } = answer.response
    const { code, details } = failure
    if (details?.outcome !== undefined) return []
    // Only a refusal that covers all attempts so far is judged. One that covers a single attempt
    // does so only if there was no earlier one.
    if (!OF_ALL_ATTEMPTS.test(code) && (isRetry || !OF_ONE_ATTEMPT.test(code))) return []
    const attempt = story.byCall.get(call) as Operation
    if (code === 'STORAGE_EXCEEDED' && isRetry && isMarkedByClient(story, attempt)) return []
    const isExcused = (dot: Dot): boolean =>
      isRetry && code !== 'STORAGE_EXCEEDED' && isUnseen(story, plan, attempt, failure, dot)
    // If the put has made no version, this list is empty, and the refusal was right.
    if (firstVersions(story, request.key, tags.dotsOf(request.key, tag)).every(isExcused)) return []
    const message = `call ${call} was refused with ${code}, and ${tag} was written all the same`
    return [{ check: 'refusals', message, at: answer.at }]
  })
}

/**
 * The client adds `details.outcome` if the failure of an earlier attempt has said that its value
 * may still appear (interfaces/client/src/connection.ts).
 */
function isMarkedByClient({ byCall }: Story, { id, call }: Operation): boolean {
  return byCall
    .values()
    .some(
      (earlier) =>
        earlier.id === id &&
        earlier.call < call &&
        earlier.answers.some(
          ({ response }) => !response.ok && effectOf(response.failure) === 'value'
        )
    )
}

/**
 * The versions with a tag that the put itself has made. An object that collects tags passes them on
 * to its later versions.
 */
function firstVersions({ stores }: Story, key: Key, dots: readonly Dot[]): Dot[] {
  return dots.filter((dot) => {
    const name = nameOf(key, dot)
    const first = stores.find((one) =>
      one.record.siblings.some((version) => nameOf(one.key, version.dot) === name)
    )
    return !dots.some(
      (other) => first !== undefined && other !== dot && supersedes(first.record, other)
    )
  })
}

/**
 * Whether the coordinator that refused the retry did not know of this version, which an earlier
 * attempt has made.
 */
function isUnseen(story: Story, plan: Plan, retry: Operation, failure: Failure, dot: Dot): boolean {
  const { key } = retry.request
  const author = story.authors.get(nameOf(key, dot))
  const refuser = refuserOf(story, retry, failure)
  const storedAt = (node: NodeId | undefined): Millis =>
    story.stores.find(
      (one) => one.node === node && one.key === key && knows(one.record.context, dot)
    )?.at ?? Number.POSITIVE_INFINITY
  // A coordinator knows of a version that it has made itself, unless it has restarted between
  // `from` and `to`, the period that spans both the write and the retry.
  const madeAt = storedAt(author)
  const [from, to] = [Math.min(madeAt, retry.askedAt), Math.max(madeAt, retry.answers[0]?.at ?? 0)]
  const hasRestarted = story.starts.some(({ node, at }) => node === refuser && at > from && at < to)
  if (author === refuser && !hasRestarted) return false
  if (missesOtherWriters(plan) || story.damages.has(`${refuser} ${key}`)) return true
  // The refuser knew the version if its failure names it, or if it had stored it before the retry
  // was sent. A message shows a dot with the first 8 characters of its actor (`showDot`).
  const isNamed = new RegExp(`${dot.actor.slice(0, 8)}:${dot.counter}\\b`).test(failure.message)
  return !isNamed && storedAt(refuser) >= retry.askedAt
}

/** The peer that sent this failure to the attempt's node, or else that node itself. */
function refuserOf(
  { only }: Story,
  { node, askedAt, answers }: Operation,
  { message }: Failure
): NodeId {
  const received = only('received').findLast(
    (event) =>
      event.node === node &&
      event.at >= askedAt &&
      event.at <= (answers[0]?.at ?? 0) &&
      event.message.type === 'response' &&
      !event.message.response.ok &&
      event.message.response.failure.message === message
  )
  return received?.from ?? node
}
