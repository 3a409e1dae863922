// The invoices of one customer. Only the agent refunds them.
import { Refusal } from 'halley-dht/object'

export default class Account {
  static senders = { refund: ['agent'] }

  bills: { invoice: string; item: string; cents: number; isRefunded: boolean }[] = []

  bill(item: string, cents: number) {
    this.bills.push({ invoice: `R-${this.bills.length + 1}`, item, cents, isRefunded: false })
  }

  invoices() {
    return this.bills
  }

  refund(invoice: string) {
    const bill = this.bills.find((one) => one.invoice === invoice && !one.isRefunded)
    if (bill === undefined)
      throw new Refusal('NOT_REFUNDABLE', `${invoice} is unknown, or was refunded before`)
    bill.isRefunded = true
    return { refunded: bill.cents }
  }
}
