// Clients that each join a new swarm, by DHT, UDP or HTTP. Unlike the floods of
// bittorrent-client.ts, they can arrive at any rate, whatever the gateway answers.
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect } from 'node:net'
import {
  announcements,
  connections,
  dhtQuery,
  peerQueries,
  type RequestKind,
  tokenIn
} from './bittorrent-client.ts'

export type Outcome = 'served' | 'refused'

export interface Clients extends Disposable {
  /** @param done is not called if the gateway never answers */
  join(done: (outcome: Outcome) => void): void
}

const HOST = '127.0.0.1'
/** A client gives up after this time, as the least patient real clients do. */
const GIVE_UP_MS = 5_000

const HASH = Buffer.from(randomBytes(10).toString('hex'))
let swarms = 0

/** An info-hash that has not been used yet. Its bytes need no escapes in a URL. */
function newHash(): Buffer {
  const hash = Buffer.from(HASH)
  hash.write(`${(swarms++).toString(36)}-`)
  return hash
}

/**
 * Clients that look a swarm up in the DHT, and then announce themselves.
 * @param needsPeers counts a lookup without peers as refused, which is how the DHT refuses one
 */
export async function dhtClients(port: number, needsPeers: boolean): Promise<Clients> {
  const { ask, close } = await openSocket(peerQueries(port))
  return {
    [Symbol.dispose]: close,
    join(done) {
      const hash = newHash()
      ask(
        (id) => dhtQuery(id, 'get_peers', hash),
        (_outcome, found) => {
          const token = tokenIn(found)
          if (token === undefined || (needsPeers && !found.includes('6:values'))) done('refused')
          else ask((id) => dhtQuery(id, 'announce_peer', hash, `4:porti1e${token}`), done)
        }
      )
    }
  }
}

export async function udpClients(port: number): Promise<Clients> {
  const ids: Buffer[] = []
  const hashes: Buffer[] = []
  const kind = announcements(port, ids, { hashes, peers: 1 }, 50)
  const { ask, close } = await openSocket(kind)
  const connected = await new Promise<Buffer>((resolve) =>
    ask(
      (id) => connections(port).ask(id, 0),
      (_outcome, packet) => resolve(packet)
    )
  )
  ids.push(connected.subarray(8, 16))
  return {
    [Symbol.dispose]: close,
    join(done) {
      hashes[0] = newHash()
      ask((id) => Buffer.from(kind.ask(id, 0)), done)
    }
  }
}

/** Each client has a connection of its own. */
export function httpClients(port: number): Clients {
  return {
    [Symbol.dispose]() {},
    join(done) {
      const hash = newHash()
      const socket = connect({ host: HOST, port, timeout: GIVE_UP_MS })
      socket.write(
        `GET /announce?info_hash=${hash}&peer_id=${hash}&port=1&left=1&compact=1 HTTP/1.0\r\n\r\n`
      )
      let outcome: Outcome = 'refused'
      // The gateway closes first, or this process would run out of ports.
      const end = () => {
        socket.destroy()
        done(outcome)
      }
      socket.on('data', (answer) => {
        if (answer.includes('5:peers')) outcome = 'served'
      })
      socket.on('end', end)
      socket.on('error', end)
      socket.on('timeout', () => socket.destroy())
    }
  }
}

async function openSocket({ port, read, reply }: RequestKind) {
  type OnAnswer = (outcome: Outcome, packet: Buffer) => void
  const socket = createSocket({ type: 'udp4', recvBufferSize: 1 << 22 })
  const open = new Map<number, OnAnswer>()
  let transactions = 0
  socket.on('message', (packet) => {
    const answer = read(packet)
    if (answer === undefined) {
      const pong = reply?.(packet)
      if (pong !== undefined) socket.send(pong)
      return
    }
    open.get(answer.transaction)?.(answer.fault === undefined ? 'served' : 'refused', packet)
    open.delete(answer.transaction)
  })
  await once(socket.bind(0, HOST), 'listening')
  socket.connect(port, HOST)
  await once(socket, 'connect')
  return {
    close: () => socket.close(),
    ask(packetOf: (transaction: number) => Buffer, onAnswer: OnAnswer): void {
      open.set(++transactions, onAnswer)
      socket.send(packetOf(transactions))
    }
  }
}
