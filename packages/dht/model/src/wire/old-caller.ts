// Reads two old forms in the caller of a request. The previous release sends them to a peer whose
// protocol level it does not know yet:
//
// - A login is written as an empty proof, followed by the login.
// - The retry of a numbered request (../requests/sessions.ts) has 10^14 ms added to its elapsed
//   time. The client in a page that was deployed long ago adds that, too.

import type { Millis } from '@halley/basics'
import { LOGIN, type Login } from '../requests/login.ts'
import { parseNumbered } from '../requests/sessions.ts'
import { PROOF_CHARACTERS } from '../settings/limits.ts'
import type { Reader } from './reader.ts'

export function readProofOrLegacyLogin(
  from: Reader
): { readonly proof: string } | { readonly login: Login } {
  const proof = from.text('the proof', PROOF_CHARACTERS)
  return proof === '' ? { login: LOGIN.read(from, 'the login') } : { proof }
}

const RETRY_MS = 1e14

/** The elapsed time without the added 10^14 ms. @param id of the request */
export function fromLegacyElapsed(id: string, elapsedMs: Millis): Millis {
  const isRaised = elapsedMs > RETRY_MS && elapsedMs < 2 * RETRY_MS && parseNumbered(id)
  return isRaised ? elapsedMs - RETRY_MS : elapsedMs
}
