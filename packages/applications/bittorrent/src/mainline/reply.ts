// The answers to DHT queries, and their encoding. A "compact" node or peer is its binary form
// (../addresses.ts). This module does not use bencode.ts, because up to 20,000 answers per second
// are encoded here. It writes each in one pass over a buffer, with the keys in the order that
// bencode requires. That takes 2.5 µs for 8 nodes and 50 peers.

import type { KrpcErrorName } from '@halley/mainline'
import {
  COMPACT_BYTES,
  type Endpoint,
  type Family,
  NODE_BYTES,
  PACKET_BYTES,
  writeCompact
} from '@halley/mainline'
import type { Destination } from '../udp.ts'
import { ANSWER_BYTES } from './limits.ts'

/** A successful answer. BEP 5, 32, 33, 44 and 51 define the fields. */
export interface Reply {
  readonly id: Uint8Array
  readonly token?: Uint8Array
  /** Compact IPv4 nodes, nearest first. */
  readonly nodes?: Uint8Array
  /** Compact IPv6 nodes, nearest first. */
  readonly nodes6?: Uint8Array
  /** Peers of one family. */
  readonly values?: readonly Endpoint[]
  /** Filters of the seeds, and of the peers that are still downloading (BEP 33). */
  readonly filters?: { readonly seeds: Uint8Array; readonly peers: Uint8Array }
  readonly item?: { readonly v: Uint8Array; readonly k?: Uint8Array; readonly sig?: Uint8Array }
  /**
   * Sequence number of the item. It is also sent without the item, if the client already has that
   * version (BEP 44).
   */
  readonly seq?: number | bigint
  readonly sample?: { readonly interval: number; readonly num: number; readonly hashes: Uint8Array }
}

/** The client that sent a query. */
export interface Requester extends Destination {
  readonly family: Family
}

/** An error as the answer to a query. */
export interface Refused {
  readonly error: KrpcErrorName
  readonly text: string
}

export type Answer = Reply | Refused
/** An answer that needs no request to Halley comes without a promise. */
export type Answering = Answer | Promise<Answer>

/** @param ip compact address of the client (BEP 42); absent if there is no room for it */
function encodeReply(transaction: Uint8Array, reply: Reply, ip?: Uint8Array): Buffer {
  const writer = new Writer(maxSizeOf(reply))
  writer.ascii('d')
  if (ip !== undefined) writer.entry('2:ip', ip)
  writer.ascii('1:rd')
  if (reply.filters !== undefined) {
    writer.entry('4:BFpe', reply.filters.peers)
    writer.entry('4:BFsd', reply.filters.seeds)
  }
  writer.entry('2:id', reply.id)
  if (reply.sample !== undefined) writer.integer('8:interval', reply.sample.interval)
  if (reply.item?.k !== undefined) writer.entry('1:k', reply.item.k)
  if (shouldWrite(reply.nodes, reply)) writer.entry('5:nodes', reply.nodes)
  if (shouldWrite(reply.nodes6, reply)) writer.entry('6:nodes6', reply.nodes6)
  if (reply.sample !== undefined) {
    writer.integer('3:num', reply.sample.num)
    writer.entry('7:samples', reply.sample.hashes)
  }
  if (reply.seq !== undefined) writer.integer('3:seq', reply.seq)
  if (reply.item?.sig !== undefined) writer.entry('3:sig', reply.item.sig)
  if (reply.token !== undefined) writer.entry('5:token', reply.token)
  if (reply.item !== undefined) {
    writer.ascii('1:v')
    writer.bytes(reply.item.v)
  }
  if (reply.values !== undefined && reply.values.length > 0) writer.values(reply.values)
  writer.ascii('e')
  writer.entry('1:t', transaction)
  writer.ascii('1:y1:re')
  return writer.end()
}

/** Whether to write the list. An empty one takes nine bytes, which are saved if there are peers. */
function shouldWrite(nodes: Uint8Array | undefined, { values = [] }: Reply): nodes is Uint8Array {
  return nodes !== undefined && (nodes.length > 0 || values.length === 0)
}

/**
 * Writes as much of the answer as fits into a packet (BEP 32): first the nodes of the client's
 * family, then those of the other one, then peers. With filters, the nodes of the other family are
 * omitted (BEP 33). An item that fills the packet is sent without nodes and peers.
 */
export function encodeInFull(
  transaction: Uint8Array,
  reply: Reply,
  ip: Uint8Array,
  family: Family
): Buffer {
  const all = encodeReply(transaction, reply, ip)
  if (all.length <= ANSWER_BYTES) return all
  const { nodes, nodes6, values = [], ...rest } = reply
  const bare = encodeReply(transaction, rest, ip)
  let room = ANSWER_BYTES - bare.length
  if (room < 0) return encodeReply(transaction, rest)
  // As many whole nodes of a list as fit. It takes their bytes from `room`.
  const fitting = (all: Uint8Array | undefined, of: Family) => {
    if (all === undefined || room < NODES_FRAME) return {}
    const near = all.subarray(0, Math.floor((room - NODES_FRAME) / NODE_BYTES[of]) * NODE_BYTES[of])
    room -= NODES_FRAME + near.length
    return of === 4 ? { nodes: near } : { nodes6: near }
  }
  const own = fitting(family === 4 ? nodes : nodes6, family)
  const others =
    rest.filters === undefined ? fitting(family === 4 ? nodes6 : nodes, family === 4 ? 6 : 4) : {}
  const peers = values.slice(0, peersIn(room, family))
  return encodeReply(transaction, { ...rest, ...own, ...others, values: peers }, ip)
}

/**
 * The number of peers that fit into an answer.
 * @param nodes the bytes that the nodes take in the answer
 */
export function peersThatFit(nodes: number, family: Family, hasFilters: boolean): number {
  return peersIn(ANSWER_BYTES - FRAME - nodes - (hasFilters ? FILTERS : 0), family)
}

function peersIn(room: number, family: Family): number {
  return Math.max(0, Math.floor((room - VALUES_FRAME) / valueBytes(family)))
}

/**
 * Writes an answer of at most `max` bytes, with the most important parts: the id and the token,
 * then peers, then nodes. Undefined if not even the id fits. proofs.ts says when that is needed.
 */
export function encodeWithin(
  transaction: Uint8Array,
  { id, token, nodes, nodes6, values = [] }: Reply,
  ip: Uint8Array,
  family: Family,
  max: number
): Buffer | undefined {
  const essential = { id, ...(token && { token }) }
  const bare = encodeReply(transaction, essential)
  if (bare.length > max) return undefined
  let room = max - bare.length
  // The client's address is left out if it would take the room of the only peer.
  const hasIp =
    IP_FRAME + ip.length <= room - (values.length > 0 ? VALUES_FRAME + valueBytes(family) : 0)
  if (hasIp) room -= IP_FRAME + ip.length
  const peers = values.slice(0, peersIn(room, family))
  if (peers.length > 0) room -= VALUES_FRAME + peers.length * valueBytes(family)
  const own = family === 4 ? nodes : nodes6
  const count = Math.floor(Math.max(0, room - NODES_FRAME) / NODE_BYTES[family])
  const near = own?.subarray(0, count * NODE_BYTES[family])
  const named = near?.length ? (family === 4 ? { nodes: near } : { nodes6: near }) : {}
  return encodeReply(transaction, { ...essential, ...named, values: peers }, hasIp ? ip : undefined)
}

/** Bytes of `2:ip` and a length of one digit with its colon. */
const IP_FRAME = 6
/** Bytes of `6:valuesle`. */
const VALUES_FRAME = 10
/** Bytes of `6:nodes6` and a length of three digits with its colon. */
const NODES_FRAME = 12
/**
 * Bytes of the id, the token, a transaction of 8 bytes, the client's IPv6 address, and the frames
 * of two lists of nodes.
 */
const FRAME = 115
/** Bytes of both filters with their keys. */
const FILTERS = 532

/** Bytes of one peer, with `6:` or `18:` in front. */
function valueBytes(family: Family): number {
  return COMPACT_BYTES[family] + (family === 4 ? 2 : 3)
}

// An upper bound for the buffer of an answer. A peer takes at most 21 bytes (IPv6), and the two
// filters 530. Without lists and items, an answer has less than 400 bytes.
function maxSizeOf({ values, filters, nodes, nodes6, item, sample }: Reply): number {
  const lists = (values?.length ?? 0) * 21 + (filters === undefined ? 0 : 530)
  const more = (nodes?.length ?? 0) + (nodes6?.length ?? 0) + (item?.v.length ?? 0)
  return Math.min(lists + more + (sample?.hashes.length ?? 0), 4 * PACKET_BYTES) + 400
}

const ONE = 0x31
const SIX = 0x36
const EIGHT = 0x38
const COLON = 0x3a

class Writer {
  readonly #buffer: Buffer
  #at = 0

  constructor(room: number) {
    this.#buffer = Buffer.allocUnsafe(room)
  }

  ascii(text: string): void {
    this.#at += this.#buffer.write(text, this.#at, 'latin1')
  }

  bytes(bytes: Uint8Array): void {
    this.#buffer.set(bytes, this.#at)
    this.#at += bytes.length
  }

  /** @param key in bencode, with its length: `2:id` */
  entry(key: string, bytes: Uint8Array): void {
    this.ascii(`${key}${bytes.length}:`)
    this.bytes(bytes)
  }

  integer(key: string, value: number | bigint): void {
    this.ascii(`${key}i${value}e`)
  }

  values(peers: readonly Endpoint[]): void {
    const buffer = this.#buffer
    this.ascii('6:valuesl')
    // There may be a hundred peers. Calling `ascii` for the few characters of each would double the
    // time.
    for (const peer of peers) {
      if (peer.ip.includes(':')) buffer[this.#at++] = ONE
      buffer[this.#at] = peer.ip.includes(':') ? EIGHT : SIX
      buffer[this.#at + 1] = COLON
      this.#at = writeCompact(peer, buffer, this.#at + 2)
    }
    this.ascii('e')
  }

  end(): Buffer {
    return this.#buffer.subarray(0, this.#at)
  }
}
