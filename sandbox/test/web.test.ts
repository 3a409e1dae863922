// The web's globals. Node.js is the reference: each expression must give the same in both.
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import { createSandbox } from '../src/index.ts'
import { code, event, get, object, reply } from './support.ts'

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

/** A handler's body that decodes `bytes` one at a time, in the encoding `label`. */
const streamed = (label: string, bytes: string) =>
  `const d = new TextDecoder('${label}'); return [${bytes}].map((b) => d.decode(Uint8Array.of(b), { stream: true })).join('') + d.decode()`

const BODIES = [
  "return [btoa('a\\xff'), atob(' YQ = = '), atob('YWI'), btoa(null)]",
  "return btoa('€')",
  "return atob('Y')",
  'return atob()',
  "return [[...new TextEncoder().encode('é€😀\\ud800')], new TextEncoder().encode().length]",
  "const b = new Uint8Array(5); return [new TextEncoder().encodeInto('a€😀', b.subarray(1)), [...b]]",
  'return new TextDecoder().decode(Uint8Array.of(0, 0xef, 0xbb, 0xbf, 97, 0xff, 0xe2, 0x82).subarray(1))',
  "return new TextDecoder(' UTF8', { ignoreBOM: true }).decode(Uint8Array.of(0xef, 0xbb, 0xbf).buffer)",
  "return new TextDecoder('utf-8', { fatal: true }).decode(Uint8Array.of(0xff))",
  "return new TextDecoder('nonsense')",
  "return new TextDecoder().decode('text')",
  streamed(
    'utf-8',
    '0xef, 0xbb, 0xbf, 0xf0, 0x9f, 0x98, 0x80, 0xef, 0xbb, 0xbf, 0x80, 0xe2, 97, 0xc3'
  ),
  streamed('utf-16le', '0xff, 0xfe, 0x3d, 0xd8, 0x00, 0xde, 97, 0'),
  "const u = new URL('../ä b?x=1#h', 'HTTPS://me:pw@Bücher.example:443/a/b/c'); return [u, u.origin, u.username, u.port, u.hash]",
  "return new URL('/relative')",
  "return [URL.canParse('a:b'), URL.canParse('b'), URL.parse('b'), URL.parse('b', 'http://a').href]",
  "const u = new URL('http://a/?x=1'); u.searchParams.append('y', 'a b&'); u.port = 'x'; u.pathname = 'p q'; return u",
  "const u = new URL('http://a/?x=1'), p = u.searchParams; u.search = 'z=2'; const z = [...p]; p.delete('z'); return [z, u]",
  "const u = new URL('http://a/'); u.href = 'nowhere'",
  "const p = new URLSearchParams('?b=1&a=%zz+&b=2&&c'); p.sort(); p.set('b', 3); return [String(p), p.size, p.get('x'), p.has('b', 3), p.getAll('c')]",
  "return [{ a: 1 }, [['a', 2]], new Map([['a', 3]]), new URLSearchParams('a=4')].map((init) => String(new URLSearchParams(init)))",
  "return new URLSearchParams([['a']])",
  'const a = { d: new Date(5), r: /x/g, m: new Map([[1, new Set([2])]]), h: [, 1] }; a.a = a; const b = structuredClone(a); return [b.a === b, b !== a, b.d, String(b.r), [...b.m.get(1)], 0 in b.h]',
  'const v = new Uint16Array([1, 2, 3]), [a, b] = structuredClone([v.subarray(1), new DataView(v.buffer)]); return [[...a], a.buffer === b.buffer, a.buffer === v.buffer]',
  "const e = structuredClone(new RangeError('no', { cause: 1 })); return [e instanceof RangeError, e.message, e.cause]",
  `return structuredClone([new (class { x = 1 })(), JSON.parse('{"__proto__":1}'), Object(2)])`,
  'const b = new ArrayBuffer(2); return [structuredClone(b, { transfer: [b] }).byteLength, b.byteLength]',
  'return structuredClone({ f() {} })',
  'return structuredClone(new WeakMap())',
  'return crypto.getRandomValues(new Float32Array(1))',
  'return crypto.getRandomValues(new Uint8Array(65537))'
]

it('they behave as in Node.js', async () => {
  for (const body of BODIES) {
    const observed = `try { return JSON.stringify((() => { ${body} })()) } catch (error) { return error.name }`
    const limits = { memoryBytes: 200_000 }
    assert.equal(await reply(sandbox, observed, { limits }), new Function(observed)(), body)
  }
})

it('random values depend on the whole seed, never repeat, and are not cached', async () => {
  const body =
    'return [crypto.randomUUID(), crypto.randomUUID(), [...crypto.getRandomValues(new Uint32Array(20))]]'
  const draw = async (seed: string) =>
    (await reply(sandbox, body, { event: event('get', { seed }) })) as [string, string, number[]]
  const [first, second, numbers] = await draw('a')
  assert.match(first, /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/)
  assert.equal(new Set([first, second, (await draw('b'))[0], (await draw('a'))[0]]).size, 3)
  assert.equal(new Set(numbers).size, 20)
  const outcome = await get(sandbox, body)
  assert.equal(outcome.ok && outcome.repeatable, false)
})

it('random values are refused in a merge and while the module loads', async () => {
  for (const source of [
    object('onMerge ()', 'crypto.randomUUID()'),
    object('onMerge ()', '', 'crypto.randomUUID()')
  ]) {
    const outcome = await sandbox.invoke({ code: source, event: event('merge', { siblings: [] }) })
    assert.match(outcome.ok ? '' : outcome.error.message, /crypto\.randomUUID\(\) is not available/)
  }
})

it('console formats values, and too many lines fail no event', async () => {
  const body = `const o = { a: [1, 'x'], m: new Map([[1, 2n]]), 'b c': new Uint8Array(1) }; o.o = o
    console.log('%s is %d%%', 'it', 5.5, o); for (let n = 0; n < 70; n++) console.warn(n); comet.deleteSelf()`
  const outcome = await sandbox.invoke({
    code: object('onGet ()', body, "console.log('loading')"),
    event: event('get')
  })
  const lines = outcome.ok
    ? outcome.actions.map((action) => ('text' in action ? action.text : action.type))
    : []
  assert.equal(
    lines[0],
    "it is 5% { a: [ 1, 'x' ], m: Map { 1 => 2n }, 'b c': Uint8Array [ 0 ], o: [Circular] }"
  )
  assert.deepEqual(lines.slice(63), [
    '62',
    '(further lines of this event are left out)',
    'deleteSelf'
  ])
})

it('their work is metered', async () => {
  const limits = { instructions: 10_000_000 }
  const calls = [
    'btoa(text)',
    'new TextEncoder().encode(text)',
    "new URL('http://a/' + text)",
    "new URL('http://é' + text)",
    'new URLSearchParams(text)',
    'crypto.getRandomValues(new Uint8Array(9000))'
  ]
  for (const call of calls)
    assert.equal(
      await code(sandbox, `const text = 'a'.repeat(9000); for (let n = 0; n < 100; n++) ${call}`, {
        limits
      }),
      'STEPS_EXCEEDED',
      call
    )
})

it('only code that mentions them has them, and it may define its own', async () => {
  assert.equal(await reply(sandbox, "return 'U' + 'RL' in globalThis"), false)
  const own = object(
    'onGet ()',
    'return [URL, console, atob()]',
    'const URL = 1; globalThis.console = 2; function atob() { return 3 }'
  )
  assert.deepEqual(await reply(sandbox, '', { code: own }), [1, 2, 3])
})
