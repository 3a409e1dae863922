// A proxy in front of a gateway, which a test can make fail.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { TestContext } from 'node:test'

export interface Proxy {
  readonly url: string
  /** Connections so far. */
  connections: number
  /** Bytes that the gateway has sent so far. */
  answered: number
  /** The connection breaks in place of the next request, or of the next answer. */
  loses?: 'request' | 'answer' | undefined
  /** This many connections are answered with 502. */
  badGateways: number
}

/** @param prefix the path under which the gateway is served */
export async function startProxy(t: TestContext, gateway: string, prefix = ''): Promise<Proxy> {
  const sockets = new Set<Socket>()
  const server = createServer((near) => {
    proxy.connections++
    const far = connect(Number(new URL(gateway).port), '127.0.0.1')
    const end = () => {
      near.destroy()
      far.destroy()
    }
    for (const socket of [near, far]) sockets.add(socket.on('error', end).on('close', end))
    const carry = (from: Socket, to: Socket, what: Proxy['loses']) =>
      from.on('data', (data) => {
        if (proxy.loses !== what) return void to.write(data)
        proxy.loses = undefined
        end()
      })
    near.once('data', (data) => {
      const head = String(data)
      if (!head.startsWith(`GET ${prefix}/`) || proxy.badGateways-- > 0)
        return void near.end('HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n')
      far.write(head.replace(prefix, ''))
      carry(near, far, 'request')
      carry(far, near, 'answer')
      far.on('data', ({ length }) => {
        proxy.answered += length
      })
    })
  })
  t.after(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}`
  const proxy: Proxy = { url, connections: 0, answered: 0, badGateways: 0 }
  return proxy
}
