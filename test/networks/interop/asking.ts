// Queries a BitTorrent gateway (gateways.ts) with raw DHT packets and tracker requests. A real
// client would ask other nodes too, and hide which of them answered.
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { get } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import {
  compactOf,
  type Dictionary,
  decode,
  type Encodable,
  type Endpoint,
  encode,
  familyOf,
  nodesIn,
  parseEndpoint,
  readCompactList
} from '@halley/mainline'
import { until } from '../../support/wait.ts'

/**
 * The error of a gateway whose nodes did not answer in time (BEP 5). Like a lost packet, it makes a
 * client ask again.
 */
const SERVER_ERROR = 202

/** The gateway's id in the DHT. */
export async function idOf(gateway: string, from: string): Promise<Uint8Array> {
  return (await ask(gateway, from, 'ping', {})).get('id') as Uint8Array
}

/** The nodes that the gateway names to Transmission, which it recognizes by the transaction id. */
export async function namedNodes(gateway: string, from: string): Promise<Endpoint[]> {
  const query = { target: Buffer.alloc(20), padding: Buffer.alloc(300) }
  const values = await ask(gateway, from, 'find_node', query, 'fn\0\0')
  return nodesIn({ values }, 4)
}

/** Announces a peer at this address, as a read-only DHT node (BEP 43). */
export async function announce(
  gateway: string,
  infoHash: Buffer,
  ip: string,
  port: number
): Promise<void> {
  const first = await ask(gateway, ip, 'get_peers', { info_hash: infoHash })
  const token = first.get('token') as Uint8Array
  await ask(gateway, ip, 'announce_peer', { info_hash: infoHash, port, token })
}

/** Whether the gateway names the peer to a node at the address `from`. */
export async function isFound(
  gateway: string,
  infoHash: Buffer,
  from: string,
  peer: { readonly ip: string; readonly port?: number | undefined }
): Promise<boolean> {
  const values = (await ask(gateway, from, 'get_peers', { info_hash: infoHash })).get('values')
  const wanted = compactOf({ ip: peer.ip, port: peer.port ?? 0 }).subarray(
    0,
    peer.port === undefined ? 4 : 6
  )
  const found = (values ?? []) as readonly Uint8Array[]
  return found.some((value) => wanted.equals(value.subarray(0, wanted.length)))
}

/** Announces a seed to an HTTP tracker, or nobody with port 0. @returns the other peers */
export async function trackedPeers(
  tracker: string,
  infoHash: Buffer,
  ip: string,
  port: number
): Promise<Endpoint[]> {
  const query = `info_hash=${infoHash.toString('hex').replace(/../g, '%$&')}&peer_id=${'s'.repeat(20)}&port=${port}&left=0`
  const url = `http://${tracker}/announce?${query}`
  // A gateway whose nodes did not answer in time says when to ask again (BEP 31).
  const answer = await until(async () => {
    const [response] = await once(get(url, { localAddress: ip }), 'response')
    const fields = decode(await buffer(response)) as Dictionary
    if (!fields.has('retry in')) return fields
    return setTimeout(AGAIN_MS, undefined)
  }, `an answer of ${tracker}`)
  const peers = answer.get('peers')
  if (!(peers instanceof Uint8Array))
    throw new Error(`${tracker}: ${Buffer.from(answer.get('failure reason') as Uint8Array)}`)
  const peers6 = (answer.get('peers6') as Uint8Array | undefined) ?? new Uint8Array()
  return [...readCompactList(peers, 4), ...readCompactList(peers6, 6)]
}

async function ask(
  gateway: string,
  from: string,
  method: string,
  args: { readonly [name: string]: Encodable },
  t = 'aa'
): Promise<Dictionary> {
  const { host, port } = parseEndpoint(gateway)
  const socket = createSocket(`udp${familyOf(host)}`)
  try {
    await new Promise<void>((resolve) => socket.bind(0, from, resolve))
    const packet = encode({
      a: { id: Buffer.alloc(20, 0xee), ...args },
      q: method,
      ro: 1,
      t,
      y: 'q'
    })
    for (let times = 1; ; times++) {
      const message = decode(await answerTo(packet, socket, port, host)) as Dictionary
      const values = message.get('r')
      if (values instanceof Map) return values
      const [code, reason] = message.get('e') as [number, Uint8Array]
      if (code !== SERVER_ERROR || times === TIMES)
        throw new Error(`${method} at ${gateway}: ${code} ${Buffer.from(reason)}`)
      await setTimeout(AGAIN_MS)
    }
  } finally {
    socket.close()
  }
}

/** A busy machine may lose packets, so the query is repeated. */
const AGAIN_MS = 1_000
const TIMES = 15

async function answerTo(
  packet: Buffer,
  socket: Socket,
  port: number,
  host: string
): Promise<Buffer> {
  const answer = Promise.withResolvers<Buffer>()
  let times = 0
  const ask = () => {
    if (times++ < TIMES) socket.send(packet, port, host)
    else answer.reject(new Error(`${host}:${port} does not answer`))
  }
  socket.once('message', answer.resolve)
  ask()
  const again = setInterval(ask, AGAIN_MS)
  return answer.promise.finally(() => clearInterval(again))
}
