// A tenant, and the only place that knows its members.
import { comet, Refusal } from 'halley-dht/object'

export default class Org {
  owner: string | null = null
  members = new Set<string>()

  /** Only issues may ask, so a client cannot find out who belongs where. */
  static senders = { isMember: ['issue'] }

  create() {
    const { user } = comet.caller
    if (user === undefined) throw new Refusal('USER_MISSING', 'sign in first')
    if (this.owner !== null) throw new Refusal('ORG_EXISTS', `${comet.id} exists already`)
    this.owner = user
  }

  add(user: string) {
    this.#requireOwner()
    this.members.add(user)
  }

  remove(user: string) {
    this.#requireOwner()
    this.members.delete(user)
  }

  isMember(user: string) {
    return user === this.owner || this.members.has(user)
  }

  #requireOwner() {
    if (comet.caller.user !== this.owner)
      throw new Refusal('FORBIDDEN', 'only the owner can change the members')
  }
}
