// An order reserves its articles, has the payment provider charge for them, and releases them if
// either fails.
import { comet, type RunAccess } from 'halley-dht/object'
import type Stock from './stock.ts'

const ARTICLES = 50
const ATTEMPTS = 12

export default async function order(counts: Record<string, number>) {
  const lines = Object.entries(counts)
  if (
    lines.length < 1 ||
    lines.length > ARTICLES ||
    !lines.every(([, count]) => Number.isInteger(count) && count > 0)
  )
    return { problem: `an order has 1 to ${ARTICLES} articles, each with a whole count` }

  const stock = (article: string) => comet.object<Stock>('stock', article)
  const prices = await Promise.allSettled(
    lines.map(async ([article, count]) => stock(article).reserve(count))
  )
  const cents = prices.reduce(
    (sum, price) => sum + (price.status === 'fulfilled' ? price.value : 0),
    0
  )
  const problem =
    prices.find((price) => price.status === 'rejected')?.reason.message ??
    // A cancellation prevents the charge, but does not interrupt its retries, because only an
    // answer tells whether the buyer has paid.
    (comet.signal.aborted ? 'the order was cancelled' : await comet.cleanup(() => charge(cents)))
  if (problem === undefined) return { cents }
  const reserved = lines.filter((_, at) => prices[at]?.status === 'fulfilled')
  await comet.cleanup(() =>
    Promise.all(reserved.map(([article, count]) => stock(article).release(count)))
  )
  return { problem: String(problem) }
}

/**
 * Returns why the buyer has not paid. Throws if that is unclear: the articles then stay reserved,
 * and a person decides.
 */
async function charge(cents: number) {
  const body = JSON.stringify({ order: comet.runId, buyer: comet.caller.user, cents })
  const headers = {
    'content-type': 'application/json',
    'idempotency-key': comet.hash(`order ${comet.runId}`)
  }
  for (let attempt = 1; ; attempt++) {
    const { ok, status } = await fetch('https://pay.example/v1/charges', {
      method: 'POST',
      headers,
      body
    })
    if (ok || status === 402) return ok ? undefined : 'the payment was declined'
    if (status < 500 || attempt === ATTEMPTS) throw new Error(`the provider has answered ${status}`)
    await comet.sleep(500 * 2 ** attempt)
  }
}

/** Buyers place orders and follow their own. Only operators cancel one. */
export function allow({ action, caller, starter }: RunAccess) {
  return (
    caller.user !== undefined &&
    (action === 'start' || (action === 'follow' && caller.user === starter?.user))
  )
}
