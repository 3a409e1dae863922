// A node that would be exposed by accident does not start.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import {
  type Exposure,
  refuseExposure,
  SERVERS
} from '../../../packages/node/node/src/start/exposure.ts'
import { temporaryFolder } from '../../support/folder.ts'

/** The options of a node that serves HTTP at this host, with or without tokens. */
const http = (host: string, isProtected: boolean): Exposure => ({
  [SERVERS]: [{ flag: '--http', host, protection: '--tokens', isProtected }]
})
/** With any of these options, a node needs a secret if other nodes can reach it. */
const GUARDS: Exposure[] = [
  http('127.0.0.1', true),
  { jwtKeys: 'jwks.json' },
  { placement: 'ring' }
]
const SECRETS = ['a'.repeat(64)]

test('a server without protection has to stay on loopback', () => {
  for (const host of [
    '127.0.0.1',
    '127.8.0.2',
    '::1',
    '0:0:0:0:0:0:0:1',
    '::ffff:127.0.0.1',
    'LocalHost'
  ])
    assert.doesNotThrow(() => refuseExposure(http(host, false)), host)
  const names = ['', '0', 'node.example', '127.0.0.1.example', 'localhost.example']
  for (const host of ['0.0.0.0', '::', '10.0.0.1', '::ffff:10.0.0.1', 'fe80::1%eth0', ...names]) {
    const refusal = { code: 'NODE_EXPOSED', message: /--tokens.*--insecure/ }
    assert.throws(() => refuseExposure({ ...http(host, false), secrets: SECRETS }), refusal, host)
    refuseExposure({ ...http(host, false), insecure: true })
    refuseExposure(http(host, true))
  }
})

test('tokens, logins and a ring need a secret, however strangers reach the node', () => {
  // Each of these lets strangers reach the node.
  const ways: Exposure[] = [
    { listen: ['/ip4/127.0.0.1/tcp/1', '/ip4/0.0.0.0/tcp/1'] },
    { listen: ['/ip6/::/tcp/1'] },
    { listen: ['/ip4/127.0.0.1/tcp/1/ws'] },
    { listen: ['/ip4/127.0.0.1/tcp/1/p2p/relay/p2p-circuit'] },
    { announce: ['/dns4/node.example/tcp/1'] },
    { bootstrap: ['/dnsaddr/localhost'] },
    { bootstrap: ['/ip4/192.0.2.1/tcp/1'] },
    { mdns: true }
  ]
  const local = ['/ip4/127.0.0.2/tcp/1', ' /ip6/0::1/tcp/1', '/dns4/localhost/tcp/1', '/memory/a']
  for (const guard of GUARDS) {
    refuseExposure({ ...guard, listen: local, announce: local, bootstrap: local }, local)
    for (const way of ways) {
      const options = { ...guard, ...way }
      const refusal = { code: 'NODE_EXPOSED', message: /--secret-file.*--insecure/ }
      assert.throws(() => refuseExposure(options), refusal, JSON.stringify(options))
      refuseExposure(way)
      refuseExposure({ ...options, insecure: true })
      refuseExposure({ ...options, secrets: SECRETS })
      refuseExposure({ ...options, secrets: SECRETS, secretOptional: true })
    }
  }
})

test('createNode refuses before it creates its folder, and also for the peers that it remembers', async (t) => {
  const data = join(temporaryFolder(t), 'data')
  const ring = { placement: 'ring', n: 1, workers: 1 }
  const start = async (options: Exposure) =>
    (await createNode({ ...ring, data, ...options })).stop()
  // Any web page can reach a WebSocket on loopback.
  const listen = ['/ip4/127.0.0.1/tcp/0/ws']
  await assert.rejects(start({ listen }), { code: 'NODE_EXPOSED', message: /listens on/ })
  assert.equal(existsSync(data), false)

  const peer = await createNode({ ...ring, listen, insecure: true })
  t.after(() => peer.stop())
  await start({ bootstrap: peer.addresses(), insecure: true })
  await assert.rejects(start({}), { code: 'NODE_EXPOSED', message: /remembers .*\/ws/ })
})
