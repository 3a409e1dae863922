// An auction: one instance for each lot. Two indexes give the lists that span all lots.
import { comet, count, indexes, query, Refusal } from 'halley-dht/object'

const LONGEST_MS = 30 * 86_400_000

/** Each bidder is an entry of an index, and an instance may have 1,000. */
const BIDDERS = 500

export default class Lot {
  title = ''
  seller: string | null = null
  open = false
  endsAt = new Date(0)
  price = 0
  leader: string | null = null
  /** The highest bid of each bidder. */
  bids: { user: string; amount: number }[] = []

  static indexes = indexes({
    ending: { where: 'open', key: ['endsAt'], with: ['title', 'price'] },
    bids: { key: ['bids.user', 'endsAt', 'bids.amount'], with: ['title', 'open', 'leader'] }
  })

  /**
   * The open lots, 20 at a time. It never asks who calls, so all who watch a page share one query.
   */
  static async endingSoon(after?: string) {
    const [{ items, next }, open] = await Promise.all([
      query(Lot, 'ending', { limit: 20, after }),
      count(Lot, 'ending')
    ])
    return { lots: items.map(({ id, fields }) => ({ id, ...fields })), open, next }
  }

  /**
   * The lots on which the caller has bid, those that end last first. Other users' names stay here.
   */
  static async myBids(after?: string) {
    const user = signedIn()
    const where = { 'bids.user': user }
    const { items, next } = await query(Lot, 'bids', { where, reverse: true, limit: 20, after })
    const bids = items.map(({ id, fields: { title, open, leader, 'bids.amount': amount } }) => {
      const [ahead, behind] = open ? (['leading', 'outbid'] as const) : (['won', 'lost'] as const)
      return { id, title, amount, status: leader === user ? ahead : behind }
    })
    return { bids, next }
  }

  offer(title: string, price: number, endsAt: Date) {
    if (this.seller !== null) throw new Refusal('LOT_EXISTS', 'there is a lot with this id already')
    const leftMs = endsAt.getTime() - Date.now()
    if (
      title.length > 200 ||
      !Number.isSafeInteger(price) ||
      price < 0 ||
      leftMs <= 0 ||
      leftMs > LONGEST_MS
    )
      throw new Refusal(
        'LOT_INVALID',
        'a lot has a short title and a whole price, and ends within 30 days'
      )
    Object.assign(this, { title, price, endsAt, seller: signedIn(), open: true })
    comet.setTimer('close', { at: endsAt })
  }

  bid(amount: number) {
    const user = signedIn()
    if (!this.open || Date.now() >= this.endsAt.getTime())
      throw new Refusal('LOT_CLOSED', 'the lot is not open')
    if (!Number.isSafeInteger(amount) || amount <= this.price)
      throw new Refusal('BID_TOO_LOW', `bid a whole number above ${this.price}`)
    this.bids = [...this.bids.filter((bid) => bid.user !== user), { user, amount }].slice(-BIDDERS)
    this.price = amount
    this.leader = user
  }

  onTimer() {
    this.open = false
  }
}

function signedIn(): string {
  const { user } = comet.caller
  if (user === undefined) throw new Refusal('USER_MISSING', 'sign in first')
  return user
}
