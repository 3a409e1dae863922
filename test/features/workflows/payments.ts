// Cancels a payment at each of its steps. It has to post `stock`, `charge` and `ledger` once, or
// undo what it has posted.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { codeWithPackages } from '../../support/class-code.ts'

/** Records each posting. It cancels the run while that posts to the account `cancelsAt`. */
const BOOKS = `export default class Books {
  entries = []
  post(account, amount, cancelsAt) {
    this.entries.push([account, amount])
    if (amount > 0 && account === cancelsAt) comet.workflow('pay', comet.getASOKey().split('/')[1]).cancel()
  }
  all() { return this.entries }
}`

const HELPERS = `let cancelsAt
const post = (account, amount = 1) => comet.object('books', comet.runId).post(account, amount, cancelsAt)
const request = (path) => fetch('https://pay.test/' + path, { method: 'POST', body: comet.runId })
const delay = (ms) => new Promise((resolve) => setTimeout(resolve, ms))
const charge = async () => { await (await request('charge')).json() }
const refund = async () => { await request('refund') }
const approval = () => comet.receive('approved', { timeout: '1m' })`

const SDK = `import Stripe from 'stripe'
const stripe = new Stripe('at the node', { host: 'pay.test', httpClient: Stripe.createFetchHttpClient(), maxNetworkRetries: 2 })
const charge = () => stripe.charges.create({ description: comet.runId })
const refund = () => stripe.refunds.create({ charge: comet.runId })`

/** While which step a run is cancelled. */
const MOMENTS = ['stock', 'charge', 'approval', 'ledger', 'never'] as const

interface Options {
  /**
   * Stripe's package makes the requests. The provider then fails the first attempt of each refund.
   */
  readonly hasSdk?: boolean
  readonly compile?: (source: string) => Promise<string>
}

async function startPayments(
  t: TestContext,
  styles: Record<string, string>,
  { hasSdk = false, compile = codeWithPackages }: Options
) {
  const requests: [id: string, amount: number][] = []
  const failed = new Set<string>()
  const provider = async (request: Request) => {
    const id = /\w+-\w+/.exec(await request.text())?.[0] ?? ''
    const isCharge = request.url.includes('charge')
    if (hasSdk && !isCharge && failed.size < failed.add(id).size)
      return Response.json({}, { status: 500 })
    requests.push([id, isCharge ? 1 : -1])
    if (isCharge && id.endsWith('-charge')) await node.workflow('pay', id).cancel()
    return Response.json({ id })
  }
  const servers = { 'https://pay.test': provider }
  const network = await createTestNetwork({ nodes: 1, n: 1, story: false, cacheLoss: 1, servers })
  t.after(network.close)
  const node = network.nodes[0] as TestNode
  const helpers = hasSdk
    ? `${HELPERS.replace(/^const (?:charge|refund) .*\n/gm, '')}\n${SDK}`
    : HELPERS
  const functions = Object.entries(styles).map(([name, body]) => `async ${name}() { ${body} }`)
  const pay = `${helpers}
    const styles = { ${functions} }
    export default async function pay(style, moment) { cancelsAt = moment; await styles[style]() }`
  await node.classes.deploy('books', { code: await codeWithPackages(BOOKS) })
  await node.classes.deploy('pay', { code: await compile(pay) })

  /** The sums of the three accounts. */
  const balanceOf = async (id: string) => {
    const entries = await node.object<{ all(): [string, number][] }>('books', id).all()
    const sum = (list: [string, number][], name: string) =>
      list.reduce((total, [key, amount]) => total + (key === name ? amount : 0), 0)
    return [sum(entries, 'stock'), sum(requests, id), sum(entries, 'ledger')]
  }
  return { network, node, balanceOf }
}

/** @param styles the bodies of the payment, by name */
export async function cancelAtEveryStep(
  t: TestContext,
  styles: Record<string, string>,
  options: Options = {}
) {
  const { network, node, balanceOf } = await startPayments(t, styles, options)
  const runs = Object.keys(styles).flatMap((style) =>
    MOMENTS.map((moment) => ({ style, moment, run: node.workflow('pay', `${style}-${moment}`) }))
  )
  for (const { style, moment, run } of runs) await run.start(style, moment)
  await network.advance('10s')
  for (const { moment, run } of runs) if (moment === 'approval') await run.cancel()
  await network.advance('2m')
  for (const { style, moment, run } of runs) {
    const id = `${style}-${moment}`
    const { state, cleanupError } = await run.status()
    // Nothing can undo the last step.
    const isPaid = moment === 'ledger' || moment === 'never'
    assert.deepEqual(
      [id, state, cleanupError, await balanceOf(id)],
      [id, isPaid ? 'completed' : 'cancelled', undefined, isPaid ? [1, 1, 1] : [0, 0, 0]]
    )
  }
}
