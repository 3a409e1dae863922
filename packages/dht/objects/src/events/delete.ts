// Decides a delete. Each live version that the client has seen, according to its context, may
// refuse in its onDelete; without a context, each live version may. Code without an onDelete
// refuses everybody but its creator (../access/creator.ts). A tombstone then supersedes the
// versions, and is kept until every replica has it. Equal versions, which two coordinators may
// write for one put, are deleted together.
//
// An operator's delete (`force`) runs no onDelete. It needs the same rights as an import
// (restore.ts), which could replace the object anyway.
//
// `deleteStep` is called again after each handler, with all outcomes so far, and returns the next
// step (../steps/step.ts).
import {
  type DeleteRequest,
  type Edit,
  type Failure,
  hasSeen,
  isOrdered,
  isRetry,
  knowsWritesOf,
  type Sibling
} from '@halley/model'
import { isCreator, notCreator } from '../access/creator.ts'
import {
  contextAfter,
  deletion,
  dotsOf,
  newIncarnation,
  storedAs,
  tombstone
} from '../steps/edits.ts'
import {
  type Answer,
  type EventFacts,
  handles,
  invoke,
  localChange,
  refused,
  type Step
} from '../steps/step.ts'
import { hasSay, ignoredRefusers } from '../versions/rivals.ts'
import { stateParts } from './crdt.ts'
import { answerOf } from './put-commit.ts'

const NOT_AN_OPERATOR: Failure = {
  code: 'REFUSED',
  message:
    'a forced delete bypasses the handlers, so on an open network it has to go through one of the homes of the key, or through a node that they name with --allow-export'
}

export function deleteStep(facts: EventFacts<DeleteRequest>): Step {
  const { request, record, live, outcomes } = facts
  const { context, force } = request
  if (force && facts.stranger && !live.every((version) => isCreator(facts, version, live)))
    return { do: 'fail', failure: NOT_AN_OPERATOR }
  // The live versions that the context covers by the given test. Without a context, all of them.
  const covered = (isCovered: typeof hasSeen) =>
    live.filter(
      (sibling) =>
        context === undefined || storedAs(facts, sibling).some((one) => isCovered(context, one))
    )
  // A version that only a tick has changed since the client's get counts as seen, because it must
  // not outlive the deletion.
  const seen = covered(knowsWritesOf)
  // `own` leaves out outranked rivals, which have no say. The client must have seen at least one of
  // these versions itself, and not only the write that a tick has continued.
  const own = seen.filter((sibling) => hasSay(facts, sibling))
  if (live.length > 0 && !covered(hasSeen).some((sibling) => own.includes(sibling))) {
    const message =
      'the context covers none of the versions that are there now; get the object, and delete with the context that the get answers'
    return { do: 'fail', failure: { code: 'CONFLICT', message } }
  }
  // A forced delete passes over the creator's protection, and runs no onDelete.
  const asked = force ? [] : own
  const barred = asked.filter((sibling) => isBarred(facts, sibling))
  const foreign = barred.at(-1)
  // The delete fails if the caller is barred from every version that has code. Otherwise the barred
  // versions only stay.
  const isBarredFromAll =
    foreign !== undefined &&
    own.every((sibling) => sibling.code === undefined || barred.includes(sibling))
  if (isBarredFromAll) return { do: 'fail', failure: notCreator(facts, foreign, live, 'delete') }
  const deciders = asked.filter((sibling) => handles(sibling, 'onDelete'))
  // A rival is an independently created object under the same key (../versions/rivals.ts). If one
  // of equal rank refuses or fails, it stays, and the others are deleted.
  const staying = ignoredRefusers(facts, deciders, outcomes)
  const targets = seen.filter((sibling) => !staying.includes(sibling) && !barred.includes(sibling))
  if (staying.length === 0)
    for (const outcome of outcomes) {
      if (!outcome.ok) return { do: 'fail', failure: outcome.failure }
      if (outcome.decision === 'refuse') return refused('onDelete')
    }
  const next = deciders[outcomes.length]
  if (next?.code !== undefined) {
    const { payload } = request
    return invoke(facts, next.code, 'delete', {
      ...stateParts(facts.key, next),
      ...(payload && { payload })
    })
  }

  const supersedes = targets.flatMap((sibling) => dotsOf(facts, sibling))
  const first = own.find((sibling) => targets.includes(sibling))
  const edits = first === undefined ? editsOfAbsent(facts) : [deletion(facts, first, supersedes)]
  const known = context ?? record.context
  const answer: Answer = (after, dots) => ({
    context: contextAfter(known, after, dots),
    dots: targets.length === 0 ? [] : dots,
    ...answerOf(outcomes)
  })
  return { do: 'commit', edits, ...localChange(facts), quorum: facts.quorum, answer }
}

/** Whether only its creator may delete the version, and the caller is somebody else. */
function isBarred(facts: EventFacts, version: Sibling): boolean {
  if (version.code === undefined || handles(version, 'onDelete')) return false
  return !isCreator(facts, version, facts.live)
}

/**
 * The edits if there is nothing to delete. A retry without a context still writes a tombstone, to
 * carry its receipt. Otherwise a delayed first attempt could delete an object that is put later. A
 * delete also writes a tombstone if it finds only versions whose upgrade has failed (catch-up.ts).
 */
function editsOfAbsent(facts: EventFacts<DeleteRequest>): Edit[] {
  const { request, caller, record, now } = facts
  const [stranded] = facts.rivalry?.replaced ?? []
  if (!(stranded || isRetry(caller)) || request.context !== undefined || isOrdered(request.key))
    return []
  const supersedes = stranded ? [stranded.successor.dot] : record.siblings.map(({ dot }) => dot)
  const last = stranded?.successor ?? record.siblings.at(-1)
  if (last !== undefined) return [deletion(facts, last, supersedes)]
  return [
    { supersedes, content: tombstone(now, { born: newIncarnation(facts), owner: caller.id }) }
  ]
}
