// Notes in each new version which request has made its state (model/src/record/reconcile.ts). Two
// concurrent increments from 4 both give 5, and the note keeps them from counting as one version.
// Creations and deploys need no note, because they are one change even if they run twice.
//
// A plain value that was put without a context or a condition is marked `isBlind` instead. Such
// values do not conflict: readers get the latest.
import {
  areSameBytes,
  type Content,
  digestOfRequests,
  type Edit,
  namesOfAttempt,
  type PutRequest,
  replacesUnseen
} from '@halley/model'
import { isBackground } from '../turns/turn-request.ts'
import type { EventFacts, Step } from './step.ts'

export function withRequestNoted(step: Step, facts: EventFacts): Step {
  const { request } = facts
  if (step.do !== 'commit' || step.edits.length === 0 || isBackground(request)) return step
  if (request.op === 'put' && (request.code ?? request.restored) !== undefined) return step
  return { ...step, edits: step.edits.map((edit) => noted(edit, facts)) }
}

function noted(edit: Edit, facts: EventFacts): Edit {
  const { content, basis, derived } = edit
  if (content?.kind !== 'value' || derived !== undefined) return edit
  if (basis !== undefined && areSameBytes(basis.version.state, content.state)) return edit
  const note: Partial<Content> =
    content.code === undefined && isBlind(facts.request as PutRequest)
      ? { isBlind: true }
      : { requests: digestOfRequests([content.requests, idOfRequest(facts)]) }
  return { ...edit, content: { ...content, ...note } }
}

/** Whether the put replaces whatever is there, and has no condition on the versions. */
function isBlind(request: PutRequest): boolean {
  const { match = '*', noneMatch } = request.conditions ?? {}
  return replacesUnseen(request) && match === '*' && noneMatch === undefined
}

/**
 * An id of the request that is the same at each coordinator that may run it. A request without an
 * attempt or a serial number runs at only one coordinator, so the event's seed will do.
 */
function idOfRequest({ caller, seed }: EventFacts): string | undefined {
  if (caller.attempt !== undefined) return namesOfAttempt(caller, caller.attempt)[0]
  return caller.serial === undefined ? seed() : `${caller.id} ${caller.serial}`
}
