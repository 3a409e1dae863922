// A plan: everything that is decided before a simulated run begins, down to each request and each
// fault.
//
// A seed draws a plan (draw/plan.ts), and the plan determines the run. A plan without some of its
// requests or faults is still a plan. So a failing one can be shrunk (shrink.ts) and kept as text
// (plan-text.ts).
//
// ../run/run.ts runs a plan. Its "world" is the simulated environment: the links, the disks and the
// options of the nodes.

import type { Millis } from '@halley/basics'
import type { Key, NodeId, Quorum } from '@halley/model'
import type { Oddity } from '../odd/oddities.ts'
import type { ClockOptions } from '../world/clock.ts'
import type { WorldOptions } from '../world/options.ts'
import type { Program } from '../world/programs.ts'

export interface Plan {
  readonly seed: string
  readonly nodes: readonly NodeId[]
  /** The number of nodes that start with the world. The others join through a `join` step. */
  readonly founders: number
  /**
   * Nodes that cannot be dialled. Others reach them only through relays, or over a connection that
   * they have opened (world/network/nat.ts).
   */
  readonly behindNat: readonly NodeId[]
  /** The clock of each node, in the order of `nodes`. */
  readonly clocks: readonly ClockOptions[]
  readonly world: WorldOptions
  readonly keys: readonly KeyPlan[]
  readonly clients: readonly ClientPlan[]
  /** Clients that watch an object throughout the run. */
  readonly watchers: readonly WatcherPlan[]
  /** In order of time. */
  readonly faults: readonly FaultStep[]
}

/** A key, and the object that clients put there. */
export interface KeyPlan {
  readonly key: Key
  /** The program of the object. Absent if the object has no code. */
  readonly program?: Program
  /** The (N, R, W) of the object. Default: that of the nodes. */
  readonly quorum?: Quorum
}

/** A client sends a request, waits for the answer, pauses, and sends the next one. */
export interface ClientPlan {
  readonly name: string
  readonly steps: readonly ClientStep[]
  /**
   * If set, the client numbers its ordered requests in a session, and declares them finished after
   * this many. A request without a signature and without retries then gets no id.
   */
  readonly markEvery?: number
}

export interface WatcherPlan {
  readonly node: NodeId
  readonly key: Key
}

export interface ClientStep {
  /** The pause between the previous answer and this request. */
  readonly thinkMs: Millis
  readonly node: NodeId
  readonly op: 'get' | 'put' | 'delete'
  readonly key: Key
  /** Whether the request carries the context that the client last received for the key. */
  readonly knowing: boolean
  /**
   * For a put: the text that it writes, which no other put writes. A get sends it as its payload.
   */
  readonly tag?: string
  /** For a put to a key without code: how many bytes its value has besides the tag. */
  readonly padding?: number
  /**
   * For a put to a key without code: it has no context, and so replaces what is there. Other puts
   * have at least an empty one.
   */
  readonly replaces?: boolean
  /**
   * For a put to a key with a program: it brings the code, unless its client knows that the object
   * exists (../run/clients.ts).
   */
  readonly code?: boolean
  /** For a put: it is the dry run of a deploy. */
  readonly dry?: boolean
  /** For a put: it deploys this program to the object, if that exists. */
  readonly deploys?: Program
  /** For a put: whether it has the condition that there is no object. */
  readonly absent?: boolean
  /** For a put: how long its value lasts, by the clock of the client's node. */
  readonly ttlMs?: Millis
  /** Present if the client signs the request: with its own key, or with another one. */
  readonly proof?: 'signed' | 'forged'
  /** Present if the request has an id: how often the client retries it at most. */
  readonly retries?: number
  /**
   * The connection breaks this long after the first attempt was sent. No answer to that attempt
   * reaches the client.
   */
  readonly lostMs?: Millis
  /**
   * For an ordered object: the write has `If-Match` with the context that the client last received.
   */
  readonly matching?: boolean
  /** For an ordered object: instead of a get, the client lists this many objects of its group. */
  readonly listed?: number
  /** For a get of an ordered object: how long the client waits for a later reply. */
  readonly waitMs?: Millis
  /**
   * For a put to an instance, which is sent as a call: how the call fails after it has changed the
   * state and the rows.
   */
  readonly flaw?: 'throws' | 'refused'
  /** With `lostMs`: the node does not notice that the connection broke. */
  readonly unnoticed?: boolean
}

/** The time between the start of the first nodes and the first request. */
export const FOUNDING_MS = 2_000

interface At {
  /**
   * Milliseconds since the clients began. It is negative for a fault before that, down to
   * -FOUNDING_MS.
   */
  readonly atMs: Millis
}

interface Lasting extends At {
  /** How long it lasts. */
  readonly forMs: Millis
}

/** A fault, or another event from outside. */
export type FaultStep =
  /** A machine with an empty disk joins. It knows the node `via`. */
  | (At & { readonly do: 'join'; readonly node: NodeId; readonly via: NodeId })
  /** A machine dies, and its disk with it. */
  | (At & { readonly do: 'die'; readonly node: NodeId })
  /** In a ring: an operator tells the node to leave. */
  | (At & { readonly do: 'leave'; readonly node: NodeId })
  /** In a ring: an operator removes the node at another member, whether it is dead or not. */
  | (At & { readonly do: 'remove'; readonly node: NodeId })
  /** The node ends as by `kill -9`, and restarts after `forMs`. */
  | (Lasting & { readonly do: 'crash'; readonly node: NodeId })
  /**
   * An operator makes a backup of the node's disk. After `forMs` the node ends, and restarts on the
   * backup. If `unnoticed`, that is a snapshot of the whole disk, which the node cannot tell from
   * the original.
   */
  | (Lasting & { readonly do: 'restore'; readonly node: NodeId; readonly unnoticed?: true })
  /** The process stalls. Its inputs wait. */
  | (Lasting & { readonly do: 'stall'; readonly node: NodeId })
  /**
   * The node is away for longer than the grace time: its machine is suspended, switched off if
   * `off`, or running without a network if `unplugged`. The run waits until it is back.
   */
  | (Lasting & {
      readonly do: 'sleep'
      readonly node: NodeId
      readonly off?: true
      readonly unplugged?: true
    })
  /** The wall clock is set forwards or backwards. */
  | (At & { readonly do: 'clock'; readonly node: NodeId; readonly byMs: Millis })
  /** A connection breaks, and is set up again. Messages in flight are lost. */
  | (At & { readonly do: 'break'; readonly from: NodeId; readonly to: NodeId })
  /** No message passes from the nodes `from` to the nodes `to`. */
  | (Lasting & {
      readonly do: 'cut'
      readonly from: readonly NodeId[]
      readonly to: readonly NodeId[]
    })
  /** No message passes between the nodes `from` and all others. */
  | (Lasting & { readonly do: 'partition'; readonly from: readonly NodeId[] })
  /** The links between two nodes are cut for `downMs` and work for `upMs`, alternately. */
  | (Lasting & {
      readonly do: 'flap'
      readonly from: NodeId
      readonly to: NodeId
      readonly downMs: Millis
      readonly upMs: Millis
    })
  /** All messages from and to the node take longer, by this factor. */
  | (Lasting & { readonly do: 'slow-links'; readonly node: NodeId; readonly factor: number })
  /** Every store takes longer. */
  | (Lasting & { readonly do: 'slow-disk'; readonly node: NodeId; readonly addMs: Millis })
  /** No store completes, or no handler returns, until the fault is over. Then all of them do. */
  | (Lasting & { readonly do: 'hang'; readonly node: NodeId; readonly part: 'disk' | 'sandbox' })
  /** Every store fails. */
  | (Lasting & { readonly do: 'full-disk'; readonly node: NodeId })
  /** Every store fails until the node restarts, which it does after `forMs`. */
  | (Lasting & { readonly do: 'broken-disk'; readonly node: NodeId })
  /** A copy is damaged. It cannot be read until it is written again. */
  | (At & { readonly do: 'corrupt'; readonly node: NodeId; readonly key: Key })
  /** The node restarts on an empty disk, with the same id. */
  | (At & { readonly do: 'wipe'; readonly node: NodeId })
  /** One of the values that the node stores for ordered objects is damaged. `which` selects it. */
  | (At & { readonly do: 'damage'; readonly node: NodeId; readonly which: number })
  /** An operator forces the recovery of the groups that seem lost from this node. */
  | (At & { readonly do: 'recover'; readonly node: NodeId })
  /** The node is dishonest about owned keys, throughout the run (dishonest/liar.ts). */
  | (At & { readonly do: 'lie'; readonly node: NodeId; readonly how: Lie })
  /** The node is odd from its `join` on (odd/oddities.ts). */
  | (At & { readonly do: 'odd'; readonly node: NodeId; readonly how: Oddity })
  | Aim

/**
 * A targeted fault: from `atMs` on, it strikes `afterMs` after some leader or voter has sent a
 * message of this kind, up to `times` times (ordered/aims.ts). The `blow` hits the sender: `mute`
 * cuts its outgoing links, `split` isolates it with the new members, `crash-alone` restarts it in
 * isolation, and `tie` makes two candidates ask for its vote. `wipe` and `restore` make a follower
 * lose entries, and then isolate the sender.
 */
export interface Aim extends Lasting {
  readonly do: 'aim'
  readonly on: 'heartbeat' | 'entry' | 'election' | 'change' | 'snapshot' | 'vote'
  readonly blow:
    | 'crash'
    | 'stall'
    | 'isolate'
    | 'mute'
    | 'split'
    | 'wipe'
    | 'restore'
    | 'tie'
    | 'crash-alone'
  readonly afterMs: Millis
  readonly times: number
}

/**
 * Seeds that begin with this letter draw worlds with ordered objects, which have clients and checks
 * of their own (ordered/).
 */
export const ORDERED_SEED = 'o'

/**
 * Seeds that begin with this letter draw worlds with owned keys and dishonest nodes (dishonest/).
 */
export const DISHONEST_SEED = 'd'

/** Seeds that begin with this letter draw worlds with odd participants (odd/). */
export const ODD_SEED = 'x'

export const LIES = ['alter', 'replay', 'drop', 'vector', 'transplant', 'intrude', 'vouch'] as const
export type Lie = (typeof LIES)[number]

/**
 * The keys of two test objects (draw/variations.ts): one counts its gets, and one counts how often
 * each call has changed it.
 */
export const VISITS = 'visits'
export const LEDGER = 'ledger'

/** Whether the plan is calm: it has no faults, losses or slow messages. */
export function isCalm({ faults, world: { links, disk } }: Plan): boolean {
  const trouble = links.loss + links.latency.slowChance + disk.storeFails + disk.loadFails
  return faults.length === 0 && trouble === 0
}

/**
 * Whether CPU budgets or storage quotas are so small that objects may not finish their timers and
 * merges within the run.
 */
export function isScarce(plan: Plan): boolean {
  const { node } = plan.world
  return Math.min(node.objectCpuMs, node.ownerCpuMs, node.handlerPercent) < 1 || lacksRoom(plan)
}

/** Whether storage quotas are so small that the results of handlers may be refused. */
export function lacksRoom({ world: { node } }: Plan): boolean {
  return Math.min(node.ownerStorageBytes, node.storageBytes) < 1_000_000
}

/** The (N, R, W) of a key. */
export function quorumOf(plan: Plan, key: Key): Quorum {
  return plan.keys.find((known) => known.key === key)?.quorum ?? plan.world.node.quorum
}

/** The node of each step by which one dies, leaves the ring or is removed from it. */
export function leaversOf({ faults }: Plan): NodeId[] {
  return faults.flatMap((step) =>
    step.do === 'die' || step.do === 'leave' || step.do === 'remove' ? step.node : []
  )
}

/** The keys whose objects have no code. */
export function plainKeysOf({ keys }: Plan): Set<Key> {
  return new Set(keys.filter(({ program }) => program === undefined).map(({ key }) => key))
}

/** A quota that no run reaches. */
export const PLENTY = 1_000_000_000

export function hasSmallQuotas({ world: { node } }: Plan): boolean {
  return Math.min(node.storageBytes, node.ownerStorageBytes) < PLENTY / 10
}

/** Whether homes may have no room for copies, until the run raises the quotas (../run/run.ts). */
export function refusesCopies(plan: Plan): boolean {
  return plan.world.node.limitsCopies === true && hasSmallQuotas(plan)
}

/**
 * Where homes refuse copies, every third node has plenty of room, so that it keeps coordinating
 * writes that the others refuse.
 */
export function isRoomy(plan: Plan, node: NodeId): boolean {
  return refusesCopies(plan) && plan.nodes.indexOf(node) % 3 === 0
}
