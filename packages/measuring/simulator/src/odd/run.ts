// Runs one simulation in which some nodes are odd (oddities.ts), and checks what
// docs/operate/open-network.md promises the clients of the others:
//
//   served   every request succeeds, except shortly after a machine has died
//   copies   when a write is acknowledged, as many disks have it as the W of the client's node
//   found    no get says "not found" after a put was acknowledged
//   kept     at the end, a get finds the last acknowledged put, or a later one

import type { Millis } from '@halley/basics'
import { type ClientResponse, isOrdered, type Key, type NodeId } from '@halley/model'
import type { Violation } from '../check/story.ts'
import { tagOf, tagsIn } from '../check/tags.ts'
import { FOUNDING_MS, type Plan } from '../plan/plan.ts'
import { Client } from '../run/clients.ts'
import type { TraceEvent } from '../world/trace.ts'
import type { World } from '../world/world.ts'

const WORK_MS = 300_000
const LAST_LOOK_MS = 10_000

type Asked = TraceEvent & { type: 'asked' }

/** @param world a world whose first nodes have just started */
export function runOdd(plan: Plan, world: World): Violation[] {
  const { agenda, trace } = world
  // Until the overlay has forgotten a dead node, a get may be unable to tell that an object does
  // not exist.
  const recoveryMs = plan.world.presence.forgetAfterMs + plan.world.node.preferenceAgeMs + 10_000
  const deaths = plan.faults.flatMap((fault) =>
    fault.do === 'die' ? FOUNDING_MS + fault.atMs : []
  )
  agenda.run(FOUNDING_MS)

  trace.add('', { type: 'phase', name: 'safety' })
  const clients = plan.clients.map((client) => new Client(client, plan.keys, world))
  for (const client of clients) client.begin()
  agenda.run(agenda.now + WORK_MS, () => clients.every(({ isDone }) => isDone))
  agenda.run(Math.max(agenda.now + LAST_LOOK_MS, ...deaths.map((at) => at + recoveryMs + 1)))

  trace.add('', { type: 'phase', name: 'last look' })
  for (const [at, { key }] of plan.keys.entries())
    world.ask(plan.nodes[at % plan.founders] as NodeId, READER, { op: 'get', key })
  agenda.run(agenda.now + LAST_LOOK_MS)

  const mayFail = (from: Millis, to: Millis): boolean =>
    deaths.some((at) => at <= to && from <= at + recoveryMs)
  return judge(trace.events, plan.world.node.quorum.w, mayFail)
}

const READER = 'reader'

function judge(
  events: readonly TraceEvent[],
  w: number,
  mayFail: (from: Millis, to: Millis) => boolean
): Violation[] {
  const violations: Violation[] = []
  const open = new Map<number, Asked>()
  /**
   * The tags (../check/tags.ts) that each key may have: that of its last acknowledged put, and
   * those of later puts that failed.
   */
  const current = new Map<Key, string[]>()
  // The nodes that have stored each tag.
  const holders = new Map<string, Set<NodeId>>()

  /**
   * Notes a put in `current`. Returns the name of the check that the answer fails, and how it
   * fails.
   */
  const verdictOn = (
    asked: Asked,
    response: ClientResponse,
    at: Millis
  ): [string, string] | undefined => {
    const { request, client } = asked
    const [tag, tags] = [tagOf(request), current.get(request.key)]
    if (!response.ok) {
      if (tag !== undefined) tags?.push(tag)
      const { code, message } = response.failure
      return mayFail(asked.at, at) ? undefined : ['served', `failed with ${code}: ${message}`]
    }
    if (tag !== undefined) {
      current.set(request.key, [tag])
      const copies = holders.get(tag)?.size ?? 0
      // The trace does not show the entries of Raft logs.
      return copies >= w || isOrdered(request.key)
        ? undefined
        : ['copies', `succeeded with ${copies} copies`]
    }
    if (response.op !== 'get' || tags === undefined) return undefined
    if (response.replies.length === 0) return ['found', 'said "not found"']
    const found = response.replies.flatMap(({ value }) => tagsIn(value))
    return client === READER && !tags.some((one) => found.includes(one))
      ? ['kept', `lacks ${tags[0]}`]
      : undefined
  }

  for (const event of events) {
    if (event.type === 'asked') open.set(event.call, event)
    if (event.type === 'stored')
      for (const tag of event.record?.siblings.flatMap(({ state }) => tagsIn(state)) ?? [])
        holders.set(tag, (holders.get(tag) ?? new Set()).add(event.node))
    if (event.type !== 'answered') continue
    const asked = open.get(event.call) as Asked
    open.delete(event.call)
    const [check, what] = verdictOn(asked, event.response, event.at) ?? []
    if (check !== undefined)
      violations.push({ check, at: event.at, message: `${show(asked)} ${what}` })
  }
  for (const asked of open.values())
    violations.push({ check: 'served', at: asked.at, message: `${show(asked)} was never answered` })
  return violations
}

function show({ request, node }: Asked): string {
  return `the ${request.op} of ${encodeURIComponent(request.key)} at ${node}`
}
