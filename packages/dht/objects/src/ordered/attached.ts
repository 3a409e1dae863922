// Decides which changes to an ordered object's attachments an event commits, and which broadcasts
// it sends. Attachments are the records beside the state, such as rows
// (model/src/record/attachments.ts). A handler's changes to them are kept or dropped together with
// its changes to `this`. Each handler of an event sees the changes of the earlier handlers.
import {
  type AttachmentChange,
  type Attachments,
  type Broadcast,
  ChangedAttachments
} from '@halley/model'
import { allOf, type Outcome } from '../handlers/invocation.ts'
import type { CommitStep, EventFacts } from '../steps/step.ts'
import { isDryRun, isForWatcher } from '../turns/turn-request.ts'

export function attachmentsAfter({ attachments, outcomes }: EventFacts): Attachments | undefined {
  const earlier = allOf(outcomes, 'attached')
  if (attachments === undefined || earlier.length === 0) return attachments
  return new ChangedAttachments(attachments, earlier)
}

/** Drops the attachment changes and broadcasts of a handler that has refused. */
export function withoutDroppedAttachments(outcome: Outcome): Outcome {
  if (!outcome.ok || outcome.decision !== 'refuse') return outcome
  return { ...outcome, attached: undefined, broadcasts: undefined }
}

/** The changes that commit with a step. */
export function attachedBy(
  { outcomes }: EventFacts,
  { edits, violation }: CommitStep
): readonly AttachmentChange[] {
  return edits.length === 0 || violation !== undefined ? [] : allOf(outcomes, 'attached')
}

/**
 * The broadcasts that leave when a step is committed. Undefined if its handlers have done nothing
 * to their room.
 */
export function broadcastsBy(
  { outcomes, request }: EventFacts,
  { violation }: CommitStep
): readonly Broadcast[] | undefined {
  let all: readonly Broadcast[] | undefined
  for (const outcome of outcomes)
    if (outcome.ok && outcome.broadcasts !== undefined)
      all = [...(all ?? []), ...outcome.broadcasts]
  return violation !== undefined || isForWatcher(request) || isDryRun(request) ? undefined : all
}
