// Tests sending to names and listening to them, over HTTP and UDP.
import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { freePort, Programs } from '../../../../../test/support/program.ts'
import { serveAlone, startServed } from '../../../../../test/support/served.ts'
import { until } from '../../../../../test/support/wait.ts'

/** A header value that is not ASCII: UTF-8, with one character for each byte. */
const BYTES = Buffer.from('日本').toString('latin1')

const as = (user: string) => ({ authorization: `Basic ${btoa(user)}` })

/** Makes a function that sends a request, and returns the status and the text: `200 added`. */
const asker =
  (url: string) =>
  async (method: string, path: string, body?: string, headers = {}) => {
    const answer = await fetch(url + path, {
      method,
      headers,
      ...(body === undefined ? {} : { body })
    })
    return `${answer.status} ${(await answer.text()).trim()}`
  }

async function start(t: TestContext) {
  const url = await serveAlone(t, 'rendezvous')
  return { url, ask: asker(url) }
}

async function socket(t: TestContext) {
  const made = createSocket({ type: 'udp4', recvBufferSize: 1_000_000 }).bind(0, '127.0.0.1')
  await once(made, 'listening')
  t.after(() => made.close())
  return made
}

test('a webhook reaches a server and a reader, and a name belongs to whoever listened first', async (t) => {
  const { url, ask } = await start(t)
  assert.match(await ask('POST', '/hook', 'nobody hears it'), /^404/)
  const got: string[] = []
  const server = createServer(async (request: IncomingMessage, response) => {
    got.push(
      `${request.method} ${request.url} ${request.headers['content-type']} ${await text(request)}`
    )
    response.end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  assert.equal(
    await ask('PUT', `/hook?to=http:${port}/build`, undefined, as('ann:secret')),
    '200 added'
  )
  assert.match(await ask('PUT', `/hook?to=http:${port}`, undefined, as('ann:guess')), /^403/)
  assert.match(await ask('GET', '/hook'), /^403/)

  const reader = await fetch(`${url}/hook`, { headers: as('ann:secret') })
  const json = { 'content-type': 'application/json' }
  assert.equal(await ask('POST', '/hook', '{"done":true}', json), '202 sent to 2')
  const { value } = await reader.body!.getReader().read()
  assert.equal(new TextDecoder().decode(value), '{"done":true}\n')
  await until(() => got.length > 0)
  assert.deepEqual(got, ['POST /build application/json {"done":true}'])
  assert.match(await ask('DELETE', `/hook?to=http:${port}/build`), /^403/)
  assert.equal(
    await ask('DELETE', `/hook?to=http:${port}/build`, undefined, as('ann:secret')),
    '200 removed'
  )
})

test('a webhook is accepted only once the program has it, with its headers and query', async (t) => {
  const { ask } = await start(t)
  const got: string[] = []
  const server = createServer(async (request, response) => {
    const body = await text(request)
    if (body !== 'fail')
      got.push(
        `${request.url} ${request.headers['x-signature']} ${request.headers['content-disposition']} ${body[0]}`
      )
    setTimeout(() => response.writeHead(body === 'fail' ? 500 : 204).end(), 100)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  await ask('PUT', `/hook?to=http:${(server.address() as AddressInfo).port}/in?own=1`)
  const letters = [...'abcdefghijklmnopqrst']
  const answers = await Promise.all(
    letters.map((letter) =>
      ask('POST', '/hook/deep?token=%20', letter.repeat(15_000), {
        'X-Signature': letter,
        'Content-Disposition': BYTES
      })
    )
  )
  // On a busy machine, some may be told to try again.
  for (const answer of answers) assert.match(answer, /^202 sent to 1$|^503/)
  const accepted = letters.filter((_, at) => answers[at]!.startsWith('202'))
  assert.ok(accepted.length > 2, 'more than the object has room for')
  for (const letter of accepted)
    assert.ok(
      got.includes(`/in?own=1&token=%20 ${letter} ${BYTES} ${letter}`),
      `${letter} in ${got}`
    )
  assert.equal(new Set(got).size, got.length)
  assert.equal(await ask('POST', '/hook', 'fail'), '502 the program answered 500')
  server.close().closeAllConnections()
  assert.match(await ask('POST', '/hook', 'gone'), /^502 the program does not answer/)
})

test('between two machines, datagrams take a link, follow the listeners, and end with the name', async (t) => {
  const programs = new Programs()
  t.after(() => programs.stop('SIGTERM'))
  const [here, there] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  await startServed(
    programs,
    'rendezvous',
    there,
    ...(await startServed(programs, 'rendezvous', here)).bootstrap
  )
  const [atHome, afar] = [asker(`http://${here}`), asker(`http://${there}`)]
  const echo = async (path: string, mark: string) => {
    const server = await socket(t)
    server.on('message', (data, from) => server.send(`${mark} ${data}`, from.port, from.address))
    assert.equal(
      await atHome('PUT', `${path}?to=udp:${server.address().port}`, undefined, as('ann:pw')),
      '200 added'
    )
  }
  await echo('/game', 'any')
  const port = Number((await afar('PUT', '/game/one')).split(' ')[1])
  const player = await socket(t)
  const heard: string[] = []
  player.on('message', (data) => heard.push(`${data}`))
  let round = 0
  /**
   * A name's object takes at most 64 datagrams at once, so only a link brings all of these. They
   * are alike, as a loop's would be.
   */
  const burst = (...marks: string[]) => {
    const texts: string[] = []
    const isWhole = (text: string) => {
      const answers = heard.filter((answer) => answer.endsWith(` ${text}`))
      return (
        answers.length === 100 * marks.length &&
        answers.every((answer) => marks.includes(answer.split(' ')[0]!))
      )
    }
    const send = async () => {
      texts.push(`${++round}`)
      for (let count = 0; count < 100; count++) player.send(`${round}`, port, '127.0.0.1')
      await pause(300)
      return texts.some(isWhole)
    }
    return until(send, () => `all answers from ${marks}; the last was ${heard.at(-1)}`)
  }
  await burst('any')
  await echo('/game/one', 'first')
  await burst('first')
  await echo('/game/one', 'second')
  await burst('first', 'second')

  assert.match(await atHome('DELETE', '/game/one', undefined, as('eve:guess')), /^403/)
  assert.match(await afar('DELETE', `/game/one?port=${port}`, undefined, as('eve:guess')), /^404/)
  assert.equal(await atHome('DELETE', '/game/one', undefined, as('ann:pw')), '200 removed')
  await until(
    async () => (await afar('PUT', `/game?port=${port}`)) === `200 ${port}`,
    'that the port is free'
  )
  await burst('any')
  assert.equal(await afar('DELETE', `/game?port=${port}`), '200 removed')
  assert.match(await afar('GET', '/game/one', undefined, as('eve:guess')), /^403/)
})

test('programs exchange datagrams through a port, and each caller gets its own answers', async (t) => {
  const { ask } = await start(t)
  const echo = await socket(t)
  echo.on('message', (data, from) => echo.send(`${data}!`, from.port, from.address))
  assert.equal(await ask('PUT', `/game?to=udp:${echo.address().port}`), '200 added')
  const port = Number((await ask('PUT', '/game')).split(' ')[1])
  for (const name of ['ann', 'bob']) {
    const player = await socket(t)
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
  assert.equal(await ask('POST', '/a', 'round and round'), '502 the program answered 502')
  assert.match(await ask('POST', '/a', 'x', { 'rendezvous-hops': '8' }), /^508/)
  assert.match(await ask('POST', '/a', 'x'.repeat(20_000)), /^413/)
  assert.match(await ask('PUT', '/a?to=http:example.org'), /^400/)
  assert.match(await ask('PATCH', '/a'), /^405/)
  assert.match(await ask('GET', '/%20'), /^404/)
})
