// The crawler's protocol (walker.ts) for libp2p networks. Queries the nodes of a libp2p kad-dht
// without joining it, so that no node adds the crawler to its routing table. The library's own
// kad-dht is not used here, because it dials every peer that it learns of.
import { noise } from '@chainsafe/libp2p-noise'
import { steadyMs } from '@halley/clock'
import { identify } from '@libp2p/identify'
import type { Connection } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { tcp } from '@libp2p/tcp'
import { isLoopback, isPrivate, lpStream } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { HalleyError } from 'halley'
import { hasDescriptorsFor } from 'halley/internal'
import { createLibp2p } from 'libp2p'
import { keyOf, positionOf } from '../local/identities.ts'
import type { Contact, Failure, Link, Traffic, Walker } from './walker.ts'

export interface KadDhtOptions {
  /** Multiaddrs with `/p2p/…` at the end. */
  readonly bootstrap: readonly string[]
  /** The crawler's agent string. */
  readonly agent: string
  /**
   * The name of the protocol. Default: the one that the first answering node serves. If that node
   * serves several, the one in which it names the most nodes.
   */
  readonly protocol?: string | undefined
}

const TIMEOUT_MS = 10_000
/** Enough for a handshake between continents whose first packet is lost. */
const BRIEF_DIAL_MS = 3_000
/** An answer names 20 nodes, each with a few addresses. */
const ANSWER_BYTES = 262_144
/**
 * The leading bits of a target that the crawler can choose, by trying keys. They suffice for
 * networks of a million nodes.
 */
const TARGET_BITS = 20
/** A DHT's protocol. Its name appears in messages, so it must be printable. */
const KAD = /^[!-~]{0,100}\/kad\/[!-~]{0,100}$/
const MAX_PROTOCOLS = 8
/** Plain TCP, or a name that may stand for it. */
const DIALABLE = /^\/(?:(?:ip[46]|dns[46]?)\/[^/]+\/tcp\/\d+|dnsaddr\/[^/]+)(?:\/p2p\/\w+)?$/
/**
 * The message of the error when the node at an address has another id than expected. The library
 * gives that error the same code as any failed handshake.
 */
const WRONG_PEER = /does not match expected remote identity/
/** The outcome of a visit, by the code or the name of its error. */
const OUTCOMES: Readonly<Record<string, Failure['outcome']>> = {
  ECONNREFUSED: 'REFUSED',
  ETIMEDOUT: 'TIMEOUT',
  EHOSTUNREACH: 'TIMEOUT',
  TimeoutError: 'TIMEOUT',
  ENETUNREACH: 'NO_ROUTE',
  EAFNOSUPPORT: 'NO_ROUTE',
  NoValidAddressesError: 'UNSUPPORTED_TRANSPORT',
  UnsupportedProtocolError: 'NO_PROTOCOL'
}

/**
 * Starts a libp2p node that only dials, and returns it as a Walker.
 * @throws HalleyError BAD_MULTIADDR
 */
export async function walk({ bootstrap, agent, protocol }: KadDhtOptions): Promise<Walker> {
  const start = bootstrap.map((address) => ({ id: idIn(address), address }))
  // The crawl stays in the address ranges of its start addresses. Nodes also advertise private
  // addresses, and dialling those would reach the crawler's own local network.
  const scopes = new Set(bootstrap.map((address) => scopeOf(multiaddr(address))))
  if (scopes.has('name')) scopes.add('public')
  const libp2p = await createLibp2p({
    addresses: { listen: [] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    // The crawler has its own timeouts and concurrency. The library's would make a slow node look
    // dead.
    connectionManager: {
      reconnectRetries: 0,
      addressDialTimeout: 2 * TIMEOUT_MS,
      maxConnections: Number.POSITIVE_INFINITY,
      maxDialQueueLength: Number.POSITIVE_INFINITY,
      maxParallelDials: Number.POSITIVE_INFINITY
    },
    connectionMonitor: { enabled: false },
    services: { identify: identify({ runOnConnectionOpen: false }) },
    nodeInfo: { userAgent: agent }
  })
  // `offered` has the DHT protocols of the first node that serves any, and `spoken` is the one that
  // the crawl uses.
  let spoken = protocol
  let offered: readonly string[] = []
  const keyNear = createKeyFinder()

  const obstacleTo: Walker['obstacleTo'] = (address) => {
    if (!address.startsWith('/')) return 'UNSUPPORTED_TRANSPORT'
    const parsed = multiaddr(address)
    if (!scopes.has(scopeOf(parsed))) return 'OUT_OF_RANGE'
    return DIALABLE.test(parsed.toString()) ? undefined : 'UNSUPPORTED_TRANSPORT'
  }

  /**
   * Chooses among a node's DHT protocols the one in which it names the most dialable nodes. An IPFS
   * node serves one DHT for the Internet and one for its LAN, and either may be empty or out of
   * range.
   */
  const fullest = async (
    names: readonly string[],
    askIn: (name: string) => Promise<Contact[] | Failure>
  ): Promise<string | undefined> => {
    if (names.length < 2) return names[0]
    let [best, most]: [string | undefined, number] = [undefined, 0]
    for (const name of names) {
      const named = await askIn(name)
      if ('outcome' in named) continue
      const { length } = named.filter(({ addresses }) => addresses.some((one) => !obstacleTo(one)))
      if (length > most) [best, most] = [name, length]
    }
    return best
  }

  const ask = async (
    connection: Connection,
    name: string,
    key: Uint8Array,
    signal: AbortSignal
  ) => {
    const stream = await connection.newStream(name, { signal })
    try {
      const messages = lpStream(stream, { maxDataLength: ANSWER_BYTES })
      await messages.write(findNode(key), { signal })
      const named = contactsIn((await messages.read({ signal })).subarray())
      return named.filter(({ id }) => id !== libp2p.peerId.toString())
    } finally {
      stream.close().catch(() => {})
    }
  }

  const open = async (
    address: string,
    traffic: Traffic,
    stop: AbortSignal,
    isBrief = false
  ): Promise<Link | Failure> => {
    const attempt = async <T>(
      work: (signal: AbortSignal) => Promise<T>,
      otherwise: Failure['outcome'],
      timeoutMs = TIMEOUT_MS
    ): Promise<T | Failure> => {
      const timeout = AbortSignal.timeout(timeoutMs)
      try {
        return await work(AbortSignal.any([stop, timeout]))
      } catch (error) {
        const { name, code = name, message } = error as NodeJS.ErrnoException
        const outcome = timeout.aborted
          ? 'TIMEOUT'
          : (OUTCOMES[code] ?? OUTCOMES[name] ?? otherwise)
        if (outcome === 'TIMEOUT') traffic.timeouts++
        return { outcome, detail: message }
      }
    }
    let acceptedAt: number | undefined
    const onProgress = ({ type }: { type: string }): void => {
      if (type === 'upgrader:encrypt-outbound-connection') acceptedAt = steadyMs()
    }
    const connection = await attempt(
      (signal) => libp2p.dial(multiaddr(address), { signal, onProgress, force: true }),
      'DIAL_FAILED',
      isBrief ? BRIEF_DIAL_MS : TIMEOUT_MS
    )
    // If the node has accepted the TCP connection, the failure is one of the handshake, and the
    // node does not count as absent. An overloaded node behaves like that.
    if ('outcome' in connection) {
      const outcome = WRONG_PEER.test(connection.detail ?? '') ? 'OTHER_ID' : 'HANDSHAKE_FAILED'
      return acceptedAt === undefined ? connection : { ...connection, outcome }
    }
    const id = connection.remotePeer.toString()
    const began = steadyMs()
    const identified = await attempt(
      (signal) => libp2p.services.identify.identify(connection, { signal }),
      'BAD_ANSWER'
    )
    // A node that does not identify itself has still answered the handshake, and may serve its
    // table.
    const about = 'outcome' in identified ? undefined : identified
    const query = (name: string, key: Uint8Array) => {
      traffic.requests++
      return attempt((signal) => ask(connection, name, key, signal), 'BAD_ANSWER')
    }
    // The time of the identify request, or else that of the handshake.
    const ms = about === undefined ? began - (acceptedAt as number) : steadyMs() - began
    const served = about?.protocols.filter((name) => KAD.test(name)).slice(0, MAX_PROTOCOLS) ?? []
    if (offered.length === 0) offered = served
    const found = spoken ?? (await fullest(served, (name) => query(name, keyOf(id))))
    spoken ??= found
    // If all of this node's tables are empty, the choice is left to a later visit.
    const chosen = spoken ?? served[0]
    return {
      id,
      ms,
      agent: about?.agentVersion,
      nearest: async (position, bits) => {
        if (chosen === undefined)
          return 'outcome' in identified ? identified : { outcome: 'NO_PROTOCOL' }
        const key = positionOf(keyOf(id)).equals(position) ? keyOf(id) : keyNear(position, bits)
        if (key === undefined) return { outcome: 'TABLE_TOO_LARGE' }
        const named = await query(chosen, key)
        return 'outcome' in named ? named : { target: positionOf(key), contacts: named }
      },
      close: async () => {
        await connection.close().catch((error) => connection.abort(error))
        // Otherwise the library would keep each node that it has met in weeks of crawls.
        await libp2p.peerStore.delete(connection.remotePeer)
      }
    }
  }

  return {
    start,
    protocol: () => spoken,
    offered: () => offered,
    positionOf: (id) => positionOf(keyOf(id)),
    obstacleTo,
    hasSpareSockets: () => hasDescriptorsFor('client'),
    open,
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
 * Returns a function that finds a key whose position shares `bits` leading bits with a given
 * position. A request carries a key, and its position is the key's hash, so the search takes about
 * 2^bits tries. All tries are remembered for later calls.
 */
function createKeyFinder(): (position: Uint8Array, bits: number) => Uint8Array | undefined {
  const prefixOf = (position: Uint8Array) =>
    Buffer.from(position).readUInt32BE() >>> (32 - TARGET_BITS)
  const keyFor = (number: number) => Buffer.from(String(number))
  // For each prefix of TARGET_BITS bits, the number of a key whose position has it, or 0. All
  // prefixes that begin with the `wanted` bits are next to each other.
  const byPrefix = new Uint32Array(2 ** TARGET_BITS)
  let tries = 0
  return (position, bits) => {
    if (bits > TARGET_BITS) return undefined
    const free = TARGET_BITS - bits
    const wanted = prefixOf(position) >>> free
    let number = byPrefix.subarray(wanted << free, (wanted + 1) << free).find(Boolean)
    while (number === undefined) {
      const prefix = prefixOf(positionOf(keyFor(++tries)))
      byPrefix[prefix] = tries
      if (prefix >>> free === wanted) number = tries
    }
    return keyFor(number)
  }
}

// The messages are protobuf. A request has two fields: 1, the type, and 2, the key. From a response
// the crawler reads field 8, the peers. Each peer has field 1, the multihash of its id, and field
// 2, its binary addresses.

const FIND_NODE = 4

function findNode(key: Uint8Array): Uint8Array {
  // 0x08 and 0x12 are the tags of field 1, a number, and of field 2, bytes.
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
    const addresses = fields.flatMap(([inner, bytes]) =>
      inner === 2 ? readAddress(bytes, id) : []
    )
    // Throws for an invalid id. That ends the visit to this node, not the crawl.
    peerIdFromString(id)
    return [{ id, addresses }]
  })
}

/**
 * An address without its id, so that a dial shows who is there now. One that the library cannot
 * parse is given in hexadecimal.
 */
function readAddress(bytes: Uint8Array, id: string): string {
  try {
    const text = multiaddr(bytes)
      .toString()
      .replace(/\/p2p\/\w+$/, '')
    // An address whose host name contains a slash cannot be parsed back.
    multiaddr(text)
    // Several nodes can share a dnsaddr.
    return text.startsWith('/dnsaddr/') ? `${text}/p2p/${id}` : text
  } catch {
    return Buffer.from(bytes).toString('hex')
  }
}

/** The length-delimited fields of a protobuf message. Numeric fields are skipped. */
function* fieldsOf(message: Uint8Array): Generator<readonly [field: number, bytes: Uint8Array]> {
  let at = 0
  const readNumber = (): number => {
    let value = 0
    for (let factor = 1; ; factor *= 128) {
      const byte = message[at++]
      if (byte === undefined || factor > 2 ** 42)
        throw new RangeError('a message of kad-dht is damaged')
      value += (byte & 127) * factor
      if (byte < 128) return value
    }
  }
  while (at < message.length) {
    const tag = readNumber()
    const length = readNumber()
    // The low three bits are the wire type. With 0, the number just read was the field's value.
    // With 2, that many bytes follow.
    if (tag % 8 === 0) continue
    if (tag % 8 !== 2 || at + length > message.length)
      throw new RangeError('a message of kad-dht is damaged')
    yield [Math.floor(tag / 8), message.subarray(at, at + length)]
    at += length
  }
}
