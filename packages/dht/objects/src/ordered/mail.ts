// The part of messages and webhooks (dht/model/src/requests/mail.ts) that concerns an event: what a
// handler may send, and the events that run onMessage and onAnswer. These events are gets with the
// field `mail`, so a message creates or upgrades an instance as a call does.
import {
  bareKey,
  checkAnswer,
  classOfSender,
  type DestinationUsers,
  decodeBoxed,
  EVENT_SENDS,
  encodeValue,
  type Failure,
  type GetOrCall,
  hasRunHandlers,
  isOrdered,
  type Mail,
  ModelError,
  mayUse,
  parseStub,
  RUN_CALL,
  SEND_ALLOWANCE,
  SEND_BYTES,
  type Send,
  type Sending,
  VALUE_DEPTH
} from '@halley/model'
import { callOf } from '../classes/runs.ts'
import { allOf, type Invocation, type Outcome, type Succeeded } from '../handlers/invocation.ts'
import { ownEdit } from '../steps/edits.ts'
import {
  type CommitStep,
  contextOnly,
  type EventFacts,
  handles,
  invoke,
  type Step
} from '../steps/step.ts'
import { isDryRun, isForWatcher, type TurnRequest } from '../turns/turn-request.ts'

export function mailOf(request: TurnRequest): Mail | undefined {
  return request.op === 'get' ? request.mail : undefined
}

export function mailStep(facts: EventFacts<GetOrCall>, mail: Mail): Step {
  const { event, argument, born } = mail
  const { live, outcomes, quorum, request } = facts
  const [version] = live
  const [outcome] = outcomes
  if (outcome?.ok === false) return { do: 'fail', failure: outcome.failure }
  const isInstance = parseStub(version?.code?.source) !== undefined
  // A message to an instance names no version if its class was removed. Such an instance is about
  // to be deleted, so it counts as absent.
  if (event === 'message' && request.instance === undefined && isInstance)
    return { do: 'fail', failure: noReceiver(bareKey(request.key), false) }
  // A message from a workflow's run may be the call of a public method, which runs as a get
  // (runs.ts).
  const call = request.instance === undefined ? undefined : callOf(mail)
  const handler = call !== undefined ? 'onGet' : event === 'message' ? 'onMessage' : 'onAnswer'
  const hasHandler = version?.code !== undefined && handles(version, handler)
  // The instance had an onAnswer when it sent, and has none now. The answer waits for a deploy, as
  // it would if onAnswer threw.
  if (event === 'answer' && !hasHandler && version?.born === born && isInstance)
    return { do: 'fail', failure: NO_ANSWER_HANDLER }
  // An answer is dropped if its sender has no onAnswer, or has been deleted and created again:
  // `born` is the id of its incarnation.
  if (event === 'answer' && (!hasHandler || version.born !== born))
    return { do: 'commit', edits: [], quorum, answer: contextOnly }
  if (!hasHandler)
    return { do: 'fail', failure: noReceiver(bareKey(request.key), version !== undefined) }
  if (outcome === undefined && call !== undefined)
    return invoke(facts, version.code, 'get', { state: version.state, payload: call, isCall: true })
  if (outcome === undefined)
    return invoke(facts, version.code, event, { state: version.state, incoming: argument })
  const value = event === 'message' ? outcome.reply : undefined
  // An answer that cannot be delivered fails its message. Otherwise the sender would get an error
  // for a message that took effect.
  const failure =
    value && failureOf(() => checkAnswer(decodeBoxed(value, 'the answer to a message', SEND_BYTES)))
  if (failure !== undefined) return { do: 'fail', failure }
  const edit = ownEdit(facts, version, outcome)
  const replies = value === undefined ? [] : [{ value, dot: version.dot }]
  return {
    do: 'commit',
    edits: edit ? [edit] : [],
    quorum,
    answer: ({ context }) => ({ context, replies })
  }
}

const NO_ANSWER_HANDLER: Failure = {
  code: 'METHOD_UNKNOWN',
  message:
    'this version of the class has no onAnswer. Deploy one that has, or give the answer up with "halley cancel"'
}

function failureOf(check: () => void): Failure | undefined {
  try {
    check()
    return undefined
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return { code: error.code, message: error.message }
  }
}

function noReceiver(key: string, exists: boolean): Failure {
  const message = exists
    ? `${key} takes no messages: it has no static senders, and no onMessage`
    : `there is no ordered object ${key}; the key of an instance is CLASS/ID`
  return { code: exists ? 'SENDER_REFUSED' : 'NOT_FOUND', message }
}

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
  return failureOf(() => encodeValue({ args: decodeBoxed(content) }, `the message ${method}`))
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
  return { sends, isInstance, wantsAnswers, allowance: Math.floor(left / sends.length) - 1 }
}

/**
 * How many sends the event may still cause, directly or through further events. This ends loops of
 * messages. A run is bounded by its journal instead.
 */
function allowanceOf(request: TurnRequest, isRun: boolean): number {
  return (isRun ? undefined : mailOf(request)?.allowance) ?? SEND_ALLOWANCE
}
