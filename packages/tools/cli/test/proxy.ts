// A reverse proxy in front of a node, under a path prefix, whose faults a test chooses.
import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import type { TestContext } from 'node:test'

export interface FaultyProxy {
  readonly url: string
  /** Method and path of each request, without the prefix. */
  readonly seen: string[]
  /** Decides about each request. `pass` forwards it. */
  handle: (path: string, response: ServerResponse, pass: () => void) => void
}

const PREFIX = '/halley'

export function badGateway(response: ServerResponse): void {
  response.writeHead(502, { 'content-type': 'text/html' }).end('<html>502 Bad Gateway</html>')
}

export async function startProxy(t: TestContext, node: string): Promise<FaultyProxy> {
  const forward = (incoming: IncomingMessage, path: string, response: ServerResponse): void => {
    const { method, headers } = incoming
    const outgoing = request(node, { method, path, headers, agent: false }, (answer) => {
      answer
        .on('error', () => response.destroy())
        .pipe(response.writeHead(answer.statusCode ?? 0, answer.headers))
    })
    outgoing.on('error', () => (response.headersSent ? response.destroy() : badGateway(response)))
    response.on('close', () => outgoing.destroy())
    incoming.pipe(outgoing)
  }
  const server = createServer((incoming, response) => {
    if (!incoming.url?.startsWith(`${PREFIX}/`))
      return void response.writeHead(404).end('not found')
    const path = incoming.url.slice(PREFIX.length)
    proxy.seen.push(`${incoming.method} ${path}`)
    proxy.handle(path, response, () => forward(incoming, path, response))
  }).listen(0, '127.0.0.1')
  server.on('upgrade', ({ url = '', rawHeaders }, near) => {
    const far = connect(Number(new URL(node).port), '127.0.0.1')
    const headers = rawHeaders
      .map((text, at) => (at % 2 === 0 ? `${text}: ` : `${text}\r\n`))
      .join('')
    far.write(
      `GET ${url.startsWith(PREFIX) ? url.slice(PREFIX.length) : '/outside'} HTTP/1.1\r\n${headers}\r\n`
    )
    // Either side may end the connection at any time.
    pipeline(near, far, near, () => {})
  })
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${PREFIX}/`
  const proxy: FaultyProxy = { url, seen: [], handle: (_path, _response, pass) => pass() }
  return proxy
}
