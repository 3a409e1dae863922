// A user's account. Its id is the user, and no two accounts have the same e-mail address.
import { comet, indexes, query, Refusal } from 'halley-dht/object'

export default class Account {
  email: string | null = null

  static indexes = indexes({ byEmail: { key: ['email'], unique: true } })

  setEmail(email: string) {
    if (comet.caller.user !== comet.id) throw new Refusal('FORBIDDEN', 'this is not your account')
    this.email = email.trim().toLowerCase()
  }

  /** The user who has this address, so that an owner can invite them. */
  static async find(email: string) {
    if (comet.caller.user === undefined) throw new Refusal('USER_MISSING', 'sign in first')
    const { items } = await query(Account, 'byEmail', {
      where: { email: email.trim().toLowerCase() }
    })
    return items[0]?.id ?? null
  }
}
