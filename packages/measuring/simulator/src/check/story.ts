// The input of every checker: the Story, which is the trace of a simulated run, indexed by request,
// node and key.
//
// A checker does not trust the nodes. It knows what clients asked and were answered, which messages
// passed, and what the disks hold. The only thing taken from a node's own report is its work in
// flight.
//
// ../world/trace.ts defines the events of the trace. A "call" is a client's request, and has
// several attempts if the client retries it. Maps are often keyed by a text of several parts with
// spaces between them, which comments write as `node key`.

import type { Millis } from '@halley/basics'
import type {
  ClientRequest,
  ClientResponse,
  Key,
  Member,
  NodeId,
  ObjectRecord
} from '@halley/model'
import type { Plan } from '../plan/plan.ts'
import type { EventOf, Phase, TraceEvent } from '../world/trace.ts'
import { Clocks } from './clocks.ts'
import { authorsIn } from './versions.ts'

/** Returns the violations in a run. The plan says how the world was configured. */
export type Checker = (story: Story, plan: Plan) => Iterable<Violation>

/** A broken guarantee. */
export interface Violation {
  /** The name of the check. */
  readonly check: string
  readonly message: string
  /** The virtual time, if the violation has one. */
  readonly at?: number
}

export interface Story {
  readonly events: readonly TraceEvent[]
  /**
   * The events of these types, in order. This is much faster than skipping the others, most of
   * which are messages.
   */
  readonly only: <T extends TraceEvent['type']>(...types: T[]) => readonly EventOf<T>[]
  /**
   * All calls, in the order in which they were made. A call that was retried lasts from its first
   * attempt to the answer to its last.
   */
  readonly operations: readonly Operation[]
  /** Every attempt at a call, by its number. */
  readonly byCall: ReadonlyMap<number, Operation>
  /** All nodes of the run, in the order in which they first started. */
  readonly nodes: ReadonlySet<NodeId>
  /** Every start of a node, in order. */
  readonly starts: readonly TraceEvent[]
  /** Nodes that died, and their disks with them. */
  readonly gone: ReadonlySet<NodeId>
  /** Nodes that have left the ring. */
  readonly left: ReadonlySet<NodeId>
  /** Nodes that have neither died nor left. */
  readonly live: readonly NodeId[]
  /** In a ring: the members, as each node knew them at the end. */
  readonly members: ReadonlyMap<NodeId, readonly Member[]>
  /** When the last member of a ring learnt of the others. Until then, there are several rings. */
  readonly formedAt: Millis
  /** Records as they became durable, in order. */
  readonly stores: readonly Stored[]
  /** The copies on the disks at the end, by key and node. */
  readonly held: ReadonlyMap<Key, ReadonlyMap<NodeId, ObjectRecord>>
  /** Copies that were damaged at some time, as `node key`. */
  readonly damages: ReadonlySet<string>
  readonly clocks: Clocks
  /** The node that made each version, by its `nameOf`. */
  readonly authors: ReadonlyMap<string, NodeId>
  /** When the healing phase ended, in which clients send no requests. */
  readonly healedAt: Millis
  /** When the run ended. */
  readonly endedAt: Millis
}

export type Stored = TraceEvent & { type: 'stored'; record: ObjectRecord }

export function readStory(events: readonly TraceEvent[]): Story {
  const only = indexByType(events)
  const byCall = gatherOperations(only('phase', 'asked', 'answered', 'crashed', 'paused', 'clock'))
  const nodesOf = (type: TraceEvent['type']) => new Set(only(type).map(({ node }) => node))
  const [nodes, gone, left] = [nodesOf('started'), nodesOf('gone'), nodesOf('left')]
  const held = new Map<Key, Map<NodeId, ObjectRecord>>()
  for (const { key, node, record } of only('holds'))
    held.set(key, (held.get(key) ?? new Map()).set(node, record))
  return {
    events,
    only,
    operations: joinAttempts(byCall.values()),
    byCall,
    nodes,
    starts: only('started'),
    gone,
    left,
    live: [...nodes].filter((node) => !gone.has(node) && !left.has(node)),
    members: new Map(only('members').map(({ node, members }) => [node, members])),
    formedAt: only('members').at(-1)?.at ?? 0,
    stores: only('stored').filter((event): event is Stored => event.record !== undefined),
    held,
    damages: new Set(only('damaged').map(({ node, key }) => `${node} ${key}`)),
    clocks: new Clocks(only('started', 'clock')),
    authors: authorsIn(only('sent', 'stored')),
    healedAt: only('phase').find(({ name }) => name === 'reading')?.at ?? 0,
    endedAt: events.at(-1)?.at ?? 0
  }
}

function indexByType(events: readonly TraceEvent[]): Story['only'] {
  const positions = Map.groupBy(events.keys(), (at) => events[at]?.type)
  /** Several checkers ask for the same types, and some ask once for each key. */
  const cache = new Map<string, TraceEvent[]>()
  const select = (types: readonly TraceEvent['type'][]): TraceEvent[] => {
    const isWanted = new Uint8Array(events.length)
    for (const type of types) for (const at of positions.get(type) ?? []) isWanted[at] = 1
    return events.filter((_, at) => isWanted[at] === 1)
  }
  return <T extends TraceEvent['type']>(...types: T[]) => {
    const name = types.sort().join()
    const found = cache.get(name) ?? select(types)
    cache.set(name, found)
    return found as EventOf<T>[]
  }
}

/** One request of a client, with its answers. */
export interface Operation {
  readonly call: number
  readonly client: string
  readonly node: NodeId
  readonly request: ClientRequest
  /** The request's id, which its retries share. */
  readonly id: string | undefined
  readonly isRetry: boolean
  readonly phase: Phase | undefined
  readonly askedAt: Millis
  readonly answers: { readonly at: Millis; readonly response: ClientResponse }[]
  /** When the client's node crashed, if it had not answered by then. */
  crashedAt?: Millis
  /** How much later the answer may come: the node's stalls, and how far its clock was set back. */
  stalledMs: Millis
}

/** All requests by the number of their call, in the order in which they were made. */
function gatherOperations(events: readonly TraceEvent[]): Map<number, Operation> {
  const operations = new Map<number, Operation>()
  const open = new Map<NodeId, Set<Operation>>()
  const stalledUntil = new Map<NodeId, Millis>()
  const ids = new Set<string | undefined>()
  let phase: Phase | undefined
  for (const event of events) {
    switch (event.type) {
      case 'phase':
        phase = event.name
        break
      case 'asked': {
        const { call, client, node, request, id, at } = event
        const stalledMs = Math.max(0, (stalledUntil.get(node) ?? 0) - at)
        const isRetry = id !== undefined && ids.has(id)
        ids.add(id)
        const attempt = { call, client, node, request, id, isRetry }
        const operation = { ...attempt, phase, askedAt: at, answers: [], stalledMs }
        operations.set(call, operation)
        open.set(node, (open.get(node) ?? new Set()).add(operation))
        break
      }
      case 'answered': {
        const operation = operations.get(event.call)
        if (operation === undefined) break
        operation.answers.push({ at: event.at, response: event.response })
        open.get(event.node)?.delete(operation)
        break
      }
      case 'crashed':
        for (const operation of open.get(event.node) ?? []) operation.crashedAt ??= event.at
        break
      case 'paused': {
        const until = Math.max(stalledUntil.get(event.node) ?? 0, event.at + event.ms)
        stalledUntil.set(event.node, until)
        for (const operation of open.get(event.node) ?? []) operation.stalledMs += event.ms
        break
      }
      case 'clock':
        for (const operation of open.get(event.node) ?? [])
          operation.stalledMs += Math.max(0, -event.byMs)
    }
  }
  return operations
}

/** One operation for each call: its last attempt, with the start of its first. */
function joinAttempts(attempts: Iterable<Operation>): Operation[] {
  const calls = new Map<string | number, Operation>()
  for (const attempt of attempts) {
    const name = attempt.id ?? attempt.call
    const first = calls.get(name)
    calls.set(
      name,
      first === undefined ? attempt : { ...attempt, askedAt: first.askedAt, phase: first.phase }
    )
  }
  return [...calls.values()]
}

/** When the request was answered, or its node crashed. */
export function endOf({ answers, crashedAt }: Operation): Millis {
  return answers[0]?.at ?? crashedAt ?? Number.POSITIVE_INFINITY
}

/** The first answer, if it reports success. */
export function successOf({ answers }: Operation): (ClientResponse & { ok: true }) | undefined {
  const [first] = answers
  return first?.response.ok === true ? first.response : undefined
}

/**
 * Whether the node could compare its clock with a peer's: it has received a pong, which carries the
 * peer's time, before `from`, and has not restarted between that pong and `until`.
 */
export function hasComparedClock(
  { starts, only }: Story,
  node: NodeId,
  from: Millis,
  until = from
): boolean {
  const startedAt = starts.findLast((start) => start.node === node && start.at <= until)?.at ?? 0
  return only('received').some(
    ({ node: receiver, message, at }) =>
      receiver === node && message.type === 'pong' && startedAt <= at && at < from
  )
}
