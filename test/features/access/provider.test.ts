// Which JWTs a node accepts, and how it follows the keys of its identity provider.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { decodeValue } from '@halley/model'
import { SignJWT, UnsecuredJWT } from 'jose'
import type { CreateNodeOptions } from '../../../packages/interfaces/library/src/index.ts'
import { Provider } from '../../../packages/node/node/src/auth/sign-in/provider.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { AUDIENCE, IdentityProvider, ISSUER, inSeconds } from '../../support/identity-provider.ts'

async function opened(
  t: TestContext,
  options: CreateNodeOptions,
  events: string[] = []
): Promise<Provider> {
  const provider = await Provider.open(options, ({ event }) => events.push(event))
  t.after(() => provider.close())
  return provider
}

describe('an identity provider', { concurrency: true }, () => {
  it('names the user by issuer and subject, for the usual algorithms and audiences', async (t) => {
    await using idp = await IdentityProvider.start()
    const jwts = [await idp.sign('ann'), await idp.sign('ann', { nbf: inSeconds(50) })]
    for (const alg of ['RS256', 'EdDSA', 'ES256']) {
      await idp.rotate(alg)
      jwts.push(await idp.sign('ann', { aud: ['other', AUDIENCE] }))
    }
    // Two keys match a JWT that names none.
    jwts.push(await idp.sign('ann', {}, { kid: undefined }))
    for (const claim of ['azp', 'client_id'])
      jwts.push(await idp.sign('ann', { aud: undefined, [claim]: AUDIENCE }))
    const provider = await opened(t, idp.options)
    for (const jwt of jwts) {
      const { login } = await provider.verify(jwt)
      assert.equal(login.user, `${ISSUER}#ann`)
      assert.partialDeepStrictEqual(decodeValue(login.claims as Uint8Array), { sub: 'ann' })
    }
    assert.equal(idp.fetches, 1)
  })

  it('says why it refuses a JWT', async (t) => {
    await using idp = await IdentityProvider.start()
    await using stranger = await IdentityProvider.start()
    const provider = await opened(t, idp.options)
    const claims = { iss: ISSUER, aud: AUDIENCE, sub: 'ann', exp: inSeconds(600) }
    const publicKeyAsSecret = Buffer.from(JSON.stringify(idp.keys[0]))
    const refused: [string | Promise<string>, RegExp][] = [
      ['', /malformed/],
      ['an-opaque-token', /malformed/],
      [new UnsecuredJWT(claims).encode(), /public-key algorithm/],
      [
        new SignJWT(claims)
          .setProtectedHeader({ alg: 'HS256', kid: 'key-1' })
          .sign(publicKeyAsSecret),
        /public-key algorithm/
      ],
      [stranger.sign('ann'), /not signed with a key/],
      [
        stranger.sign('ann', {}, { jwk: stranger.keys[0], jku: stranger.options.jwtKeys }),
        /not signed with a key/
      ],
      [idp.sign('ann', { iss: 'https://login.example' }), /issuer is "https:\/\/login.example",/],
      [idp.sign('ann', { aud: 'other', azp: AUDIENCE }), /audience is "other"/],
      [idp.sign('ann', { aud: undefined }), /audience is missing/],
      [idp.sign('ann', { exp: undefined }), /"exp"/],
      [idp.sign('ann', { nbf: inSeconds(600) }), /not valid yet/],
      [idp.sign(''), /names no user/],
      [idp.sign('ann', { groups: 'x'.repeat(25_000) }), /at most 32768 characters/],
      [idp.sign('ann', { nested: JSON.parse('{"__proto__": {"admin": true}}') }), /__proto__/]
    ]
    await Promise.all(
      refused.map(async ([jwt, message]) =>
        assert.rejects(provider.verify(await jwt), { code: 'JWT_INVALID', message })
      )
    )
    for (const seconds of [-1, -3_600])
      await assert.rejects(provider.verify(await idp.sign('ann', { exp: inSeconds(seconds) })), {
        code: 'JWT_EXPIRED'
      })
    assert.equal(stranger.fetches, 0)
  })

  it('accepts the default tokens of Keycloak for this application only', async (t) => {
    await using idp = await IdentityProvider.start()
    const events: string[] = []
    const provider = await opened(t, idp.options, events)
    for (const aud of ['account', ['account'], ['realm-management', 'account']]) {
      await provider.verify(await idp.sign('ann', { aud, azp: AUDIENCE }))
      await assert.rejects(provider.verify(await idp.sign('ann', { aud, azp: 'wiki' })), {
        code: 'JWT_INVALID',
        message: /issued to "wiki". Ask the provider for a token whose audience is "seats"$/
      })
    }
    assert.deepEqual(events, [])
    await opened(t, { ...idp.options, jwtAudience: ['account'] }, events)
    assert.deepEqual(events, ['jwt-audience-shared'])
  })

  it('keeps all digits of integers in claims', async (t) => {
    await using idp = await IdentityProvider.start()
    const provider = await opened(t, idp.options)
    const text =
      '"ids":[9007199254740991,9007199254740993,-1234567890123456789,1234567890123456789.0,1.5,1e30]'
    const { login } = await provider.verify(await idp.signText('ann', text))
    assert.partialDeepStrictEqual(decodeValue(login.claims as Uint8Array), {
      ids: [
        9007199254740991,
        9007199254740993n,
        -1234567890123456789n,
        1234567890123456789n,
        1.5,
        1e30
      ]
    })
  })

  it('lets requests with a new JWT continue in their order', async (t) => {
    await using idp = await IdentityProvider.start()
    const provider = await opened(t, idp.options)
    const [jwt, places] = [await idp.sign('ann'), Array.from({ length: 200 }, (_, at) => at)]
    const order: number[] = []
    await Promise.all(places.map((at) => provider.verify(jwt).then(() => order.push(at))))
    assert.deepEqual(order, places)
  })

  it('learns a new key with one fetch, and forgets a withdrawn one', async (t) => {
    await using idp = await IdentityProvider.start()
    const provider = await opened(t, idp.options)
    const old = await idp.sign('ann')
    await provider.verify(old)
    await idp.rotate()
    idp.keys.shift()
    const jwts = await Promise.all(['ann', 'bo', 'cy'].map((name) => idp.sign(name)))
    await Promise.all(jwts.map((jwt) => provider.verify(jwt)))
    assert.equal(idp.fetches, 2)
    await assert.rejects(provider.follow(old, t.signal), { code: 'JWT_INVALID' })
  })

  it('keeps its keys while the provider is down', async (t) => {
    await using idp = await IdentityProvider.start()
    const events: string[] = []
    const provider = await opened(t, idp.options, events)
    await provider.verify(await idp.sign('ann'))
    const known = await idp.sign('bo')
    idp.fault = (response) => response.writeHead(503).end()
    await idp.rotate()
    const rotated = await idp.sign('cy')
    await assert.rejects(provider.verify(rotated), { code: 'JWT_KEYS_UNAVAILABLE' })
    assert.match(provider.problem ?? '', /status 503/)
    await provider.verify(known)
    idp.fault = undefined
    await provider.verify(rotated)
    assert.deepEqual(
      [events, provider.problem],
      [['jwt-keys-unavailable', 'jwt-keys-read'], undefined]
    )
  })

  it('starts without keys, and follows no redirect', async (t) => {
    await using idp = await IdentityProvider.start()
    await using other = await IdentityProvider.start()
    idp.fault = (response) => response.writeHead(302, { location: other.options.jwtKeys }).end()
    const provider = await opened(t, idp.options)
    await assert.rejects(provider.verify(await other.sign('ann')), { code: 'JWT_KEYS_UNAVAILABLE' })
    assert.equal(other.fetches, 0)
  })

  it('reads a file as editors save it, and refuses to start with a wrong one', async (t) => {
    await using idp = await IdentityProvider.start()
    const jwtKeys = join(temporaryFolder(t), 'keys.json')
    const open = (contents?: string | Buffer) => {
      if (contents !== undefined) writeFileSync(jwtKeys, contents)
      return opened(t, { ...idp.options, jwtKeys })
    }
    const refuses = (opening: Promise<unknown>, message: RegExp) =>
      assert.rejects(opening, { code: 'PROVIDER_INVALID', message })
    await refuses(open(), /no such file/)
    await refuses(open('-----BEGIN PUBLIC KEY-----'), /not a JWK set/)
    await refuses(open('{"keys": [{"kty": "oct", "k": "c2VjcmV0"}]}'), /only public keys/)
    await refuses(open(' '.repeat(2 ** 20 + 1)), /larger than/)
    await refuses(opened(t, { jwtKeys, jwtIssuer: ISSUER }), /--jwt-audience/)
    const saved = `\ufeff${JSON.stringify({ keys: idp.keys })}\r\n`
    await refuses(open(Buffer.from(saved, 'utf16le')), /is not UTF-8; save it as UTF-8/)
    await (await open(saved)).verify(await idp.sign('ann'))
  })
})
