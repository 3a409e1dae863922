// The rows of the suite `breadth` for the tracker, the servers of `halley serve`, pages and
// webhooks. Each trial has a server of its own, and speaks that server's protocol.
import assert from 'node:assert/strict'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { Programs } from '../../../test/support/program.ts'
import { eventually, LIMIT_MS } from '../../../test/support/wait.ts'
import { startNodes } from '../nodes.ts'
import { repeat } from '../requests.ts'
import { Client, portOf } from '../suites/bittorrent-client.ts'
import { IN_FLIGHT, joinAll, swarmsOf } from '../suites/bittorrent-trackers.ts'
import { httpClient } from '../systems/program.ts'
import { AT_ONCE, LONE, linesOf, type Verbs } from './interfaces.ts'
import { type Row, row, type Trial } from './row.ts'
import { endOf, text } from './values.ts'

const TRACKER = ['--tracker', '127.0.0.1:0', '--announce-rate-all', '1000000']
const ANN = { authorization: `Basic ${btoa('ann:password')}` }

const SENDER = `export default class Sender {
  answers = 0
  send(count: number) { for (let at = 0; at < count; at++) comet.webhook('site', { body: { at } }) }
  onAnswer({ status }) { if (status === 200) this.answers++ }
  answered() { return this.answers }
}`

type Sender = { send(count: number): void; answered(): number }

async function start(
  serve: Verbs['serve'],
  { stack, pids }: Trial,
  name: string,
  ...flags: string[]
) {
  const { program, url } = await serve(stack.use(new Programs()), name, ...flags)
  pids.push(program.child.pid as number)
  const connections = stack.use(httpClient(url))
  const ask = async (...request: Parameters<typeof connections.ask>) => {
    const { status, body } = await connections.ask(...request)
    assert.ok(status < 300, `${request[0]} ${request[1]}: ${status} ${body}`)
    return body
  }
  return { url, ask }
}

/** Starts a web server in this process, and returns its port. */
async function listen({ stack }: Trial, listener: RequestListener): Promise<number> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  stack.defer(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

/** A web cache in front of a site whose pages have this body. */
async function startCache(serve: Verbs['serve'], trial: Trial, page: string) {
  const site = { requests: 0 }
  const port = await listen(trial, (_, response) => {
    site.requests++
    response
      .writeHead(200, { 'cache-control': 'max-age=600', 'content-length': page.length })
      .end(page)
  })
  const { ask } = await start(
    serve,
    trial,
    'web-cache',
    '--site',
    `127.0.0.1=http://127.0.0.1:${port}`
  )
  return { site, get: async (path: string) => assert.equal(await ask('GET', path), page) }
}

async function fillTopic(serve: Verbs['serve'], trial: Trial) {
  const { ask } = await start(serve, trial, 'topics')
  await repeat(trial.size, AT_ONCE, (at) => ask('POST', '/news', `message ${at}`))
  return ask
}

/** Registers a phone by SIP over UDP. */
async function register(socket: Socket, url: string, user: string, turn: number): Promise<void> {
  const address = `<sip:${user}@home>`
  const lines = [
    'REGISTER sip:home SIP/2.0',
    `Via: SIP/2.0/UDP 127.0.0.1;branch=z9hG4bK${user}-${turn};rport`,
    ...[
      `From: ${address};tag=1`,
      `To: ${address}`,
      `Call-ID: ${user}`,
      `CSeq: ${turn + 1} REGISTER`
    ],
    `Contact: <sip:${user}@127.0.0.1:${socket.address().port}>`
  ]
  socket.send(`${lines.join('\r\n')}\r\n\r\n`, portOf(url), '127.0.0.1')
  const [answer] = await once(socket, 'message', { signal: AbortSignal.timeout(LIMIT_MS) })
  assert.match(String(answer), /^SIP\/2.0 200/)
}

export const SERVERS: Readonly<Record<string, Row>> = {
  tracker: row({
    what: 'announce to a swarm of N, by UDP',
    size: 200,
    work: 'constant',
    verb: 'serve',
    async prepare(_, { size, stack, pids }) {
      const nodes = stack.use(await startNodes(1, { flags: TRACKER }))
      pids.push(...nodes.pids)
      const port = portOf(
        (nodes.all[0] as { bittorrent?: { tracker: string } }).bittorrent?.tracker
      )
      const client = stack.use(await Client.open())
      const tracker = { system: 'Halley', port, pids, inFlight: IN_FLIGHT.others }
      const { kind } = await joinAll(client, tracker, swarmsOf(1, size), 0.05)
      return async () => assert.equal(await client.askInTurn(kind, 1, 0), 0)
    }
  }),
  webhooks: row({
    what: 'send N webhooks, and get their answers',
    size: 6,
    work: 'linear',
    verb: 'serve',
    countsRequests: true,
    async prepare(_, trial) {
      const { size, stack, pids } = trial
      const port = await listen(trial, (request, response) =>
        request.resume().on('end', () => response.end())
      )
      const site = { url: `http://127.0.0.1:${port}/`, classes: ['sender'] }
      const files = { '--webhooks': JSON.stringify({ site }) }
      const nodes = stack.use(await startNodes(1, { files, classes: { sender: SENDER } }))
      pids.push(...nodes.pids)
      const sender = nodes.client().object<Sender>('sender', 'one', { signal: endOf(trial) })
      const answers = sender.answered.watch()
      return async (turn) => {
        await sender.send(size)
        while ((await answers.next()).value?.value !== turn * size);
      }
    }
  }),
  page: row({
    what: 'fetch one of a page’s N files',
    size: 20,
    work: 'constant',
    verb: 'serve',
    async prepare(_, { size, stack }) {
      const node = stack.adopt(await createNode(LONE), (one) => one.stop())
      const address = { host: '127.0.0.1', port: 0 }
      const gateway = stack.adopt(await startGateway(node, { ...address, page: address }), (one) =>
        one.stop()
      )
      const files = Array.from({ length: size }, () => text(10_000))
      const page = await Array.fromAsync(files, async (file, at) => {
        const piece = await eventually(() => node.releases.upload(Buffer.from(file)))
        return { path: at === 0 ? 'index.html' : `${at}.js`, bytes: file.length, pieces: [piece] }
      })
      await node.releases.add({ page })
      const connections = stack.use(httpClient(gateway.pageUrl as string))
      return async () => assert.ok((await connections.ask('GET', '/1.js')).body === files[1])
    }
  }),
  'archive-put': row({
    what: 'archive: store N bytes',
    size: 500_000,
    work: 'linear',
    verb: 'serve',
    beside: 'set-bytes',
    async prepare(serve, trial) {
      const { ask } = await start(serve, trial, 'archive')
      const file = text(trial.size)
      return async (turn) =>
        assert.match(await ask('PUT', '/file', turn + file, ANN), /[0-9a-f]{64}/)
    }
  }),
  'archive-get': row({
    what: 'archive: fetch N bytes',
    size: 500_000,
    work: 'linear',
    verb: 'serve',
    beside: 'get-bytes',
    async prepare(serve, trial) {
      const { ask } = await start(serve, trial, 'archive')
      const file = text(trial.size)
      const link = (await ask('PUT', '/file', file, ANN)).trim()
      return async () => assert.ok((await ask('GET', link)) === file)
    }
  }),
  'ntfy-publish': row({
    what: 'topics: publish after N messages',
    size: 100,
    work: 'constant',
    verb: 'serve',
    async prepare(serve, trial) {
      const ask = await fillTopic(serve, trial)
      return async (turn) =>
        assert.equal(JSON.parse(await ask('POST', '/news', `${turn}`)).message, `${turn}`)
    }
  }),
  'ntfy-poll': row({
    what: 'topics: poll N messages',
    size: 100,
    work: 'linear',
    verb: 'serve',
    beside: 'keys',
    async prepare(serve, trial) {
      const ask = await fillTopic(serve, trial)
      return async () =>
        assert.equal((await ask('GET', '/news/json?poll=1')).trim().split('\n').length, trial.size)
    }
  }),
  'ntfy-stream': row({
    what: 'topics: publish to N subscribers',
    size: 20,
    work: 'linear',
    verb: 'serve',
    async prepare(serve, trial) {
      const { url, ask } = await start(serve, trial, 'topics')
      const signal = endOf(trial)
      const streams = Array.from({ length: trial.size }, () =>
        linesOf(`${url}/news/json`, { signal })
      )
      const allGet = (expected: string) =>
        Promise.all(
          streams.map(async (lines) => {
            let line = ''
            while (!line.includes(expected)) line = (await lines.next()).value
          })
        )
      await allGet('"open"')
      return (turn) => Promise.all([allGet(`"turn ${turn}"`), ask('POST', '/news', `turn ${turn}`)])
    }
  }),
  'cache-hit': row({
    what: 'web-cache: hit of N bytes',
    size: 50_000,
    work: 'linear',
    verb: 'serve',
    beside: 'get-bytes',
    async prepare(serve, trial) {
      const { site, get } = await startCache(serve, trial, text(trial.size))
      await get('/page')
      trial.stack.defer(() => assert.equal(site.requests, 1))
      return () => get('/page')
    }
  }),
  'cache-miss': row({
    what: 'web-cache: miss among N pages',
    size: 50,
    work: 'constant',
    verb: 'serve',
    async prepare(serve, trial) {
      const { get } = await startCache(serve, trial, text(10_000))
      await repeat(trial.size, AT_ONCE, (at) => get(`/old/${at}`))
      return (turn) => get(`/new/${turn}`)
    }
  }),
  rendezvous: row({
    what: 'rendezvous: webhook to one of N names',
    size: 10,
    work: 'constant',
    verb: 'serve',
    async prepare(serve, trial) {
      let received = ''
      const port = await listen(trial, (request, response) => {
        received = request.url ?? ''
        request.resume().on('end', () => response.end())
      })
      const { ask } = await start(serve, trial, 'rendezvous')
      await repeat(trial.size, AT_ONCE, (at) => ask('PUT', `/hook${at}?to=http:${port}/`, '', ANN))
      await eventually(() => ask('POST', '/hook0', '{}'))
      return async (turn) => {
        await ask('POST', `/hook0?turn=${turn}`, '{}')
        assert.equal(received, `/?turn=${turn}`)
      }
    }
  }),
  telephone: row({
    what: 'telephone: register one of N phones',
    size: 50,
    work: 'constant',
    verb: 'serve',
    async prepare(serve, trial) {
      const { url } = await start(serve, trial, 'telephone')
      const socket = trial.stack.use(createSocket('udp4').bind(0, '127.0.0.1'))
      await once(socket, 'listening')
      await repeat(trial.size, 1, (at) => register(socket, url, `user${at}`, 0))
      return (turn) => register(socket, url, `user${turn % trial.size}`, turn)
    }
  })
}
