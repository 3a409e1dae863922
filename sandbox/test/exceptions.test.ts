// `DOMException`, and the classes of the errors that the web globals throw. Node.js is the
// reference.
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import { createSandbox } from '../src/index.ts'
import { RULES, withRules } from '../src/rules.ts'
import { event, reply } from './support.ts'

const sandbox = await createSandbox({
  workers: 0,
  limits: { steps: 20_000_000, memoryBytes: 1_000_000 }
})
after(() => sandbox.close())

const HELPERS = `
  const { subtle } = crypto, bytes = (length) => new Uint8Array(length), U = 'https://a.test/'
  const HMAC = { name: 'HMAC', hash: 'SHA-256' }, GCM = { name: 'AES-GCM', iv: bytes(12) }
  const aes = () => subtle.importKey('raw', bytes(16), 'AES-GCM', false, ['encrypt', 'decrypt'])
  const base = (name) => subtle.importKey('raw', bytes(8), name, false, ['deriveBits', 'deriveKey'])
  const HKDF = { name: 'HKDF', hash: 'SHA-256', salt: bytes(8), info: bytes(0) }
  const detached = () => { const buffer = new ArrayBuffer(1); buffer.transfer(); return buffer }
  const shown = (error) => [error.constructor.name, error.name, error instanceof DOMException && error.code]`

const FAILURES = [
  "atob('*')",
  "btoa('€')",
  'structuredClone(Symbol())',
  'structuredClone(new ReadableStream())',
  'structuredClone(detached())',
  'structuredClone(1, { transfer: [detached()] })',
  'const b = new ArrayBuffer(1); structuredClone(1, { transfer: [b, b] })',
  "throw structuredClone(new DOMException('late', 'TimeoutError'))",
  'crypto.getRandomValues(new Float32Array(1))',
  "await subtle.digest('MD5', bytes(1))",
  "await subtle.digest('SHA-256', 'text')",
  "await subtle.importKey('raw', bytes(5), 'AES-GCM', false, ['encrypt'])",
  "await subtle.importKey('raw', bytes(5), HMAC, false, ['encrypt'])",
  "await subtle.importKey('raw', bytes(5), HMAC, false, ['dance'])",
  "await subtle.importKey('pem', bytes(5), HMAC, false, ['sign'])",
  "await subtle.importKey('spki', bytes(5), { name: 'ECDSA', namedCurve: 'P-256' }, false, ['verify'])",
  "await subtle.exportKey('pem', await aes())",
  'await subtle.sign(HMAC, await aes(), bytes(1))',
  "await subtle.generateKey({ name: 'AES-GCM', length: 100 }, false, ['encrypt'])",
  "await subtle.generateKey({ ...HMAC, length: 0 }, false, ['sign'])",
  'await subtle.decrypt(GCM, await aes(), bytes(32))',
  'await subtle.decrypt(GCM, await aes(), bytes(3))',
  'await subtle.encrypt({ ...GCM, iv: bytes(0) }, await aes(), bytes(1))',
  'await subtle.encrypt({ ...GCM, tagLength: 8 }, await aes(), bytes(1))',
  "await subtle.deriveBits({ ...HKDF, name: 'PBKDF2', iterations: 0 }, await base('PBKDF2'), 8)",
  "await subtle.deriveBits(HKDF, await base('HKDF'), 7)",
  "await subtle.deriveKey(HKDF, await base('HKDF'), { name: 'AES-GCM', length: 64 }, false, ['encrypt'])",
  "new URL('nowhere')",
  "new TextDecoder('nonsense')",
  "new TextDecoder('utf-8', { fatal: true }).decode(Uint8Array.of(0xff))",
  'AbortSignal.abort().throwIfAborted()',
  "new Headers({ 'a b': 1 })",
  "new Request(U, { body: 'x' })",
  'new Response(null, { status: 99 })',
  "await new Response('{').json()",
  "await new Response('x').formData()",
  'new ReadableStream({}, { highWaterMark: -1 })',
  "new ReadableStream({ type: 'other' })",
  "new WritableStream({ type: 'bytes' })",
  'await new ReadableStream().pipeTo(new WritableStream(), { signal: AbortSignal.abort() })',
  "await ReadableStream.from(['text']).pipeThrough(new TextDecoderStream()).getReader().read()",
  'DOMException.prototype.message',
  "'use strict'; new DOMException().name = 'Other'"
]

const PROPERTIES = [
  "const e = new DOMException(); return [e.name, e.message, e.code, e instanceof Error, Object.hasOwn(e, 'name'), typeof e.stack]",
  "const e = new DOMException(null, 'NotFoundError'); return [String(e), e.code === e.NOT_FOUND_ERR, Object.prototype.toString.call(e)]",
  "const e = new DOMException('no', { name: 'AbortError', cause: 1 }); return [e.name, e.code, e.cause]",
  'return [Object.entries(DOMException), Object.keys(DOMException.prototype).sort()]',
  "return Object.assign(new Error(), { name: 'AbortError' }) instanceof DOMException",
  "class Own extends DOMException { get code() { return 'OWN' } }; const e = new Own('m', 'DataError'); return [e instanceof Own, e.name, e.code]"
]

const AsyncFunction = (async () => {}).constructor as FunctionConstructor

/** What each body returns, or else the class of its error. */
const program = (bodies: readonly string[]) =>
  `${HELPERS}\nconst all = [${bodies.map((body) => `async () => { ${body} }`)}]
  const outcome = (run) => run().then(JSON.stringify, (error) => shown(error).join())`

async function inSandbox(bodies: readonly string[], rules: number): Promise<unknown[]> {
  const code = withRules(
    `// halley globals: random subtle scope events encoding url streams blob http
    ${program(bodies)}
    export default { onGet: ({ payload }) => outcome(all[payload]) }`,
    rules
  )
  const asked = (payload: number) => ({
    code,
    event: event('get', { caller: { id: 'a', payload } })
  })
  return Promise.all(bodies.map((_, index) => reply(sandbox, '', asked(index))))
}

for (const [name, bodies] of Object.entries({
  'errors have the classes': FAILURES,
  'DOMException has the properties': PROPERTIES
}))
  it(`${name} that Node.js gives`, async () => {
    const expected = await new AsyncFunction(
      `${program(bodies)}; return Promise.all(all.map(outcome))`
    )()
    const named = (outcomes: unknown[]) =>
      outcomes.map((outcome, index) => `${bodies[index]}: ${outcome}`)
    assert.deepEqual(named(await inSandbox(bodies, RULES.standards)), named(expected))
  })

it('code may still assign to a caught error, and to an instance of its own subclass', async () => {
  const bodies = [
    "try { atob('*') } catch (e) { return [Object.assign(e, { message: 'mine', code: 'BAD' }).message, e.code] }",
    "class Own extends DOMException { constructor() { super('m'); this.name = 'Own' } }; return String(new Own())"
  ]
  for (const rules of Object.values(RULES))
    assert.deepEqual(await inSandbox(bodies, rules), ['["mine","BAD"]', '"Own: m"'])
})

it('a bundle of the first rules keeps its errors', async () => {
  const bodies = ["atob('*')", 'await subtle.decrypt(GCM, await aes(), bytes(3))']
  assert.deepEqual(await inSandbox(bodies, RULES.first), [
    'Error,InvalidCharacterError,',
    'TypeError,TypeError,false'
  ])
})

it('code without a bundle gets a DOMException, but no global of that name', async () => {
  const body =
    "try { atob('*') } catch (e) { return [e.constructor.name, e.code, typeof DOMException] }"
  assert.deepEqual(await reply(sandbox, body), ['DOMException', 5, 'undefined'])
})
