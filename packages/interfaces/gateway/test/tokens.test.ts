// Tokens: what each right allows, how a file of them may be written, and what a change of the file
// does.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'node:test'
import { parseTokens, RIGHTS } from '../src/access/tokens.ts'
import { startGateway } from '../src/start.ts'
import { FakeNode } from './fake-node.ts'
import { ask, bearer, fileOf, JSON_BODY, served } from './served.ts'

const ROUTES = [
  ['monitor', 'GET', '/metrics'],
  ['monitor', 'GET', '/v1/status'],
  ['monitor', 'GET', '/v1/peers'],
  ['read', 'GET', '/v1/objects/k'],
  ['read', 'HEAD', '/v1/objects/k'],
  ['read', 'GET', '/v1/objects/k/inspect'],
  ['write', 'PUT', '/v1/objects/k', '{"value":1}'],
  ['write', 'DELETE', '/v1/objects/k'],
  ['operate', 'POST', '/v1/repair', '{"all":true}']
] as const

test('each right allows its requests and those of the rights before it', async (t) => {
  const tokens = await fileOf(t, RIGHTS.map((right) => `${right} ${right}-token`).join('\n'))
  const { node, ask } = await served(t, {}, { tokens })
  for (const [needed, method, path, body] of ROUTES) {
    const send = (headers: Record<string, string>) =>
      ask(
        method,
        path,
        body === undefined ? { headers } : { headers: { ...headers, ...JSON_BODY }, body }
      )
    for (const headers of [
      {},
      bearer('unknown'),
      bearer(''),
      { authorization: 'Basic cmVhZDpyZWFk' }
    ]) {
      const before = node.asked.length
      const refused = await send(headers)
      assert.equal(refused.status, 401, `${method} ${path}`)
      assert.equal(refused.headers['www-authenticate'], 'Bearer realm="halley"')
      if (method !== 'HEAD') assert.equal(refused.json.error.code, 'TOKEN_INVALID')
      assert.equal(node.asked.length, before)
    }
    for (const right of RIGHTS) {
      const { status, json } = await send(bearer(`${right}-token`))
      const isAllowed = RIGHTS.indexOf(right) >= RIGHTS.indexOf(needed)
      assert.equal(status === 403, !isAllowed, `${method} ${path} with ${right}: ${status}`)
      if (!isAllowed && method !== 'HEAD')
        assert.deepEqual(
          [json.error.code, json.error.right, json.error.needed],
          ['RIGHT_MISSING', right, needed]
        )
    }
  }
  assert.equal((await ask('GET', '/healthz')).status, 200)
  assert.equal((await ask('GET', '/nowhere')).status, 404)
})

test('with tokens, clients may use any host name, and foreign pages are still refused', async (t) => {
  const { ask } = await served(t, {}, { tokens: await fileOf(t, 'read secret') })
  const host = 'node7.example'
  for (const [headers, wanted] of [
    [{ host, ...bearer('secret') }, 200],
    [{ host }, 401],
    [{ host, ...bearer('secret'), origin: 'https://evil.example' }, 403],
    [{ host, ...bearer('secret'), 'sec-fetch-site': 'cross-site' }, 403]
  ] as const)
    assert.equal(
      (await ask('GET', '/v1/objects/k', { headers })).status,
      wanted,
      JSON.stringify(headers)
    )
})

test('tokens are found however their file was saved', async (t) => {
  const text = '# ours\r\n\r\n  READ\t"first" # a comment\r\nwrite: second#2==\r\n'
  for (const saved of [
    text,
    `\ufeff${text}`,
    text.replaceAll('\r\n', '\n'),
    text.replaceAll('\r\n', '\r')
  ]) {
    const { ask } = await served(t, {}, { tokens: await fileOf(t, saved) })
    assert.equal((await ask('GET', '/v1/objects/k', { headers: bearer('first') })).status, 200)
    assert.equal((await ask('DELETE', '/v1/objects/k', { headers: bearer('first') })).status, 403)
    assert.equal(
      (await ask('DELETE', '/v1/objects/k', { headers: bearer('second#2==') })).status,
      200
    )
    assert.equal((await ask('GET', '/v1/objects/k', { headers: bearer('ours') })).status, 401)
  }
})

test('a file with an unclear line is refused, without showing the line', () => {
  for (const text of [
    'secret',
    'secret read',
    'admin secret',
    'read secret more',
    'read sécret',
    'read ""'
  ])
    assert.throws(
      () => parseTokens(`write other\n${text}`),
      ({ message }: Error) => message.startsWith('line 2 ') && !/secret|sécret/.test(message),
      text
    )
  assert.throws(() => parseTokens('read same\nwrite same'), /^Error: line 2 repeats a token$/)
  for (const empty of ['', '\n# read secret\n'])
    assert.throws(() => parseTokens(empty), /it has no tokens/)
})

test('a gateway does not start without its tokens', async (t) => {
  for (const [tokens, why] of [
    [
      join(await fileOf(t, ''), '..', 'absent'),
      /^cannot read .*absent: no such file or directory$/
    ],
    [tmpdir(), /^cannot read /],
    [await fileOf(t, Buffer.from([0xff, 0x00, 0x80])), /: it is not UTF-8; save it as UTF-8$/],
    [await fileOf(t, 'read'), /^cannot use .*: line 1 is not a right/]
  ] as const)
    await assert.rejects(startGateway(new FakeNode(), { host: '127.0.0.1', port: 0, tokens }), {
      code: 'TOKENS_INVALID',
      message: why
    })
})

test('changed tokens are used at once, and unusable ones are logged', async (t) => {
  const tokens = await fileOf(t, 'read old')
  const notices: string[] = []
  const { ask, gateway } = await served(t, {}, { tokens, onNotice: (line) => notices.push(line) })
  const statusOf = async (token: string) =>
    (await ask('GET', '/v1/objects/k', { headers: bearer(token) })).status
  await writeFile(tokens, 'read new')
  await gateway.reload()
  assert.deepEqual([await statusOf('old'), await statusOf('new')], [401, 200])
  assert.match(notices.splice(0).join('\n'), /^\S+ changed, and the new contents are in use$/)

  await writeFile(tokens, 'newer')
  for (let times = 0; times < 3; times++) await gateway.reload()
  assert.match(
    notices.splice(0).join('\n'),
    /^cannot use .*: line 1 .*; what was read before stays in use$/
  )
  await rm(tokens)
  for (let times = 0; times < 3; times++) await gateway.reload()
  assert.match(notices.splice(0).join('\n'), /^cannot read .*; what was read before stays in use$/)
  assert.equal(await statusOf('new'), 200)

  await writeFile(tokens, 'read newest')
  await gateway.reload()
  assert.deepEqual([await statusOf('new'), await statusOf('newest')], [401, 200])
})

test('with an address for operators, the other one serves only objects', async (t) => {
  const tokens = await fileOf(t, 'operate secret')
  const admin = { host: '127.0.0.1', port: 0 }
  const { ask: asked, gateway } = await served(t, {}, { admin, tokens })
  const headers = bearer('secret')
  for (const [needed, method, path, body] of ROUTES) {
    const sent = body === undefined ? { headers } : { headers: { ...headers, ...JSON_BODY }, body }
    const isElsewhere = needed === 'monitor' || needed === 'operate'
    const { status, json } = await asked(method, path, sent)
    assert.equal(status === 403, isElsewhere, path)
    if (isElsewhere) assert.equal(json.error.code, 'ADMIN_ONLY')
    assert.ok((await ask(gateway.adminUrl!, method, path, sent)).status < 300, path)
    assert.equal((await ask(gateway.adminUrl!, method, path)).status, 401, path)
  }
  assert.equal((await asked('GET', '/healthz')).status, 200)
})

test('a gateway does not start beyond loopback without tokens, nor with tokens on an open node', async (t) => {
  const tokens = await fileOf(t, 'monitor secret')
  const addresses = () => ['/ip4/192.0.2.1/tcp/4001']
  for (const [node, options, message] of [
    [{}, { host: '0.0.0.0' }, /--http at 0\.0\.0\.0 .*--tokens.*--insecure/],
    [{}, { admin: { host: '::', port: 0 } }, /--http-admin at :: .*--tokens.*--insecure/],
    [{ addresses }, { tokens }, /192\.0\.2\.1.*bypass --tokens.*--secret-file.*--insecure/]
  ] as const)
    await assert.rejects(served(t, node, options), { code: 'NODE_EXPOSED', message })
  await served(t, { addresses }, { tokens, insecure: true })
})

test('a gateway without tokens beyond loopback says that it is open', async (t) => {
  const tokens = await fileOf(t, 'monitor secret')
  for (const [options, isOpen] of [
    [{ host: '127.0.0.1' }, false],
    [{ host: '0.0.0.0', insecure: true }, true],
    [{ host: '0.0.0.0', tokens }, false]
  ] as const) {
    const { gateway } = await served(t, {}, options)
    const url = `http://127.0.0.1:${new URL(gateway.url).port}`
    assert.equal(
      (await ask(url, 'GET', '/v1/status', { headers: bearer('secret') })).json.http.open,
      isOpen
    )
  }
})

test('tokens without a required secret are a warning in the log, in status and in health', async (t) => {
  const tokens = await fileOf(t, 'monitor m')
  for (const [options, cluster, warning] of [
    [{ tokens }, {}, /any node that reaches it can join.*--secret-file$/],
    [{ tokens }, { secret: 'optional' }, /without --secret-optional/],
    [{ tokens }, { secret: 'required' }, /^$/],
    [{}, {}, /^$/]
  ] as const) {
    const status = () => ({ ...new FakeNode().status(), cluster })
    const { ask, notices } = await served(t, { status }, options)
    assert.match(notices.join(), warning)
    for (const path of ['/v1/status', '/v1/health']) {
      const { warnings } = (await ask('GET', path, { headers: bearer('m') })).json
      assert.deepEqual(
        warnings.filter((one: string) => one.includes('secret')),
        notices
      )
    }
  }
})

test('tokens from a pipe stay in use', { skip: process.platform === 'win32' }, async (t) => {
  const tokens = `${await fileOf(t, '')}.pipe`
  execFileSync('mkfifo', [tokens])
  const [{ ask, gateway }] = await Promise.all([
    served(t, {}, { tokens }),
    writeFile(tokens, 'read piped')
  ])
  for (const _ of [1, 2]) await gateway.reload()
  assert.equal((await ask('GET', '/v1/objects/k', { headers: bearer('piped') })).status, 200)
})

test('an unusable file of tokens is a warning until it is fixed, and the log shows both', async (t) => {
  const tokens = await fileOf(t, 'operate known')
  const { ask, gateway, notices } = await served(t, {}, { tokens })
  const warningsWith = async (text: string): Promise<string> => {
    await writeFile(tokens, text)
    await gateway.reload()
    return (await ask('GET', '/v1/status', { headers: bearer('known') })).json.warnings.join()
  }
  assert.match(await warningsWith('oprate other'), /cannot use .*: line 1 .* stays in use/)
  assert.doesNotMatch(await warningsWith('operate known'), /cannot use/)
  assert.match(notices.at(-1) ?? '', /can be used again$/)
})
