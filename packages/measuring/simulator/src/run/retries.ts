// A simulated client's call with an idempotency key, retried as packages/interfaces/client does it
// (docs/build/client.md, "Retries"): after a lost answer or a transient failure, the client sends
// the request to the next node, with the same id and the time since the first attempt.

import type { Millis } from '@halley/basics'
import type { ClientRequest, ClientResponse, Failure, NodeId } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { ClientStep } from '../plan/plan.ts'
import type { Caller, World } from '../world/world.ts'

export interface Call {
  readonly client: string
  readonly id: string
  readonly step: ClientStep
  readonly request: ClientRequest
  readonly signed: { readonly proof?: string }
  /** Gets the last answer, or undefined if there was none. */
  readonly done: (response?: ClientResponse) => void
}

/**
 * Transient failures that say that the attempt had no effect. The next attempt counts as the first.
 */
const NO_EFFECT: ReadonlySet<string> = new Set([
  'BUSY',
  'NO_REPLICA',
  'READ_QUORUM_UNMET',
  'CLOCK_OFF'
])
const TRANSIENT: ReadonlySet<string> = new Set([...NO_EFFECT, 'TIMEOUT', 'STOPPING'])

/**
 * The pause before the second retry. It doubles with each further one. The first retry leaves at
 * once.
 */
const BACKOFF_MS = 100

export function callWithRetries(
  world: World,
  { client, id, step, request, signed, done }: Call
): void {
  const { agenda } = world
  const { retries = 0, lostMs, unnoticed, ttlMs } = step
  const nodes = [...world.hosts.keys()]
  /** When the first attempt was sent that may have had an effect. */
  let firstSentAt: Millis | undefined

  const send = (node: NodeId, retry: number): void => {
    const sentAt = agenda.now
    const next = (response?: ClientResponse): void => {
      if (retry >= retries) return done(response)
      const pauseMs = retry === 0 ? 0 : backoffMs(retry - 1, BACKOFF_MS)
      agenda.after(pauseMs, () =>
        send(nodes[(nodes.indexOf(node) + 1) % nodes.length] as NodeId, retry + 1)
      )
    }
    const broken = (): void => {
      firstSentAt ??= sentAt
      next()
    }
    const answered = (response: ClientResponse): void => {
      if (response.ok || isFinal(response.failure)) return done(response)
      if (!NO_EFFECT.has(response.failure.code)) firstSentAt ??= sentAt
      next(response)
    }
    const isLost = retry === 0 && lostMs !== undefined
    const caller: Caller = isLost ? {} : { answered, broken }
    // To a node, 0 means a first attempt. So a retry adds 1, even if no simulated time has passed.
    const elapsedMs = firstSentAt === undefined ? 0 : Math.floor(agenda.now - firstSentAt) + 1
    const attempt = { id, scope: client, elapsedMs, ...(ttlMs === undefined ? {} : { ttlMs }) }
    // The checkers tell attempts apart by the identity of their requests.
    if (
      !world.ask(node, client, { ...request }, caller, { caller: { id: node, attempt, ...signed } })
    )
      return next()
    if (!isLost) return
    agenda.after(lostMs, () => {
      if (!unnoticed) world.hangUp(node, caller)
      broken()
    })
  }
  send(step.node, 0)
}

/**
 * Whether the client gives up. A failure with `details.outcome` says that the request may have
 * taken effect, and is not retried.
 */
function isFinal({ code, details }: Failure): boolean {
  return !TRANSIENT.has(code) || details?.outcome !== undefined
}
