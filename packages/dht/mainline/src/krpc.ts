// Reads and writes the messages of KRPC, the RPC protocol of BitTorrent's DHT (BEP 5). Each packet
// is one bencoded dictionary: a query, a response or an error. An invalid query becomes a
// `Malformed` message, which is answered with an error. Any other invalid packet is dropped.
import { type Bencoded, type Dictionary, decode, decodeLoosely, encode } from './bencode.ts'
import { PACKET_BYTES, TRANSACTION_BYTES } from './limits.ts'
import { ID_BYTES } from './node-id.ts'

/** Size of a compact node, with its id of 20 bytes. */
export const NODE_BYTES = { 4: 26, 6: 38 } as const

/**
 * Each error with its code, and the counter that it increases. Codes up to 204 are from BEP 5, the
 * others from BEP 44.
 */
export const KRPC_ERRORS = {
  generic: { code: 201, counter: 'refusedOften' },
  server: { code: 202, counter: 'refusedBusy' },
  protocol: { code: 203, counter: 'refusedWrong' },
  unknownMethod: { code: 204, counter: 'refusedWrong' },
  valueTooLarge: { code: 205, counter: 'refusedWrong' },
  signatureInvalid: { code: 206, counter: 'refusedWrong' },
  saltTooLarge: { code: 207, counter: 'refusedWrong' },
  casMismatch: { code: 301, counter: 'refusedStale' },
  sequenceOld: { code: 302, counter: 'refusedStale' }
} as const

export type KrpcErrorName = keyof typeof KRPC_ERRORS

export interface Query {
  readonly kind: 'query'
  readonly transaction: Uint8Array
  readonly method: string
  /** Id of the node that sent the query. */
  readonly id: Uint8Array
  readonly args: Dictionary
  /**
   * Whether the sender answers no queries, so that it does not belong in routing tables (BEP 43).
   */
  readonly readOnly: boolean
  /** The sender's program: two letters, and usually two bytes for its version. */
  readonly version: Uint8Array | undefined
}

export interface Response {
  readonly kind: 'response'
  readonly transaction: Uint8Array
  readonly id: Uint8Array
  readonly values: Dictionary
  /** Our address as the sender of the response sees it (BEP 42). */
  readonly ip?: Uint8Array
}

/** An error in response to one of our queries. */
export interface Refusal {
  readonly kind: 'refusal'
  readonly transaction: Uint8Array
  readonly ip?: Uint8Array
}

/** An invalid query, which is answered with error 203. */
export interface Malformed {
  readonly kind: 'malformed'
  readonly transaction: Uint8Array
  readonly reason: string
}

export type Message = Query | Response | Refusal | Malformed

/**
 * Returns undefined for a packet that has to be dropped: it is too large, is not bencode, or has no
 * transaction id.
 */
export function readMessage(packet: Uint8Array): Message | undefined {
  if (packet.length > PACKET_BYTES) return undefined
  const message = dictionaryOf(packet)
  if (message === undefined) return readNonCanonical(packet)
  const transaction = transactionOf(message)
  if (transaction === undefined) return undefined
  switch (textOf(message.get('y'))) {
    case 'q':
      return readQuery(message, transaction)
    case 'r':
      return readResponse(message, transaction)
    case 'e':
      return { kind: 'refusal', transaction, ...ipIn(message) }
    default:
      return undefined
  }
}

/** Recognizes a query whose bencode is not canonical. */
function readNonCanonical(packet: Uint8Array): Malformed | undefined {
  const message = dictionaryOf(packet, decodeLoosely)
  const transaction = message && transactionOf(message)
  if (transaction === undefined || textOf(message?.get('y')) !== 'q') return undefined
  return { kind: 'malformed', transaction, reason: 'bencode is not canonical' }
}

/** Undefined if the packet is malformed, or holds another kind of value. */
export function dictionaryOf(packet: Uint8Array, read = decode): Dictionary | undefined {
  try {
    const value = read(packet)
    return value instanceof Map ? value : undefined
  } catch {
    return undefined
  }
}

function transactionOf(message: Dictionary): Uint8Array | undefined {
  const transaction = message.get('t')
  return isBytes(transaction) && transaction.length <= TRANSACTION_BYTES ? transaction : undefined
}

function readQuery(message: Dictionary, transaction: Uint8Array): Query | Malformed {
  const malformed = (reason: string): Malformed => ({ kind: 'malformed', transaction, reason })
  const method = textOf(message.get('q'))
  if (method === undefined) return malformed('q is not the name of a method')
  const args = message.get('a')
  if (!(args instanceof Map)) return malformed('a is not a dictionary')
  const id = bytesOf(args, 'id', ID_BYTES)
  if (id === undefined) return malformed('id is not 20 bytes')
  const readOnly = message.get('ro') === 1
  const v = message.get('v')
  return {
    kind: 'query',
    transaction,
    method,
    id,
    args,
    readOnly,
    version: isBytes(v) ? v : undefined
  }
}

export function readResponse(message: Dictionary, transaction: Uint8Array): Response | undefined {
  const values = message.get('r')
  if (!(values instanceof Map)) return undefined
  const id = bytesOf(values, 'id', ID_BYTES)
  if (id === undefined) return undefined
  return { kind: 'response', transaction, id, values, ...ipIn(message) }
}

function ipIn(message: Dictionary): { ip?: Uint8Array } {
  const ip = message.get('ip')
  return isBytes(ip) ? { ip } : {}
}

export function isBytes(value: Bencoded | undefined): value is Uint8Array {
  return value instanceof Uint8Array
}

export function isInteger(value: Bencoded | undefined): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint'
}

/** The entry, if it is a string of exactly `length` bytes. */
export function bytesOf(
  dictionary: Dictionary,
  key: string,
  length: number
): Uint8Array | undefined {
  const value = dictionary.get(key)
  return isBytes(value) && value.length === length ? value : undefined
}

const NAME_CHARACTERS = 32

/** A short string, such as a method's name, as text. Undefined for any other value. */
function textOf(value: Bencoded | undefined): string | undefined {
  if (!isBytes(value) || value.length > NAME_CHARACTERS) return undefined
  return (value as Buffer).toString('latin1')
}

/** @param text is short, so that the packet is not longer than the query */
export function encodeError(transaction: Uint8Array, name: KrpcErrorName, text: string): Buffer {
  return encode({ e: [KRPC_ERRORS[name].code, text], t: transaction, y: 'e' })
}
