// Decides which messages and webhooks (dht/model/src/requests/mail.ts) an event may send, and which
// of them commit with it. ../outbox delivers them.
import {
  bareKey,
  classOfSender,
  type DestinationUsers,
  decodeBoxed,
  EVENT_SENDS,
  encodeValue,
  type Failure,
  hasRunHandlers,
  isOrdered,
  mayUse,
  parseStub,
  RUN_CALL,
  SEND_ALLOWANCE,
  type Send,
  type Sending,
  VALUE_DEPTH
} from '@halley/model'
import {
  allOf,
  type CommitStep,
  type EventFacts,
  type Invocation,
  isDryRun,
  isForWatcher,
  mailOf,
  type Outcome,
  orFailure,
  type Succeeded,
  type TurnRequest
} from '@halley/objects'

/** The outcome, or a failure if its handler may not send what it has sent. */
export function checkSends(
  event: Pick<EventFacts, 'request' | 'outcomes'>,
  invocation: Invocation,
  outcome: Outcome,
  destinations: DestinationUsers | undefined
): Outcome {
  if (!outcome.ok || outcome.sends === undefined) return outcome
  const failure = sendsFailure(event, invocation, outcome, destinations)
  return failure === undefined ? outcome : { ok: false, failure, usage: outcome.usage }
}

function sendsFailure(
  { request, outcomes }: Pick<EventFacts, 'request' | 'outcomes'>,
  { key, source }: Invocation,
  outcome: Succeeded,
  destinations: DestinationUsers | undefined
): Failure | undefined {
  const { sends = [] } = outcome
  const sender = classOfSender(bareKey(key), parseStub(source) !== undefined)
  const forbidden = sends.find(
    ({ kind, to }) => kind === 'webhook' && !mayUse(destinations, to, sender)
  )
  const isRun = sender !== undefined && hasRunHandlers(outcome.handlers)
  if (!isRun && sends.some(({ method }) => method.startsWith(RUN_CALL))) return ONLY_RUNS
  if (!isOrdered(key)) return ONLY_ORDERED
  if (forbidden !== undefined) return noDestination(forbidden.to, sender)
  return (
    allowanceFailure(allOf([...outcomes, outcome], 'sends').length, allowanceOf(request, isRun)) ??
    sends.map(nestingFailure).find(Boolean)
  )
}

/**
 * A failure if the arguments are nested too deeply for the receiver, which gets them one level
 * deeper, as a field. Content shorter than VALUE_DEPTH bytes cannot be, since each level takes a
 * byte.
 */
function nestingFailure({ kind, method, content }: Send): Failure | undefined {
  if (kind !== 'message' || content.length < VALUE_DEPTH) return undefined
  return orFailure(() => void encodeValue({ args: decodeBoxed(content) }, `the message ${method}`))
}

const ONLY_RUNS: Failure = {
  code: 'SEND_INVALID',
  message: `the method of a message cannot begin with "${RUN_CALL}"`
}

export const ONLY_ORDERED: Failure = {
  code: 'OUTBOX_UNSUPPORTED',
  message:
    'only ordered objects can use comet.send and comet.webhook, because both sides of a partition may run the events of an always-writable one. Put the object with --ordered, or remove onMerge and crdt fields from its class'
}

function noDestination(name: string, sender: string | undefined): Failure {
  const who = sender === undefined ? 'objects without a class' : `the class ${sender}`
  const message = `this node has no destination ${name} for ${who}; the operator names destinations with --webhooks`
  return { code: 'DESTINATION_UNKNOWN', message }
}

function allowanceFailure(used: number, left: number): Failure | undefined {
  const allowed = Math.min(left, EVENT_SENDS)
  if (used <= allowed) return undefined
  const message = `the event would send ${used} messages and webhooks, and may send ${allowed}: one request or tick may cause ${SEND_ALLOWANCE}, and each event divides what is left among its sends. Look for a loop, or continue in a timer`
  return { code: 'SENDS_EXCEEDED', message, details: { used, allowed } }
}

/** The sends that commit with the step, if there are any. */
export function sendingOf(
  facts: EventFacts,
  { edits, violation }: CommitStep,
  last: Invocation | undefined
): Sending | undefined {
  const { request, outcomes, live } = facts
  if (violation !== undefined || isForWatcher(request) || isDryRun(request)) return undefined
  // If there is no object and no edit, the instance that onPut has prepared is dropped, and so are
  // its sends.
  const sends = allOf(edits.length === 0 && live.length === 0 ? [] : outcomes, 'sends')
  if (sends.length === 0) return undefined
  const code = edits.at(-1)?.content?.code ?? live.at(-1)?.code
  const isInstance = parseStub(last?.source) !== undefined
  const wantsAnswers = code?.handlers.includes('onAnswer') === true
  const left = allowanceOf(request, isInstance && hasRunHandlers(code?.handlers))
  // The sends share what is left of the allowance equally, and each uses up 1 of its share itself.
  return { sends, isInstance, wantsAnswers, allowance: Math.floor(left / sends.length) - 1 }
}

/**
 * How many sends the event may still cause, directly or through further events. This ends loops of
 * messages. A run is bounded by its journal instead.
 */
function allowanceOf(request: TurnRequest, isRun: boolean): number {
  return (isRun ? undefined : mailOf(request)?.allowance) ?? SEND_ALLOWANCE
}
