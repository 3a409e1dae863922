// Reads the outbox and the inbox of a group for an export or a restore, from a leader's state or
// from a disk.
//
// A message may wait in its sender's outbox although it has taken effect: its answer is on the way.
// The receiver's group then has that answer (inbox.ts), and the export takes it along, so that the
// message is not delivered again.
//
// A send is stored in parts (format.ts): its envelope, which is its metadata, its content, and its
// answer. Their keys have its serial number, which orders the sends of a group. `born` tells a
// sender from a later object with the same key. The `allowance` is how many further sends it may
// cause.
import { sha256, textKey, under } from '@halley/model'
import { unlessDamaged } from '../disk/layout.ts'
import { KEYS, OBJECT } from '../objects/format.ts'
import type { Readable } from '../objects/view.ts'
import {
  ANSWER,
  type Answer,
  answerKey,
  CONTENT,
  ENVELOPE,
  type Envelope,
  lent,
  NAME,
  OUTBOX_KEYS,
  PAGE_BYTES,
  PAGE_SENDS,
  type SavedSend,
  type SendName,
  type SendsPage,
  type Serial
} from './format.ts'

/** Names a group among those of all clusters. `actor` is the id of the group set. */
export interface GroupName {
  readonly actor: string
  readonly group: number
}

/**
 * The name of a send, which is the same under every leader. If none is stored, as for most
 * messages, the id is derived from the group and the serial number.
 */
export function nameOfSend(view: Readable, { actor, group }: GroupName, serial: Serial): SendName {
  return (
    NAME.tryDecode(view.read(OUTBOX_KEYS.id + serial)) ?? {
      id: idFrom(`${actor} ${group} ${serial}`)
    }
  )
}

export function idFrom(text: string): string {
  return `msg_${sha256(text).slice(0, 32)}`
}

export function pageOfSends(view: Readable, name: GroupName, after: Serial = ''): SendsPage {
  const hasAny = (prefix: string): boolean => {
    const [first] = view.scan(under(prefix))
    return first !== undefined
  }
  // Any key of the inbox shows that the group has received messages. The wide ones are for clusters
  // with more than 256 groups.
  const { inbox, floor, wideInbox, wideFloor } = OUTBOX_KEYS
  const hasReceived = [inbox, floor, wideInbox, wideFloor].some(hasAny)
  const sends: SendsPage['sends'][number][] = []
  let [seen, damaged, bytes, last] = [0, 0, 0, after]
  const span = { ...under(OUTBOX_KEYS.envelope), after: OUTBOX_KEYS.envelope + after }
  for (const [key, value] of view.scan(span)) {
    if (seen++ === PAGE_SENDS || bytes >= PAGE_BYTES)
      return { sends, damaged, hasReceived, next: last }
    last = key.slice(OUTBOX_KEYS.envelope.length)
    const send = unlessDamaged(() => savedSend(view, last, ENVELOPE.decode(value)))
    if (send === undefined) damaged++
    else sends.push({ ...send, ...nameOfSend(view, name, last), serial: last })
    bytes += (send?.envelope.bytes ?? 0) + (send?.answer?.value?.length ?? 0)
  }
  return { sends, damaged, hasReceived }
}

/** The envelope, with `wantsAnswer` cleared if its sender no longer exists. */
export function withLivingSender(view: Readable, envelope: Envelope): Envelope {
  const sender = OBJECT.tryDecode(view.read(KEYS.object + textKey(envelope.from)))
  return {
    ...envelope,
    wantsAnswer: envelope.wantsAnswer && sender?.version.born === envelope.born
  }
}

/** @throws Damaged */
function savedSend(view: Readable, serial: Serial, envelope: Envelope): Omit<SavedSend, 'id'> {
  return {
    envelope: withLivingSender(view, envelope),
    ...CONTENT.decode(view.read(OUTBOX_KEYS.content + serial)),
    answer: envelope.isAnswered ? ANSWER.decode(view.read(answerKey(serial))) : undefined
  }
}

/** The send after its receiver has given this answer. */
export function answered(send: SavedSend, answer: Answer): SavedSend {
  const { envelope } = send
  const allowance = envelope.allowance - (answer.hasSent ? lent(envelope) : 0)
  return { ...send, answer, envelope: { ...envelope, allowance, attempts: 0, isAnswered: true } }
}
