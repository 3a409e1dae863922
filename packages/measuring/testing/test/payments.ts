// One payment, written in the styles in which authors compensate. Each style posts `stock`, `charge` and `ledger` once, or undoes what it
// has posted.
import type { TestContext } from 'node:test'
import { codeWithPackages } from '../../../../test/support/class-code.ts'
import { createTestNetwork, type TestNode } from '../src/index.ts'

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

export const STYLES = {
  saga: `const undo = []
    try {
      await post('stock'); undo.push(() => post('stock', -1))
      try { await post('note', 0) } catch {}
      await charge(); undo.push(refund)
      await approval()
      await post('ledger')
    } catch (error) {
      for (const step of undo.reverse()) try { await step() } catch {}
      throw error
    }`,
  finally: `let isDone = false
    await post('stock')
    try {
      await charge()
      try { await delay(60_000); await post('ledger'); isDone = true } finally { if (!isDone) await refund() }
    } finally { if (!isDone) await post('stock', -1) }`,
  using: `let isDone = false
    const undoing = (undo) => ({ async [Symbol.asyncDispose]() { if (!isDone) await undo() } })
    await using stock = await post('stock').then(() => undoing(() => post('stock', -1)))
    await using payment = await charge().then(() => undoing(refund))
    await Promise.race([comet.receive('approved').then(Boolean), comet.sleep('1m')])
    await post('ledger')
    isDone = true`,
  afterCatch: `const done = []
    let hasFailed = false
    for (const [run, undo] of [[() => post('stock'), () => post('stock', -1)], [charge, refund], [approval], [() => post('ledger')]])
      try { await run(); if (undo) done.push(undo) } catch { hasFailed = true; break }
    if (hasFailed) for (const undo of done) await undo()`,
  results: `const attempt = async (step) => { try { await step(); return true } catch { return false } }
    await post('stock')
    const isCharged = await attempt(charge)
    if (isCharged && (await attempt(approval)) && (await post('ledger').then(() => true, () => false))) return
    await Promise.all([post('stock', -1), isCharged && refund()])`,
  chain: `return post('stock').then(() =>
      charge()
        .then(() => delay(60_000).then(() => post('ledger')).catch((error) => refund().then(() => { throw error })))
        .catch(async (error) => { await post('stock', -1); throw error }))`,
  parallel: `const undo = []
    try {
      await Promise.all([
        post('stock').then(() => undo.push(() => post('stock', -1))),
        (async () => { await charge(); undo.push(refund) })(),
        approval()
      ])
      await post('ledger')
    } catch (error) {
      await Promise.allSettled(undo.map((step) => step()))
      throw error
    }`,
  machine: `let state = 'stock'
    while (state !== 'done')
      try {
        switch (state) {
          case 'stock': await post('stock'); state = 'charge'; break
          case 'charge': await charge(); state = 'ledger'; break
          case 'ledger': await approval(); await post('ledger'); state = 'done'; break
          case 'refund': await refund(); state = 'release'; break
          case 'release': await post('stock', -1); state = 'done'
        }
      } catch { state = state === 'ledger' ? 'refund' : 'release' }`,
  branches: `const end = Promise.withResolvers()
    const hold = async (take, undo) => { await take(); try { await end.promise } catch (error) { await post('note', 0); await undo(); throw error } }
    const decide = async () => { await approval(); await post('ledger'); end.resolve() }
    await Promise.all([hold(() => post('stock'), () => post('stock', -1)), hold(charge, refund), decide()])`
}

const SDK = `import Stripe from 'stripe'
const stripe = new Stripe('at the node', { host: 'pay.test', httpClient: Stripe.createFetchHttpClient(), maxNetworkRetries: 2 })
const charge = () => stripe.charges.create({ description: comet.runId })
const refund = () => stripe.refunds.create({ charge: comet.runId })`

/** While which step a run is cancelled. */
export const MOMENTS = ['stock', 'charge', 'approval', 'ledger', 'never'] as const

/** @param hasSdk whether Stripe's package makes the requests. The provider then fails the first attempt of each refund */
export async function startPayments(t: TestContext, styles: Record<string, string>, hasSdk = false) {
  const requests: [id: string, amount: number][] = []
  const failed = new Set<string>()
  const provider = async (request: Request) => {
    const id = /\w+-\w+/.exec(await request.text())?.[0] ?? ''
    const isCharge = request.url.includes('charge')
    if (hasSdk && !isCharge && failed.size < failed.add(id).size) return Response.json({}, { status: 500 })
    requests.push([id, isCharge ? 1 : -1])
    if (isCharge && id.endsWith('-charge')) await node.workflow('pay', id).cancel()
    return Response.json({ id })
  }
  const servers = { 'https://pay.test': provider }
  const network = await createTestNetwork({ nodes: 1, n: 1, story: false, cacheLoss: 1, servers })
  t.after(network.close)
  const node = network.nodes[0] as TestNode
  const helpers = hasSdk ? `${HELPERS.replace(/^const (?:charge|refund) .*\n/gm, '')}\n${SDK}` : HELPERS
  const functions = Object.entries(styles).map(([name, body]) => `async ${name}() { ${body} }`)
  const pay = `${helpers}
    const styles = { ${functions} }
    export default async function pay(style, moment) { cancelsAt = moment; await styles[style]() }`
  await node.classes.deploy('books', { code: await codeWithPackages(BOOKS) })
  await node.classes.deploy('pay', { code: await codeWithPackages(pay) })

  /** The sums of the three accounts. */
  const balanceOf = async (id: string) => {
    const entries = await node.object<{ all(): [string, number][] }>('books', id).all()
    const sum = (list: [string, number][], name: string) =>
      list.reduce((total, [key, amount]) => total + (key === name ? amount : 0), 0)
    return [sum(entries, 'stock'), sum(requests, id), sum(entries, 'ledger')]
  }
  return { network, node, balanceOf }
}
