// A client that has stopped reading costs an application bounded memory, and one that reads on gets
// everything.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import { serveAlone } from '../../../../test/support/served.ts'
import { until } from '../../../../test/support/wait.ts'
import { inOrder } from '../src/common/http.ts'
import { Topics } from '../src/topics/topics.ts'

const get = (path: string, headers = '') =>
  `GET ${path} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`

/** Sends all requests at once, and keeps what comes back. */
function pipeline(t: TestContext, url: string, requests: string) {
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  t.after(() => socket.destroy())
  const got = { socket, text: '' }
  // A server that closes the connection resets it, because it has unread requests.
  socket.on('error', () => socket.destroy())
  socket.on('data', (part) => {
    got.text += part
  })
  socket.write(requests)
  return got
}

test('the web cache fetches a pipelined page only when the one before has been sent', async (t) => {
  const events: string[] = []
  const site = createServer(({ url }, response) => {
    events.push(`asked ${url}`)
    // Another request to the cache gives it the time to ask too early.
    void fetch(`${cache}/other`, { method: 'PURGE' }).then(() => {
      events.push(`sent ${url}`)
      response.setHeader('cache-control', 'no-store').end(`page ${url}`)
    })
  })
  await once(site.listen(0, '127.0.0.1'), 'listening')
  t.after(() => site.close().closeAllConnections())
  const origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`
  const cache = await serveAlone(t, 'web-cache', '--site', `localhost=${origin}`)
  const paths = ['/a', '/b', '/c']
  const got = pipeline(
    t,
    cache,
    paths.map((path) => get(path, 'Cache-Control: no-store\r\n')).join('')
  )
  await until(() => got.text.includes('page /c'))
  assert.deepEqual(
    events,
    paths.flatMap((path) => [`asked ${path}`, `sent ${path}`])
  )
})

for (const name of ['archive', 'topics', 'rendezvous'] as const) {
  test(`${name} answers thousands of pipelined requests`, async (t) => {
    const got = pipeline(t, await serveAlone(t, name), get('/').repeat(3_000))
    await until(() => got.text.match(/HTTP\/1\.1 \d/g)?.length === 3_000)
  })
}

for (const [kind, request] of [
  ['gets', get(`/${'x'.repeat(100)}`)],
  ['posts', `POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n${'x'.repeat(100)}`]
] as const) {
  test(`a connection is not read while many ${kind} wait on it, and all are answered`, async (t) => {
    const total = 10_000
    let parsed = 0
    let served = 0
    let mostWaiting = 0
    const server = createServer(
      inOrder((request, response) => {
        served++
        request.resume().on('end', () => setImmediate(() => response.end('done')))
      })
    )
    server.on('request', () => {
      parsed++
      mostWaiting = Math.max(mostWaiting, parsed - served)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close().closeAllConnections())
    const got = pipeline(
      t,
      `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      request.repeat(total)
    )
    await until(() => got.text.match(/done/g)?.length === total)
    // The server pauses the socket when 1,024 requests wait (`PIPELINED` in common/http.ts).
    // Node.js reads 64 KiB at a time, so the test allows for the requests of two more reads.
    assert.ok(
      mostWaiting <= 1_024 + (2 * 65_536) / request.length,
      `${mostWaiting} requests have waited`
    )
  })
}

test('topics survives a pipelined WebSocket, and serves long backlogs in order', async (t) => {
  const url = await serveAlone(t, 'topics')
  // A WebSocket cannot be pipelined, and must not end the server.
  const { socket } = pipeline(
    t,
    url,
    get('/news/json') + get('/news/ws', 'Connection: Upgrade\r\nUpgrade: websocket\r\n')
  )
  await until(() => socket.closed)

  const publish = async (count: number, headers: (at: number) => Record<string, string>) => {
    const titles = Array.from({ length: count }, (_, at) => `${count}/${at}`)
    for (const [at, title] of titles.entries()) {
      const sent = { method: 'POST', body: 'x'.repeat(4_000), headers: { title, ...headers(at) } }
      assert.equal((await fetch(`${url}/${at % 3 === 0 ? 'one' : 'two'}`, sent)).status, 200)
      // Messages of different topics are ordered by their millisecond.
      const publishedAt = Date.now()
      await until(() => Date.now() > publishedAt + 1)
    }
    return titles
  }
  const poll = async (query: string): Promise<string[]> => {
    const text = await (await fetch(`${url}/one,two/json?poll=1${query}`)).text()
    return text.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line).title))
  }
  const published = await publish(90, () => ({}))
  const scheduled = await publish(45, (at) => ({ delay: `${at + 10}m` }))
  assert.deepEqual(await poll(''), published)
  assert.deepEqual((await poll('&scheduled=1')).toSorted(), [...published, ...scheduled].toSorted())
})

test('a reader of a topic fetches its backlog a batch at a time, up to where it ended at first', async () => {
  await using network = await createTestNetwork()
  const topics = new Topics(network.nodes[0]!)
  const publish = async (count: number) => {
    const ids: string[] = []
    while (ids.length < count) ids.push(await topics.publish('news', 'x'.repeat(8_000)))
    return ids
  }
  const backlog = await publish(30)
  const stop = new AbortController()
  const got: string[] = []
  try {
    for await (const { entries, hasMore } of topics.read('news', 'all', stop.signal)) {
      // A batch ends at about 64,000 characters, which are 8 of these messages; 12 leaves a margin.
      assert.ok(entries.length < 12, `a batch of ${entries.length}`)
      got.push(...entries.map(({ id }) => id))
      if (!hasMore) break
      assert.ok(got.length < backlog.length, 'the backlog has no end')
      await publish(10)
    }
  } finally {
    stop.abort()
  }
  assert.deepEqual(got, backlog)
})
