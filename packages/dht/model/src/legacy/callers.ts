// The old wire form of a request's caller, as releases up to 0.3.0 send it. It differs in two ways. A login is written as an empty proof followed by the
// login. The retry of a numbered request (../sessions.ts) adds 10^14 ms to its elapsed time, which kept leaders before 0.3.0 from running it. The clients of
// 0.3.0 add that, too.
import { PROOF_CHARACTERS } from '../limits.ts'
import { LOGIN, type Login } from '../login.ts'
import { parseNumbered } from '../sessions.ts'
import type { Millis } from '../time.ts'
import type { Reader } from '../wire/reader.ts'
import type { Writer } from '../wire/writer.ts'

/** Writes the login in place of a proof. */
export function writeLegacyLogin(to: Writer, login: Login): void {
  to.text('')
  LOGIN.write(to, login)
}

export function readProofOrLegacyLogin(from: Reader): { readonly proof: string } | { readonly login: Login } {
  const proof = from.text('the proof', PROOF_CHARACTERS)
  return proof === '' ? { login: LOGIN.read(from, 'the login') } : { proof }
}

const RETRY_MS = 1e14

/** @param id of the request */
export function toLegacyElapsed(id: string, elapsedMs: Millis): Millis {
  return elapsedMs > 0 && elapsedMs < RETRY_MS && parseNumbered(id) ? RETRY_MS + elapsedMs : elapsedMs
}

/** @param id of the request */
export function fromLegacyElapsed(id: string, elapsedMs: Millis): Millis {
  const isRaised = elapsedMs > RETRY_MS && elapsedMs < 2 * RETRY_MS && parseNumbered(id)
  return isRaised ? elapsedMs - RETRY_MS : elapsedMs
}
