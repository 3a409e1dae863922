// Formats the trace of a simulated run as text, one line per event: time, node, and what happened.
//
//      12.402  n1  → n3 write#7 greeting {1f:1}[1f:1 "c2.4"]
//
// → and ← are messages, × a dropped one, ? and ! a client's request and its answer, and ■ a disk
// operation.
import { createHash } from 'node:crypto'
import {
  type ClientRequest,
  type ClientResponse,
  type Dot,
  decodeValue,
  type EncodedValue,
  type Member,
  type Message,
  type ObjectRecord,
  type Tick,
  toJson,
  type VersionVector
} from '@halley/model'
import { showGroupMessages } from '../ordered/messages-text.ts'
import type { EventOf, TraceEvent } from './trace.ts'

export function line(event: TraceEvent): string {
  const show = TEXTS[event.type] as (event: TraceEvent) => string
  return `${event.at.toFixed(3).padStart(11)}  ${event.node.padEnd(3)} ${show(event)}`
}

/** A hash of the whole trace. Two runs were the same if their hashes are equal. */
export function hashOf(events: readonly TraceEvent[]): string {
  const hash = createHash('sha256')
  for (const event of events) hash.update(`${line(event)}\n`)
  return hash.digest('hex').slice(0, 16)
}

const TEXTS: { readonly [Type in TraceEvent['type']]: (event: EventOf<Type>) => string } = {
  started: ({ actor }) => `starts as ${actor.slice(0, 4)}`,
  crashed: ({ lostStores }) => `crashes; ${lostStores} unfinished stores are lost`,
  gone: () => 'is gone for good',
  left: () => 'has left the ring',
  members: ({ members }) => `knows ${members.map(showMember).join(' ')}`,
  paused: ({ ms }) => `stands still for ${ms.toFixed(0)} ms`,
  clock: ({ byMs }) => `has its clock set by ${byMs} ms`,
  threw: ({ error }) => `THREW ${error}`,
  broken: ({ message }) => `BROKEN ${message}`,
  asked: ({ call, client, id, request }) =>
    `? call ${call} of ${client}${id === undefined ? '' : ` with id ${id}`}: ${showRequest(request)}`,
  answered: ({ call, response }) => `! call ${call}: ${showResponse(response)}`,
  shown: ({ watcher, key, response }) => `! ${watcher} sees ${key}: ${showResponse(response)}`,
  sent: ({ to, message }) => `→ ${to} ${showMessage(message)}`,
  received: ({ from, message }) => `← ${from} ${showMessage(message)}`,
  dropped: ({ from, message, why }) => `× ${from} ${showMessage(message)} (${why})`,
  connected: ({ peer }) => `is connected to ${peer}`,
  lost: ({ peer }) => `has lost ${peer}`,
  cut: ({ to }) => `cannot reach ${to} any more`,
  healed: ({ to }) => `can reach ${to} again`,
  stored: ({ key, record, forgotten, local, hints, unhints }) => {
    const parts = [
      record === undefined ? '' : ` ${showRecord(record)}`,
      forgotten === undefined ? '' : ' forgotten',
      local === undefined ? '' : ` local ${showState(local)}`,
      ...hints.map((home) => ` +hint ${home}`),
      ...unhints.map((home) => ` -hint ${home}`)
    ]
    return `■ ${key}${parts.join('')}`
  },
  unstored: ({ key }) => `■ ${key} could not be stored`,
  unloaded: ({ key }) => `■ ${key} could not be read`,
  damaged: ({ key }) => `■ ${key} is damaged`,
  located: ({ key, list, tookMs }) =>
    `located ${key} at ${list.join(' ')} in ${tookMs.toFixed(1)} ms`,
  invoking: ({ event, key, turn, tick }) =>
    `runs ${event} on ${key} for turn ${turn}${showTick(tick)}`,
  invoked: ({ program, event, key, outcome }) => `ran ${program}.${event} on ${key}: ${outcome}`,
  'given up': ({ turn, key }) => `gives up the handler of turn ${turn} on ${key}`,
  ticked: ({ deadline, now, next }) =>
    `was woken for ${deadline} at ${now}; next ${next ?? 'never'}`,
  phase: ({ name }) => `════ ${name}`,
  holds: ({ key, record }) => `holds ${key} ${showRecord(record)}`,
  keeps: ({ home, keys }) => `keeps for ${home}: ${keys.join(' ')}`,
  load: ({ load }) => `has under way ${JSON.stringify(load)}`
}

export function showMember({ id, stamp, status }: Member): string {
  return `${id}:${stamp}${status === 'left' ? '†' : ''}`
}

function showTick(tick: Tick | undefined): string {
  return tick === undefined
    ? ''
    : `: ${tick.name} (${tick.on}), due at ${tick.due}, ${tick.missed} missed`
}

function showMessage(message: Message): string {
  const head = `${message.type}#${message.id}`
  switch (message.type) {
    case 'request':
      return `${head} ${showRequest(message.request)}`
    case 'response':
      return `${head} ${showResponse(message.response)}`
    case 'read':
      return `${head} ${message.key}`
    case 'record':
      return `${head} ${showRecord(message.record)}`
    case 'write':
      return `${head} ${message.key} ${showRecord(message.record)}${message.hint === undefined ? '' : ` for ${message.hint}`}`
    case 'ordered':
      return showGroupMessages(message.body)
    case 'failed':
      return `${head} ${message.failure.code}`
    default:
      return head
  }
}

function showRequest(request: ClientRequest): string {
  const parts: string[] = [request.op, request.key]
  if (request.op === 'put') {
    if (request.update) parts.push('update')
    if (request.code !== undefined) parts.push(request.code)
    if (request.value !== undefined) parts.push(showState(request.value))
    if (request.quorum !== undefined)
      parts.push(`(${request.quorum.n},${request.quorum.r},${request.quorum.w})`)
  }
  if ('context' in request && request.context !== undefined)
    parts.push(`context ${showVector(request.context)}`)
  return parts.join(' ')
}

function showResponse(response: ClientResponse): string {
  if (!response.ok) return `${response.failure.code}: ${response.failure.message.split('\n')[0]}`
  const head = `${response.op} by ${response.coordinator} ${showVector(response.context)}`
  switch (response.op) {
    case 'get':
      return `${head} [${response.replies.map(({ dot, value }) => `${showDot(dot)} ${showState(value)}`).join(', ')}]`
    case 'inspect':
      return `${head} ${response.versions.length} versions`
    default:
      return `${head} wrote ${response.dots.map(showDot).join(' ')}`
  }
}

export function showRecord({ context, siblings }: ObjectRecord): string {
  const shown = siblings.map(
    ({ dot, kind, state }) => `${showDot(dot)} ${kind === 'tombstone' ? '†' : showState(state)}`
  )
  return `${showVector(context)}[${shown.join(', ')}]`
}

function showVector(vector: VersionVector): string {
  const entries = Object.entries(vector).map(
    ([actor, counter]) => `${actor.slice(0, 4)}:${counter}`
  )
  return `{${entries.join(' ')}}`
}

function showDot({ actor, counter }: Dot): string {
  return `${actor.slice(0, 4)}:${counter}`
}

function showState(state: EncodedValue | null): string {
  if (state === null) return 'none'
  try {
    return JSON.stringify(toJson(decodeValue(state)))
  } catch {
    return `${state.length} bytes`
  }
}
