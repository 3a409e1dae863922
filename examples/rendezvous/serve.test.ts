// Tests sending to names and listening to them, over HTTP and UDP.
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { serveAlone } from '../../test/support/served.ts'
import { until } from '../../test/support/wait.ts'

const as = (user: string) => ({ authorization: `Basic ${btoa(user)}` })

async function start(t: TestContext) {
  const url = await serveAlone(t, 'rendezvous')
  const ask = async (method: string, path: string, body?: string, headers = {}) => {
    const answer = await fetch(url + path, { method, headers, ...(body === undefined ? {} : { body }) })
    return `${answer.status} ${(await answer.text()).trim()}`
  }
  return { url, ask }
}

test('a webhook reaches a server and a reader, and a name belongs to whoever listened first', async (t) => {
  const { url, ask } = await start(t)
  assert.match(await ask('POST', '/hook', 'nobody hears it'), /^404/)
  const got: string[] = []
  const server = createServer(async (request: IncomingMessage, response) => {
    got.push(`${request.method} ${request.url} ${request.headers['content-type']} ${await text(request)}`)
    response.end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  assert.equal(await ask('PUT', `/hook?to=http:${port}/build`, undefined, as('ann:secret')), '200 added')
  assert.match(await ask('PUT', `/hook?to=http:${port}`, undefined, as('ann:guess')), /^403/)
  assert.match(await ask('GET', '/hook'), /^403/)

  const reader = await fetch(`${url}/hook`, { headers: as('ann:secret') })
  const json = { 'content-type': 'application/json' }
  assert.equal(await ask('POST', '/hook', '{"done":true}', json), '202 sent to 2')
  const { value } = await reader.body!.getReader().read()
  assert.equal(new TextDecoder().decode(value), '{"done":true}\n')
  await until(() => got.length > 0)
  assert.deepEqual(got, ['POST /build application/json {"done":true}'])
  assert.equal(await ask('DELETE', `/hook?to=http:${port}/build`), '200 removed')
})

test('programs exchange datagrams through a port, and each caller gets its own answers', async (t) => {
  const { ask } = await start(t)
  const socket = async () => {
    const made = createSocket('udp4')
    made.bind(0, '127.0.0.1')
    await once(made, 'listening')
    t.after(() => made.close())
    return made
  }
  const echo = await socket()
  echo.on('message', (data, from) => echo.send(`${data}!`, from.port, from.address))
  assert.equal(await ask('PUT', `/game?to=udp:${echo.address().port}`), '200 added')
  const port = Number((await ask('PUT', '/game')).split(' ')[1])
  for (const name of ['ann', 'bob']) {
    const player = await socket()
    for (let round = 0; round < 3; round++) {
      const answered = once(player, 'message', { signal: AbortSignal.timeout(60_000) })
      player.send(`${name} ${round}`, port, '127.0.0.1')
      assert.equal(`${(await answered)[0]}`, `${name} ${round}!`)
    }
  }
})

test('names that lead to each other, and wrong requests, are refused', async (t) => {
  const { url, ask } = await start(t)
  const { port } = new URL(url)
  for (const [name, other] of [
    ['a', 'b'],
    ['b', 'a']
  ])
    assert.equal(await ask('PUT', `/${name}?to=http:${port}/${other}`), '200 added')
  assert.equal(await ask('POST', '/a', 'round and round'), '202 sent to 1')
  assert.match(await ask('POST', '/a', 'x', { 'rendezvous-hops': '8' }), /^508/)
  assert.match(await ask('POST', '/a', 'x'.repeat(20_000)), /^413/)
  assert.match(await ask('PUT', '/a?to=http:example.org'), /^400/)
  assert.match(await ask('PATCH', '/a'), /^405/)
  assert.match(await ask('GET', '/%20'), /^404/)
})
