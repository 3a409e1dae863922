// A workflow that takes the price from an account, and gives it back unless the goods are shipped.
import { comet } from 'halley-dht/object'
import { steps } from 'halley-dht/steps'
import type { Ledger } from './ledger.ts'

// A booking is retried for about four days, so that it outlasts an outage of the database. The
// default would give up after 15 seconds.
const ledger = steps<Ledger>('https://ledger.internal', { attempts: 5_000 })

export default async function purchase(account: string, cents: number) {
  // The keys come from the purchase's id, so that a restored or repeated run books nothing twice.
  const entry = await ledger.book(account, -cents, `price ${comet.runId}`)
  let isShipped = false
  try {
    comet.progress('paid')
    isShipped = (await comet.receive('shipped', { timeout: '14d' })) !== undefined
  } finally {
    if (!isShipped) await comet.cleanup(() => ledger.book(account, cents, `refund ${comet.runId}`))
  }
  return { entry: entry.id, paidAt: entry.bookedAt, isShipped }
}
