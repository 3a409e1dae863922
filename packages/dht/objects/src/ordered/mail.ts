// Decides the events that run onMessage and onAnswer (dht/model/src/requests/mail.ts). These events
// are gets with the field `mail`, so a message creates or upgrades an instance as a call does.
import {
  bareKey,
  checkAnswer,
  decodeBoxed,
  type Failure,
  type GetOrCall,
  type Mail,
  parseStub,
  SEND_BYTES
} from '@halley/model'
import { callOf } from '../classes/runs.ts'
import { ownEdit } from '../steps/edits.ts'
import {
  contextOnly,
  type EventFacts,
  handles,
  invoke,
  orFailure,
  type Step
} from '../steps/step.ts'
import type { TurnRequest } from '../turns/turn-request.ts'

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
    value &&
    orFailure(() => void checkAnswer(decodeBoxed(value, 'the answer to a message', SEND_BYTES)))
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

function noReceiver(key: string, exists: boolean): Failure {
  const message = exists
    ? `${key} takes no messages: it has no static senders, and no onMessage`
    : `there is no ordered object ${key}; the key of an instance is CLASS/ID`
  return { code: exists ? 'SENDER_REFUSED' : 'NOT_FOUND', message }
}
