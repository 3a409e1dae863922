// Notes in each new version which request has made its state, so that equal results of different
// requests do not count as one (model/src/record/reconcile.ts). Creations and deploys need no note:
// run twice, they are one change.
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

function isBlind(request: PutRequest): boolean {
  const { match = '*', noneMatch } = request.conditions ?? {}
  return replacesUnseen(request) && match === '*' && noneMatch === undefined
}

/** The same at each coordinator that may run the request. Without an id, only one does. */
function idOfRequest({ caller, seed }: EventFacts): string | undefined {
  if (caller.attempt !== undefined) return namesOfAttempt(caller, caller.attempt)[0]
  return caller.serial === undefined ? seed() : `${caller.id} ${caller.serial}`
}
