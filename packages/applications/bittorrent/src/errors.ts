// The errors of the BitTorrent gateway. The codes are stable, because callers switch on them.

import { defined } from '@halley/basics'
import { CodedError, ModelError } from '@halley/model'
import { HalleyError } from 'halley'

/** docs/reference/errors.md is generated from this table. */
export const BITTORRENT_ERRORS = {
  SWARM_BUSY: {
    means:
      'too many announcements or lookups of swarms are in progress, or the swarm is over its budget; details: allowed, or key and cause',
    retry: true
  },
  SWARM_REFUSED: {
    means:
      'the object of the swarm refused the request, failed, or did not answer with peers; details: key, cause',
    advice: 'The detail `cause` is the error code of the object.'
  },
  SWARM_UNREACHABLE: {
    means: 'too few of the nodes that hold the swarm answered; details: key, cause',
    advice: 'The detail `cause` is the error code of the request.',
    retry: true
  },
  UNKNOWN: {
    means: 'only as the `cause` of another error: a fault of the node',
    advice: 'Please report it, with the log of the node.'
  },
  TRACKER_REFUSED: {
    means: 'a tracker refuses the request of a client'
  },
  PORT_IN_USE: {
    means: 'another process listens on the BitTorrent address; details: address'
  },
  LISTEN_FAILED: {
    means: 'the BitTorrent address cannot be listened on; details: address'
  }
} as const

export type BittorrentErrorCode = keyof typeof BITTORRENT_ERRORS

export class BittorrentError extends CodedError<BittorrentErrorCode> {
  override name = 'BittorrentError'
}

/**
 * A refusal whose reason the client is told.
 * @param interval seconds until the client should return
 */
export function refused(why: string, interval?: number): BittorrentError {
  return new BittorrentError('TRACKER_REFUSED', why, defined({ interval }))
}

export function isRefusal(error: unknown): error is BittorrentError & { code: 'TRACKER_REFUSED' } {
  return error instanceof BittorrentError && error.code === 'TRACKER_REFUSED'
}

/** The error for a wrong request of the operator. */
export function invalid(message: string): ModelError {
  return new ModelError('REQUEST_INVALID', message)
}

/** The error for a socket that could not be opened. */
export function listenError(address: string, error: NodeJS.ErrnoException): BittorrentError {
  if (error.code === 'EADDRINUSE')
    return new BittorrentError('PORT_IN_USE', `another process listens on ${address}`, { address })
  const message = `cannot listen on ${address}: ${error.message}`
  return new BittorrentError('LISTEN_FAILED', message, { address }, error)
}

/** Whether a request to the network has failed with this code. */
export function hasCode(error: unknown, code: HalleyError['code']): boolean {
  return error instanceof HalleyError && error.code === code
}

/** Whether the network could not serve a request, as without a quorum or with full disks. */
export function isOutage(error: unknown): error is BittorrentError {
  return (
    error instanceof BittorrentError &&
    (error.code === 'SWARM_BUSY' || error.code === 'SWARM_UNREACHABLE')
  )
}

/**
 * For `catch`, where a gateway continues with the peers that it has. Returns an outage, and throws
 * any other error.
 */
export function tolerateOutage(error: unknown): BittorrentError {
  if (isOutage(error)) return error
  throw error
}

/**
 * The error for a request to the network that failed.
 * @param key of the object that the request was for
 */
export function swarmError(key: string, error: unknown): BittorrentError {
  if (error instanceof BittorrentError) return error
  const { code, message } =
    error instanceof HalleyError ? error : { code: 'UNKNOWN', message: String(error) }
  const kind = BUSY.has(code)
    ? 'SWARM_BUSY'
    : REFUSED.has(code)
      ? 'SWARM_REFUSED'
      : 'SWARM_UNREACHABLE'
  return new BittorrentError(kind, `${key}: ${message}`, { key, cause: code }, error)
}

const BUSY = new Set(['BUSY', 'BUDGET_EXCEEDED', 'STORAGE_EXCEEDED', 'STOPPING'])
const REFUSED = new Set([
  'REFUSED',
  'HANDLER_THREW',
  'VALUE_INVALID',
  'CODE_INVALID',
  'INSTRUCTIONS_EXCEEDED',
  'STEPS_EXCEEDED',
  'MEMORY_EXCEEDED',
  'STATE_TOO_LARGE'
])
