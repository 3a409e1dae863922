// A gateway over a fake node for one test, and three ways to talk to it: with HTTP, over a
// WebSocket, and with bytes of one's own.
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { type Agent, request } from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { WebSocket } from 'ws'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { type Gateway, type GatewayOptions, startGateway } from '../src/start.ts'
import { FakeNode } from './fake-node.ts'

// biome-ignore lint/suspicious/noExplicitAny: tests look into JSON of every form
type Json = any

export interface Served {
  readonly node: FakeNode
  readonly gateway: Gateway
  /** What the gateway reported as its own faults. */
  readonly faults: unknown[]
  /** Its lines for the log. */
  readonly notices: string[]
  ask(method: string, path: string, sent?: Sent): Promise<Got>
  /** Sends bytes, and resolves with all that came back when the gateway closed the connection. */
  raw(bytes: string): Promise<string>
}

export interface Sent {
  readonly headers?: Record<string, string>
  readonly body?: string | Buffer
  /** Default: a new connection. */
  readonly agent?: Agent
}

export interface Got {
  readonly status: number
  readonly headers: Record<string, string | string[] | undefined>
  readonly text: string
  readonly json: Json
}

/** Closes each client of the present test. A stop would wait for them. */
const clients: (() => void)[] = []

/** @param answers what the node shall answer from the start */
export async function served(
  t: TestContext,
  answers: Partial<Pick<FakeNode, 'addresses' | 'ringing' | 'status'>> = {},
  options: Partial<GatewayOptions> = {}
): Promise<Served> {
  const node = Object.assign(new FakeNode(), answers)
  const faults: unknown[] = []
  const notices: string[] = []
  const gateway = await startGateway(node, {
    host: '127.0.0.1',
    port: 0,
    onFault: (fault) => faults.push(fault),
    onNotice: (line) => notices.push(line),
    ...options
  })
  t.after(() => {
    for (const close of clients.splice(0)) close()
    return gateway.stop()
  })
  return {
    node,
    gateway,
    faults,
    notices,
    ask: (method, path, sent) => ask(gateway.url, method, path, sent),
    raw: (bytes) => raw(gateway.url, bytes)
  }
}

// The path goes out as it is: no URL parser takes `..` or `%zz` for something else.
export function ask(
  url: string,
  method: string,
  path: string,
  { headers = {}, body, agent }: Sent = {}
): Promise<Got> {
  const { hostname, port } = new URL(url)
  return new Promise((resolve, reject) => {
    const asking = request(
      { hostname, port, method, path, headers, agent: agent ?? false },
      (response) => {
        let text = ''
        response.setEncoding('utf8')
        response.on('data', (part: string) => {
          text += part
        })
        response.on('error', reject)
        response.on('end', () => {
          const json =
            response.headers['content-type']?.startsWith('application/json') && text !== ''
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            text,
            json: json ? JSON.parse(text) : undefined
          })
        })
      }
    )
    asking.on('error', reject)
    asking.end(body)
  })
}

function raw(url: string, bytes: string): Promise<string> {
  const { hostname, port } = new URL(url)
  return new Promise((resolve, reject) => {
    const socket = connect(Number(port), hostname, () => socket.write(bytes))
    let text = ''
    socket.setEncoding('utf8')
    socket.on('data', (part) => {
      text += part
    })
    socket.on('error', reject)
    socket.on('close', () => resolve(text))
  })
}

/** A connection that keeps what it gets. */
export async function connected(url: string) {
  const { hostname, port } = new URL(url)
  const socket = connect(Number(port), hostname).on('error', () => {})
  clients.push(() => socket.destroy())
  const got = { text: '' }
  socket.on('data', (part) => {
    got.text += part
  })
  const closed = new Promise<string>((resolve) => socket.once('close', () => resolve(got.text)))
  await once(socket, 'connect')
  return { socket, got, closed }
}

/** A WebSocket that keeps what it gets. */
export async function opened(url: string, headers: Record<string, string> = {}) {
  const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/socket`, { headers })
  clients.push(() => socket.terminate())
  const got: Json[] = []
  const waiting: (() => void)[] = []
  socket.on('message', (data) => {
    got.push(JSON.parse(String(data)))
    for (const wake of waiting.splice(0)) wake()
  })
  const closed = once(socket, 'close').then(([code, reason]) => [code, String(reason)])
  await once(socket, 'open')
  const next = async (): Promise<Json> => {
    while (got.length === 0) await new Promise<void>((resolve) => waiting.push(resolve))
    return got.shift()
  }
  const send = (message: object | string) =>
    socket.send(typeof message === 'string' ? message : JSON.stringify(message))
  return {
    socket,
    closed,
    next,
    send,
    ask: (message: object) => {
      send(message)
      return next()
    }
  }
}

export async function fileOf(t: TestContext, text: string | Buffer): Promise<string> {
  const folder = temporaryFolder(t)
  const file = join(folder, 'file')
  await writeFile(file, text)
  return file
}

export const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

/** The head of a request that opens a WebSocket. */
export const UPGRADE = [
  'GET /v1/socket HTTP/1.1',
  'Host: localhost',
  'Connection: Upgrade',
  'Upgrade: websocket',
  'Sec-WebSocket-Version: 13',
  `Sec-WebSocket-Key: ${Buffer.alloc(16).toString('base64')}`,
  '\r\n'
].join('\r\n')

export const JSON_BODY = { 'content-type': 'application/json' }
export const CODE_BODY = { 'content-type': 'text/javascript' }
