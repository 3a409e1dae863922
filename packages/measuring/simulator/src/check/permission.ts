// Checks that only one coordinator gets permission to write. The origin (the client's node) may
// hand a request to several coordinators in succession, so a write that must not happen twice needs
// its permission:
//
//   origin ── request ────► coordinator
//   origin ◄─ confirm ───── coordinator
//   origin ── confirmed ──► coordinator, which now writes
//
// 1. Only one coordinator gets permission, and only once, even if the request has reached it twice.
// 2. From then on, no other coordinator is asked, unless that one declines the request, and so
//    gives the permission back.
// 3. A delete without a context needs permission, unless the coordinator is also the origin.
import type { ClientRequest, NodeId } from '@halley/model'
import type { EventOf } from '../world/trace.ts'
import { type Checker, type Story, successOf, type Violation } from './story.ts'

/** One handing of a request to a coordinator. */
interface Handover {
  readonly request: ClientRequest
  isDeclined: boolean
}

/** The coordinator that has permission for each request. */
type Holders = Map<ClientRequest, NodeId>

const check = 'permission'

export const permission: Checker = function* (story, plan) {
  // Requests are compared by identity, which is lost when messages are encoded.
  if (plan.world.bytes) return
  const permissions = new Permissions()
  for (const event of story.only('received', 'sent'))
    if (event.type === 'received') permissions.received(event)
    else yield* permissions.sent(event)
  yield* deletesWithoutPermission(story, permissions.holders)
}

/** Follows the messages of the origins, and checks rules 1 and 2. `node` is always the origin. */
class Permissions {
  readonly holders: Holders = new Map()
  /** By the origin and the id of its message `request`. */
  readonly #handovers = new Map<string, Handover>()
  /**
   * The handover that each message `confirm` is about, by the origin, the coordinator and the id of
   * that message.
   */
  readonly #asked = new Map<string, Handover | undefined>()

  received({ node, from, message }: EventOf<'received'>): void {
    if (message.type === 'confirm') {
      const handover = this.#handovers.get(`${node} ${message.request}`)
      this.#asked.set(`${node} ${from} ${message.id}`, handover)
    } else if (message.type === 'response' && !message.response.ok) {
      const handover = this.#handovers.get(`${node} ${message.id}`)
      if (handover === undefined || message.response.failure.details?.declined === undefined) return
      handover.isDeclined = true
      if (this.holders.get(handover.request) === from) this.holders.delete(handover.request)
    }
  }

  *sent({ node, to, message, at }: EventOf<'sent'>): Iterable<Violation> {
    if (message.type === 'request') {
      const { id, request } = message
      this.#handovers.set(`${node} ${id}`, { request, isDeclined: false })
      const holder = this.holders.get(request)
      if (holder === undefined) return
      const problem = `${node} asks ${to} to ${request.op}, although ${holder} has permission to write`
      yield { check, message: problem, at }
    } else if (message.type === 'confirmed') {
      const handover = this.#asked.get(`${node} ${to} ${message.id}`)
      if (handover === undefined) return
      const holder = this.holders.get(handover.request)
      if (holder !== undefined) {
        const problem = `${node} gives ${to} permission to write, although ${holder} has it`
        yield { check, message: problem, at }
      }
      // A permission does not count if the coordinator has declined the request already. That
      // happens at a paused origin, which receives the refusal before it sends the permission.
      if (!handover.isDeclined) this.holders.set(handover.request, to)
    }
  }
}

/**
 * Rule 3. All attempts at a call get the response to the one that was carried out, so the
 * permission of any of them counts.
 */
function* deletesWithoutPermission({ byCall }: Story, holders: Holders): Iterable<Violation> {
  for (const attempts of Map.groupBy(byCall.values(), ({ id, call }) => id ?? call).values())
    for (const attempt of attempts) {
      const success = successOf(attempt)
      if (success?.op !== 'delete' || success.dots.length === 0 || 'context' in attempt.request)
        continue
      const { coordinator } = success
      const wasPermitted = attempts.some(
        ({ node, request }) => node === coordinator || holders.get(request) === coordinator
      )
      if (wasPermitted) continue
      const message = `${coordinator} deleted for call ${attempt.call} without permission`
      yield { check, message, at: attempt.askedAt }
    }
}
