// Tests the archive as restic and curl use it, and with invalid, oversized and repeated requests.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import { type TestContext, test } from 'node:test'
import { serveAlone, serveGuarded } from '../../../../../test/support/served.ts'
import { until } from '../../../../../test/support/wait.ts'

const V2 = 'application/vnd.x.restic.rest.v2'

/**
 * Starts an archive of one node. Returns a function that asks it, with the user and password
 * `ann:secret` unless others are named.
 */
async function startArchive(t: TestContext, ...flags: readonly string[]) {
  const url = await serveAlone(t, 'archive', ...flags)
  const ask = (
    method: string,
    path: string,
    body?: Uint8Array<ArrayBuffer>,
    headers = {},
    user = 'ann:secret'
  ) =>
    fetch(url + path, {
      method,
      headers: { ...(user === '' ? {} : { authorization: `Basic ${btoa(user)}` }), ...headers },
      ...(body === undefined ? {} : { body })
    })
  return { url, ask }
}

const hashOf = (content: Uint8Array) => createHash('sha256').update(content).digest('hex')

test('a repository as restic uses it', async (t) => {
  const { ask } = await startArchive(t)
  const status = async (...args: Parameters<typeof ask>) => (await ask(...args)).status
  const pack = randomBytes(250_000)
  const name = hashOf(pack)
  const path = `/backups/data/${name}`

  assert.equal(await status('HEAD', '/backups/config'), 404)
  assert.equal(await status('POST', path, pack), 404, 'there is no repository yet')
  for (let time = 0; time < 2; time++)
    assert.equal(await status('POST', '/backups/?create=true'), 200)
  assert.equal(await status('POST', '/backups/config', Buffer.from('config')), 200)
  assert.equal(await (await ask('GET', '/backups/config')).text(), 'config')

  assert.equal(await status('POST', path, pack), 200)
  const head = await ask('HEAD', path)
  assert.deepEqual([head.status, head.headers.get('content-length')], [200, '250000'])
  for (const [range, start, end] of [
    ['bytes=0-', 0, 250_000],
    ['bytes=98300-98309', 98_300, 98_310],
    ['bytes=249990-999999', 249_990, 250_000],
    ['bytes=-7', 249_993, 250_000]
  ] as const) {
    const part = await ask('GET', path, undefined, { range })
    assert.deepEqual(
      [part.status, part.headers.get('content-range')],
      [206, `bytes ${start}-${end - 1}/250000`]
    )
    assert.deepEqual(Buffer.from(await part.arrayBuffer()), pack.subarray(start, end))
  }
  assert.equal(await status('GET', path, undefined, { range: 'bytes=250000-' }), 416)

  assert.deepEqual(await (await ask('GET', '/backups/data/')).json(), [name])
  const listed = await ask('GET', '/backups/data/', undefined, { accept: V2 })
  assert.equal(listed.headers.get('content-type'), V2)
  assert.deepEqual(await listed.json(), [{ name, size: 250_000 }])
  assert.deepEqual(await (await ask('GET', '/backups/locks/')).json(), [])

  for (const user of ['', 'ann:guess'])
    for (const [method, what] of [
      ['GET', path],
      ['DELETE', path],
      ['GET', '/backups/keys/'],
      ['POST', '/backups/?create=true'],
      ['DELETE', '/backups/']
    ] as const)
      assert.equal(
        await status(method, what, undefined, {}, user),
        401,
        `${method} ${what} by ${user}`
      )

  assert.equal(await status('POST', path, Buffer.from('other')), 403, 'the file is there')
  assert.equal(await status('POST', '/backups/config', Buffer.from('other')), 403)
  assert.equal(await status('POST', `/backups/data/${'0'.repeat(64)}`, pack), 400, 'another hash')
  assert.equal(await status('POST', '/backups/data/nonsense', pack), 404)
  assert.equal(await status('PATCH', path), 405)
  assert.equal(await status('GET', `/${'x'.repeat(2_000)}/config`), 414)
  assert.equal(await status('POST', '/backups/keys/'.concat(name), randomBytes(1_000_001)), 413)

  assert.equal(await status('DELETE', path), 200)
  for (const method of ['HEAD', 'GET']) assert.equal(await status(method, path), 404)
  assert.equal(await status('DELETE', path), 200, 'a client that got no answer deletes it again')
  assert.equal(await status('POST', path, pack), 200, 'a deleted file may come back')
  assert.equal(await status('DELETE', '/backups/'), 200)
  assert.equal(await status('GET', '/backups/data/'), 404)

  const odd = [
    '/',
    '/data/',
    '/data/data/',
    '/config/',
    '/ann/keys/',
    `/${name}/`,
    '/K%C3%BCche%201/'
  ]
  for (const repository of odd) {
    assert.equal(await status('POST', `${repository}?create=true`), 200, repository)
    assert.equal(
      await status('POST', `${repository}config`, Buffer.from(repository)),
      200,
      repository
    )
    assert.equal(await status('POST', `${repository}data/${name}`, pack), 200, repository)
  }
  for (const repository of odd) {
    assert.equal(await (await ask('GET', `${repository}config`)).text(), repository)
    assert.deepEqual(await (await ask('GET', `${repository}data/`)).json(), [name])
    assert.equal(await status('DELETE', repository), 200)
  }
})

test('a machine that only appends deletes nothing but locks', async (t) => {
  const { ask } = await startArchive(t, '--append-only')
  const content = randomBytes(100)
  const name = hashOf(content)
  await ask('POST', '/safe/?create=true')
  for (const [type, status] of [
    ['locks', 200],
    ['data', 403]
  ] as const) {
    assert.equal((await ask('POST', `/safe/${type}/${name}`, content)).status, 200)
    assert.equal((await ask('DELETE', `/safe/${type}/${name}`)).status, status)
  }
  for (const path of ['/safe/', '/safe/locks/'])
    assert.equal((await ask('DELETE', path)).status, 403)
  assert.equal((await ask('DELETE', `/${name}`)).status, 403)
})

test('a machine that only appends accepts the same file again, even while the first attempt is in flight', async (t) => {
  const { ask } = await startArchive(t, '--append-only')
  const content = randomBytes(100_000)
  await ask('POST', '/safe/?create=true')
  for (const path of ['/safe/config', `/safe/data/${hashOf(content)}`]) {
    const post = async (body = content) => (await ask('POST', path, body)).status
    const statuses = [
      ...(await Promise.all([post(), post()])),
      await post(),
      await post(randomBytes(9))
    ]
    assert.deepEqual(statuses, [200, 200, 200, 403])
    assert.deepEqual(Buffer.from(await (await ask('GET', path)).arrayBuffer()), content)
  }
})

test('files for curl', async (t) => {
  const { url, ask } = await startArchive(t)
  const content = randomBytes(100_000)
  const hash = hashOf(content)
  for (const [user, status] of [
    ['ann:secret', 201],
    ['bob:secret', 200]
  ] as const) {
    const stored = await ask('PUT', '/photo.jpg', content, {}, user)
    assert.deepEqual([stored.status, await stored.text()], [status, `${url}/${hash}\n`])
  }
  assert.deepEqual(
    Buffer.from(await (await ask('GET', `/${hash}`, undefined, {}, '')).arrayBuffer()),
    content
  )
  const again = await ask('GET', `/${hash}`, undefined, { 'if-none-match': `"${hash}"` })
  assert.deepEqual([again.status, again.headers.get('etag')], [304, `"${hash}"`])
  assert.equal(
    (await ask('PUT', '/x', content, { 'content-range': 'bytes 5-9/10' })).status,
    400,
    'a part'
  )
  assert.equal((await ask('PUT', `/${'0'.repeat(64)}`, content)).status, 400)
  assert.equal(
    (await ask('PUT', '/x', content, { origin: 'http://elsewhere.example' })).status,
    403
  )
  assert.equal((await ask('DELETE', `/${hash}`, undefined, {}, 'eve:secret')).status, 401)
  assert.equal((await ask('DELETE', `/${hash}`)).status, 200)
  assert.equal((await ask('HEAD', `/${hash}`)).status, 200, 'bob still has it')
  assert.equal((await ask('DELETE', `/${hash}`, undefined, {}, 'bob:secret')).status, 200)
  assert.equal((await ask('GET', `/${hash}`)).status, 404)
  assert.equal((await ask('GET', '/')).headers.get('content-type'), 'text/html; charset=utf-8')

  const upload = (headers: Record<string, string | number>) =>
    request(`${url}/x`, { method: 'PUT', headers })
  const tooLarge = upload({ 'content-length': 1e12, expect: '100-continue' })
  tooLarge.flushHeaders()
  const [refused] = await once(tooLarge, 'response')
  assert.equal(refused.statusCode, 413)
  tooLarge.destroy()

  // The node survives a client that disconnects in mid-request.
  const halfDone = upload({ 'content-length': 1_000_000 })
  halfDone.on('error', () => {})
  await new Promise((resolve) => halfDone.write(content, resolve))
  halfDone.destroy()
  assert.equal((await ask('PUT', '/photo.jpg', content)).status, 201)
})

test('a download whose piece is lost breaks off, and the log names the piece', async (t) => {
  const { url, http, program } = await serveGuarded(t, 'archive', 'write *')
  const stored = await fetch(`${url}/file`, { method: 'PUT', body: Buffer.alloc(2_500_000) })
  const keys = await (await fetch(new URL('/v1/keys', http))).text()
  const [piece = ''] = /archive\/piece\/[-\w]+\/1/.exec(keys) ?? []
  const deleted = await fetch(new URL(`/v1/objects/${encodeURIComponent(piece)}`, http), {
    method: 'DELETE'
  })
  assert.equal(deleted.status, 200)
  const download = await fetch(stored.headers.get('location')!, {
    signal: AbortSignal.timeout(60_000)
  })
  await assert.rejects(download.arrayBuffer(), /terminated/)
  await until(() => /piece 1 of \S+ cannot be found/.test(program.err))
})

test('an offer of a WebSocket is ignored', async (t) => {
  const { url } = await startArchive(t)
  const headers = { connection: 'upgrade', upgrade: 'websocket' }
  const [response] = await once(request(url, { headers, agent: false }).end(), 'response')
  assert.equal(response.resume().statusCode, 200)
})
