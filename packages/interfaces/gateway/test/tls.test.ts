// HTTPS: with a certificate that openssl makes for the test, and with one that replaces it while
// the gateway runs.
import assert from 'node:assert/strict'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:https'
import { json, text } from 'node:stream/consumers'
import test from 'node:test'
import { connect, type TLSSocket } from 'node:tls'
import { certify, EC, NO_OPENSSL as skip } from '../../../../test/support/certificate.ts'
import { until } from '../../../../test/support/wait.ts'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import { startGateway } from '../src/start.ts'
import { FakeNode } from './fake-node.ts'
import { bearer, connected, fileOf, served } from './served.ts'

async function nameAt(url: string, cert: string): Promise<string | undefined> {
  const [response] = await once(
    get(`${url}/healthz`, { ca: readFileSync(cert), agent: false }),
    'response'
  )
  assert.equal(response.resume().statusCode, 200)
  return (response.socket as TLSSocket).getPeerCertificate().subject.CN as string
}

test('a gateway with a certificate serves HTTPS, and takes a renewed one', { skip }, async (t) => {
  const { cert, key, make } = certify(t)
  const notices: string[] = []
  const options = { tls: { cert, key }, admin: { host: '127.0.0.1', port: 0 } }
  const { gateway } = await served(t, {}, { ...options, onNotice: (line) => notices.push(line) })
  assert.match(gateway.url, /^https:/)
  assert.equal(await nameAt(gateway.url, cert), 'first')
  const before = readFileSync(cert)
  make('second')
  const after = readFileSync(cert)
  // The new key is there before its certificate.
  writeFileSync(cert, before)
  await gateway.reload()
  assert.match(
    notices.splice(0).join(),
    /^cannot use .*does not belong to the certificate; what was read before/
  )
  assert.equal(await nameAt(gateway.url, cert), 'first')
  writeFileSync(cert, after)
  await gateway.reload()
  assert.equal(await nameAt(gateway.url, cert), 'second')
  assert.equal(await nameAt(gateway.adminUrl!, cert), 'second')
})

test('a certificate without its key is refused, and both may be in one file', {
  skip
}, async (t) => {
  const { cert, key } = certify(t)
  const at = { host: '127.0.0.1', port: 0 }
  await assert.rejects(startGateway(new FakeNode(), { ...at, tls: { cert, key: cert } }), {
    code: 'CERTIFICATE_INVALID',
    message: /there is no private key/
  })
  writeFileSync(cert, Buffer.concat([readFileSync(key), readFileSync(cert)]))
  const { gateway } = await served(t, {}, { tls: { cert, key: cert } })
  assert.equal(await nameAt(gateway.url, cert), 'first')
})

const AT = { host: '127.0.0.1', port: 0 }

async function answerOf(url: string, headers = {}) {
  return (await once(get(url, { rejectUnauthorized: false, agent: false, headers }), 'response'))[0]
}

test('a key of another algorithm is refused, at the start and at a renewal', {
  skip
}, async (t) => {
  const { cert, key, make } = certify(t)
  const { gateway, notices } = await served(t, {}, { tls: { cert, key } })
  const [trusted, before] = [await fileOf(t, readFileSync(cert)), readFileSync(key)]
  make('second', ['ed25519'])
  writeFileSync(key, before)
  await gateway.reload()
  assert.match(notices.join(), /does not belong to the certificate; what was read before/)
  assert.equal(await nameAt(gateway.url, trusted), 'first')
  await assert.rejects(startGateway(new FakeNode(), { ...AT, tls: { cert, key } }), {
    code: 'CERTIFICATE_INVALID',
    message: /does not belong to the certificate/
  })
})

test('an encrypted key is refused with advice', { skip }, async (t) => {
  const { cert, key } = certify(t)
  const plain = createPrivateKey(readFileSync(key))
  for (const type of ['pkcs8', 'sec1'] as const) {
    writeFileSync(
      key,
      plain.export({ type, format: 'pem', cipher: 'aes-256-cbc', passphrase: 'hidden' })
    )
    await assert.rejects(startGateway(new FakeNode(), { ...AT, tls: { cert, key } }), {
      code: 'CERTIFICATE_INVALID',
      message: /encrypted with a passphrase; decrypt it with/
    })
  }
})

test('the expiry of a certificate is a metric, and a warning until it is renewed', {
  skip
}, async (t) => {
  const { cert, key, make } = certify(t)
  make('first', EC, 2)
  const { gateway, notices } = await served(t, {}, { tls: { cert, key } })
  const warnings = async () =>
    String(Object(await json(await answerOf(`${gateway.url}/v1/status`))).warnings)
  const seconds = new X509Certificate(readFileSync(cert)).validToDate.getTime() / 1_000
  const metrics = await text(await answerOf(`${gateway.url}/metrics`))
  assert.ok(metrics.includes(`\nhalley_tls_certificate_expiry_timestamp_seconds ${seconds}\n`))
  await gateway.reload()
  assert.match(await warnings(), /^the TLS certificate expires on 2\d{3}-/)
  assert.deepEqual(notices, [await warnings()])

  const later = t.mock.method(Date, 'now', () => seconds * 1_000 + 1)
  await gateway.reload()
  assert.match(notices.at(-1) ?? '', /^the TLS certificate expired on /)
  later.mock.restore()
  make('second')
  await gateway.reload()
  assert.equal(await warnings(), '')
})

test('the time to show a token includes the handshake, and a failed one is counted', {
  skip
}, async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const { cert, key } = certify(t)
  const { gateway, notices } = await served(
    t,
    {},
    { tls: { cert, key }, tokens: await fileOf(t, 'monitor m') }
  )
  const [plain, shaking] = [await connected(gateway.url), await connected(gateway.url)]
  plain.socket.write('GET / HTTP/1.1\r\n\r\n')
  await plain.closed
  await until(() => notices.length > 0)
  assert.match(notices.join(), /ended with an error: "http request"/)
  shaking.socket.write('\x16\x03\x01\x02\x00\x01')
  const silent = connect({
    ...AT,
    port: Number(new URL(gateway.url).port),
    rejectUnauthorized: false
  })
  const closed = new Promise((resolve) => silent.on('error', resolve).on('close', resolve).resume())
  await once(silent, 'secureConnect')
  t.mock.timers.tick(GATEWAY_LIMITS.strangerMs)
  await Promise.all([shaking.closed, closed])
  const metrics = await text(await answerOf(`${gateway.url}/metrics`, bearer('m')))
  assert.match(metrics, /^halley_http_connections 1$/m)
  assert.match(metrics, /^halley_http_connection_errors_total 1$/m)
})
