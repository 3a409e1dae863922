// Exports and imports the outboxes of the Raft groups: the sends (messages and webhooks) that wait,
// and those that have failed for good. An export reads them from a running cluster or from a
// backup. ordered/order/src/outbox explains how sends are stored and delivered.
//
// A send of the kind `request` is a workflow's `fetch`, and a dead letter is a send that has
// failed. The `envelope` is a send's metadata. Its `allowance` is how many further sends it may
// cause. `born` names the sender's incarnation, and stays empty here, because the importing leader
// fills it in.

import { checked, type ExportedSend, invalidRequest, isWhole } from '@halley/local-client'
import {
  decodeValue,
  type EncodedValue,
  EXCHANGE_BYTES,
  encodeValue,
  fromJson,
  fromLegacyAnswer,
  isPlainObject,
  type Key,
  orderedKey,
  parseKey,
  SEND_ALLOWANCE,
  SEND_BYTES,
  SEND_KINDS,
  type Send,
  type SendError,
  toJson,
  toLegacyError,
  type Value,
  WEBHOOK_ATTEMPTS,
  type WebhookContent
} from '@halley/model'
import {
  answered,
  answerTo,
  type DeadLetter,
  type DeadLettersPage,
  groupOf,
  PAGE_SENDS,
  type Recorded,
  type SavedSend,
  type SendsPage,
  sendError
} from '@halley/node/cores'
import { sendsOf } from '@halley/order'
import { type Ask, askEachGroup } from './ask.ts'

/** Prefixes the id of a failed send in an export, so that it is never taken for one that waits. */
const FAILED = 'failed:'

// ── export ──

/** The outboxes and inboxes of a cluster or of a backup. */
export interface Outboxes {
  readonly groups: number
  sends(group: number, after?: string): SendsPage | Promise<SendsPage>
  dead(group: number, after?: string): DeadLettersPage | Promise<DeadLettersPage>
  /** What the group of the receiver `key` remembers of the messages from the group `senders`. */
  received(key: Key, senders: number): Recorded | Promise<Recorded>
}

/** How far the export of the sends has got, and what it has seen. */
export interface SendsCursor {
  readonly group: number
  readonly after?: string | undefined
  /** The sends that wait in this group are done, and its failed ones are next. */
  readonly isAtFailed?: boolean
  /** Objects exchange messages, so their states depend on each other. */
  readonly hasMessages: boolean
  readonly damaged: number
}

export const FIRST_SENDS: SendsCursor = { group: 0, hasMessages: false, damaged: 0 }

/** The next sends. There are no more if the cursor's group is `outboxes.groups`. */
export async function exportSends(
  outboxes: Outboxes,
  from: SendsCursor
): Promise<{ readonly sends: ExportedSend[]; readonly next: SendsCursor }> {
  const { sends, next } = await (from.isAtFailed ? failedPage : waitingPage)(outboxes, from)
  return sends.length > 0 || next.group >= outboxes.groups
    ? { sends, next }
    : exportSends(outboxes, next)
}

async function failedPage(outboxes: Outboxes, from: SendsCursor): ReturnType<typeof exportSends> {
  const { letters, next: after } = await outboxes.dead(from.group, from.after)
  const sends = letters.filter(isNeeded).map((letter) => ({
    ...exportedSend(letter),
    send: FAILED + letter.id,
    failure: { ...(letter.envelope.error as SendError), at: letter.failedAt }
  }))
  const isAtFailed = after !== undefined
  return {
    sends,
    next: { ...from, group: isAtFailed ? from.group : from.group + 1, after, isAtFailed }
  }
}

/**
 * One page of the sends that wait. A message that still waits may have run already. It is then
 * exported with the answer that its receiver remembers, so that it does not run again.
 */
async function waitingPage(outboxes: Outboxes, from: SendsCursor): ReturnType<typeof exportSends> {
  const { group } = from
  const page = await outboxes.sends(group, from.after)
  const records = new Map<string, Recorded | Promise<Recorded>>()
  const resolved = page.sends.map(async (send) => {
    const { kind, to, isAnswered } = send.envelope
    if (kind !== 'message' || isAnswered) return send
    const recorded = records.get(to) ?? outboxes.received(orderedKey(to), group)
    records.set(to, recorded)
    const answer = answerTo(send.serial, await recorded)
    // `wasTold`: the sender knows of an earlier failure, and gets no second answer. So this failure
    // is left out, and the message fails again after the import.
    return answer === undefined || (answer.error && send.wasTold) ? send : answered(send, answer)
  })
  const sends = (await Promise.all(resolved)).filter(isNeeded).map(exportedSend)
  const next = {
    group,
    after: page.next,
    isAtFailed: page.next === undefined,
    hasMessages: from.hasMessages || page.hasReceived || records.size > 0,
    damaged: from.damaged + page.damaged
  }
  return { sends, next }
}

/**
 * Whether a send has to be exported. One that has its answer is finished, unless the sender's
 * onAnswer has yet to get that answer.
 */
function isNeeded({ answer, envelope }: SavedSend): boolean {
  return answer === undefined || envelope.wantsAnswer
}

/**
 * Why sends may be lost or repeated when the export is imported, or undefined.
 * @param isAtCut all of it was read from one consistent snapshot
 */
export function flawOf(
  { hasMessages, damaged }: SendsCursor,
  isAtCut: boolean
): string | undefined {
  if (damaged > 0) return `${damaged} of the messages and webhooks that wait are damaged`
  if (isAtCut || !hasMessages) return undefined
  return 'the ordered objects were not read as of one moment, so a message between them may be lost or repeated'
}

export function exportedSend({
  id,
  wasTold,
  envelope,
  content,
  context,
  answer
}: SavedSend): ExportedSend {
  const { kind, from, isInstance, to, method, wantsAnswer, allowance, sentAt, attempts } = envelope
  const request = kind !== 'message' && { ...(decoded(content) as WebhookContent), method }
  const options = {
    ...request,
    ...(kind === 'webhook' && { attempts: envelope.maxAttempts }),
    ...(context && { context: decoded(context) })
  }
  const error = answer && toLegacyError(answer)
  return {
    ...{ send: id, kind, from, isInstance, to, method },
    ...(wasTold && { hasFailedBefore: true }),
    ...(kind === 'message' && { args: toJson(decoded(content)) }),
    ...{ options: toJson(options), wantsAnswer, allowance, sentAt, attempts },
    ...(answer && {
      answer: {
        ...(answer.status !== undefined && { status: answer.status }),
        ...(answer.value && { value: toJson(decoded(answer.value)) }),
        ...(error && { error })
      }
    })
  }
}

function decoded(value: EncodedValue): Value {
  return decodeValue(value, 'a part of the send', EXCHANGE_BYTES)
}

// ── import ──

/** The size limit for the sends in one entry of a log. */
const ENTRY_BYTES = 512 * 1024

/** @throws HalleyError REQUEST_INVALID, SEND_INVALID */
export function readSendLines(lines: readonly ExportedSend[]): (SavedSend | DeadLetter)[] {
  return checked(() => {
    if (!Array.isArray(lines)) throw invalidRequest('"sends" has to be a list')
    return lines.map((line) => (line?.failure === undefined ? savedSend(line) : deadLetter(line)))
  })
}

async function bySendersGroup<T extends SavedSend>(
  ask: Ask,
  groupCount: () => Promise<number>,
  sends: readonly T[]
) {
  // If all senders were deleted, no imported object has created the Raft groups. Any query creates
  // them, even this empty one.
  if (sends.length > 0 && (await groupCount()) === 0)
    await ask({ kind: 'resend', group: 0, sends: [] })
  const groups = await groupCount()
  return Map.groupBy(sends, ({ envelope }) => groupOf(orderedKey(envelope.from), groups))
}

/**
 * Offers each sender's group an empty import, so that none stores its sends if another would refuse
 * this node.
 * @throws HalleyError NOT_A_HOME
 */
export async function checkMayImport(
  ask: Ask,
  groupCount: () => Promise<number>,
  sends: readonly SavedSend[]
): Promise<void> {
  const byGroup = await bySendersGroup(ask, groupCount, sends)
  await askEachGroup(
    await groupCount(),
    async (group) => byGroup.has(group) && ask({ kind: 'resend', group, sends: [] })
  )
}

/** Puts the sends into the outboxes of their senders' groups, in their order. */
export async function importSends(
  ask: Ask,
  groupCount: () => Promise<number>,
  sends: readonly (SavedSend | DeadLetter)[]
): Promise<void> {
  const resend = async (group: number, part: (SavedSend | DeadLetter)[]) => {
    const letters = part.filter((send) => 'failedAt' in send)
    await ask({ kind: 'resend', group, sends: part.filter((send) => !('failedAt' in send)) })
    if (letters.length > 0) await ask({ kind: 'keep', group, letters })
  }
  const byGroup = await bySendersGroup(ask, groupCount, sends)
  await Promise.all(
    Array.from(byGroup, async ([group, own]) => {
      const part: SavedSend[] = []
      let bytes = 0
      for (const send of own) {
        bytes += send.envelope.bytes + (send.answer?.value?.length ?? 0)
        if (part.push(send) < PAGE_SENDS && bytes < ENTRY_BYTES && send !== own.at(-1)) continue
        await resend(group, part.splice(0))
        bytes = 0
      }
    })
  )
}

/**
 * Parses one send of an export. It is checked as strictly as what a handler sends.
 * @throws HalleyError, ModelError
 */
function savedSend(line: ExportedSend): SavedSend {
  if (!isPlainObject(line as unknown)) throw invalidRequest('each of "sends" has to be an object')
  const {
    send: id,
    kind,
    to,
    method,
    isInstance,
    wantsAnswer,
    allowance,
    sentAt,
    attempts,
    answer
  } = line
  const { hasFailedBefore = false } = line
  const args = fromJson(line.args ?? [])
  const isValid =
    isSendId(id) &&
    SEND_KINDS.includes(kind) &&
    [to, method].every((text) => typeof text === 'string') &&
    [isInstance, wantsAnswer, hasFailedBefore].every((flag) => typeof flag === 'boolean') &&
    Array.isArray(args) &&
    isWhole(allowance, SEND_ALLOWANCE) &&
    isWhole(sentAt) &&
    isWhole(attempts, 2 ** 32)
  if (!isValid) throw invalidRequest(NOT_AS_EXPORTED)
  const action = {
    type: kind === 'message' ? 'send' : kind,
    to,
    method,
    args,
    options: fromJson(line.options ?? {})
  }
  const send = sendsOf([action]).sends?.[0] as Send
  const { content, context, attempts: maxAttempts = WEBHOOK_ATTEMPTS } = send
  const envelope = {
    ...{
      kind,
      to,
      method: send.method,
      from: parseKey(line.from),
      born: '',
      isInstance,
      wantsAnswer
    },
    ...{
      allowance,
      sentAt,
      maxAttempts,
      attempts,
      isAnswered: answer !== undefined,
      error: undefined
    },
    bytes: content.length + (context?.length ?? 0)
  }
  const saved = {
    id,
    ...(hasFailedBefore && { wasTold: true as const }),
    envelope,
    content,
    context
  }
  return { ...saved, answer: answer === undefined ? undefined : savedAnswer(answer, kind) }
}

function deadLetter({ failure, ...line }: ExportedSend): DeadLetter {
  const { at, code, message } = failure ?? {}
  if (typeof code !== 'string' || typeof message !== 'string' || !isWhole(at))
    throw invalidRequest(NOT_AS_EXPORTED)
  const id = String(line.send)
  const send = savedSend({ ...line, send: id.startsWith(FAILED) ? id.slice(FAILED.length) : '' })
  return {
    ...send,
    envelope: { ...send.envelope, error: sendError(code, message) },
    failedAt: Number(at)
  }
}

function savedAnswer(
  answer: NonNullable<ExportedSend['answer']>,
  kind: Send['kind']
): SavedSend['answer'] {
  if (!isPlainObject(answer as unknown)) throw invalidRequest(NOT_AS_EXPORTED)
  const { status, value, error } = answer
  const isErrorValid =
    error === undefined || (typeof error?.code === 'string' && typeof error.message === 'string')
  if (!isErrorValid || !isWhole(status ?? 0, 999)) throw invalidRequest(NOT_AS_EXPORTED)
  return fromLegacyAnswer({
    status: status ?? undefined,
    // The body of a response is limited before it is encoded.
    value:
      value === undefined
        ? undefined
        : encodeValue(
            fromJson(value),
            'the answer',
            kind === 'request' ? EXCHANGE_BYTES : 2 * SEND_BYTES
          ),
    error: error && sendError(error.code, error.message)
  })
}

const NOT_AS_EXPORTED = 'a send has to have the properties and types that it has in an export'

export function isSendId(id: unknown): id is string {
  return typeof id === 'string' && /^[\w-]{1,64}$/.test(id)
}
