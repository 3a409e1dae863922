// Tests which globals a bundle asks the sandbox for, and what packages may do while they start. A
// bundle names groups of globals in its line `// halley globals:`.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { isBundle } from '@halley/model'
import { bundled, failed, run, succeeded } from './support.ts'

it('a bundle asks only for what it may use', async (t) => {
  for (const [body, groups] of [
    ['const self = 1; return self', undefined],
    ["return (5)['toLocaleString']()", 'intl'],
    ['return globalThis.crypto?.subtle', 'random subtle'],
    ['return new Uint8Array(1).toHex()', 'uint8array'],
    ['const toHex = String; return toHex(1)', undefined],
    ['return [self, new AbortController()]', 'scope events dom']
  ]) {
    const code = await bundled(t, { 'a.js': `export default class { a() { ${body} } }` })
    assert.equal(/^\/\/ halley globals: (.*)$/m.exec(code)?.[1], groups, body)
  }
})

it('a file without imports becomes a bundle only if it would fail otherwise', async (t) => {
  const codeOf = (value: string) =>
    bundled(t, { 'a.js': `export default { async onGet() { return ${value} } }` })
  for (const value of [
    "'a'.localeCompare('B')",
    "(5).toLocaleString('en-US')",
    'typeof Intl /* Intl.Collator */'
  ])
    assert.equal(isBundle(await codeOf(value)), false, value)
  for (const [value, reply] of [
    ["(0.5).toLocaleString('de')", '0,5'],
    ['new Intl.PluralRules().select(1)', 'one'],
    ["(await crypto.subtle.digest('SHA-1', new Uint8Array())).byteLength", 20]
  ] as const)
    assert.equal(succeeded(await run(await codeOf(value), {})).reply, reply)
})

it('events, microtasks and errors behave as in Node.js', async (t) => {
  const body = `const seen = [], target = new (class extends EventTarget {})(), controller = new AbortController()
    const { signal } = controller
    queueMicrotask(() => seen.push('task'))
    target.addEventListener('a', (event) => { seen.push(event.detail); event.preventDefault() }, { once: true })
    target.addEventListener('a', { handleEvent: (event) => seen.push(event.target === target) }, { signal })
    const dispatch = () => seen.push(target.dispatchEvent(new CustomEvent('a', { detail: 1, cancelable: true })))
    const any = AbortSignal.any([signal])
    any.onabort = () => seen.push(any.reason.name, any.reason instanceof DOMException)
    dispatch(); dispatch(); controller.abort(); dispatch()
    const holder = {}
    Error.captureStackTrace(holder)
    seen.push(typeof holder.stack, new Error() instanceof DOMException, String(new DOMException('no', 'TimeoutError')))
    seen.push(await Array.fromAsync([Promise.resolve(2), 3], async (n, at) => n + at))
    return seen`
  const code = await bundled(t, { 'a.js': `export default class { async a() { ${body} } }` })
  const { reply } = succeeded(await run(code, { caller: { id: 'alice', payload: ['a'] } }))
  assert.deepEqual(reply, await new Function(`return (async () => { ${body} })()`)())
})

it('signals and disposal behave as in Node.js', async (t) => {
  const body = `const seen = [], controller = new AbortController(), { signal } = controller
    const any = AbortSignal.any([signal]), nested = AbortSignal.any([any])
    any.onabort = () => seen.push('any')
    nested.onabort = () => seen.push('nested')
    signal.addEventListener('abort', (event) => seen.push(nested.aborted, event.isTrusted))
    signal.onabort = () => seen.push(String(signal))
    controller.abort()
    try { AbortSignal.timeout('30s') } catch ({ name }) { seen.push(name) }
    try {
      using stack = new DisposableStack()
      stack.use((function* () { try { yield } finally { seen.push('closed') } })()).next()
      for (const value of [1, 2]) stack.adopt(value, (thrown) => { throw thrown })
      await using later = new AsyncDisposableStack()
      later.use({ [Symbol.dispose]: () => new Promise(() => seen.push('not awaited')) })
    } catch (error) { seen.push(error instanceof SuppressedError, error.error, error.suppressed) }
    return seen`
  const code = await bundled(t, { 'a.js': `export default class { async a() { ${body} } }` })
  const { reply } = succeeded(await run(code, { caller: { id: 'alice', payload: ['a'] } }))
  assert.deepEqual(reply, await new Function(`return (async () => { ${body} })()`)())
})

it('a listener that throws stops no other, except in a stored bundle without the group dom', async (t) => {
  const code = await bundled(t, {
    'a.js': `export default class { a() {
      const seen = [], controller = new AbortController(), { signal } = controller
      AbortSignal.any([signal]).onabort = () => seen.push('any')
      signal.addEventListener('abort', () => { throw 'bug' })
      signal.addEventListener('abort', () => seen.push('later'))
      signal.onabort = () => seen.push('handler')
      try { controller.abort() } catch (error) { return [...seen, error].join() }
    } }`
  })
  const replyOf = async (text: string) =>
    succeeded(await run(text, { caller: { id: 'alice', payload: ['a'] } })).reply
  assert.equal(await replyOf(code), 'later,handler,any,bug')
  assert.equal(await replyOf(code.replace('events dom', 'events')), 'handler,any,bug')
})

it('a package that only salts a hash may draw a number while it starts', async (t) => {
  const codeWith = (name: string) =>
    bundled(t, {
      'a.js': `import { salt, draw } from '${name}'\nexport default { onGet: () => [salt > 0, draw() !== draw()] }`,
      [`node_modules/${name}/index.js`]: 'export const draw = () => Math.random(), salt = draw()'
    })
  // The two packages have the same code. The bundler knows `immutable` by its name.
  assert.deepEqual(succeeded(await run(await codeWith('immutable'), {})).reply, [true, true])
  assert.match(
    failed(await run(await codeWith('ids'), {})).message,
    /Math\.random.*in the package ids/
  )
})

it('a refusal names the package that the author has imported', async (t) => {
  for (const [line, reason] of [
    ["import 'fs'", /the package deep, which @top\/level needs, imports "fs"/],
    ["import './a.wasm'", /the package deep, which @top\/level needs, imports WebAssembly/]
  ] as const) {
    const files = {
      'a.js': "import '@top/level'\nexport default {}",
      'node_modules/@top/level/index.js': "import 'middle'",
      'node_modules/middle/index.js': "import 'deep/index.js'",
      'node_modules/deep/index.js': line,
      'node_modules/deep/a.wasm': ''
    }
    await assert.rejects(bundled(t, files), { code: 'CODE_INVALID', message: reason })
  }
})
