// The errors of this package. The codes are stable, because callers switch on them.
import { CodedError } from '@halley/model'

/** docs/reference/errors.md is generated from this table. */
export const MAINLINE_ERRORS = {
  BENCODE_INVALID: {
    means: 'the bytes are not valid bencode; details: at (offset)'
  },
  BENCODE_TOO_DEEP: {
    means: 'lists and dictionaries are nested too deeply; details: at, allowed'
  },
  ADDRESS_INVALID: {
    means: 'an address is not a valid HOST:PORT; details: address'
  },
  INFO_HASH_INVALID: {
    means: 'an info-hash is neither 20 bytes nor 40 hexadecimal digits',
    advice: 'For a torrent of version 2, take the first 20 bytes of its hash.'
  },
  MAINLINE_CLOSED: {
    means: 'the client of Mainline has been closed'
  },
  MAINLINE_UNREACHABLE: {
    means: 'no node of the Mainline DHT answers',
    advice: 'Check that UDP gets out, or name other bootstrap nodes.',
    retry: true
  },
  NO_DIRECT_PATH: {
    means: 'a warning of a swarm: Mainline lists a peer, but a symmetric NAT is in the way',
    advice:
      'Run `halley start` on a public machine, and give both peers its address as `bootstrap`.'
  }
} as const

export type MainlineErrorCode = keyof typeof MAINLINE_ERRORS

export class MainlineError extends CodedError<MainlineErrorCode> {
  override name = 'MainlineError'
}

export function invalidAddress(address: string, message: string, cause?: unknown): MainlineError {
  return new MainlineError('ADDRESS_INVALID', message, { address }, cause)
}
