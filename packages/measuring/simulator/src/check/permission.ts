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
import { type Checker, type Story, successOf, type Violation } from './story.ts'

/** One handing of a request to a coordinator. */
interface Handover {
  readonly request: ClientRequest
  isDeclined: boolean
}

/** The coordinator that has permission for each request. */
type Holders = Map<ClientRequest, NodeId>

const check = 'permission'

export const permission: Checker = (story, plan) => {
  // Requests are compared by identity, which is lost when messages are encoded.
  if (plan.world.bytes) return []
  const holders: Holders = new Map()
  return [...secondPermissions(story, holders), ...deletesWithoutPermission(story, holders)]
}

/** Rules 1 and 2. It also fills `holders`, so it has to run to its end before rule 3 is checked. */
function* secondPermissions({ only }: Story, holders: Holders): Iterable<Violation> {
  /** By the origin and the id of its message `request`. */
  const handovers = new Map<string, Handover>()
  /**
   * The handover that each message `confirm` is about, by the origin, the coordinator and the id of
   * that message.
   */
  const asked = new Map<string, Handover | undefined>()
  for (const event of only('received', 'sent')) {
    const { node, message, at } = event
    if (event.type === 'received') {
      if (message.type === 'confirm')
        asked.set(
          `${node} ${event.from} ${message.id}`,
          handovers.get(`${node} ${message.request}`)
        )
      if (message.type !== 'response' || message.response.ok) continue
      const handover = handovers.get(`${node} ${message.id}`)
      if (handover === undefined || message.response.failure.details?.declined === undefined)
        continue
      handover.isDeclined = true
      if (holders.get(handover.request) === event.from) holders.delete(handover.request)
    } else if (message.type === 'request') {
      const { id, request } = message
      handovers.set(`${node} ${id}`, { request, isDeclined: false })
      if (!holders.has(request)) continue
      const problem = `${node} asks ${event.to} to ${request.op}, although ${holders.get(request)} has permission to write`
      yield { check, message: problem, at }
    } else if (message.type === 'confirmed') {
      const handover = asked.get(`${node} ${event.to} ${message.id}`)
      if (handover === undefined) continue
      const holder = holders.get(handover.request)
      if (holder !== undefined)
        yield {
          check,
          message: `${node} gives ${event.to} permission to write, although ${holder} has it`,
          at
        }
      // A permission does not count if the coordinator has declined the request already. That
      // happens at a paused origin, which receives the refusal before it sends the permission.
      if (!handover.isDeclined) holders.set(handover.request, event.to)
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
      const message = `${coordinator} deleted for call ${attempt.call} without permission`
      if (
        !attempts.some(
          ({ node, request }) => node === coordinator || holders.get(request) === coordinator
        )
      )
        yield { check, message, at: attempt.askedAt }
    }
}
