// What an operator is told about wrong options and ports in use, and whether the table of options
// is right.
import assert from 'node:assert/strict'
import { readdir, readFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { NetworkError, type NetworkErrorCode } from '../src/errors.ts'
import { NETWORK_OPTIONS, tuned } from '../src/options.ts'
import { Recorder } from './recorder.ts'
import { startNode, stopAll } from './world.ts'

after(stopAll)

const refused = (code: NetworkErrorCode, text: RegExp) => (error: unknown) => {
  assert.ok(error instanceof NetworkError, String(error))
  assert.equal(error.code, code)
  assert.match(error.message, text)
  assert.doesNotMatch(error.message, /\n/, 'one line')
  return true
}

describe('a node that cannot start says why', () => {
  it('the port is in use', async (t) => {
    const squatter = createServer()
    t.after(() => squatter.close())
    await new Promise<void>((resolve) => squatter.listen(0, '127.0.0.1', resolve))
    const { port } = squatter.address() as { port: number }
    const listen = ['/ip4/127.0.0.1/tcp/0', `/ip4/127.0.0.1/tcp/${port}`]
    await assert.rejects(
      startNode(new Recorder(), { listen }),
      refused('PORT_IN_USE', new RegExp(`127.0.0.1:${port} is already in use`))
    )
  })

  it('the address is not ours', async () => {
    await assert.rejects(
      startNode(new Recorder(), { listen: ['/ip4/127.0.0.1/tcp/0', '/ip4/192.0.2.1/tcp/1'] }),
      refused('LISTEN_FAILED', /192\.0\.2\.1/)
    )
  })

  for (const address of [
    '',
    'localhost:4001',
    '/ip4/1.2.3.4',
    '/ip4/999.1.1.1/tcp/1',
    '/ip4/1.2.3.4/udp/1',
    '/tcp/1',
    '/ip4/127.0.0.1/tcp/1/p2p/garbage'
  ]) {
    it(`not a multiaddr: ${JSON.stringify(address)}`, async () => {
      await assert.rejects(
        startNode(new Recorder(), { bootstrap: [address] }),
        refused('BAD_MULTIADDR', /not a usable multiaddr/)
      )
    })
  }

  for (const [option, address, reason] of [
    [
      'bootstrap',
      '/ip4/127.0.0.1/udp/1/quic-v1',
      'no transport of this node can dial /udp/quic-v1;'
    ],
    ['bootstrap', '/ip4/127.0.0.1/tcp/1/http', 'no transport of this node can dial /tcp/http;'],
    ['bootstrap', '/memory/a', 'no transport of this node can dial /memory;'],
    ['bootstrap', '/dns4/localhost', 'it must name a /tcp port'],
    ['announce', '/ip4/127.0.0.1/tcp/443/tls', 'no transport of this node can dial /tcp/tls;'],
    [
      'listen',
      '/ip4/127.0.0.1/udp/0/quic-v1',
      'no transport of this node can listen on /udp/quic-v1;'
    ],
    ['listen', '/ip4/127.0.0.1/tcp/0/wss', 'the node has no certificate']
  ] as const)
    it(`no transport for ${address} in ${option}`, async () => {
      const options = {
        [option]: option === 'listen' ? ['/ip4/127.0.0.1/tcp/0', address] : [address]
      }
      await assert.rejects(
        startNode(new Recorder(), options),
        refused('BAD_MULTIADDR', new RegExp(`"${address}": ${reason}`))
      )
    })

  it('but an odd address with a TCP port is accepted beside a usable one', async () => {
    const addresses = ['/ip4/127.0.0.1/tcp/1', '/ip4/127.0.0.1/tcp/1/http']
    await assert.doesNotReject(
      startNode(new Recorder(), { announce: addresses, bootstrap: addresses })
    )
  })

  it('the port of a WebSocket is in use', async () => {
    const first = await startNode(new Recorder(), { listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    const listen = first.addresses().map((address) => address.replace(/\/p2p\/.*/, ''))
    await assert.rejects(
      startNode(new Recorder(), { listen }),
      refused('PORT_IN_USE', /127.0.0.1:\d+ is/)
    )
  })

  it('an invalid key', async () => {
    await assert.rejects(
      startNode(new Recorder(), { privateKey: new Uint8Array(3) }),
      refused('IDENTITY_INVALID', /private key/)
    )
  })

  it('an option out of bounds', () => {
    assert.throws(
      () => tuned({ redialMaxMs: 1 }),
      refused('BAD_OPTION', /redialMaxMs is 1; it must be between 10 and/)
    )
    assert.throws(
      () => tuned({ maxFrameBytes: Number.NaN }),
      refused('BAD_OPTION', /maxFrameBytes/)
    )
  })
})

it('a node joins by those addresses of a peer that it can dial', async () => {
  const at = new Recorder()
  const first = await startNode(at)
  const bootstrap = [`/ip4/127.0.0.1/udp/1/quic-v1/p2p/${first.self}`, ...first.addresses()]
  const second = await startNode(new Recorder(), { bootstrap })
  await at.until('the second node', () => at.connected.has(second.self))
})

describe('the table of options', () => {
  it('has defaults within bounds', () => {
    for (const row of Object.values(NETWORK_OPTIONS))
      assert.ok(row.range[0] <= row.default && row.default <= row.range[1])
  })

  it('has only options that the code uses', async () => {
    const source = join(import.meta.dirname, '../src')
    const files = (await readdir(source, { recursive: true })).filter(
      (file) => file.endsWith('.ts') && file !== 'options.ts'
    )
    const code = (
      await Promise.all(files.map((file) => readFile(join(source, file), 'utf8')))
    ).join('\n')
    for (const name of Object.keys(NETWORK_OPTIONS)) {
      assert.match(code, new RegExp(`(tuning|[tT]iming)\\.${name}\\b`), name)
    }
  })
})
