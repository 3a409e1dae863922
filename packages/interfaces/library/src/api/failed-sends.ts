// `node.ordered.failed`: lists, resends and discards the messages and webhooks (sends) that have
// failed for good. Each Raft group keeps the failed sends of its objects, as "dead letters"
// (ordered/order/src/outbox/dead-letters.ts).

import type { Ask } from '@halley/backups'
import { exportedSend, isSendId } from '@halley/backups'
import { checked, invalidRequest, refuseUnknown } from '@halley/local-client'
import { orderedKey, parseKey, type SendError, type SendSummary } from '@halley/model'
import { type DeadLettersPage, groupOf, PAGE_SENDS } from '@halley/node/cores'

interface Selection {
  /** Only the sends of this sender. */
  readonly key?: string | undefined
  /** Only the one with this id. */
  readonly id?: string | undefined
  /** Only the sends to this destination or receiver. */
  readonly to?: string | undefined
}

export interface FailedListing extends Selection {
  /** The `next` of the page before. */
  readonly next?: string | undefined
}

export interface FailedFilter extends Selection {
  /** Is needed if nothing else is given. */
  readonly all?: boolean | undefined
}

export interface ResendOptions extends FailedFilter {
  /** Also resends messages. Their senders may have made up for the failure, as with a refund. */
  readonly force?: boolean | undefined
  /**
   * Webhooks get a new Idempotency-Key, for a destination that repeats its error for the old one.
   * It cannot recognise a duplicate then.
   */
  readonly newId?: boolean | undefined
}

/** With `isAnswered`, it is the sender's onAnswer that has failed. */
export interface FailedSend extends SendSummary {
  /** The key of the sender. */
  readonly from: string
  /** When the send was given up, in milliseconds since 1970. */
  readonly failedAt: number
  readonly error: SendError
  /** Only if the listing names an id: what was sent, as in an export. */
  readonly args?: unknown
  /** Only if the listing names an id: the options of the send, as in an export. */
  readonly options?: unknown
}

export interface FailedPage {
  /** The failed sends of this page. */
  readonly sends: readonly FailedSend[]
  /** Present if more may follow. */
  readonly next?: string
}

export interface Resent {
  /** How many sends were put back into their outboxes. */
  readonly resent: number
  /** Messages that were left, because `force` was not given. */
  readonly needForce: number
  /** Others that were left, as when onAnswer has yet to take their failure. */
  readonly skipped: number
}

export interface FailedSends {
  /** A page of the sends that are kept because they have failed. */
  list(listing?: FailedListing): Promise<FailedPage>
  /**
   * Puts them back into their outboxes. The sender's onAnswer learns of a success, but not of a
   * second failure.
   */
  resend(options: ResendOptions): Promise<Resent>
  /** Deletes the failed sends that match the filter, and returns how many there were. */
  discard(filter: FailedFilter): Promise<number>
}

type Letter = DeadLettersPage['letters'][number]

const SELECTION = { key: true, id: true, to: true } as const

/** A page of the listing ends as soon as it has this many sends. */
const LISTED = 500

/** Builds `node.ordered.failed`. @param ask asks the leader of a group */
export function failedSends(ask: Ask, groupCount: () => Promise<number>): FailedSends {
  const pageOf = (group: number, afterSerial: string | undefined, withContent = false) =>
    ask({ kind: 'dead', group, afterSerial, withContent })

  /**
   * The dead letters that match the filter, one page of one group at a time. `following` is the
   * cursor after the page.
   */
  async function* pages({ key, id, to, next }: FailedListing) {
    const isValid =
      [key, to].every((text) => text === undefined || typeof text === 'string') &&
      (id === undefined || isSendId(id))
    if (!isValid)
      throw invalidRequest('"key" is the key of a sender, "id" the id of a send, and "to" a name')
    const sender = key === undefined ? undefined : orderedKey(checked(() => parseKey(key)))
    // A cursor is `GROUP`, or `GROUP-SERIAL` to continue after that send.
    const [, first, cursor] = /^(\d{1,4})(?:-([0-9a-f]{14}))?$/.exec(next ?? '0') ?? []
    if (first === undefined) throw invalidRequest('"next" is that of the page before')
    const groups = await groupCount()
    let group = Number(first)
    let after: string | undefined = cursor
    while (group < groups) {
      // All sends of a sender are in its own group, so the other groups are not asked.
      const isWanted = sender === undefined || groupOf(sender, groups) === group
      const page: DeadLettersPage = isWanted ? await pageOf(group, after) : { letters: [] }
      const letters = page.letters.filter(
        (letter) =>
          (key === undefined || letter.envelope.from === key) &&
          (to === undefined || letter.envelope.to === to) &&
          (id === undefined || letter.id === id)
      )
      const following = page.next === undefined ? `${group + 1}` : `${group}-${page.next}`
      yield { group, letters, following }
      if (page.next === undefined) group++
      after = page.next
    }
  }

  async function withContent(group: number, letter: Letter): Promise<FailedSend> {
    // A page begins after a given serial number, so ask for the page after the preceding number.
    const before = (BigInt(`0x${letter.serial}`) - 1n)
      .toString(16)
      .padStart(letter.serial.length, '0')
    const [found] = (await pageOf(group, before, true)).letters
    if (found?.serial !== letter.serial) return summaryOf(letter)
    const { args, options } = exportedSend(found)
    return { ...summaryOf(letter), ...(args !== undefined && { args }), options }
  }

  /**
   * The matching letters, by group. All are found before any is changed, so that a send which fails
   * again meanwhile is not resent twice.
   */
  async function selected({
    key,
    id,
    to,
    all = false
  }: FailedFilter): Promise<Map<number, Letter[]>> {
    if (typeof all !== 'boolean' || (!all && [key, id, to].every((part) => part === undefined)))
      throw invalidRequest('name a "key", an "id" or "to", or say "all": true')
    const byGroup = new Map<number, Letter[]>()
    for await (const { group, letters } of pages({ key, id, to }))
      byGroup.set(group, [...(byGroup.get(group) ?? []), ...letters])
    return byGroup
  }

  /**
   * Asks for a change of the letters, a page at a time. Resolves to the number that were changed.
   */
  async function change(
    letters: Letter[],
    askFor: (serials: string[]) => Promise<{ count: number }>
  ) {
    let count = 0
    for (let at = 0; at < letters.length; at += PAGE_SENDS) {
      const serials = letters.slice(at, at + PAGE_SENDS).map(({ serial }) => serial)
      count += (await askFor(serials)).count
    }
    return count
  }

  return {
    async list(listing = {}) {
      refuseUnknown('failed.list', listing, { ...SELECTION, next: true })
      const sends: FailedSend[] = []
      for await (const { group, letters, following } of pages(listing)) {
        for (const letter of letters)
          sends.push(
            listing.id === undefined ? summaryOf(letter) : await withContent(group, letter)
          )
        if (sends.length >= LISTED) return { sends, next: following }
      }
      return { sends }
    },

    async resend(options) {
      refuseUnknown('failed.resend', options, { ...SELECTION, all: true, force: true, newId: true })
      const { force = false, newId = false, ...filter } = options
      if (typeof force !== 'boolean' || typeof newId !== 'boolean')
        throw invalidRequest('"force" and "newId" are true or false')
      const total = { resent: 0, needForce: 0, skipped: 0 }
      for (const [group, found] of await selected(filter)) {
        const letters = found.filter(
          ({ envelope }) => force || envelope.kind === 'webhook' || envelope.isAnswered
        )
        const resent = await change(letters, (serials) =>
          ask({ kind: 'revive', group, serials, withNewIds: newId })
        )
        total.resent += resent
        total.needForce += found.length - letters.length
        total.skipped += letters.length - resent
      }
      return total
    },

    async discard(filter) {
      refuseUnknown('failed.discard', filter, { ...SELECTION, all: true })
      let count = 0
      for (const [group, letters] of await selected(filter))
        count += await change(letters, (serials) => ask({ kind: 'discard', group, serials }))
      return count
    }
  }
}

function summaryOf({ id, envelope, failedAt }: Letter): FailedSend {
  const { kind, from, to, method, sentAt, attempts, isAnswered } = envelope
  const error = envelope.error as SendError
  return { id, kind, from, to, method, sentAt, failedAt, attempts, isAnswered, error }
}
