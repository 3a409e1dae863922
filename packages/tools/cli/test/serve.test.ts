// Tests `halley serve`: an application on a node with the options of `halley start`.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { certify, NO_OPENSSL } from '../../../../test/support/certificate.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { serveGuarded } from '../../../../test/support/served.ts'
import { running } from './captured.ts'

test('an application has TLS, its own options, and a node with a secret and metrics', {
  skip: NO_OPENSSL
}, async (t) => {
  const { cert, key } = certify(t)
  const secret = join(temporaryFolder(t), 'secret')
  writeFileSync(secret, 'a secret of the cluster that is long enough')
  const flags = ['--tls-cert', cert, '--append-only', '--tls-key', key, '--secret-file', secret]
  const { url, http, program } = await serveGuarded(t, 'archive', 'write *', ...flags)
  const ask = async (method: string, to: string) => {
    const [answer] = await once(
      request(to, { method, ca: readFileSync(cert), agent: false }).end(),
      'response'
    )
    return [answer.statusCode, await text(answer)] as const
  }
  const [status, location] = await ask('PUT', `${url}/empty`)
  assert.deepEqual([status, location.startsWith(`${url}/`), url.slice(0, 6)], [201, true, 'https:'])
  assert.equal((await ask('DELETE', location.trim()))[0], 403)
  assert.match((await ask('GET', `${http}/metrics`))[1], /^halley_ordered_changes_total [1-9]/m)
  assert.equal(await program.stop('SIGTERM'), 0)
})

test('the help of an application lists its own options', async (t) => {
  for (const [name, options] of [
    ['web-cache', /--site NAME=URL.*--dns HOST:PORT.*--timeout-seconds COUNT +how long/s],
    ['topics', /topics has no options of its own/]
  ] as const) {
    const { code, out } = await running(t, ['serve', name, '--help']).result()
    assert.equal(code, 0)
    assert.match(out, options)
    assert.equal(out.includes('--users <file>'), name !== 'web-cache')
  }
})

test('what an application cannot do, or cannot read, is refused with the reason', async (t) => {
  const folder = temporaryFolder(t)
  const node = ['--address', '127.0.0.1:0', '--http', '127.0.0.1:0', '--data', folder]
  for (const [words, code, message] of [
    [
      ['topics', '--append-only'],
      2,
      /Unknown option '--append-only'; topics takes the options of halley start/
    ],
    [['topics', '--users', join(folder, 'absent')], 1, /topics cannot start: .*absent: ENOENT/],
    [
      ['topics', '--address', '0.0.0.0:0'],
      2,
      /--address at 0\.0\.0\.0 .*--users <file>.*--insecure/
    ],
    [
      ['topics', '--address', '0.0.0.0:0', '--users', 'users'],
      2,
      /bypass --users.*--secret-file.*--insecure/
    ],
    // It has no users, so only the next mistake stops it.
    [['web-cache', '--address', '0.0.0.0:0', '--listen', 'nonsense'], 1, /BAD_MULTIADDR/]
  ] as const) {
    const [name, ...own] = words
    const result = await running(t, ['serve', name, ...node, ...own]).result()
    assert.equal(result.code, code)
    assert.match(result.err, message)
  }
})
