// `halley start` behind a proxy that ends TLS, at which all peers seem to have one address.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect } from 'node:net'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { createServer } from 'node:tls'
import { certify, NO_OPENSSL } from '../../../../test/support/certificate.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { freePorts, LAUNCHER, Program } from '../../../../test/support/program.ts'
import { until } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

type Certificate = ReturnType<typeof certify>

/** Resolves to the port at which the proxy takes TLS. */
async function proxyTo(t: TestContext, port: number, { cert, key }: Certificate): Promise<number> {
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (outer) => {
    const inner = connect(port, '127.0.0.1')
    for (const end of [outer, inner]) end.on('error', () => {})
    outer.pipe(inner).on('close', () => outer.destroy())
    inner.pipe(outer).on('close', () => inner.destroy())
  })
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

/** @param trusted the file of a certificate that the node trusts */
async function start(t: TestContext, data: string, flags: readonly string[], trusted?: string) {
  const args = [
    LAUNCHER,
    'start',
    '--data',
    data,
    '--http',
    '127.0.0.1:0',
    '--workers',
    '1',
    '--json',
    ...flags
  ]
  const program = new Program(process.execPath, args, {
    env: { ...process.env, NODE_EXTRA_CA_CERTS: trusted }
  })
  t.after(() => program.stop('SIGKILL'))
  const { http, addresses } = JSON.parse(await program.says('"started"'))
  const ask = (...command: string[]) => captured(...command, '--node', http, '--json')
  const status = async () => JSON.parse((await ask('status')).out)
  return { program, addresses: addresses as string[], ask, status }
}

test('nodes behind proxies form a ring, and find each other after a restart', {
  skip: NO_OPENSSL
}, async (t) => {
  const certificate = certify(t)
  const folder = temporaryFolder(t)
  const port = await freePorts(2)
  const behindProxy = async (inner: number, scheme: string) => [
    ...['--listen', `/ip4/127.0.0.1/tcp/${inner}/ws`],
    ...['--announce', `/ip4/127.0.0.1/tcp/${await proxyTo(t, inner, certificate)}/${scheme}`]
  ]
  const flags = { a: await behindProxy(port, 'wss'), b: await behindProxy(port + 1, 'tls/ws') }
  const member = (name: keyof typeof flags, ...more: string[]) =>
    start(
      t,
      join(folder, name),
      ['--placement', 'ring', '--n', '2', '--insecure', ...flags[name], ...more],
      certificate.cert
    )

  const a = await member('a')
  const b = await member('b', '--bootstrap', a.addresses[0]!)
  await until(
    async () => (await b.ask('put', 'greeting', '--value', '"hello"')).code === 0,
    'a write to both nodes'
  )
  assert.equal((await a.status()).reach.reachable, 'yes')

  await Promise.all([a, b].map(({ program }) => program.stop()))
  const [again] = await Promise.all([member('a'), member('b')])
  await until(
    async () => (await again.ask('get', 'greeting')).out.includes('hello'),
    'a read of both nodes'
  )
})

test('a node says that it does not trust the certificate of a proxy', {
  skip: NO_OPENSSL
}, async (t) => {
  const address = `/ip4/127.0.0.1/tcp/${await proxyTo(t, await freePorts(1), certify(t))}/wss`
  const { program } = await start(t, join(temporaryFolder(t), 'data'), ['--bootstrap', address])
  await program.prints('bootstrap-failed')
  assert.match(program.out + program.err, new RegExp(`${address}.*self.signed certificate`))
})
