// Distinguishes failures of one node from failures of the request. A coordinator that has failed
// for a reason of its own, and has done nothing, "declines": it marks its failure, and the origin
// asks the next node, even if it had given this one permission to write. Failures are of four
// kinds:
//
//   kind      for example                      the origin gives up
//   ────────  ───────────────────────────────  ───────────────────────────────────────────
//   verdict   a handler refuses,               at once: every node would say the same
//             a condition fails
//   limit     state, instructions, budgets,    when another node with the origin's own
//             storage                          limits refuses, or after 2N nodes
//   trouble   load, a slow link,               after N nodes; a retry in doubt after 2N,
//             a fault of the sandbox           since any of these may have run it
//   out of    a wrong clock                    at the end of the list
//   service
//
// The mark of a limit is a digest of the node's limits. The next node does not even try if it has
// the same. So where all nodes are alike, a handler that exceeds a limit runs once, and a budget is
// not multiplied.
import { type Failure, sha256 } from '@halley/model'
import { causeOf } from '@halley/model/retries'
import type { DhtOptions } from '../options.ts'

/** Codes which say that the node coordinates no such request at the moment, whoever asks. */
export const OUT_OF_SERVICE: ReadonlySet<string> = new Set([
  'STORAGE_FAILED',
  'CLOCK_OFF',
  'CLUSTER_MISMATCH',
  'STOPPING'
])

const LIMIT_CODES = /_(EXCEEDED|TOO_LARGE|UNSUPPORTED)$|^(CODE|DURATION|QUORUM|TIMER)_INVALID$/

/** Whether the failure may be due to the settings or the version of the node. */
export function isLimit({ code, details }: Failure): boolean {
  // A method may throw any code, so its errors do not count. Nor does WALL_CLOCK_EXCEEDED: a late
  // worker is not due to a setting.
  return details?.method === undefined && LIMIT_CODES.test(code) && code !== 'WALL_CLOCK_EXCEEDED'
}

/** Whether the failure is this node's own, so that another node may serve the request. */
export function isNodesOwn(failure: Failure): boolean {
  // CONTEXT_AHEAD does not count: the read has looked for the context's versions at all homes, so
  // the next node would only look again.
  return (causeOf(failure) !== undefined && failure.code !== 'CONTEXT_AHEAD') || isLimit(failure)
}

const LIMIT_OPTIONS = [
  ...[
    'limits',
    'deployedLimits',
    'isClosed',
    'isPrivate',
    'mailboxEvents',
    'requestsAtMost',
    'turns'
  ],
  ...['objectCpuMs', 'objectBytes', 'ownerCpuMs', 'ownerBytes', 'operations', 'ownerOperations'],
  ...['storageBytes', 'ownerStorageBytes', 'replicasAtMost', 'lifetimeLeastMs', 'lifetimeMostMs'],
  ...['timerLeastMs', 'selectLeastMs']
] as (keyof DhtOptions)[]

/** Equal for nodes that have the same limits. */
export function digestOfLimits(options: DhtOptions): string {
  return sha256(JSON.stringify(LIMIT_OPTIONS.map((name) => options[name]))).slice(0, 16)
}

/** The mark of a decline that is not due to the node's limits. */
export const TROUBLE = ''

/**
 * @param mark the digest of this node's limits, or TROUBLE
 * @param cleared the name of this node's last write, if it declines a retry and would remember any
 *   attempt that it had run (receipts.ts)
 */
export function declined(failure: Failure, mark: string, cleared?: string): Failure {
  return {
    ...failure,
    details: { declined: mark, ...(cleared !== undefined && { cleared }), ...failure.details }
  }
}

/** The inverse of `declined`. Clients do not see the mark. */
export function unmarked(marked: Failure): { failure: Failure; mark?: string; cleared?: string } {
  if (marked.details?.declined === undefined) return { failure: marked }
  const { code, message } = marked
  const { declined: mark, cleared, ...details } = marked.details
  const failure = Object.keys(details).length === 0 ? { code, message } : { code, message, details }
  const bounded = (text: unknown): string => String(text).slice(0, 16)
  return {
    failure,
    mark: bounded(mark),
    ...(cleared !== undefined && { cleared: bounded(cleared) })
  }
}
