// A workflow whose runs depend on how a release treats listeners, signals and disposal
// (signals.test.ts). As a command, it records what releases make of it:
//
//   node test/releases/released/programs/signals.ts CHECKOUT_OF_0.5.0 CHECKOUT_OF_0.6.0
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import type { readObject } from '@halley/aso'
import type { createTestNetwork } from '../../../../packages/measuring/testing/src/index.ts'
import { compile } from './run.ts'

/** Each run is cancelled while `post()` waits for its response, if it gets that far. */
const BODIES = {
  copiesAborted: `let stop = false; signal.addEventListener('abort', () => { stop = signal.aborted })
    for (let n = 0; n < 3 && !stop; n++) await post()`,
  readsInVain:
    "signal.addEventListener('abort', () => signal.aborted); await post(); return 'done'",
  setsFlag: 'let stop = false; signal.onabort = () => { stop = true }; await post(); return stop',
  readsAborted: 'await post(); return signal.aborted',
  readsReason: 'await post(); return signal.reason.code',
  readsDerived: 'const derived = AbortSignal.any([signal]); await post(); return derived.aborted',
  ignores: "await post(); return 'done'",
  throwsAtCancellation: `signal.addEventListener('abort', () => { throw new Error('bug') })
    signal.addEventListener('abort', () => seen.push('later')); await post()`,
  throwsAtDispatch: `const target = new EventTarget()
    target.addEventListener('order', () => { throw new Error('too much') })
    target.dispatchEvent(new Event('order')); return 'paid'`,
  order: `AbortSignal.any([own.signal]).onabort = () => seen.push('any')
    own.signal.addEventListener('abort', (event) => seen.push('listener', event.isTrusted ?? null))
    own.signal.onabort = () => seen.push('handler')
    own.abort(); return seen`,
  clearedHandler: `own.signal.onabort = () => seen.push('first'); own.signal.addEventListener('abort', () => seen.push('listener'))
    own.signal.onabort = null; own.signal.onabort = () => seen.push('second'); own.abort(); return seen`,
  removedBySignal: `const target = new EventTarget()
    own.signal.addEventListener('abort', () => target.dispatchEvent(new Event('a')))
    target.addEventListener('a', () => seen.push('heard'), { signal: own.signal })
    own.abort(); target.dispatchEvent(new Event('a')); return seen`,
  shape: 'return [JSON.stringify(own.signal), String(own.signal)]',
  noTimeout:
    'const late = AbortSignal.timeout(undefined); await comet.sleep(1); return late.aborted',
  disposer: `const stack = new AsyncDisposableStack()
    stack.use({ [Symbol.dispose]: () => comet.sleep(1).then(() => seen.push('awaited')) })
    await stack.disposeAsync(); return seen`
}

const SOURCE = `export const rules = '0.5'
export default async function flow(name) {
  const { signal } = comet, own = new AbortController(), seen = []
  const post = () => fetch('https://out.test', { method: 'POST' })
  comet.progress(seen)
  ${Object.entries(BODIES)
    .map(([name, body]) => `if (name === '${name}') { ${body} }`)
    .join('\n')}
}`

export const RECORDING = join(import.meta.dirname, 'signals.json.gz')

export interface Recorded {
  readonly code: string
  /** How each run has ended. */
  readonly endings: Record<string, string>
}

export async function bundleBy(read: typeof readObject): Promise<string> {
  return (await compile(read, { versions: [SOURCE], calls: [] }))[0]!
}

export async function endingsOf(
  create: typeof createTestNetwork,
  code: string
): Promise<Recorded['endings']> {
  const held = Promise.withResolvers<void>()
  const servers = { 'https://out.test': () => held.promise.then(() => new Response('')) }
  const network = await create({ nodes: 1, n: 1, story: false, servers })
  try {
    const node = network.nodes[0]!
    await node.classes.deploy('flow', { code })
    const runs = Object.keys(BODIES).map((name) => [name, node.workflow('flow', name)] as const)
    for (const [name, run] of runs) await run.start(name)
    await network.advance('1s')
    for (const [, run] of runs) if ((await run.status()).endedAt === undefined) await run.cancel()
    held.resolve()
    await network.advance('2s')
    const endings: Recorded['endings'] = {}
    for (const [name, run] of runs) {
      const { state, result, progress, error, cleanupError } = await run.status()
      endings[name] = JSON.stringify([state, result, progress, error?.code, cleanupError?.code])
    }
    return endings
  } finally {
    await network.close()
  }
}

if (process.argv[1] === import.meta.filename) {
  const recorded: Recorded[] = []
  for (const checkout of process.argv.slice(2)) {
    const load = (name: string) => import(pathToFileURL(join(checkout, `dist/${name}.js`)).href)
    const code = await bundleBy((await load('object')).readObject)
    recorded.push({
      code,
      endings: await endingsOf((await load('testing')).createTestNetwork, code)
    })
  }
  writeFileSync(RECORDING, gzipSync(JSON.stringify(recorded)))
}
