// Tests the settings files of `--config`.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { Command, settingsSchema } from '@halley/cli-kit'
import { parseSettings } from '@halley/cli-kit/settings'
import * as fc from 'fast-check'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { selfSigned } from '../src/cluster/certificate.ts'
import { withStartFlags } from '../src/commands/start.ts'
import { run } from '../src/run.ts'

/** The options that `halley start` gets with this file. */
async function optionsOf(t: TestContext, content: string | Buffer, ...flags: string[]) {
  const folder = temporaryFolder(t)
  const file = join(folder, 'node.json')
  writeFileSync(file, content)
  const command = withStartFlags(
    new Command().exitOverride().configureOutput({ writeErr: () => {} })
  )
  await command.action(() => {}).parseAsync(['--config', file, ...flags], { from: 'user' })
  return { folder, options: command.opts() }
}

test('settings pass through the parsers of their flags, and flags and variables override them', async (t) => {
  process.env.HALLEY_HTTP = '127.0.0.1:9'
  t.after(() => delete process.env.HALLEY_HTTP)
  const settings = {
    ...{
      data: 'a\\b',
      'secret-file': ['new', '/old'],
      'jwt-keys': 'https://id.example/keys',
      mdns: true
    },
    ...{
      workers: 2,
      relay: 'off',
      'check-every': '2s',
      listen: '/x',
      bootstrap: ['/y'],
      http: 'h:1'
    }
  }
  const { folder, options } = await optionsOf(t, JSON.stringify(settings), '--bootstrap', '/z')
  const { config: _, placement: __, ...given } = options
  assert.deepEqual(given, {
    ...{
      data: join(folder, 'a/b'),
      secretFile: [join(folder, 'new'), '/old'],
      mdns: true,
      workers: 2
    },
    ...{
      jwtKeys: 'https://id.example/keys',
      relay: 0,
      checkEvery: 2_000,
      listen: ['/x'],
      bootstrap: ['/z']
    },
    http: { host: '127.0.0.1', port: 9 }
  })
})

test('the DHT of BitTorrent takes a list of addresses', async (t) => {
  const { options } = await optionsOf(
    t,
    JSON.stringify({ bittorrent: ['127.0.0.1:6881', '[::1]:6881'] })
  )
  assert.deepEqual(options.bittorrent, ['127.0.0.1:6881', '[::1]:6881'])
})

test('a setting takes a list whatever its help says', () => {
  const command = withStartFlags(new Command())
  for (const flag of command.options) flag.description = ''
  const { properties } = JSON.parse(settingsSchema(command))
  const takesList = (name: string): boolean => properties[name].anyOf?.[0].type === 'array'
  const lists = `secret-file listen announce bootstrap allow-export allow-query operator-key revoke jwt-audience
    http-host http-proxy allow-origin bittorrent bittorrent-bootstrap tracker tracker-proxy`
  for (const name of lists.split(/\s+/)) assert.ok(takesList(name), name)
  assert.ok(!takesList('http'))
})

test('a file may be saved on Windows, and have comments', async (t) => {
  const text = '\ufeff{\r\n  // a remark\r\n  "workers": 3,\r\n}\r\n'
  assert.equal((await optionsOf(t, text)).options.workers, 3)
})

test('the default data folder is beside the file', async (t) => {
  const { folder, options } = await optionsOf(t, '{}')
  assert.equal(options.data, join(folder, 'halley-data'))
})

test('a wrong setting is refused with its line and its cause', async (t) => {
  const cases = [
    [
      '"secret-fiel": "s"',
      /line 2: there is no setting "secret-fiel"; the nearest one is "secret-file"/
    ],
    ['"allowOrigins": []', /the nearest one is "allow-origin"/],
    ['"secret": "s"', /the nearest one is "secret-file"/],
    ['"workers": 0', /line 2: the setting "workers" is invalid. A whole number from 1 to 64/],
    ['"workers": [1]', /Write one text or number\./],
    ['"mdns": "no"', /true or false/],
    ['"n": 1, "n": 2', /"n" is repeated/],
    ['"data": "C:\\temp"', /line 2: write a path with/],
    ['"data": "C:\\users"', /line 2: write a path with/],
    ['"data": “x”', /typographic quotes/],
    ['"n": 1 "r": 1', /line 2: it is not JSON at column 8/]
  ] as const
  for (const [line, message] of cases) await assert.rejects(optionsOf(t, `{\n${line}\n}`), message)
})

test('any JSON text of settings is read as JSON.parse reads it, and damaged text causes no error but FILE_INVALID', async () => {
  const value = fc.oneof(fc.string(), fc.integer(), fc.boolean(), fc.array(fc.string()))
  const settings = fc.dictionary(fc.stringMatching(/^[a-z-]+$/), value)
  const read = (text: string) => parseSettings(text, 'f').map((one) => [one.name, one.value])
  let refused = 0
  const same = fc.property(settings, fc.nat(), fc.string(), (all, at, noise) => {
    const text = JSON.stringify(all)
    assert.deepEqual(read(text), Object.entries(JSON.parse(text)))
    try {
      read(text.slice(0, at % text.length) + noise + text.slice(at % text.length))
    } catch (error) {
      assert.equal((error as { code: string }).code, 'FILE_INVALID')
      refused++
    }
  })
  await fc.assert(same, { seed: 1 })
  assert.ok(refused > 10, `${refused} were refused`)
})

test('settings may be written as in JavaScript, which a parser of JSON with comments would refuse', () => {
  const read = parseSettings("{ workers: 1_000, 'data': 'a' }", 'f').map(({ name, value }) => [
    name,
    value
  ])
  assert.deepEqual(Object.fromEntries(read), { workers: 1_000, data: 'a' })
})

test('a certificate is valid for its host, whatever the host and the year', async () => {
  const host = fc.oneof(fc.domain(), fc.ipV4(), fc.ipV6())
  const valid = fc.property(host, fc.integer({ min: 2026, max: 2060 }), async (host, year) => {
    const now = Date.UTC(year, 5)
    const certificate = new X509Certificate((await selfSigned('a', host, now)).cert)
    assert.ok(certificate.verify(certificate.publicKey))
    assert.ok(/^[\d.]+$|:/.test(host) ? certificate.checkIP(host) : certificate.checkHost(host))
    assert.ok(certificate.validFromDate.getTime() < now && certificate.validToDate.getTime() > now)
  })
  await fc.assert(valid, { seed: 1, numRuns: 40 })
})

test('cluster init writes private files that name each other, and replaces none', async (t) => {
  const out = join(temporaryFolder(t), 'cluster')
  const errors: string[] = []
  const terminal = { out: () => {}, err: (text: string) => errors.push(text), colour: false }
  const init = (...hosts: string[]) => run(['cluster', 'init', ...hosts, '--out', out], terminal)
  assert.equal(await init('a.example:7070'), 2)
  assert.ok(!existsSync(out))
  assert.equal(await init('A.example,10.0.0.2', 'fd00::3'), 0)
  const text = readFileSync(join(out, 'node-1/node.json'), 'utf8')
  const { options } = await optionsOf(t, text)
  assert.deepEqual(options.announce, ['/dns4/a.example/tcp/4001'])
  assert.deepEqual(options.bootstrap, ['/ip4/10.0.0.2/tcp/4001', '/ip6/fd00::3/tcp/4001'])
  if (process.platform !== 'win32')
    assert.equal(statSync(join(out, 'node-1/secret')).mode & 0o777, 0o600)
  assert.equal(await init(), 1)
  assert.match(errors.at(-1) ?? '', /NAME_TAKEN/)
  assert.equal(readFileSync(join(out, 'node-1/node.json'), 'utf8'), text)
})
