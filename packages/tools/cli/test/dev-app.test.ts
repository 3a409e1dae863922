// `halley dev` for an application, without a browser. test/manual/pages/guide.test.ts opens its
// page.
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { SignJWT } from 'jose'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured, running } from './captured.ts'

const COUNTER = `import { comet } from 'halley-dht/object'
export default class { count = 0; add() { return ++this.count } who() { return [comet.caller.user, comet.caller.claims.role] } }`

test('dev serves an application', async (t) => {
  const folder = temporaryFolder(t)
  const save = (name: string, text: string) => writeFile(join(folder, name), text)
  await save('counter.ts', 'export default class {')
  await save('index.html', '<h1>Counter</h1>')
  for (const name of ['tokens', '.hidden.json']) await save(name, 'private')
  const dev = running(t, ['dev', folder, '--port', '0', '--node-port', '0'])
  const [, port, node] = await dev.matches(/page +http:\/\/localhost:(\d+)\n +node +(\S+)\n/)
  const call = async (...args: string[]) => (await captured('call', ...args, '--node', node!)).out

  await t.test('a mistake is shown, and the last good version keeps running', async () => {
    await dev.complains('counter.ts:1:')
    await save('counter.ts', COUNTER)
    await dev.says('version 1')
    assert.equal(await call('counter', 'a', 'add'), '1')
    await save(
      'counter.ts',
      `import { readFileSync } from 'node:fs'\n${COUNTER}\nreadFileSync('x')`
    )
    await dev.complains("objects cannot use Node's modules")
    assert.equal(await call('counter', 'a', 'add'), '2')
  })

  await t.test('a new file with a class is deployed', async () => {
    await save('other.ts', 'class Other { one() { return 1 } }\nexport default Other')
    await dev.says('as other')
    assert.equal(await call('other', 'a', 'one'), '1')
  })

  await t.test(
    'instances are spread over three nodes, and the first shows the logs of all',
    async () => {
      await save(
        'talker.ts',
        "export default class { static ordered = false; n = 0; talk() { console.log('hi'); this.n++ } }"
      )
      await dev.says('as talker')
      const coordinators = new Set<string>()
      for (let id = 0; coordinators.size < 3; id++) {
        const answer = await fetch(`${node}/v1/classes/talker/${id}/talk`, { method: 'POST' })
        assert.equal(answer.status, 200)
        const { coordinator } = (await answer.json()) as { coordinator: string }
        if (coordinators.has(coordinator)) continue
        coordinators.add(coordinator)
        assert.match((await captured('logs', `talker/${id}`, '--node', node!)).out, /hi/)
      }
    }
  )

  await t.test('the address of a page names its user', async () => {
    const page = `http://127.0.0.1:${port}`
    const headers = { referer: `${page}/?user=ann&claims={"role":"admin"}` }
    const { jwt } = (await (await fetch(`${page}/halley.json`, { headers })).json()) as {
      jwt: string
    }
    assert.deepEqual(JSON.parse(await call('counter', 'a', 'who', '--jwt', jwt)), [
      'dev#ann',
      'admin'
    ])
  })

  await t.test('only web files are served, and only to its own pages', async () => {
    const statusOf = async (path: string, headers = {}): Promise<number> => {
      const [response] = await once(
        get({ host: '127.0.0.1', port, path, headers, agent: false }),
        'response'
      )
      return response.resume().statusCode
    }
    assert.equal(await statusOf('/'), 200)
    for (const path of ['/tokens', '/.hidden.json', '/x/%2e%2e/index.html', '/%', '/missing.js'])
      assert.equal(await statusOf(path), 404, path)
    for (const headers of [
      { host: 'app.example' },
      { origin: 'null' },
      { 'sec-fetch-site': 'cross-site' }
    ])
      assert.equal(await statusOf('/halley.json', headers), 403)
  })

  await t.test('a chosen port that is taken is refused', async () => {
    const { code, err } = await captured('dev', folder, '--port', port!)
    assert.deepEqual([code, err.endsWith('--port (PORT_IN_USE)')], [1, true])
  })
})

test('dev serves a page alone, at its base and with its headers', async (t) => {
  const folder = temporaryFolder(t)
  const save = (name: string, text: string) => writeFile(join(folder, name), text)
  await save('index.html', '<script type="module" src="/game/page.js"></script>')
  await save('page.ts', 'console.log("started" as string)')
  await save(
    '_headers',
    "/*\n  Content-Security-Policy: script-src 'self'\n  Cache-Control: max-age=60\n  oops"
  )
  const dev = running(t, ['dev', folder, '--port', '0', '--node-port', '0'])
  const [, port] = await dev.matches(/page +http:\/\/localhost:(\d+)\n/)
  const page = (path: string) => fetch(`http://127.0.0.1:${port}${path}`)
  const index = await page('/game/')
  assert.deepEqual(
    ['content-security-policy', 'cache-control'].map((name) => index.headers.get(name)),
    ["script-src 'self'", 'no-store']
  )
  await dev.complains('_headers:4 is ignored')
  // The policy would block an inline script.
  const [, reloader] =
    /<script type="module" src="([^"]+)"><\/script>$/.exec(await index.text()) ?? []
  assert.match(await (await page(reloader!)).text(), /location\.reload/)
  assert.match(await (await page('/game/page.js')).text(), /"started"\)/)
  assert.equal((await page('/_headers')).status, 404)
  await save('film.mp4', ' '.repeat(26 * 1024 * 1024))
  assert.match(await (await page('/film.mp4')).text(), /film.mp4 is too large/)
  await save('_headers', '/page.js\n  X-Edition: 2')
  assert.equal((await page('/game/page.js')).headers.get('x-edition'), '2')
})

test('with --data, the state outlasts a run', async (t) => {
  const folder = temporaryFolder(t)
  await writeFile(join(folder, 'counter.ts'), COUNTER)
  for (const count of ['1', '2'])
    await t.test(`run ${count}`, async (t) => {
      const dev = running(t, [
        'dev',
        folder,
        '--port',
        '0',
        '--node-port',
        '0',
        '--data',
        join(folder, '.data')
      ])
      const [, node] = await dev.matches(/node +(http\S+)\n/)
      assert.equal((await captured('call', 'counter', 'a', 'add', '--node', node!)).out, count)
    })
})

test('dev takes the origin of another server, and a real identity provider', async (t) => {
  const folder = temporaryFolder(t)
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  await writeFile(join(folder, 'counter.ts'), COUNTER)
  await writeFile(
    join(folder, 'keys.json'),
    JSON.stringify({ keys: [publicKey.export({ format: 'jwk' })] })
  )
  const origin = 'http://localhost:5173'
  const provider = [
    '--jwt-keys',
    join(folder, 'keys.json'),
    '--jwt-issuer',
    'id',
    '--jwt-audience',
    'app'
  ]
  const dev = running(t, [
    'dev',
    folder,
    '--port',
    '0',
    '--node-port',
    '0',
    '--allow-origin',
    origin,
    ...provider
  ])
  const [, node] = await dev.matches(/node +(http\S+)\n/)
  const claims = { iss: 'id', aud: 'app', sub: 'ann', role: 'admin', exp: 2 ** 32 }
  const jwt = await new SignJWT(claims).setProtectedHeader({ alg: 'EdDSA' }).sign(privateKey)
  const from = (origin: string) =>
    fetch(`${node}/v1/classes/counter/a/who`, {
      method: 'POST',
      headers: { origin, 'halley-jwt': jwt }
    })
  assert.match(await (await from(origin)).text(), /"id#ann","admin"/)
  assert.match(await (await from('http://localhost:5174')).text(), /ORIGIN_FOREIGN/)
})
