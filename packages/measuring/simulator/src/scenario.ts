// Scripted simulations: a small network in virtual time, in which nothing goes wrong unless the
// caller says so. packages/measuring/testing builds on this.
//
//   const simulation = createSimulation({ nodes: 5 })
//   const put = simulation.put('n0', { key: 'greeting', value: encodeValue('hello') })
//   simulation.crash('n1')
//   simulation.advance(1_000)
//   put.response                                  // the answer, once there is one
//   simulation.answer(simulation.get('n2', { key: 'greeting' }))
//   simulation.lines()                            // the trace as text

import type { Millis, Mutable } from '@halley/basics'
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Coordinate,
  type DeleteRequest,
  EMPTY_RECORD,
  type GetRequest,
  isOrdered,
  type Key,
  type NodeId,
  type PutRequest,
  REPLICAS,
  SHARED_CODE_CHARACTERS
} from '@halley/model'
import {
  NODE_DEFAULTS,
  Node,
  type NodeInit,
  type NodeOptions,
  type Verifier,
  type WatchCursor
} from '@halley/node/cores'
import { nextWorkOnDisk, recordOnDisk } from '@halley/order/core'
import { EPOCH_MS } from './world/clock.ts'
import type { Copy } from './world/disk.ts'
import type { Build, Host } from './world/host.ts'
import { exactly } from './world/latency.ts'
import { bothWays } from './world/network/links.ts'
import { nearestToKey, OVERLAY_DEFAULTS } from './world/network/overlay.ts'
import { type WorldOptions, worldOptionsOf } from './world/options.ts'
import { NOTHING_OUTSIDE, type Outside } from './world/outside.ts'
import { type Handle, handleAtOnce, type OnRejected } from './world/sandbox.ts'
import type { TraceEvent } from './world/trace.ts'
import { line } from './world/trace-text.ts'
import { VERIFIER } from './world/users.ts'
import {
  type Machine,
  type OperatorQuery,
  type Report,
  type RequestOptions,
  World
} from './world/world.ts'

export interface SimulationOptions {
  /** The seed of all randomness. Default: `scenario`. */
  readonly seed?: string
  /** The number of nodes, which are called n0, n1 and so on, or their names. Default: 5. */
  readonly nodes?: number | readonly NodeId[]
  /** Options of all nodes that differ from the defaults. */
  readonly options?: Partial<NodeOptions>
  /**
   * Milliseconds that a message takes, or a function that returns them for two nodes. Default: 1.
   */
  readonly latencyMs?: Millis | ((from: NodeId, to: NodeId) => Millis)
  /**
   * Whether nodes measure round trips, and so have network coordinates. Default: true if
   * `latencyMs` is a function.
   */
  readonly coordinates?: boolean
  /** Nodes that cannot be dialled (world/network/nat.ts). Default: none. */
  readonly behindNat?: readonly NodeId[]
  /**
   * What the wall clocks show at the beginning, in milliseconds since 1970. Default: a day in 2030.
   */
  readonly time?: Millis
  /** Probability that a message is lost. Default: 0. */
  readonly loss?: number
  /** Whether messages are encoded and decoded, as on a real network. Default: true. */
  readonly bytes?: boolean
  /** Whether `events` and `lines()` keep the trace. A long one takes much memory. Default: true. */
  readonly story?: boolean
  /** Runs the handlers of objects. Default: a stand-in for the sandbox (world/sandbox.ts). */
  readonly handle?: Handle
  /** Called with each outcome of a handler that a node rejects. Default: they are ignored. */
  readonly rejecting?: OnRejected
  /** What a node knows of classes. Default: there are none. */
  readonly classesOf?: (node: NodeId) => Pick<NodeInit, 'classOf' | 'classGuard'>
  /**
   * Verifies real signatures, which are then accepted besides those of simulated users. Default:
   * none are.
   */
  readonly isSigned?: Verifier['isSigned']
  /**
   * Simulates the destinations of webhooks, and the catalog of classes. Default: there are none.
   */
  readonly outside?: Outside
}

/** One request of a client. */
export interface Call {
  /** Absent until the node has answered. */
  readonly response?: ClientResponse
  /** The object has taken the request, and is to reply later. */
  readonly isWaiting?: true
  /** The node crashed before it answered. */
  readonly broken: boolean
}

/** A client that waits for the next state of an object. */
export interface Watch {
  /** The new state. Absent until there is one. */
  readonly seen?: WatchCursor
  /** The node crashed before there was one. */
  readonly broken: boolean
  /** The client stops waiting. */
  end(): void
}

type Without<T extends ClientRequest> = Omit<T, 'op'>

/** A node that joins later. */
export interface Newcomer extends Machine {
  /** The node that it dials first. */
  readonly via: NodeId
  /** How far its wall clock is ahead of that of the first nodes. */
  readonly aheadMs?: Millis
  readonly behindNat?: boolean
}

export interface Simulation {
  /** All nodes so far, in the order in which they have joined. */
  readonly nodes: readonly NodeId[]
  /** Virtual milliseconds since the beginning. */
  readonly now: Millis
  /** The trace so far. */
  readonly events: readonly TraceEvent[]
  /** The trace as text, one line per event. */
  lines(): string[]
  /** From now on, passes each event to `listener`, and keeps none. */
  listen(listener: (event: TraceEvent) => void): void
  /** Sends a request to `node`. No time passes until `advance` or `answer` is called. */
  ask(node: NodeId, request: ClientRequest, said?: RequestOptions): Call
  /**
   * A client waits at `node` for a state of an object that it has not seen.
   *
   * @param seen the last state, as a `Watch` had it
   * @param onOver called when the watch has its state, or is broken
   */
  watch(
    node: NodeId,
    request: GetRequest,
    caller: Caller,
    seen?: unknown,
    onOver?: () => void
  ): Watch
  put(node: NodeId, request: Without<PutRequest>): Call
  get(node: NodeId, request: Without<GetRequest>): Call
  delete(node: NodeId, request: Without<DeleteRequest>): Call
  /**
   * An operator asks `node` about ordered objects. `report` is absent until it has answered, and
   * `broken` says that it crashed before.
   */
  question(
    node: NodeId,
    question: OperatorQuery
  ): { readonly report?: Report; readonly broken: boolean }
  /**
   * The number of groups of ordered objects, if the node is up and knows that they were created.
   */
  groups(node: NodeId): number | undefined
  /** Whether the node runs, and considers that peer to be up. */
  reaches(node: NodeId, peer: NodeId): boolean
  /** Lets time pass, or ends earlier if `stop` returns true. */
  advance(ms: Millis, stop?: () => boolean): void
  /**
   * Sets all wall clocks forward, and counts that in `now`: by almost `ms`, or to shortly before
   * the next timer. It does nothing while a send waits, soon after a fault, or for less than two
   * minutes. Unlike `advance` it costs nothing, because the nodes do no background work meanwhile.
   */
  skip(ms: Millis): void
  /** The node's wall clock, in milliseconds since the epoch. */
  clock(node: NodeId): Millis
  /** The time that most nodes agree on, as far as the node knows. */
  agreedTime(node: NodeId): Millis
  /** Like `agreedTime`, but it also corrects a difference of less than a minute. Classes use it. */
  majorityTime(node: NodeId): Millis
  /**
   * Like `agreedTime`, but a visiting node needs no majority to correct its clock. Topics use it.
   */
  topicTime(node: NodeId): Millis
  /** The node's network coordinates, once it has measured a round trip. */
  coordinates(node: NodeId): Coordinate | undefined
  /** Whether a new node could dial this one: it is up, not stalled, and not behind NAT. */
  isReachable(node: NodeId): boolean
  /**
   * Lets time pass until the call is answered, and returns the answer.
   * @throws Error if the node crashed before, or if no answer came within a minute of virtual time
   */
  answer(call: Call): ClientResponse
  /** Starts a node with an empty disk. It is cut off from the same nodes as `via`. */
  join(node: NodeId, how: Newcomer): void
  /**
   * Stops the node gracefully. With `leave` it first hands over its data, which takes time. If that
   * succeeds, the node never returns.
   */
  stop(node: NodeId, options?: { leave?: boolean }): void
  /** The node's machine, as far as it concerns a test. */
  machine(
    node: NodeId
  ): Pick<
    Host,
    | 'isUp'
    | 'role'
    | 'address'
    | 'notHandedOver'
    | 'life'
    | 'left'
    | 'options'
    | 'steady'
    | 'startedAt'
    | 'disk'
    | 'hangs'
  >
  /**
   * The node's cores, to be read only. Undefined while it is down, or if `buildNode` has put
   * something else in their place.
   */
  cores(node: NodeId): Node | undefined
  /** The nodes in the node's routing table, and the visiting nodes that are connected to it. */
  contacts(node: NodeId): NodeId[]
  /**
   * Whether `peer` would answer the node now: it runs, is not stalled, and their link is not cut.
   */
  answers(node: NodeId, peer: NodeId): boolean
  /** Ends the node as `kill -9` does. With `forGood`, the disk is lost as well. */
  crash(node: NodeId, options?: { forGood?: boolean }): void
  /** Starts a node that is down, with `changed` options from now on. */
  restart(node: NodeId, changed?: Partial<NodeOptions>): void
  /** Stalls the node. Its inputs wait until the stall is over. */
  stall(node: NodeId, ms: Millis): void
  /** Cuts all links between these nodes and the others. */
  partition(nodes: readonly NodeId[]): void
  /** Cuts the link between two nodes, in both directions. */
  cut(one: NodeId, other: NodeId): void
  /** Ends all partitions and cuts. */
  heal(): void
  /** Loses this share of all messages from and to these nodes. A share of 0 ends this. */
  lose(nodes: readonly NodeId[], share: number): void
  /** The copy on the node's disk. It is empty if there is none, or if the disk is lost. */
  copy(node: NodeId, key: Key): Copy
  /** The keys of the always-writable objects on the node's disk. */
  keys(node: NodeId): Key[]
  /**
   * The nodes that are nearest to the key, among those that store and that the node reaches. In a
   * ring: the key's list.
   */
  lookup(node: NodeId, key: Key): readonly NodeId[]
}

/** @param buildNode lets a test run modified nodes */
export function createSimulation(
  given: SimulationOptions = {},
  buildNode: Build = (init) => new Node(init)
): Simulation {
  const {
    seed = 'scenario',
    nodes = 5,
    latencyMs = 1,
    time = EPOCH_MS,
    behindNat = [],
    story = true
  } = given
  const { handle = handleAtOnce, rejecting, classesOf, outside = NOTHING_OUTSIDE } = given
  const names =
    typeof nodes === 'number' ? Array.from({ length: nodes }, (_, at) => `n${at}`) : [...nodes]
  const farthestMs = typeof latencyMs === 'number' ? latencyMs : farthest(names, latencyMs)
  const worldOptions = optionsOf(given, farthestMs)
  const isSigned: Verifier['isSigned'] = (...signed) =>
    VERIFIER.isSigned(...signed) || given.isSigned?.(...signed) === true
  const verifier = { ...VERIFIER, isSigned }
  const build: Build = (init) =>
    buildNode({ ...init, verifier, skipsTime: true, ...classesOf?.(init.self) })
  const world = new World(seed, worldOptions, build, { handle, rejecting })
  world.outside = outside
  if (!story) world.trace.listen(() => {})
  // Nodes behind NAT start last, so that they can dial all others.
  const isBehind = (name: NodeId): boolean => behindNat.includes(name)
  const inOrder = [...names.filter((name) => !isBehind(name)), ...names.filter(isBehind)]
  for (const [at, name] of inOrder.entries())
    world.add(name, inOrder.slice(0, at), { offsetMs: time - EPOCH_MS, drift: 0 }, isBehind(name))
  // A few round trips, in which the nodes connect.
  world.agenda.run(10 * farthestMs)

  const ask = (node: NodeId, request: ClientRequest, said: RequestOptions = {}): Call => {
    const call: Mutable<Call> = { broken: false }
    const caller = {
      answered: (response: ClientResponse) => {
        call.response = response
      },
      waits: () => {
        call.isWaiting = true
      },
      broken: () => {
        call.broken = true
      }
    }
    if (!world.ask(node, `client of ${node}`, request, caller, said)) call.broken = true
    return call
  }
  let [skippedMs, faultAt] = [0, -Infinity]
  /** Wraps an action so that it notes its time. `skip` does nothing soon after a fault. */
  const fault =
    <Args extends unknown[]>(cause: (...args: Args) => void) =>
    (...args: Args): void => {
      faultAt = world.agenda.now
      cause(...args)
    }
  // See `Simulation.skip`. `idleMs` has, for each node, the time until its next work is due.
  const skip = (ms: Millis): void => {
    const hosts = names.map((name) => world.host(name))
    if (world.agenda.now - faultAt < SKIP.afterFaultMs || hosts.some(({ isStalled }) => isStalled))
      return
    const idleMs = hosts.map(({ isUp, disk, reading }) => {
      const since = reading - SKIP.overdueMs
      return isUp
        ? Math.min(nextWorkOnDisk(disk.order, since), disk.timers.firstAfter(since)) - reading
        : Infinity
    })
    const byMs = Math.floor(Math.min(ms, ...idleMs) - SKIP.leadMs)
    if (!(byMs >= SKIP.leastMs && byMs < Infinity)) return
    skippedMs += byMs
    for (const host of hosts) host.stepClock(byMs)
    for (const host of hosts) host.take({ type: 'time.reached' })
  }
  const cut = (some: readonly NodeId[], others: readonly NodeId[]): void => {
    for (const [from, to] of bothWays(some, others)) world.cut(from, to)
  }
  return {
    nodes: names,
    get now() {
      return world.agenda.now + skippedMs
    },
    events: world.trace.events,
    lines: () => world.trace.events.map(line),
    listen: (listener) => world.trace.listen(listener),
    ask,
    watch: (node, request, caller, seen, onOver) => {
      const end = () => id !== undefined && world.unwatch(node, id)
      const watch: Mutable<Watch> = { broken: false, end }
      const watcher = {
        shown: (next: WatchCursor) => {
          watch.seen = next
          onOver?.()
        },
        broken: () => {
          watch.broken = true
          onOver?.()
        }
      }
      const id = world.watch(node, request, seen as WatchCursor | undefined, watcher, caller)
      if (id === undefined) watcher.broken()
      return watch
    },
    put: (node, request) => ask(node, { op: 'put', ...request }),
    get: (node, request) => ask(node, { op: 'get', ...request }),
    delete: (node, request) => ask(node, { op: 'delete', ...request }),
    question: (node, question) => {
      const asked: { report?: Report; broken: boolean } = { broken: false }
      world.question(node, question, {
        told: (report) => {
          asked.report = report
        },
        broken: () => {
          asked.broken = true
        }
      })
      return asked
    },
    groups: (node) => world.host(node).node?.groups,
    reaches: (node, peer) => world.host(node).node?.peers?.liveness.isDown(peer) === false,
    advance: (ms, stop) => world.agenda.pass(ms, stop),
    skip,
    clock: (node) => world.host(node).reading,
    agreedTime: (node) => world.host(node).agreedTime,
    topicTime: (node) => world.host(node).topicTime,
    majorityTime: (node) => world.host(node).majorityTime,
    coordinates: (node) => world.host(node).node?.peers?.coordinates.own,
    isReachable: (node) => {
      const { isUp, isStalled } = world.host(node)
      return isUp && !isStalled && !world.links.nat.isBehind(node)
    },
    answer: (call) => {
      world.agenda.pass(60_000, () => call.response !== undefined || call.broken)
      if (call.response !== undefined) return call.response
      throw new Error(
        call.broken ? 'the node crashed before it answered' : 'no answer within a minute'
      )
    },
    join: fault((node, { via, aheadMs = 0, behindNat = false, ...machine }) => {
      const unreachable = names.filter((name) => world.links.isCut(via, name))
      for (const [from, to] of bothWays([node], unreachable)) world.links.cut(from, to)
      names.push(node)
      const clock = { offsetMs: time - EPOCH_MS + skippedMs + aheadMs, drift: 0 }
      world.add(node, [via], clock, behindNat, machine)
    }),
    stop: fault((node, { leave = false } = {}) => {
      if (!leave) world.stop(node)
      else if (worldOptions.node.placement === 'ring') world.leave(node, node)
      else world.depart(node, true)
    }),
    machine: (node) => world.host(node),
    cores: (name) => {
      const { node } = world.host(name)
      return node instanceof Node ? node : undefined
    },
    contacts: (node) => {
      const isVisiting = (other: NodeId): boolean =>
        other !== node &&
        world.host(other).isUp &&
        world.overlay.isVisitor(other) &&
        !world.links.isCut(node, other)
      return [...new Set([...world.overlay.contacts(node), ...names.filter(isVisiting)])]
    },
    answers: (node, peer) => {
      const { isUp, isStalled } = world.host(peer)
      return isUp && !isStalled && !world.links.isCut(node, peer) && !world.links.isCut(peer, node)
    },
    crash: fault((node, { forGood = false } = {}) => world.crash(node, forGood)),
    restart: fault((node, changed) => {
      const host = world.host(node)
      if (!host.isUp) host.options = { ...host.options, ...changed }
      world.start(node)
    }),
    stall: (node, ms) => world.host(node).stall(ms),
    partition: fault((group) => {
      const others = names.filter((name) => !group.includes(name))
      cut(group, others)
    }),
    cut: fault((one, other) => cut([one], [other])),
    heal: fault(() => {
      for (const from of names)
        for (const to of names) if (world.links.isCut(from, to)) world.heal(from, to)
    }),
    lose: (group, share) => {
      for (const node of group) world.links.lose(node, share)
    },
    keys: (node) => [...world.host(node).disk.keys()],
    lookup: (node, key) => {
      const { membership, peers } = world.host(node).node ?? {}
      const isFound = (other: NodeId): boolean =>
        world.host(other).role === 'home' &&
        (other === node || peers?.liveness.isDown(other) === false)
      return membership?.ring.list(key) ?? nearestToKey(key, names.filter(isFound), REPLICAS)
    },
    copy: (node, key) => {
      const { gone, disk } = world.host(node)
      if (gone) return { record: EMPTY_RECORD, local: null }
      return isOrdered(key)
        ? { record: recordOnDisk(disk.order, key), local: null }
        : disk.copy(key)
    }
  }
}

function optionsOf(given: SimulationOptions, farthestMs: Millis): WorldOptions {
  const { options, latencyMs = 1, loss = 0, bytes = true } = given
  const { coordinates = typeof latencyMs === 'function' } = given
  const between = typeof latencyMs === 'number' ? {} : { between: latencyMs }
  return worldOptionsOf({
    node: {
      ...(coordinates && { coordinatesEveryMs: NODE_DEFAULTS.coordinatesEveryMs }),
      ...options
    },
    links: { latency: exactly(farthestMs), ...between, farthest: 1, loss },
    disk: { commits: 'alone', sharedCode: SHARED_CODE_CHARACTERS },
    // The options of a real node (packages/dht/network/src/options.ts), so that a request takes no
    // longer than there.
    overlay: { refreshMs: 60_000 },
    presence: {
      told: 1,
      noticing: exactly(farthestMs),
      connecting: exactly(2 * farthestMs),
      forgetAfterMs: OVERLAY_DEFAULTS.forgetAfterMs
    },
    bytes
  })
}

/** When `skip` may set the clocks forward, and how far. */
const SKIP = {
  /** Groups replace their lost members, and copies are repaired, within this time. */
  afterFaultMs: 600_000,
  /**
   * A timer that is overdue by more than this belongs to a member that is cut off, and is ignored.
   */
  overdueMs: 60_000,
  /**
   * A skip ends this long before the next timer is due, so that the groups can agree on the new
   * time.
   */
  leadMs: 15_000,
  leastMs: 120_000
}

/** The longest latency between any two nodes. */
function farthest(names: readonly NodeId[], between: (from: NodeId, to: NodeId) => Millis): Millis {
  const longestFrom = (from: NodeId): Millis =>
    Math.max(...names.map((to) => (from === to ? 0 : between(from, to))))
  return Math.max(0, ...names.map(longestFrom))
}
