// A minimal HTTP client for a node's gateway, in a process of its own. It parses responses by hand, because Node's own client uses more CPU
// per request than the node does, and would dominate the measurement.
import { once } from 'node:events'
import { connect } from 'node:net'
import { absent, type Start } from './system.ts'

type Ask = (path: string) => Promise<string>

export const start: Start = async ({ bootstrap: [url = ''] }) => {
  const address = new URL(url)
  const idle = new Set<Ask>()
  const ending = new AbortController()
  return {
    addresses: [],
    put: () => Promise.reject(new Error('this client only gets')),
    async get(key) {
      const [ask = await open(address, idle, ending.signal)] = idle
      idle.delete(ask)
      const answer = await ask(`/v1/objects/${key}`)
      idle.add(ask)
      if (answer.startsWith('HTTP/1.1 404')) throw absent(key)
      if (!answer.startsWith('HTTP/1.1 200')) throw new Error(answer)
      const { value } = JSON.parse(answer.slice(answer.indexOf('\r\n\r\n')))
      return typeof value?.$bytes === 'string' ? Buffer.from(value.$bytes, 'base64') : value
    },
    stop: async () => ending.abort()
  }
}

/** A connection that takes one request at a time. The server may close it while it is idle. */
async function open({ hostname, port, host }: URL, idle: Set<Ask>, signal: AbortSignal): Promise<Ask> {
  const socket = connect({ host: hostname, port: Number(port), noDelay: true, signal }).setEncoding('latin1')
  await once(socket, 'connect')
  let text = ''
  let asked: PromiseWithResolvers<string> | undefined
  const ask: Ask = (path) => {
    asked = Promise.withResolvers()
    socket.write(`GET ${path} HTTP/1.1\r\nhost: ${host}\r\n\r\n`)
    return asked.promise
  }
  socket.on('data', (part: string) => {
    text += part
    const body = text.indexOf('\r\n\r\n') + 4
    if (body < 4 || text.length < body + Number(/content-length: (\d+)/i.exec(text)?.[1])) return
    asked?.resolve(text)
    text = ''
  })
  // The event `close` follows.
  socket.on('error', () => {})
  socket.on('close', () => {
    idle.delete(ask)
    asked?.reject(new Error('the connection was closed'))
  })
  return ask
}
