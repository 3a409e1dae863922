// crypto.subtle. Node.js is the reference: each body must give the same in both.
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { after, it } from 'node:test'
import { zeroNonceSigner } from '../../test/support/small-order.ts'
import { createSandbox } from '../src/index.ts'
import { event, object } from './support.ts'

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

const limits = { instructions: 1_000_000, steps: 20_000_000, memoryBytes: 1_000_000 }
const TOP = `const { subtle } = crypto, data = new TextEncoder().encode('a message').subarray(2), list = (buffer) => [...new Uint8Array(buffer)]
  const secret = (algorithm, ...usages) => subtle.importKey('raw', new Uint8Array(16).fill(7), algorithm, false, usages)
  const hmac = { name: 'HMAC', hash: 'SHA-256' };`

function get(body: string) {
  const code = `${object('async onGet ()', body, TOP)}\n// halley globals: random subtle\n`
  return sandbox.invoke({ code, event: event('get'), limits })
}

async function reply(body: string): Promise<unknown> {
  const outcome = await get(body)
  assert.ok(
    outcome.ok && outcome.chain === undefined,
    outcome.ok ? 'it waits' : outcome.error.message
  )
  return outcome.reply
}

/** Checks that `body` gives the same result, or the same name of error, here as in Node.js. */
async function assertAsInNode(body: string): Promise<void> {
  const observed = `try { return JSON.stringify(await (async () => { ${body} })()) } catch (error) { return JSON.stringify(error.name) }`
  const expected = await new Function(`${TOP} return (async () => { ${observed} })()`)()
  assert.deepEqual(JSON.parse(String(await reply(observed))), JSON.parse(expected), body)
}

it('hashes and secret keys behave as in Node.js', async () => {
  for (const body of [
    "return (await Promise.all(['SHA-1', 'sha-256', { name: 'SHA-384' }, 'SHA-512'].map((name) => subtle.digest(name, data)))).map(list)",
    "return subtle.digest('MD5', data)",
    "return subtle.digest('SHA-256', 'text')",
    `const key = await secret(hmac, 'sign', 'verify'), mac = await subtle.sign('HMAC', key, data)
      return [list(mac), key.algorithm, key.type, key instanceof CryptoKey, ...await Promise.all([mac, mac.slice(1), new Uint8Array(32)].map((one) => subtle.verify('HMAC', key, one, data)))]`,
    "return subtle.sign('HMAC', await secret(hmac, 'verify'), data)",
    "return secret(hmac, 'encrypt')",
    "return secret('HMAC', 'sign')",
    "return subtle.importKey('raw', new Uint8Array(), hmac, false, ['sign'])",
    "return subtle.exportKey('jwk', await subtle.importKey('jwk', { kty: 'oct', k: 'a-_b' }, hmac, true, ['sign']))",
    "return subtle.importKey('jwk', { kty: 'oct', k: 'a-_b', alg: 'HS512' }, hmac, true, ['sign'])",
    "return (await subtle.generateKey(hmac, true, ['sign'])).algorithm",
    "return list(await subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-1', salt: data, iterations: 100 }, await secret('PBKDF2', 'deriveBits'), 256))",
    `const key = await subtle.deriveKey({ name: 'HKDF', hash: 'SHA-256', salt: data, info: data }, await secret('HKDF', 'deriveKey'), { name: 'AES-GCM', length: 256 }, false, ['encrypt', 'decrypt'])
      const gcm = { name: 'AES-GCM', iv: new Uint8Array(12), additionalData: data }, sealed = await subtle.encrypt(gcm, key, data)
      return [list(sealed), list(await subtle.decrypt(gcm, key, sealed)), await subtle.decrypt(gcm, key, sealed.slice(1)).catch((error) => error.name)]`
  ])
    await assertAsInNode(body)
  const exporting = "subtle.exportKey('raw', await secret(hmac, 'sign'))"
  assert.equal(
    await reply(`return ${exporting}.catch((error) => error.name)`),
    'InvalidAccessError'
  )
  assert.deepEqual(
    await reply('return [data, data.toReversed()].map((one) => subtle.timingSafeEqual(data, one))'),
    [true, false]
  )
})

const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 })
const PAIRS = [
  [{ name: 'Ed25519' }, generateKeyPairSync('ed25519')],
  ...['P-256', 'P-384', 'P-521'].map(
    (namedCurve) =>
      [
        { name: 'ECDSA', namedCurve, hash: 'SHA-384' },
        generateKeyPairSync('ec', { namedCurve })
      ] as const
  ),
  [{ name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }, rsa],
  [{ name: 'RSA-PSS', hash: 'SHA-256', saltLength: 32 }, rsa]
] as const

it('signatures pass between Node.js and the sandbox, with keys in each format', async () => {
  const data = new TextEncoder().encode('message')
  const bytes = (buffer: ArrayBuffer | Buffer) => `Uint8Array.of(${new Uint8Array(buffer)})`
  for (const [algorithm, { publicKey, privateKey }] of PAIRS) {
    const [spki, pkcs8] = [
      publicKey.export({ format: 'der', type: 'spki' }),
      privateKey.export({ format: 'der', type: 'pkcs8' })
    ]
    const signature = await crypto.subtle.sign(
      algorithm,
      await crypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
      data
    )
    const start = `const algorithm = ${JSON.stringify(algorithm)}, signature = ${bytes(signature)};`
    await assertAsInNode(`${start} const first = await subtle.importKey('spki', ${bytes(spki)}, algorithm, true, ['verify']), found = [first.algorithm]
      for (const format of ['jwk', 'spki', ...(algorithm.name[0] === 'E' ? ['raw'] : [])]) {
        const key = await subtle.importKey(format, await subtle.exportKey(format, first), algorithm, false, ['verify'])
        found.push(await subtle.verify(algorithm, key, signature, data))
      }
      return [found, await subtle.verify(algorithm, first, signature, data.slice(1)), await subtle.verify(algorithm, first, signature.slice(1), data)]`)
    const own = await reply(
      `${start} return new Uint8Array(await subtle.sign(algorithm, await subtle.importKey('pkcs8', ${bytes(pkcs8)}, algorithm, false, ['sign']), data))`
    )
    const key = await crypto.subtle.importKey('spki', spki, algorithm, false, ['verify'])
    assert.ok(
      await crypto.subtle.verify(algorithm, key, Uint8Array.from(own as Uint8Array), data),
      algorithm.name
    )
    await assertAsInNode(
      `return subtle.importKey('spki', ${bytes(spki)}.slice(0, -1), ${JSON.stringify(algorithm)}, false, ['verify'])`
    )
  }
})

it('a key of another kind or of a huge size is refused', async () => {
  const { n } = rsa.publicKey.export({ format: 'jwk' })
  for (const [jwk, message] of [
    [PAIRS[0][1].publicKey.export({ format: 'jwk' }), /another kind/],
    [{ kty: 'RSA', n: n?.repeat(5), e: 'AQAB' }, /too large/],
    [{ kty: 'RSA', n, e: n }, /too large/]
  ] as const) {
    const importing = `subtle.importKey('jwk', ${JSON.stringify(jwk)}, { name: 'RSA-PSS', hash: 'SHA-256' }, false, ['verify'])`
    assert.match(String(await reply(`return ${importing}.catch(String)`)), message)
  }
})

it('its work is paid for in advance, and running out cannot be caught', async () => {
  const jwk = JSON.stringify(PAIRS[3]![1].publicKey.export({ format: 'jwk' }))
  for (const body of [
    "await subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-512', salt: data, iterations: 2 ** 31 - 1 }, await secret('PBKDF2', 'deriveBits'), 256)",
    "for (let n = 0; n < 200; n++) await subtle.digest('SHA-512', new Uint8Array(100_000))",
    `for (let n = 0; n < 100; n++) await subtle.importKey('jwk', ${jwk}, { name: 'ECDSA', namedCurve: 'P-521' }, false, ['verify'])`
  ]) {
    const outcome = await get(`try { ${body} } catch {}`)
    assert.equal(outcome.ok || outcome.error.code, 'STEPS_EXCEEDED', body)
  }
})

it('an Ed25519 signature with a point of small order is valid on every version of Node.js', async () => {
  const { key, sign } = zeroNonceSigner()
  const bytes = (text: string) => `new Uint8Array([${[...Buffer.from(text, 'base64url')]}])`
  const body = `const key = await subtle.importKey('raw', ${bytes(key)}, 'Ed25519', false, ['verify'])
    const verify = (text) => subtle.verify('Ed25519', key, ${bytes(sign('yes'))}, new TextEncoder().encode(text))
    return [await verify('yes'), await verify('no')]`
  assert.deepEqual(await reply(body), [true, false])
  const outcome = await get(body)
  assert.ok(outcome.usage.steps > 1_000_000, `${outcome.usage.steps} steps`)
})
