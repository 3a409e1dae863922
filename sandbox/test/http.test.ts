// The globals of HTTP and of streams. Node.js is the reference: each body must give the same in
// both, or throw the same kind of error.
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import { createSandbox } from '../src/index.ts'
import { RULES, withRules } from '../src/rules.ts'
import { event, reply } from './support.ts'

const sandbox = await createSandbox({
  workers: 0,
  limits: { instructions: 10_000_000, steps: 100_000_000, memoryBytes: 8_000_000 }
})
after(() => sandbox.close())

const HELPERS = `
  const U = 'https://a.test/x?y#z', bytes = (text) => new TextEncoder().encode(text)
  const all = async (stream) => { const found = []; for await (const chunk of stream) found.push(chunk); return found }
  const shown = (form) => Promise.all([...form].map(async ([k, v]) => typeof v === 'string' ? [k, v] : [k, v.name, v.type, await v.text()]))
  const name = (promise) => promise.then(() => 'ok', (error) => error?.name ?? error)`

const BODIES = [
  "const h = new Headers({ B: ' 1 ', a: 2 }); h.append('b', 3); h.append('Set-Cookie', 'x'); h.append('set-cookie', 'y'); return [[...h], h.get('B'), h.get('c'), h.getSetCookie(), [...h.keys()], String(h)]",
  "const h = new Headers(new Headers([['a', 1], ['b', 2]])), seen = []; h.set('A', 3); h.delete('B'); h.forEach((v, k) => seen.push(k + v)); return [seen, h.has('b'), [...h.values()]]",
  ...["{ 'a b': 1 }", "{ a: 'x\\ny' }", "{ a: '€' }", "[['a']]", "['ab']", 'null', "'a'"].map(
    (init) => `new Headers(${init})`
  ),
  "const r = new Request(U, { method: 'post', body: 'é' }); return [r.url, r.method, [...r.headers], r.bodyUsed, await r.text(), r.bodyUsed, await name(r.text()), r.redirect, r.signal.aborted]",
  "const a = new Request(U, { method: 'PUT', body: '1', headers: { x: 1 } }), c = a.clone(), b = new Request(a); return [a.bodyUsed, b.method, [...b.headers], await b.json(), await c.text()]",
  ...[
    "'/x'",
    "'https://u:p@a.test'",
    "U, { body: 'x' }",
    "U, { method: 'TRACE' }",
    "U, { method: 'a b' }"
  ].map((args) => `new Request(${args})`),
  'const r = new Response(); return [r.status, r.ok, r.statusText, r.body, r.url, r.type, r.redirected, await r.text(), r.bodyUsed, await name(r.json()), String(r)]',
  ...["'', { status: 204 }", 'null, { status: 199 }', "null, { statusText: '\\n' }"].map(
    (args) => `new Response(${args})`
  ),
  'const r = Response.json({ a: 1 }, { status: 400 }); return [r.ok, [...r.headers], await r.json()]',
  'Response.json(undefined)',
  'const r = Response.redirect(U, 307), e = Response.error(); return [r.status, [...r.headers], e.status, e.type]',
  "return Promise.all([new URLSearchParams('a=b c'), new Blob(['x'], { type: 'A/b' }), bytes('abc').subarray(1), bytes('d').buffer, { a: 1 }, 5, '\\ufeffe'].map((b) => new Response(b)).map(async (r) => [r.headers.get('content-type'), await r.text()]))",
  "const r = new Response('ab'), reader = r.body.getReader(); return [r.body === r.body, r.bodyUsed, await name(r.text()), [...(await reader.read()).value], r.bodyUsed, (await reader.read()).done]",
  "const r = new Response(ReadableStream.from([bytes('a'), bytes('b')])), c = r.clone(); return [await r.text(), (await c.arrayBuffer()).byteLength]",
  "const r = new Response('a'); await r.text(); r.clone()",
  'return name(new Response(ReadableStream.from([1])).text())',
  "const b = await new Response('a').blob(); return [b.type, b.size]",
  "const b = new Blob(['é', bytes('ab'), new Blob(['c']), 1]); return [b.size, await b.slice(2, -1).text(), b.slice(0, 1, 'X/y').type, [...(await b.bytes())], (await all(b.stream())).length > 0]",
  "const f = new File(['a'], 'n.txt', { type: 'text/plain', lastModified: 5 }); return [f.name, f.lastModified, f instanceof Blob, String(f)]",
  "const f = new FormData(); f.append('a', 1); f.append('b', new Blob(['x'])); f.append('a', 2); f.append('c', 3); f.set('a', 4); f.delete('c'); return [await shown(f), f.getAll('a'), f.get('c'), f.has('b')]",
  "const f = new FormData(); f.append('a\"é', 'x\\ny'); f.append('f', new File(['\\r\\n--'], 'n\".txt', { type: 'a/b' })); f.append('e', ''); const r = new Response(f), c = r.clone(); return [(await r.text()).replaceAll(r.headers.get('content-type').split('=')[1], 'B').trim(), await shown(await c.formData())]",
  "return shown(await new Response(new URLSearchParams('a=1&a=%C3%A9')).formData())",
  "return Promise.all(['text/plain', 'multipart/form-data; boundary=x'].map((type) => name(new Response('--x\\r\\n', { headers: { 'content-type': type } }).formData())))",
  'let n = 0; const s = new ReadableStream({ pull(c) { n < 3 ? c.enqueue(n++) : c.close() } }); return [await all(s), s.locked]',
  "let why; const s = new ReadableStream({ pull: (c) => c.enqueue(1), cancel: (r) => { why = ['cancelled', r] } }); for await (const _ of s) break; return [why, s.locked]",
  "const s = new ReadableStream({ start(c) { c.enqueue(1); c.error('bad') } }), r = s.getReader(); return [await name(r.read()), await name(r.closed), await name(s.cancel())]",
  'const sizes = []; new ReadableStream({ start(c) { sizes.push(c.desiredSize); c.enqueue(1); sizes.push(c.desiredSize) } }, { highWaterMark: 3 }); return sizes',
  'new ReadableStream({ start(c) { c.close(); c.enqueue(1) } })',
  'const s = new ReadableStream(); s.getReader(); s.getReader()',
  'const s = new ReadableStream(), r = s.getReader(), read = r.read(); r.releaseLock(); return [await name(read), await name(r.read()), s.locked]',
  'return Promise.all(ReadableStream.from([1, 2, 3]).tee().map(all))',
  'let why; const [a, b] = new ReadableStream({ cancel: (r) => { why = r } }).tee(); await Promise.all([a.cancel(1), b.cancel(2)]); return why',
  'return all(ReadableStream.from([1, 2, 3]).pipeThrough(new TransformStream({ transform(x, c) { if (x > 1) { c.enqueue(x); c.enqueue(-x) } }, flush: (c) => c.enqueue(0) })))',
  "return name(all(ReadableStream.from([1]).pipeThrough(new TransformStream({ transform() { throw 'bad' } }))))",
  "return name(all(new ReadableStream({ pull: (c) => c.error('bad') }).pipeThrough(new TransformStream())))",
  "const { promise, resolve } = Promise.withResolvers(); await new ReadableStream({ cancel: resolve }).pipeThrough(new TransformStream()).cancel('enough'); return promise",
  "return all(ReadableStream.from([...bytes('é€')].map((b) => Uint8Array.of(b))).pipeThrough(new TextDecoderStream()))",
  "return new Response(ReadableStream.from(['a\\ud83d', '\\ude00']).pipeThrough(new TextEncoderStream())).text()",
  "const got = []; await ReadableStream.from('ab').pipeTo(new WritableStream({ write: (x) => void got.push(x), close: () => void got.push('end') })); return got",
  'const { readable, writable } = new TransformStream(), w = writable.getWriter(); w.write(1); w.write(2); w.close(); return [await all(readable), await name(w.closed)]'
]

const program = (body: string) => `${HELPERS}
  try { return JSON.stringify([await (async () => { ${body} })()]) } catch (error) { return 'threw ' + error.name }`

const CODE = `// halley globals: events encoding url streams blob http
export default { onGet: ({ payload }) => [${BODIES.map((body) => `async () => { ${program(body)} }`)}][payload]() }`

// The code, once for each revision of the sandbox's behaviour (../src/rules.ts).
const UNDER_ALL_RULES = Object.values(RULES).map((rules) => withRules(CODE, rules))

const AsyncFunction = (async () => {}).constructor as FunctionConstructor

for (const [index, body] of BODIES.entries())
  it(body.slice(0, 100), async () => {
    const expected = await new AsyncFunction(program(body))()
    for (const code of UNDER_ALL_RULES)
      assert.equal(
        await reply(sandbox, '', {
          code,
          event: event('get', { caller: { id: 'a', payload: index } })
        }),
        expected
      )
  })

it('code that does not ask for them has none', async () => {
  const names = 'fetch, Request, Response, Headers, Blob, FormData, ReadableStream'.split(', ')
  assert.deepEqual(
    await reply(sandbox, `return ${JSON.stringify(names)}.filter((name) => name in globalThis)`),
    []
  )
})
