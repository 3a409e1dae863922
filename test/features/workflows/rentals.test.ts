// A rental with declared cleanup, in many styles, is cancelled at every step. Each style runs from
// the author's file and from a package.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * Each gets `post`, `cleanup`, `signed` and `signal`, and books what is in BOOKINGS. `undoAll`
 * undoes a list, the last item first.
 */
const STYLES: Record<string, string> = {
  'a list of undos': `const undo = []
    try { await book(undo); await finish() } catch (error) { await cleanup(() => undoAll(undo)); throw error }`,
  'nested finally blocks': `const from = async ([first, ...rest]) => {
      if (!first) return finish()
      await post(first)
      let isDone = false
      try { await from(rest); isDone = true } finally { if (!isDone) await cleanup(() => post('un' + first)) }
    }
    await from(BOOKINGS)`,
  'a chain of promises': `const undo = []
    return book(undo).then(finish).catch((error) =>
      cleanup(() => undo.reduceRight((before, name) => before.then(() => post(name)), Promise.resolve())).then(() => { throw error }))`,
  'cleanup that nothing awaits': `const undo = []
    await book(undo).then(finish).catch((error) => { void cleanup(() => undoAll(undo)); throw error })`,
  'optional steps and a retry loop': `const undo = []
    const insist = async (name) => { for (let left = 3; ; ) try { return await post(name) } catch (error) { if (--left === 0) throw error } }
    try { await book(undo, insist); await signed().catch(() => {}); await insist('key') } catch (error) { await cleanup(() => undoAll(undo)); throw error }`,
  'a generator': `function* script(undo) {
      try { for (const name of BOOKINGS) { yield post(name); undo.push('un' + name) } yield finish() }
      catch (error) { yield cleanup(() => drive(undos(undo))); throw error }
    }
    function* undos(undo) { for (const name of undo.reverse()) yield post(name) }
    const drive = (steps, method = 'next', input) => {
      const { done, value } = steps[method](input)
      return done ? value : value.then((result) => drive(steps, 'next', result), (error) => drive(steps, 'throw', error))
    }
    await drive(script([]))`,
  'async generators': `async function* each(names) { for (const name of names) { await null; await post(name); yield name } }
    const undo = []
    try { for await (const name of each(BOOKINGS)) undo.unshift('un' + name); await finish() }
    catch (error) { await cleanup(async () => { for await (const name of undo) for await (const _ of each([name])); }); throw error }`,
  'a list of tasks': `const undo = [], todo = [() => book(undo), finish]
    while (todo.length > 0) try { await todo.shift()() } catch { todo.splice(0, 2, () => cleanup(() => undoAll(undo))) }`,
  'callbacks and timers': `const undo = []
    const next = (done) => undo.length === 0 ? done() : setTimeout(() => queueMicrotask(() => post(undo.pop()).then(() => next(done))), 100)
    try { await book(undo); await finish() } catch (error) { await cleanup(() => new Promise(next)); throw error }`,
  'lazy thenables': `const undo = [], lazy = (name) => ({ then: (resolve, reject) => post(name).then(resolve, reject) })
    try { await book(undo, lazy); await finish() }
    catch (error) { await cleanup(async () => { while (undo.length > 1) await lazy(undo.pop()); return Promise.all(undo.map(lazy)) }); throw error }`,
  'a scheduler that other code has started': `const undo = [], jobs = []
    setInterval(() => jobs.shift()?.(), 500)
    const turn = { then: (resolve) => jobs.push(resolve) }
    try { await book(undo); await finish() }
    catch (error) { await cleanup(async () => { for (const name of undo.reverse()) { await turn; await post(name) } }); throw error }`,
  'a branch that cleanup wakes': `const undo = [], gate = Promise.withResolvers()
    void (async () => { await gate.promise; await post('charge again') })().catch(() => {})
    gate.promise.then(() => post('charge again')).catch(() => {})
    try { await book(undo); await finish() } catch (error) { await cleanup(() => { if (signal.aborted) gate.resolve(); return undoAll(undo) }); throw error }`,
  'a signal beside the bookings': `const undo = []
    try { await Promise.all([book(undo), signed()]); await post('key') } catch (error) { await cleanup(() => undoAll(undo)); throw error }`,
  'a listener of the abort': `const undo = []
    let isDone = false, undoing
    const undoOnce = () => (undoing ??= cleanup(() => isDone || undoAll(undo)))
    signal.addEventListener('abort', undoOnce)
    try { await book(undo); await finish(); isDone = true } catch (error) { await undoOnce(); throw error }`,
  'a stack of disposers': `await using stack = new AsyncDisposableStack()
    for (const name of BOOKINGS) { await post(name); stack.defer(() => cleanup(() => post('un' + name))) }
    await finish()
    stack.move()`,
  'a listener that swallows every error': `const undo = []
    void (async () => { for (;;) await signed('other').catch(() => {}) })()
    try { await book(undo); await finish() } catch (error) { await cleanup(() => undoAll(undo)); throw error }`
}

const BOOKINGS = ['hold', 'insure', 'charge']

const MODULE = `const BOOKINGS = ${JSON.stringify(BOOKINGS)}
export function stylesWith({ post, cleanup, signed, signal }) {
  const book = async (undo, send = post) => { for (const name of BOOKINGS) { await send(name); undo.push('un' + name) } }
  const finish = async () => { await signed(); await post('key') }
  const undoAll = async (undo) => { while (undo.length > 0) await post(undo.pop()) }
  return { ${Object.entries(STYLES).map(([name, body]) => `async ${JSON.stringify(name)}() { ${body} }`)} }
}`

const WORKFLOW = `import { stylesWith as ofPackage } from 'rentals'
${MODULE}
export default async function rent(style, isOwn) {
  const post = async (name) => {
    if (!(await fetch('https://out.test/' + comet.runId, { method: 'POST', body: name })).ok) throw new Error(name + ' has failed')
  }
  const signed = (name = 'signed') => comet.receive(name)
  await (isOwn ? stylesWith : ofPackage)({ post, signed, cleanup: comet.cleanup, signal: comet.signal })[style]()
}`

/**
 * The step during which the cancellation comes, and what the destination has to perform in the end.
 * In the last one, the key is refused.
 */
const MOMENTS: Record<string, string> = {
  hold: 'hold unhold',
  insure: 'hold insure uninsure unhold',
  charge: 'hold insure charge uncharge uninsure unhold',
  signature: 'hold insure charge uncharge uninsure unhold',
  key: 'hold insure charge key',
  uncharge: 'hold insure charge uncharge uninsure unhold'
}

/** @param half which runs have the author's own code: every other one, or the rest */
async function cancelRentals(t: TestContext, half: 0 | 1): Promise<void> {
  const packages = await mkdtemp(join(tmpdir(), 'halley-rentals-'))
  t.after(() => rm(packages, { recursive: true }))
  await mkdir(join(packages, 'node_modules/rentals'), { recursive: true })
  await writeFile(join(packages, 'node_modules/rentals/index.js'), MODULE)
  const code = await classCode(WORKFLOW, join(packages, 'node_modules'))
  assert.doesNotMatch(code, /__halley|__frame/)

  const rentals = Object.keys(STYLES).flatMap((style, at) =>
    Object.keys(MOMENTS).map((moment, index) => {
      return {
        style,
        moment,
        isOwn: (at + index) % 2 === half,
        id: `${at}-${moment}`,
        done: [] as string[]
      }
    })
  )
  const slow = Promise.withResolvers<void>()
  const serve = async (request: Request) => {
    const { moment, done } = rentals.find(({ id }) => request.url.endsWith(`/${id}`))!
    const name = await request.text()
    if (name === 'key' && moment === 'uncharge') return new Response(null, { status: 409 })
    if (name === moment) await slow.promise
    done.push(name)
    return new Response()
  }
  await using network = await createTestNetwork({
    nodes: 1,
    n: 1,
    story: false,
    servers: { 'https://out.test': serve }
  })
  const node = network.nodes[0] as TestNode
  await node.classes.deploy('rent', { code })
  const runs = rentals.map(({ id }) => node.workflow('rent', id))
  for (const [at, { style, moment, isOwn }] of rentals.entries()) {
    await runs[at]!.start(style, isOwn)
    if (moment !== 'signature') await runs[at]!.signal('signed')
  }
  await network.advance('2s')
  for (const run of runs) await run.cancel()
  await network.advance('7s')
  slow.resolve()
  await network.advance('10s')

  const wrong = []
  for (const [at, { style, moment, isOwn, done }] of rentals.entries()) {
    const { state, endedAt, cleanupError } = await runs[at]!.status()
    const isRight =
      done.join(' ') === MOMENTS[moment] && endedAt !== undefined && cleanupError === undefined
    if (!isRight) wrong.push({ style, moment, isOwn, done: done.join(' '), state, cleanupError })
  }
  assert.deepEqual(wrong, [])
}

test('a cancelled rental begins nothing, and undoes all that it has done, in every style', (t) =>
  cancelRentals(t, 0))
test('the same with the files and the packages exchanged [release]', (t) => cancelRentals(t, 1))
