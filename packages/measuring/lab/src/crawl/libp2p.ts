// The crawler's protocol (crawl.ts) for libp2p networks. Queries the nodes of a libp2p kad-dht without joining it, so that no node adds the
// crawler to its routing table. The library's own kad-dht is not used here, because it dials every peer that it learns of.
import { noise } from '@chainsafe/libp2p-noise'
import { steadyMs } from '@halley/clock'
import { sharedPrefixBits } from '@halley/membership'
import type { Mutable } from '@halley/model'
import { identify } from '@libp2p/identify'
import type { Connection } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { tcp } from '@libp2p/tcp'
import { isLoopback, isPrivate, lpStream } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { HalleyError } from 'halley'
import { createLibp2p } from 'libp2p'
import { keyOf, positionOf } from '../local/identities.ts'
import type { Contact, Visit, Walker } from './crawl.ts'

export interface KadDhtOptions {
  /** Multiaddrs with `/p2p/…` at the end. */
  readonly bootstrap: readonly string[]
  /** The crawler's agent string. */
  readonly agent: string
  /** The name of the protocol. Default: the first one of the first node that answers. */
  readonly protocol?: string | undefined
}

const TIMEOUT_MS = 10_000
/** An answer names 20 nodes, each with a few addresses. */
const ANSWER_BYTES = 262_144
/** The most buckets of a node that are queried. Deeper ones have contacts only in a network of a million nodes. */
const BUCKETS = 16
/** After this many consecutive replies without a new node, the remaining buckets are assumed to be empty. */
const EMPTY = 2

/** @throws HalleyError BAD_MULTIADDR */
export async function walk({ bootstrap, agent, protocol }: KadDhtOptions): Promise<Walker> {
  const start = bootstrap.map((address) => ({ id: idIn(address), addresses: [address] }))
  // Nodes also advertise their private addresses. The crawler must not dial those in its own local network.
  const scopes = new Set(bootstrap.map((address) => scopeOf(multiaddr(address))))
  if (scopes.has('name')) scopes.add('public')
  const libp2p = await createLibp2p({
    addresses: { listen: [] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionManager: { reconnectRetries: 0, dialTimeout: TIMEOUT_MS },
    services: { identify: identify({ runOnConnectionOpen: false }) },
    nodeInfo: { userAgent: agent }
  })
  let spoken = protocol

  const ask = async (connection: Connection, key: Uint8Array, signal: AbortSignal): Promise<Contact[]> => {
    const stream = await connection.newStream(spoken as string, { signal })
    try {
      const messages = lpStream(stream, { maxDataLength: ANSWER_BYTES })
      await messages.write(findNode(key), { signal })
      return contactsIn((await messages.read({ signal })).subarray())
    } finally {
      stream.close().catch(() => {})
    }
  }

  return {
    start,
    protocol: () => spoken,
    positionOf: (id) => positionOf(keyOf(id)),
    visit: async ({ id, addresses }, stop) => {
      const near = addresses.map((address) => multiaddr(address)).filter((one) => scopes.has(scopeOf(one)))
      const contacts = new Map<string, Contact>()
      const visit: Mutable<Visit> = { contacts: [], requests: 0, timeouts: 0 }
      if (near.length === 0) return visit
      const timeout = () => AbortSignal.any([stop, AbortSignal.timeout(TIMEOUT_MS)])
      let connection: Connection | undefined
      try {
        const dialled = near.map((one) => multiaddr(`${one.toString().replace(/\/p2p\/\w+$/, '')}/p2p/${id}`))
        connection = await libp2p.dial(dialled, { signal: timeout() })
        const began = steadyMs()
        const { agentVersion, protocols } = await libp2p.services.identify.identify(connection, {
          signal: timeout()
        })
        visit.ms = steadyMs() - began
        if (agentVersion !== undefined) visit.agent = agentVersion
        spoken ??= protocols.find((name) => /\/kad\//.test(name))
        if (spoken === undefined || !protocols.includes(spoken)) return visit
        for (let bucket = 0, empty = 0; bucket < BUCKETS && empty < EMPTY; bucket++) {
          visit.requests++
          const before = contacts.size
          for (const contact of await ask(connection, keyIn(positionOf(keyOf(id)), bucket), timeout()))
            if (contact.id !== id && contact.id !== libp2p.peerId.toString())
              contacts.set(contact.id, contact)
          empty = contacts.size === before ? empty + 1 : 0
        }
      } catch {
        // Keep the contacts received so far.
        visit.timeouts++
      }
      connection?.close().catch(() => {})
      return { ...visit, contacts: [...contacts.values()] }
    },
    [Symbol.asyncDispose]: async () => libp2p.stop()
  }
}

/** @throws HalleyError BAD_MULTIADDR */
function idIn(address: string): string {
  try {
    const id = /\/p2p\/(\w+)$/.exec(multiaddr(address).toString())?.[1]
    if (id !== undefined) return peerIdFromString(id).toString()
  } catch {
    // The error below says what is wrong.
  }
  throw new HalleyError(
    'BAD_MULTIADDR',
    `"${address.slice(0, 200)}" is not the address of a node: it needs a protocol, a port and an id, such as /ip4/192.0.2.1/tcp/4001/p2p/12D3Koo…`,
    { address: address.slice(0, 200) }
  )
}

function scopeOf(address: Multiaddr): string {
  if (!/^\/ip[46]\//.test(address.toString())) return 'name'
  return isLoopback(address) ? 'loopback' : isPrivate(address) ? 'private' : 'public'
}

/**
 * Finds a key in the given bucket of a node: one whose position shares exactly `bucket` leading bits with the node's. Takes about 2^bucket
 * tries.
 */
function keyIn(position: Uint8Array, bucket: number): Uint8Array {
  const key = Buffer.alloc(4)
  for (let tries = 0; ; tries++) {
    key.writeUInt32BE(tries)
    if (sharedPrefixBits(positionOf(key), position) === bucket) return key
  }
}

// The messages are protobuf. A request has two fields: 1, the type, and 2, the key. From a response the crawler reads field 8, the peers.
// Each peer has field 1, the multihash of its id, and field 2, its binary addresses.

const FIND_NODE = 4

function findNode(key: Uint8Array): Uint8Array {
  return Uint8Array.from([0x08, FIND_NODE, 0x12, key.length, ...key])
}

/** @throws RangeError if the bytes are malformed */
function contactsIn(message: Uint8Array): Contact[] {
  return [...fieldsOf(message)].flatMap(([field, peer]) => {
    if (field !== 8) return []
    const fields = [...fieldsOf(peer)]
    const hash = fields.find(([inner]) => inner === 1)?.[1]
    if (hash === undefined) return []
    // The binary form of /p2p/… begins with its code, 421, and the length.
    const id = multiaddr(Uint8Array.from([0xa5, 0x03, hash.length, ...hash]))
      .toString()
      .slice('/p2p/'.length)
    const addresses = fields.flatMap(([inner, bytes]) => (inner === 2 ? readAddress(bytes) : []))
    // Throws for an invalid id. That ends the visit to this node, not the crawl.
    peerIdFromString(id)
    return [{ id, addresses }]
  })
}

/** Nodes also have addresses of transports that this version of the library does not know. */
function readAddress(bytes: Uint8Array): string[] {
  try {
    const text = multiaddr(bytes).toString()
    // An address whose host name contains a slash cannot be parsed back.
    multiaddr(text)
    return [text]
  } catch {
    return []
  }
}

/** The length-delimited fields of a protobuf message. Numeric fields are skipped. */
function* fieldsOf(message: Uint8Array): Generator<readonly [field: number, bytes: Uint8Array]> {
  let at = 0
  const readNumber = (): number => {
    let value = 0
    for (let factor = 1; ; factor *= 128) {
      const byte = message[at++]
      if (byte === undefined || factor > 2 ** 42) throw new RangeError('a message of kad-dht is damaged')
      value += (byte & 127) * factor
      if (byte < 128) return value
    }
  }
  while (at < message.length) {
    const tag = readNumber()
    const length = readNumber()
    // The low three bits are the wire type. With 0, the number just read was the field's value. With 2, that many bytes follow.
    if (tag % 8 === 0) continue
    if (tag % 8 !== 2 || at + length > message.length) throw new RangeError('a message of kad-dht is damaged')
    yield [Math.floor(tag / 8), message.subarray(at, at + length)]
    at += length
  }
}
