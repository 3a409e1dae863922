// An order reserves its articles, has the payment provider charge for them, and releases them if either fails.
//
//   new ──► reserving ──► paying ──► paid
//               └──► failed ◄──┴──► unclear
import { type Answer, comet, Refusal } from 'halley-dht/object'
import type Stock from './stock.ts'

const ARTICLES = 50

export default class Order {
  state: 'new' | 'reserving' | 'paying' | 'paid' | 'failed' | 'unclear' = 'new'
  buyer = ''
  cents = 0
  problem = ''
  /** Reservations without an answer. */
  awaited = 0
  /** By the key of the stock. */
  reserved: Record<string, number> = {}

  place(counts: Record<string, number>) {
    const lines = Object.entries(counts)
    if (comet.caller.user === undefined) throw new Refusal('USER_MISSING', 'sign in first')
    if (this.state !== 'new') throw new Refusal('ORDER_PLACED', 'this order has been placed')
    if (
      lines.length < 1 ||
      lines.length > ARTICLES ||
      !lines.every(([, count]) => Number.isInteger(count) && count > 0)
    )
      throw new Refusal('ORDER_INVALID', `an order has 1 to ${ARTICLES} articles, each with a whole count`)
    for (const [article, count] of lines)
      comet.send<Stock>(`stock/${article}`, { context: count }).reserve(count)
    this.state = 'reserving'
    this.buyer = comet.caller.user
    this.awaited = lines.length
  }

  status() {
    return { state: this.state, cents: this.cents, problem: this.problem }
  }

  onAnswer(answer: Answer<number>) {
    if (answer.kind === 'webhook') this.#charged(answer.status)
    else if (answer.method === 'reserve') this.#reserved(answer)
  }

  onDelete() {
    return this.state === 'paid' || this.state === 'failed'
  }

  #reserved({ to, context, value, error }: Answer<number> & { kind: 'message' }) {
    if (error) this.problem = `${to}: ${error.message}`
    else {
      this.reserved[to] = context
      this.cents += value as number
    }
    if (--this.awaited > 0) return
    if (this.problem !== '') return this.#fail()
    this.state = 'paying'
    comet.webhook('payments', {
      path: 'charges',
      body: { order: comet.getASOKey(), buyer: this.buyer, cents: this.cents }
    })
  }

  #charged(status = 0) {
    if (status === 402) {
      this.problem = 'the payment was declined'
      this.#fail()
    }
    // After any other failure the provider may have charged the buyer, so the articles stay reserved.
    else this.state = status >= 200 && status < 300 ? 'paid' : 'unclear'
  }

  #fail() {
    this.state = 'failed'
    for (const [key, count] of Object.entries(this.reserved)) comet.send<Stock>(key).release(count)
    this.reserved = {}
  }
}
