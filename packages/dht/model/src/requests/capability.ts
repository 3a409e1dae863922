// A capability is a token with which an object can answer a client later, once (`comet.reply`). It
// has the form `<32 hex digits>.<the id of the client's node>`. That node has a table of its
// capabilities, with the client and the object that may use each. So a capability needs no
// signature: it is useless without the table, and nobody can guess it. The digits are one of:
//
//   with a deadline   `da7e` · until when the client waits, in seconds since 1970 (8 digits) · 80
//                     random bits
//   without one       128 random bits
//
// The deadline lets an object forget clients that have stopped waiting. The sandbox's
// `comet.isWaiting` reads the same format.

import type { Millis } from '@halley/basics'
import { CAPABILITY_CHARACTERS } from '../settings/limits.ts'
import type { NodeId } from './request.ts'

/** Hex digits that read as "date". They mark a capability that has a deadline. */
const DATED = 'da7e'

/**
 * @param nonce 32 hex digits from a source that nobody can predict
 * @param until when the client stops waiting, in milliseconds since 1970
 */
export function capabilityOf(node: NodeId, nonce: string, until?: Millis): string {
  if (until === undefined) return `${nonce}.${node}`
  const second = Math.ceil(until / 1_000)
    .toString(16)
    .padStart(8, '0')
  return `${DATED}${second}${nonce.slice(DATED.length + second.length)}.${node}`
}

/** The node whose client the capability answers; undefined if the text is not a capability. */
export function issuerOf(capability: string): NodeId | undefined {
  if (capability.length > CAPABILITY_CHARACTERS) return undefined
  return /^[0-9a-f]{32}\.(.+)$/s.exec(capability)?.[1]
}
