// The errors of the network: one class, with a stable code for each kind of failure.
//
// Programs act on a code and operators search for it, so a code never changes its meaning. The
// message is for people and may change. `details` has the values behind the message, so that no
// program has to parse it.
//
//     const message = 'peer announced 5000000 bytes, the limit is 1048576'
//     throw new NetworkError('FRAME_TOO_LARGE', message, { announced, limit })
import { CodedError } from '@halley/model'

/** docs/reference/errors.md is generated from this table. */
export const NETWORK_ERRORS = {
  PORT_IN_USE: {
    means: 'another process listens on the address; details: address'
  },
  LISTEN_FAILED: {
    means: 'the node cannot listen on the address; details: address'
  },
  BAD_MULTIADDR: {
    means:
      'an address is not a multiaddr, or no transport of the node can use it; details: address',
    advice: 'Write it like `/ip4/10.0.0.1/tcp/4001`.'
  },
  BAD_OPTION: {
    means:
      'an option of the network is out of bounds, or a transport or a service cannot be used; details: option, value'
  },
  SERVICE_FAILED: {
    means:
      'a libp2p service of the program threw while the node started or stopped; details: service'
  },
  IDENTITY_INVALID: {
    means:
      '`identity.key` in the data folder is damaged, or the option `privateKey` is not an Ed25519 key; details: path',
    advice: 'Restore `identity.key` from a backup. Without it the node is a new one.'
  },
  IDENTITY_FILE: {
    means: '`identity.key` in the data folder cannot be read or written; details: path'
  },
  // Failures of connections. The node handles them itself: no call fails with these codes.
  FRAME_TOO_LARGE: {
    means: 'a message is larger than may be sent; details: announced, limit',
    isInternal: true
  },
  FRAME_TRUNCATED: {
    means: 'another node ended its stream in the middle of a message; details: got, wanted',
    isInternal: true
  },
  PROTOCOL_VIOLATED: {
    means:
      'another node sent an invalid message, or one that could not be handled; details: peer, protocol',
    isInternal: true
  },
  UNREACHABLE: {
    means: 'no address of another node answers, or none is known',
    retry: true
  },
  PROTOCOL_UNSUPPORTED: {
    means: 'the other side is not a Halley node, or its version is too old or too new'
  },
  STREAM_LOST: {
    means: 'the connection to another node broke while it was in use',
    isInternal: true
  },
  STOPPED: {
    means: 'the network of the node was stopped',
    isInternal: true
  }
} as const

export type NetworkErrorCode = keyof typeof NETWORK_ERRORS

export class NetworkError extends CodedError<NetworkErrorCode> {
  override name = 'NetworkError'
  /** The peer that the error is about, if there is one. */
  readonly peer = typeof this.details.peer === 'string' ? this.details.peer : undefined
}

/** The message of anything that was thrown. */
export function messageOf(thrown: unknown): string {
  if (thrown instanceof AggregateError && thrown.errors.length > 0)
    return thrown.errors.map(messageOf).join('; ')
  return thrown instanceof Error ? thrown.message : String(thrown)
}

/**
 * Whether a stream could not be opened because the peer has answered that it does not speak the
 * protocol.
 */
export function isUnsupportedProtocol(thrown: unknown): boolean {
  return thrown instanceof Error && thrown.name === 'UnsupportedProtocolError'
}
