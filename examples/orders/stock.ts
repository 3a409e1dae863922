// The stock of one article. Only orders reserve and release it.
import { comet, Refusal } from 'halley-dht/object'

export default class Stock {
  static senders = { reserve: ['order'], release: ['order'] }

  count = 0
  cents = 0

  available() {
    return this.count
  }

  restock(count: number, cents: number) {
    this.count += count
    this.cents = cents
  }

  /** Returns the price, so that no buyer chooses it. */
  reserve(count: number) {
    if (count > this.count)
      throw new Refusal('SOLD_OUT', `${comet.getASOKey()}: ${this.count} left`)
    this.count -= count
    return count * this.cents
  }

  release(count: number) {
    this.count += count
  }
}
