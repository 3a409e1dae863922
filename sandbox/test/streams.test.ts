// The standard streams: what they do beyond those of the first rules (http.test.ts has what both
// do), who gets them, and what they cost.
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import { createSandbox, type Limits } from '../src/index.ts'
import { RULES, withRules } from '../src/rules.ts'
import { globalsFor } from '../src/web/globals.ts'
import { event } from './support.ts'

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

const HELPERS = `
  const settle = async () => { for (let turn = 0; turn < 50; turn++) await 0 }
  const never = () => new Promise(() => {})
  const chunks = (count) => ReadableStream.from(Array(count).fill(new Uint8Array(8)))
  const into = async (stream) => {
    const reader = stream.getReader({ mode: 'byob' }), found = []
    for (let read; !(read = await reader.read(new Uint8Array(2))).done; ) found.push([...read.value])
    return found
  }`

const ASKS = '// halley globals: events encoding url streams blob http\n'

/**
 * A function that runs one of the bodies. They share a program, because loading the streams takes
 * longer than any of them.
 */
function programOf(bodies: readonly string[], rules: number) {
  const all = bodies.map((body) => `async () => { ${body} }`)
  const code = withRules(
    `${ASKS}${HELPERS}\nexport default { onGet: ({ payload }) => [${all}][payload]() }`,
    rules
  )
  return (body: string, limits: Partial<Limits> = {}) =>
    sandbox.invoke({
      code,
      limits,
      event: event('get', { caller: { id: 'a', payload: bodies.indexOf(body) } })
    })
}

const AS_IN_NODE = [
  'const w = new WritableStream({ write: never }, { highWaterMark: 2 }).getWriter(); w.write(1); w.write(2); return w.desiredSize',
  "const w = new WritableStream({ write() { throw 'bad' } }).getWriter(); await w.write(1).catch(() => {}); return w.ready.catch((e) => e)",
  "let signal; await new WritableStream({ start(c) { signal = c.signal } }).abort('stop'); return signal.reason",
  'let pulls = 0; new ReadableStream({ pull: (c) => c.enqueue(new Uint8Array(++pulls)) }, new ByteLengthQueuingStrategy({ highWaterMark: 10 })); await settle(); return pulls',
  "return into(new Response('abc').body)",
  "return into(new Blob(['abc']).stream())",
  "const r = new Response('abc'); r.body; const copy = r.clone(); return [await into(r.body), r.bodyUsed, await copy.text()]",
  'const given = new Uint8Array(2), blob = new Blob([given]); await into(new Response(given).body); await into(blob.stream()); return [given.length, blob.size]',
  "const s = new TextDecoderStream('utf-8', { fatal: true }); return [s.encoding, s.fatal, s.ignoreBOM, s.readable instanceof ReadableStream]",
  'return JSON.stringify([new ReadableStream(), new WritableStream(), new TransformStream()])'
]

const AsyncFunction = (async () => {}).constructor as FunctionConstructor

it('they behave as in Node.js', async () => {
  const run = programOf(AS_IN_NODE, RULES.standards)
  for (const body of AS_IN_NODE) {
    const outcome = await run(body)
    assert.deepEqual(
      outcome.ok ? outcome.reply : outcome.error,
      await new AsyncFunction(`${HELPERS}\n${body}`)(),
      body
    )
  }
})

it('only a bundle that declares their rules, and can tell them from the earlier ones, loads them', () => {
  const loads = (code: string, rules: number) =>
    globalsFor(withRules(code, rules)).hasStandardStreams
  assert.equal(loads(`${ASKS}request.body.getReader()`, RULES.standards), true)
  assert.equal(loads(`${ASKS}request.body.getReader()`, RULES.first), false)
  assert.equal(loads(`${ASKS}new Response(request.body)`, RULES.standards), false)
  assert.equal(loads('// halley globals: intl\ntypeof ReadableStream', RULES.standards), false)
})

const WORKLOADS = [
  'for (let n = 0; n < 100; n++) new TransformStream().writable.getWriter()',
  'const w = new WritableStream().getWriter(); for (let n = 0; n < 1000; n++) await w.write(n)',
  'const w = new WritableStream().getWriter(); for (let n = 0; n < 300; n++) w.write(n); await w.close()',
  'for await (const _ of new ReadableStream({ start(c) { for (let n = 0; n < 1000; n++) c.enqueue(n); c.close() } }));',
  'for await (const _ of chunks(100).pipeThrough(new TextDecoderStream()));',
  'await chunks(100).pipeTo(new WritableStream())',
  'await Promise.all(chunks(100).tee().map((stream) => new Response(stream).bytes()))'
]

it('code that just fits its limits with the earlier streams fits them with these', async () => {
  const [before, now] = [programOf(WORKLOADS, RULES.first), programOf(WORKLOADS, RULES.standards)]
  for (const body of WORKLOADS) {
    const { ok, usage } = await before(body, { instructions: 1e7, steps: 1e8, memoryBytes: 1e7 })
    const outcome = await now(body, {
      instructions: usage.instructions,
      steps: usage.steps,
      memoryBytes: usage.memory
    })
    assert.deepEqual([ok, outcome.ok || outcome.error.message], [true, true], body)
  }
})

it('their higher limits still end an endless loop', async () => {
  const body = 'for (;;);'
  const outcome = await programOf([body], RULES.standards)(body)
  assert.deepEqual(!outcome.ok && [outcome.error.code, outcome.error.allowed], [
    'INSTRUCTIONS_EXCEEDED',
    1_200_000
  ])
})

// Starts several stream operations, and notes the microtask at which each settles.
const TICKS = `
  const seen = []
  let tick = 0
  const watch = (name, promise) => promise.then(() => seen.push(name + tick))
  watch('read', chunks(1).getReader().read())
  watch('write', new WritableStream().getWriter().write(1))
  watch('pipe', chunks(2).pipeTo(new WritableStream()))
  watch('tee', new Response(chunks(2).tee()[1]).bytes())
  watch('decode', new Response('a').body.pipeThrough(new TextDecoderStream()).getReader().read())
  watch('encode', new Response(ReadableStream.from('a').pipeThrough(new TextEncoderStream())).text())
  watch('iterate', new Blob(['a']).stream().values().next())
  watch('cancel', new TransformStream().readable.cancel())
  watch('abort', new TransformStream().writable.abort())
  for (; tick < 100; tick++) await 0
  return seen.join(' ')`

// A journal replays only if every race has the same winner. If this fails for a new version of the
// library, that needs new rules.
it('the order of their promises never changes', async () => {
  const orderUnder = async (rules: number) => {
    const outcome = await programOf([TICKS], rules)(TICKS, { memoryBytes: 1e6 })
    return outcome.ok ? outcome.reply : outcome.error
  }
  assert.equal(
    await orderUnder(RULES.first),
    'cancel1 abort1 read3 write4 iterate4 decode7 tee12 encode21 pipe27'
  )
  assert.equal(
    await orderUnder(RULES.standards),
    'iterate1 write2 cancel2 read4 decode4 abort5 tee13 pipe17 encode17'
  )
})
