// Three checks that the requests for one object do not interfere in a simulated run: only one coordinator (the node that carries a request
// out) gets permission to write from the client's node (`permission`), a paused node does not execute an obsolete put when it resumes
// (`late`), and one handler runs at a time (`serial`).
import type { ClientRequest, Key, Millis, NodeId } from '@halley/model'
import { WAITS } from '../world/sandbox.ts'
import { type Checker, type Operation, successOf, type Violation } from './story.ts'
import { tagOf, tagsIn } from './tags.ts'
import { nameOf, VersionAuthors } from './versions.ts'

/**
 * A request may be handed to several coordinators in succession. Some writes must not happen twice, and need permission from the
 * client's node:
 *
 * 1. Only one coordinator gets permission, and only once: it may work on the request twice, because the message arrived twice.
 * 2. From then on, no other coordinator is asked, unless that one declines the request, and so gives the permission back.
 * 3. A delete without a context needs permission, unless the coordinator is also the client's node. All attempts at a call get the
 *    answer to the one that was carried out, and that may be a retry which has overtaken the first.
 */
export const permission: Checker = ({ only, byCall }, plan) => {
  // Requests are compared by identity, which is lost when messages are encoded. Those of older peers always are.
  if (plan.world.bytes || Object.keys(plan.world.presence.forms ?? {}).length > 0) return []
  const violations: Violation[] = []
  const report = (message: string, at: number): number =>
    violations.push({ check: 'permission', message, at })
  /** Requests that were handed to a coordinator, by `node message`. */
  const handed = new Map<string, ClientRequest>()
  /** The keys in `handed` of the requests for which a coordinator has asked for permission, by `node coordinator message`. */
  const wanted = new Map<string, string>()
  /** The keys of those that were declined. A paused node receives that answer before it has granted the permission. */
  const declined = new Set<string>()
  /** The coordinator that has permission. */
  const granted = new Map<ClientRequest, NodeId>()
  for (const event of only('received', 'sent')) {
    if (event.type === 'received' && event.message.type === 'confirm')
      wanted.set(`${event.node} ${event.from} ${event.message.id}`, `${event.node} ${event.message.request}`)
    if (event.type === 'received' && event.message.type === 'response' && !event.message.response.ok) {
      const request = handed.get(`${event.node} ${event.message.id}`)
      const isDeclined = event.message.response.failure.details?.declined !== undefined
      if (isDeclined) declined.add(`${event.node} ${event.message.id}`)
      if (request !== undefined && isDeclined && granted.get(request) === event.from) granted.delete(request)
    }
    if (event.type !== 'sent') continue
    const { node, to, message, at } = event
    if (message.type === 'request') {
      handed.set(`${node} ${message.id}`, message.request)
      const other = granted.get(message.request)
      if (other !== undefined)
        report(`${node} asks ${to} to ${message.request.op}, although ${other} has permission to write`, at)
    } else if (message.type === 'confirmed') {
      const key = wanted.get(`${node} ${to} ${message.id}`) ?? ''
      const request = handed.get(key)
      const other = request === undefined ? undefined : granted.get(request)
      if (other !== undefined) report(`${node} gives ${to} permission to write, although ${other} has it`, at)
      if (request !== undefined && !declined.has(key)) granted.set(request, to)
    }
  }
  for (const attempts of Map.groupBy(byCall.values(), ({ id, call }) => id ?? call).values())
    for (const attempt of attempts) {
      const success = successOf(attempt)
      if (success?.op !== 'delete' || success.dots.length === 0 || 'context' in attempt.request) continue
      const { coordinator } = success
      if (!attempts.some(({ node, request }) => node === coordinator || granted.get(request) === coordinator))
        report(`${coordinator} deleted for call ${attempt.call} without permission`, attempt.askedAt)
    }
  return violations
}

/**
 * A put that reaches a paused node is not executed when the node resumes, if the client has had its answer by then. Puts are recognised by
 * their unique text (tags.ts). Objects with handlers are left out, because their later versions may contain the same tag.
 */
export const late: Checker = ({ only, operations, byCall }, plan) => {
  const plainKeys = new Set(plan.keys.filter(({ program }) => program === undefined).map(({ key }) => key))
  const answeredAt = new Map<string, Millis>()
  for (const { request, answers } of operations) {
    const tag = tagOf(request)
    if (tag !== undefined && plainKeys.has(request.key) && answers[0] !== undefined)
      answeredAt.set(`${request.key} ${tag}`, answers[0].at)
  }
  const resumesAt = new Map<NodeId, Millis>()
  /** For each put that was waiting at a paused node, by `node key tag`: when that node resumed. */
  const piledUp = new Map<string, Millis>()
  const makers = new VersionAuthors()
  const made = new Set<string>()
  const violations: Violation[] = []
  const stored = (node: NodeId, key: Key, tag: string, askedAt: Millis): void => {
    const answered = answeredAt.get(`${key} ${tag}`)
    const resumed = piledUp.get(`${node} ${key} ${tag}`)
    if (answered === undefined || resumed === undefined || answered >= resumed || askedAt < resumed) return
    // The write may be that of a first attempt at this very node, whose client is still connected. Only its retry was answered.
    const isAwaited = ({ node: origin, request, answers }: Operation): boolean =>
      origin === node &&
      request.key === key &&
      tagOf(request) === tag &&
      (answers[0]?.at ?? Number.POSITIVE_INFINITY) > askedAt
    if (byCall.values().some(isAwaited)) return
    const message = `${node} was paused, and then makes ${tag} under ${key}, though its client had been answered`
    violations.push({ check: 'late', message, at: askedAt })
  }
  for (const event of only('paused', 'crashed', 'phase', 'sent', 'received', 'stored')) {
    const { node, at } = event
    makers.note(event)
    if (event.type === 'paused') resumesAt.set(node, Math.max(resumesAt.get(node) ?? 0, at + event.ms))
    else if (event.type === 'crashed') resumesAt.delete(node)
    // All stalls end with the faults.
    else if (event.type === 'phase' && event.name === 'healed') break
    else if (event.type === 'received' && event.message.type === 'request') {
      const { request } = event.message
      const name = `${node} ${request.key} ${tagOf(request)}`
      // If a message arrives twice, the first one counts.
      const until = resumesAt.get(node) ?? 0
      if (!piledUp.has(name)) piledUp.set(name, at < until ? until : Number.POSITIVE_INFINITY)
    } else if (event.type === 'stored') {
      for (const { dot, state } of event.record?.siblings ?? []) {
        const name = nameOf(event.key, dot)
        if (made.has(name) || makers.of(name) !== node) continue
        made.add(name)
        for (const tag of tagsIn(state)) stored(node, event.key, tag, event.askedAt)
      }
    }
  }
  return violations
}

/** At each node, the events of an object run one at a time. This includes handlers that wait for an answer from the network. */
export const serial: Checker = ({ only }) => {
  /** The turn whose handler runs, by `node key`. */
  const running = new Map<string, number>()
  const violations: Violation[] = []
  for (const event of only('invoked', 'given up', 'crashed', 'invoking')) {
    if (event.type === 'invoked' && event.outcome === WAITS) continue
    if (event.type === 'invoked' || event.type === 'given up') running.delete(`${event.node} ${event.key}`)
    else if (event.type === 'crashed') {
      for (const name of running.keys()) if (name.startsWith(`${event.node} `)) running.delete(name)
    } else if (event.type === 'invoking') {
      const name = `${event.node} ${event.key}`
      const other = running.get(name)
      running.set(name, event.turn)
      if (other === undefined) continue
      const message = `${event.node} runs ${event.event} on ${event.key} for turn ${event.turn}, while a handler runs for turn ${other}`
      violations.push({ check: 'serial', message, at: event.at })
    }
  }
  return violations
}
