// A SIP user's record in the location service: the password, and the phones that are currently
// registered.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

export interface Contact {
  /** The phone's own contact address. */
  uri: string
  /**
   * The flow through the node at which the phone registered. Absent if every node can reach the
   * phone directly.
   */
  flow?: string
  node: string
  /** The contacts with the highest preference ring first. */
  preference: number
  /** When the registration ends, in ms. */
  until: number
  /** The Call-ID and CSeq of the registration, so that a delayed older request changes nothing. */
  call: string
  sequence: number
}

export interface User {
  /** `MD5(name:realm:password)`, as SIP wants it. Empty: there is no password. */
  digest: string
  /** Keyed by the phone's name, or by its address if it has none. */
  contacts: Record<string, Contact>
}

/**
 * Sets the password, or registers phones. Here `until` is a lifetime in ms, and 0 removes the
 * phone.
 */
export type Change = { digest: string; former: string } | { contacts: User['contacts'] }

const CONTACTS = 20

export default {
  digest: '',
  contacts: {},

  // The first change may register no phone, or fail.
  onPut() {
    comet.setTimer('end', { after: '10m' })
  },

  /** Answers with the resulting contacts. */
  onUpdate(change) {
    const now = comet.getSystemTime()
    if ('digest' in change) {
      if (this.digest !== '' && this.digest !== change.former) return null
      this.digest = change.digest
    } else
      for (const [name, contact] of Object.entries(change.contacts)) {
        const present = this.contacts[name]
        const isLate = present?.call === contact.call && present.sequence > contact.sequence
        if (!isLate) this.contacts[name] = { ...contact, until: now + contact.until }
      }
    removeOld(this.contacts, now)
    // A phone that loses power comes back at another port, and must not be kept out by its own
    // former registrations.
    const earlier = Object.entries(this.contacts).filter(
      ([name]) => !('contacts' in change && name in change.contacts)
    )
    earlier.sort(([, a], [, b]) => a.until - b.until)
    for (const [name] of earlier)
      if (Object.keys(this.contacts).length > CONTACTS) delete this.contacts[name]
    const contacts = Object.values(this.contacts)
    if (contacts.length > CONTACTS) throw new Error(`a user has at most ${CONTACTS} telephones`)
    if (contacts.length > 0)
      comet.setTimer('end', { at: Math.max(...contacts.map(({ until }) => until)) })
    comet.answer(this.contacts)
    return this
  },

  onMerge(siblings) {
    const digests = siblings
      .toSorted((a, b) => b.writtenAt - a.writtenAt)
      .map(({ state }) => state.digest)
    this.digest = digests.find((digest) => digest !== '') ?? ''
    this.contacts = {}
    for (const { state } of siblings)
      for (const [name, contact] of Object.entries(state.contacts))
        if (contact.until > (this.contacts[name]?.until ?? 0)) this.contacts[name] = contact
    // Otherwise the timer would take the earlier side's time, and never remove the other side's
    // phones.
    const ends = Object.values(this.contacts).map(({ until }) => until)
    if (ends.length > 0) comet.setTimer('end', { at: Math.max(...ends) })
    return this
  },

  onTimer() {
    removeOld(this.contacts, comet.getSystemTime())
    if (this.digest === '' && Object.keys(this.contacts).length === 0) comet.deleteSelf()
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<User, unknown, Change>

function removeOld(contacts: User['contacts'], now: number): void {
  for (const name in contacts) if (contacts[name]!.until <= now) delete contacts[name]
}
