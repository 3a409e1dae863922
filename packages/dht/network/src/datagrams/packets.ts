// The bytes of a lookup by datagram. noise.ts encrypts the parts in brackets.
//
//     question   1 · check (16) · [ number of the piece (1) · position (32) · zeros ]
//     answer     [ number of pieces (1) · CRC-32 of the report (4) · a piece of it · zeros ]
//     report     deflated: state (1) · agent · the node's own addresses · the nearest nodes, as in
//                kad-messages.ts
//
// Questions and answers are padded to PACKET_BYTES. So a forged source address cannot amplify an
// attack, and sizes tell an eavesdropper nothing. A report usually is one piece. Each further piece
// takes a question of its own. A node that is no home answers with no pieces.
import { createHmac } from 'node:crypto'
import { crc32, deflateRawSync, inflateRawSync } from 'node:zlib'
import type { KnownPeer } from '@halley/membership'
import { Reader, Writer } from '@halley/model'
import { PEER_ADDRESSES } from '../addresses.ts'
import { KEY_BYTES, NOISE_BYTES, type Terms } from './noise.ts'

/** A packet of this size passes every IPv6 route unfragmented, as in QUIC. */
export const PACKET_BYTES = 1_200
/** A longer report is fetched on a stream. */
export const MAX_PIECES = 6

/** The packets of hole punching, which arrive at the same port, begin with other bytes. */
const VERSION = 1
const HEADER_BYTES = 17
const POSITION_BYTES = 32
const PIECE_AT = 5
const PIECE_BYTES = PACKET_BYTES - NOISE_BYTES - PIECE_AT
const REPORT_BYTES = 32 * 1024
const AGENT_BYTES = 128
/** The values of `Report.metAs`. The report's byte `state` is an index into this list. */
const STATES = [undefined, 'empty', 'late'] as const
/**
 * zlib's defaults would take 256 KB for each call. A higher level gains nothing, because a report
 * is mostly keys.
 */
const SMALL = { level: 1, windowBits: 12, memLevel: 5, chunkSize: 2_048 }

export interface Question {
  readonly piece: number
  readonly position: Uint8Array
}

/** What a home says of itself and of the nodes near a position. */
export interface Report extends Pick<KnownPeer, 'metAs'> {
  readonly agent: string
  readonly addresses: readonly Uint8Array[]
  /** A response to FIND_NODE. */
  readonly nearest: Uint8Array
}

/** Binds a handshake to a cluster, by its id and its name. */
export function prologueOf(id = '', name = ''): Buffer {
  return Buffer.from(`halley lookup ${VERSION}\n${id}\n${name}`)
}

/**
 * A question's header: the version and the check. The check lets a node drop stray packets without
 * a key exchange, like WireGuard's `mac1`. It does not depend on the secret, because an
 * eavesdropper could then test guesses.
 */
function headerOf({ prologue, staticKey }: Omit<Terms, 'psk'>, message: Uint8Array): Buffer {
  const check = createHmac('sha256', staticKey).update(prologue).update(message).digest()
  return Buffer.concat([Uint8Array.of(VERSION), check], HEADER_BYTES)
}

export function withHeader(terms: Omit<Terms, 'psk'>, message: Uint8Array): Buffer {
  return Buffer.concat([headerOf(terms, message), message])
}

/** Undefined if the packet is no question for this node. */
export function withoutHeader(
  terms: Omit<Terms, 'psk'>,
  packet: Uint8Array
): Uint8Array | undefined {
  if (packet.length !== PACKET_BYTES || packet[0] !== VERSION) return undefined
  const message = packet.subarray(HEADER_BYTES)
  return headerOf(terms, message).equals(packet.subarray(0, HEADER_BYTES)) ? message : undefined
}

/** The first 8 bytes of a question's ephemeral key, by which a replay is recognized. */
export function nameOf(message: Uint8Array): string {
  return String.fromCharCode(...message.subarray(0, KEY_BYTES / 4))
}

export function encodeQuestion({ piece, position }: Question): Buffer {
  return Buffer.concat([Uint8Array.of(piece), position], PACKET_BYTES - HEADER_BYTES - NOISE_BYTES)
}

export function decodeQuestion(payload: Uint8Array): Question {
  return { piece: payload[0]!, position: payload.subarray(1, 1 + POSITION_BYTES) }
}

const writer = new Writer()

export function encodeAnswer(report: Report | undefined, piece: number): Buffer {
  const answer = Buffer.alloc(PIECE_AT + PIECE_BYTES)
  if (report === undefined) return answer
  writer.begin().byte(STATES.indexOf(report.metAs))
  writer.text(report.agent)
  writer.varint(report.addresses.length)
  for (const address of report.addresses) writer.bytes(address)
  writer.bytes(report.nearest)
  const whole = deflateRawSync(writer.copied(), SMALL)
  if (whole.length > MAX_PIECES * PIECE_BYTES) return answer
  // The inner call writes the number of pieces, and returns the offset behind it.
  answer.writeUInt32BE(crc32(whole), answer.writeUInt8(Math.ceil(whole.length / PIECE_BYTES)))
  answer.set(whole.subarray(piece * PIECE_BYTES, (piece + 1) * PIECE_BYTES), PIECE_AT)
  return answer
}

/** How many answers make up the report. */
export function piecesOf([pieces = 0]: Uint8Array): number {
  return pieces > MAX_PIECES ? 0 : pieces
}

/**
 * Undefined if there are no pieces, or if the report has changed between them.
 * @throws Error if the report is invalid
 */
export function decodeAnswers(answers: readonly Uint8Array[]): Report | undefined {
  if (new Set(answers.map((answer) => answer.subarray(0, PIECE_AT).join())).size !== 1)
    return undefined
  const whole = Buffer.concat(answers.map((answer) => answer.subarray(PIECE_AT)))
  const reader = new Reader(inflateRawSync(whole, { ...SMALL, maxOutputLength: REPORT_BYTES }))
  // Further bytes are left to later releases.
  return {
    metAs: STATES[reader.varint('state', 0, STATES.length - 1)],
    agent: reader.text('agent', AGENT_BYTES),
    addresses: reader.list('addresses', PEER_ADDRESSES, (from) =>
      from.bytes('address', REPORT_BYTES)
    ),
    nearest: reader.view('nearest', REPORT_BYTES)
  }
}

/**
 * The result of `attempt`, or undefined if it throws. Peers choose the keys and the bytes, so an
 * error of the cryptography or of a parser counts as no answer.
 */
export function unlessThrown<T>(attempt: () => T): T | undefined {
  try {
    return attempt()
  } catch {
    return undefined
  }
}
