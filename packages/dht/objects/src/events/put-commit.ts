// Builds the version that a put writes, and the step that commits it and responds. Deploys and the
// buckets of topics commit in the same way.

import {
  type Code,
  type Content,
  changedQuorum,
  type Edit,
  EMPTY_VECTOR,
  type EncodedValue,
  hasSeen,
  latestExpiry,
  type PutRequest,
  sha256,
  withoutOutranked
} from '@halley/model'
import { trustOf } from '../budgets/trust.ts'
import type { Outcome, Succeeded } from '../handlers/invocation.ts'
import { contextAfter, newIncarnation } from '../steps/edits.ts'
import {
  type Answer,
  type CommitStep,
  type EventFacts,
  localChange,
  type Step,
  unlessSiblingsFull
} from '../steps/step.ts'
import { decidingVersions } from '../versions/rivals.ts'
import { firstTimers, SELECT_HANDLER } from './timers.ts'

/**
 * The version that the put writes.
 *
 * @param codeRun the outcome of running the new code, if the put has code
 */
export function newVersion(
  facts: EventFacts<PutRequest>,
  state: EncodedValue,
  codeRun?: Succeeded
): Content {
  const { request, now } = facts
  const stored = decidingVersions(facts)
  const expiresAt = request.keeps === 'lifetime' ? latestExpiry(stored) : request.expiresAt
  // An object keeps its quorum until a put names another. `unnamed` lists those of n, r and w that
  // the put has left out.
  const previous = stored.at(-1) ?? withoutOutranked(facts.record).siblings.at(-1)
  const [own, asked] = [previous?.quorum, request.quorum]
  const unnamed = facts.caller.unnamed ?? request.unnamed ?? []
  const quorum = own && asked ? changedQuorum(own, asked, unnamed) : (asked ?? own)
  // The incarnation id tells this object from earlier ones with the same key, so only a put at a
  // free key draws a new one.
  const incarnation = stored.at(-1)?.born ?? newIncarnation(facts)
  return {
    kind: 'value',
    ...(codeRun && {
      code: { ...codeOf(request), handlers: codeRun.handlers, ...trustOf(facts, codeRun.handlers) },
      ...firstTimers(
        { source: request.code ?? '', handlers: codeRun.handlers },
        codeRun.timers,
        facts
      )
    }),
    state,
    ...(quorum === undefined ? {} : { quorum }),
    born: incarnation,
    owner: facts.caller.id,
    writtenAt: now,
    ...(expiresAt === undefined ? {} : { expiresAt })
  }
}

export function codeOf({ code: source = '', signature }: PutRequest): Omit<Code, 'handlers'> {
  return { source, hash: sha256(source), ...(signature === undefined ? {} : { signature }) }
}

/**
 * The step that commits a put or a deploy.
 *
 * @param given the new `local`, and a quorum that overrides that of the last edit
 */
export function commitPut(
  facts: EventFacts<PutRequest>,
  edits: readonly Edit[],
  given: Partial<Pick<CommitStep, 'local' | 'quorum'>> = localChange(facts)
): Step {
  const { request, outcomes } = facts
  const quorum = edits.at(-1)?.content?.quorum ?? facts.quorum
  const known = request.context ?? EMPTY_VECTOR
  // The first outcome is that of the new code, whether it was loaded or put. It says whether the
  // signature is an operator's.
  const signed =
    request.signature === undefined ? {} : { signed: succeeded(outcomes[0])?.privileged === true }
  const answered = { ...signed, ...answerOf(outcomes) }
  const answer: Answer = (record, dots) => {
    // A context that covers a conflict resolves it (conflict.ts), so only a get may hand that out.
    const leavesKnown = request.update && record.siblings.some((one) => hasSeen(known, one))
    return { context: contextAfter(known, record, leavesKnown ? [] : dots), dots, ...answered }
  }
  // If the new code chooses the nodes for its extra copies, that handler runs right after the
  // commit.
  const selects =
    request.code !== undefined &&
    edits.some(({ content }) => content?.code?.handlers.includes(SELECT_HANDLER))
  return unlessSiblingsFull(facts, {
    do: 'commit',
    edits,
    quorum,
    ...given,
    ...(selects && { selects }),
    answer
  })
}

/** The value that the last handler passed to comet.answer. */
export function answerOf(outcomes: readonly Outcome[]): { value?: EncodedValue } {
  const value = succeeded(outcomes.findLast((outcome) => succeeded(outcome)?.reply))?.reply
  return value === undefined ? {} : { value }
}

export function succeeded(outcome: Outcome | undefined): Succeeded | undefined {
  return outcome?.ok === true ? outcome : undefined
}
