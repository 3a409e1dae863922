// Validating parsers for the messages of NAT traversal: dial-back, relay and hole punching
// (packages/dht/model/wire.md). Unknown fields are ignored, because a later version may add some.
import { isIP } from 'node:net'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import type { NodeId } from '../port.ts'

export type Fields = Readonly<Record<string, unknown>>

/** @throws Error that names the invalid field */
export type Parser<Message> = (fields: Fields) => Message

export interface Endpoint {
  readonly host: string
  readonly port: number
}

/** Where a node asks to be dialled, at the IP address from which it asks. */
export interface DialBackRequest {
  readonly port: number
  readonly isWebSocket: boolean
}

/** Whether a peer could dial this node, and at which address. */
export interface DialledBack {
  readonly at: string
  readonly isOpen: boolean
  /** The peer's own public addresses, at which it asks to be tested in turn. */
  readonly also?: readonly string[]
}

export interface PunchOffer {
  readonly token: string
  /** The id of the sender's UDX stream. */
  readonly id: number
  readonly at: readonly Endpoint[]
  /**
   * Always sent. Without it, a node of the previous release would not resume the stream after an
   * outage (resumable-stream.ts).
   */
  readonly resumes?: true
}

/**
 * The maximum number of addresses of a peer that a punch sends to. It is small because the peer
 * could name a victim's addresses.
 */
export const PUNCH_ADDRESSES = 4

/** A message without content. */
export function readSignal(): void {}

/** Returns the reason for a refusal, or undefined if the peer agrees. */
export function readRefusal({ refusal }: Fields): string | undefined {
  if (refusal === undefined || (typeof refusal === 'string' && /^[ -~]{0,200}$/.test(refusal)))
    return refusal
  throw invalid('refusal', 'a short text')
}

export function readDialBackRequest({ port, isWebSocket = false }: Fields): DialBackRequest {
  if (!isPort(port)) throw invalid('port', 'a port number')
  if (typeof isWebSocket !== 'boolean') throw invalid('isWebSocket', 'true or false')
  return { port, isWebSocket }
}

/** Undefined if the peer refuses. @param port the port that this node asked to be dialled at */
export function readDialBackAnswer(fields: Fields, port: number): DialledBack | undefined {
  if (readRefusal(fields) !== undefined) return undefined
  const { at, isOpen, also } = fields
  if (tcpPortOf(at) !== String(port)) throw invalid('at', `an IP address with the TCP port ${port}`)
  if (typeof isOpen !== 'boolean') throw invalid('isOpen', 'true or false')
  const answer = { at: multiaddr(at as string).toString(), isOpen }
  if (!Array.isArray(also)) return answer
  // There is one for each IP version.
  return { ...answer, also: also.slice(0, 2).filter((one) => isPort(Number(tcpPortOf(one)))) }
}

/** Undefined unless the value is the multiaddr of an IP address and a TCP port. */
function tcpPortOf(address: unknown): string | undefined {
  const [, family, host, port] =
    (typeof address === 'string' && /^\/ip([46])\/([^/]+)\/tcp\/(\d+)$/.exec(address)) || []
  return isHost(host) && isIP(host) === Number(family) ? port : undefined
}

/** The client to connect to, or undefined if the sender wants to become a client. */
export function readRelayRequest({ to }: Fields): NodeId | undefined {
  return to === undefined ? undefined : readPeerId('to', to)
}

/** The peer whose connection a relay hands over. */
export function readHandover({ from }: Fields): NodeId {
  return readPeerId('from', from)
}

export function readPunchOffer({ token, id, at }: Fields): PunchOffer {
  if (!isToken(token)) throw invalid('token', 'up to 16 hex digits')
  if (!isPositiveInteger(id, 2 ** 32 - 1)) throw invalid('id', 'a stream id')
  if (!Array.isArray(at)) throw invalid('at', 'a list')
  // The sender has these addresses from third nodes, so a bad entry is not the sender's fault.
  const endpoints = at.filter(isEndpoint).map(({ host, port }) => ({ host, port }))
  return { token, id, at: endpoints.slice(0, PUNCH_ADDRESSES) }
}

/** Whether the peer's probes were answered. */
export function readPunchResult({ isFound }: Fields): boolean {
  if (typeof isFound === 'boolean') return isFound
  throw invalid('isFound', 'true or false')
}

export function isToken(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{1,16}$/.test(value)
}

export function isEndpoint(value: unknown): value is Endpoint {
  const { host, port } = (value ?? {}) as Fields
  return isHost(host) && isPort(port)
}

/** A zone, as in fe80::1%eth0, means nothing on another machine. */
function isHost(value: unknown): value is string {
  return typeof value === 'string' && isIP(value) !== 0 && !value.includes('%')
}

function isPort(value: unknown): value is number {
  return isPositiveInteger(value, 65_535)
}

function isPositiveInteger(value: unknown, max: number): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= max
}

function readPeerId(field: string, value: unknown): NodeId {
  // Decoding base58 takes quadratic time.
  if (typeof value === 'string' && /^[1Q]\w{1,127}$/.test(value))
    return peerIdFromString(value).toString()
  throw invalid(field, 'a peer id')
}

function invalid(field: string, expected: string): Error {
  return new Error(`"${field}" is not ${expected}`)
}
