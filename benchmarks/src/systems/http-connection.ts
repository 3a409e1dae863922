// One HTTP connection for a load generator. It parses responses by hand, because Node's own client
// uses more CPU per request than the node does, and would dominate the measurement.
import { once } from 'node:events'
import { connect } from 'node:net'

export interface HttpConnection extends Disposable {
  /** False once either side has closed it. The server may do so while it is idle. */
  readonly isOpen: boolean
  /** Takes one request at a time, with a body that is sent as JSON. */
  ask(
    method: string,
    path: string,
    body?: object,
    headers?: Readonly<Record<string, string>>
  ): Promise<{ readonly status: number; readonly body: string }>
}

export async function openHttp(url: string): Promise<HttpConnection> {
  const { hostname, port, host } = new URL(url)
  const socket = connect({ host: hostname, port: Number(port), noDelay: true }).setEncoding(
    'latin1'
  )
  await once(socket, 'connect')
  let text = ''
  let asked: PromiseWithResolvers<{ status: number; body: string }> | undefined
  socket.on('data', (part: string) => {
    text += part
    const body = text.indexOf('\r\n\r\n') + 4
    if (body < 4 || !isComplete(text, body)) return
    asked?.resolve({ status: Number(text.slice(9, 12)), body: text.slice(body) })
    text = ''
  })
  // The event `close` follows.
  socket.on('error', () => {})
  socket.on('close', () => asked?.reject(new Error('the connection was closed')))
  return {
    get isOpen() {
      return socket.writable
    },
    ask(method, path, body, headers = {}) {
      if (!socket.writable) return Promise.reject(new Error('the connection was closed'))
      asked = Promise.withResolvers()
      const json = body === undefined ? '' : JSON.stringify(body)
      const about =
        json && `content-type: application/json\r\ncontent-length: ${Buffer.byteLength(json)}\r\n`
      const others = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
      socket.write(
        `${method} ${path} HTTP/1.1\r\nhost: ${host}\r\n${others.join('')}${about}\r\n${json}`
      )
      return asked.promise
    },
    [Symbol.dispose]: () => socket.destroy()
  }
}

/**
 * Whether the whole response has arrived. A chunked body, as etcd sends it for large values, is not
 * decoded: callers get it with the chunk headers.
 * @param body where the body begins
 */
function isComplete(text: string, body: number): boolean {
  const length = /content-length: (\d+)/i.exec(text)?.[1]
  if (length !== undefined) return text.length >= body + Number(length)
  return !/transfer-encoding: chunked/i.test(text) || text.endsWith('\r\n0\r\n\r\n')
}
