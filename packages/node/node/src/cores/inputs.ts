// The inputs of a node: everything that can happen to it. A node is a state machine without I/O.
// Its driver passes each input, and the time, to `Node.step`, and carries out the effects that this
// returns (effects.ts). Many inputs are the result of such an effect.

import type { Millis } from '@halley/basics'
import type { PeerVersion, QuorumSettings, RingStart } from '@halley/membership'
import type {
  Caller,
  ClientRequest,
  Failure,
  GetRequest,
  Key,
  Message,
  NodeId,
  TimerEntry
} from '@halley/model'
import type { Debt, LaterOutcome, Outcome, Waiting } from '@halley/objects'
import type { CreationFacts, OutboxInput, Question } from '@halley/order'
import type { BackgroundInput, Copy, Damage, PreferenceList, Verdict } from '@halley/replication'
import type { Symptom, WatchCursor } from '@halley/request-path'

/** A client of this node sends a request. The driver chooses `id`. Answered by `client.respond`. */
export interface ClientInput {
  readonly type: 'client.request'
  readonly id: number
  readonly request: ClientRequest
  readonly caller: Caller
  /**
   * For a get that a handler may answer later (`comet.reply`): how long the client waits for that.
   */
  readonly waitMs?: Millis | undefined
}

/** Answers `sandbox.invoke` and `sandbox.resume`. */
export interface FinishedInput {
  readonly type: 'sandbox.finished'
  readonly turn: number
  readonly outcome: Outcome | Waiting
  /** The outcomes of those later invocations of a batch that have run. */
  readonly laterOutcomes?: readonly LaterOutcome[]
}

export type Input =
  | ClientInput
  /** Inputs that came together, in order. They share messages, jobs of the sandbox and writes. */
  | { readonly type: 'batch'; readonly inputs: readonly Input[] }
  /**
   * A client waits for a state of an object that it has not seen
   * (dht/request-path/src/watchers.ts). Answered by `client.changed`.
   */
  | {
      readonly type: 'client.watch'
      readonly id: number
      readonly request: GetRequest
      readonly caller: Caller
      readonly seen: WatchCursor | undefined
    }
  /**
   * A client has stopped waiting. Its request is still answered by `client.respond`, usually at
   * once and with a failure. A write that the origin has already permitted cannot be stopped, and
   * is answered when it ends. A watch gets no answer.
   */
  | { readonly type: 'client.gone'; readonly id: number }
  | { readonly type: 'message.received'; readonly from: NodeId; readonly message: Message }
  /** There is a channel to the peer. */
  | { readonly type: 'peer.connected'; readonly peer: NodeId; readonly version: PeerVersion }
  /**
   * The channel broke, or could not be set up. What was sent may not have arrived. Without
   * `isDisconnected`, the connection may remain.
   */
  | { readonly type: 'peer.lost'; readonly peer: NodeId; readonly isDisconnected?: boolean }
  /**
   * Both nodes have closed their idle connection. The peer is not down, and the next message opens
   * another.
   */
  | { readonly type: 'peer.parted'; readonly peer: NodeId }
  /** A home has answered a lookup without a connection. It counts like a peer that has parted. */
  | { readonly type: 'peer.sighted'; readonly peer: NodeId; readonly version: PeerVersion }
  /**
   * A large message is being transferred to or from the peer, so the peer's answers will be late.
   */
  | { readonly type: 'peer.transferring'; readonly peer: NodeId }
  /**
   * Answers may be late although the peer is well: they queue at a relay, or behind a handshake.
   */
  | { readonly type: 'peer.delayed'; readonly peer: NodeId }
  /**
   * Work now waits `waitMs` for this node's CPU (dht/clock/src/load.ts). Since the last such input,
   * the node has fallen `lostMs` behind.
   */
  | { readonly type: 'node.load'; readonly waitMs: Millis; readonly lostMs: Millis }
  /**
   * This node does not fit into its cluster, so other nodes would not see its writes. `reason` says
   * why, and is undefined once the node fits again. `outvotedBy`: the quorum settings that most
   * homes have.
   */
  | {
      readonly type: 'cluster.misfit'
      readonly reason: string | undefined
      readonly outvotedBy?: QuorumSettings | undefined
    }
  /**
   * Answers `placement.find`: the nodes nearest to the key, nearest first. This node is one of them
   * if it is near enough.
   */
  | { readonly type: 'placement.found'; readonly key: Key; readonly list: PreferenceList }
  /**
   * Nodes joined or left the overlay, so cached preference lists may be outdated. With `lost`,
   * nodes only left.
   */
  | { readonly type: 'placement.changed'; readonly lost?: boolean }
  /** A node of the overlay, perhaps this one, has declared that it is a home or a visiting node. */
  | { readonly type: 'placement.role'; readonly node: NodeId; readonly stores: boolean }
  /**
   * This node is about to stop, and hands its data over, because it may not come back. With
   * `forGood`, it is known not to. Answered by `placement.left`.
   */
  | { readonly type: 'placement.leave'; readonly forGood?: boolean }
  /**
   * Inputs for background repair: this node's neighbours, the index of its copies, and an
   * operator's requests.
   */
  | BackgroundInput
  /** Answers `storage.load`. */
  | { readonly type: 'storage.loaded'; readonly key: Key; readonly copy: Copy }
  /**
   * Answers `storage.load`: the disk could not read the copy. With `damage`, the failure is
   * permanent.
   */
  | {
      readonly type: 'storage.unloaded'
      readonly key: Key
      readonly failure: Failure
      readonly damage?: Damage
    }
  /**
   * The next timers on the disk. Comes once after the start, and then answers `storage.timers`.
   * `last`: there are no more.
   */
  | {
      readonly type: 'storage.upcoming'
      readonly timers: readonly TimerEntry[]
      readonly last: boolean
    }
  /** Answers `storage.store`: the write is durable. */
  | { readonly type: 'storage.written'; readonly id: number }
  /** Answers `storage.store`: nothing of the write is on the disk. */
  | { readonly type: 'storage.unwritten'; readonly id: number; readonly failure: Failure }
  /**
   * A stall of the disk or the sandbox (dht/request-path/src/stalls.ts) has begun or ended. It
   * cancels nothing: the driver still has to answer each write or invocation that hangs there.
   */
  | { readonly type: 'node.symptom'; readonly symptom: Symptom; readonly isPresent: boolean }
  /** A hint (a copy kept for a home that was down) that was stored before this start. */
  | { readonly type: 'storage.hinted'; readonly home: NodeId; readonly key: Key }
  /**
   * The debts (overdrawn budgets) of objects and accounts that were stored before this start.
   */
  | { readonly type: 'storage.owed'; readonly debts: readonly Debt[] }
  /** The first input if there is a ring: the stored membership and the operator's settings. */
  | { readonly type: 'membership.started'; readonly start: RingStart }
  /** Answers `membership.store`: the membership is durable. */
  | { readonly type: 'membership.stored' }
  /** Answers `membership.store`: the disk refused it. */
  | { readonly type: 'membership.unstored' }
  /**
   * An operator makes this node leave the ring permanently, or removes a member that is permanently
   * gone. Answered by `membership.departed`.
   */
  | { readonly type: 'membership.leave'; readonly id: number; readonly member: NodeId }
  /**
   * The driver has changed the node's options from those of a private cluster to those of an open
   * network.
   */
  | { readonly type: 'cluster.opened' }
  /** The node has adopted the id of another cluster. `wasEmpty`: it held no data. */
  | { readonly type: 'cluster.rejoined'; readonly wasEmpty: boolean }
  /** Answers `order.write`: all of it is durable, or none. */
  | { readonly type: 'order.written' }
  | { readonly type: 'order.unwritten' }
  /**
   * The node gives up its groups, which hold no data. `order.reopen` follows when they are off the
   * disk.
   */
  | { readonly type: 'order.abandon' }
  | { readonly type: 'order.reopen' }
  /**
   * What the network knows about which node founded the cluster. It comes at the start and after
   * each change.
   */
  | ({ readonly type: 'order.creationFacts' } & CreationFacts)
  /**
   * This node is about to stop. It hands over only its memberships of those groups that need it for
   * their majority. Answered by `operator.excused`.
   */
  | { readonly type: 'order.stop'; readonly id: number }
  /**
   * An operator asks for the state of the groups of ordered objects. Answered by
   * `operator.surveyed`.
   */
  | { readonly type: 'order.survey'; readonly id: number }
  /**
   * An operator forces a recovery. Answered by `operator.surveyed`, with the state before it.
   * - Each group without a majority continues from the longest log that can be found.
   * - The homes of always-writable objects that are missing count as gone for good. Keys that only
   *   they had are then "not found", instead of failing with HOMES_MISSING
   *   (dht/replication/src/repair/outages.ts).
   *
   * With `only`, just these groups are recovered, and the missing homes are still waited for.
   */
  | { readonly type: 'order.recover'; readonly id: number; readonly only?: readonly number[] }
  /**
   * A question to the leader of a group (packages/ordered/order/src/questions.ts). Answered by
   * `operator.answered`.
   */
  | { readonly type: 'order.ask'; readonly id: number; readonly question: Question }
  /** Answers `order.post`, `order.request` and `order.findClass`. */
  | OutboxInput
  /** Answers `owned.validate`. */
  | { readonly type: 'owned.validated'; readonly id: number; readonly verdict: Verdict }
  | FinishedInput
  /**
   * The process has resumed after a pause so long that other nodes may consider it down. This input
   * precedes all that queued up meanwhile.
   */
  | { readonly type: 'time.resumed' }
  /** The time of `Node.deadline` has come. */
  | { readonly type: 'time.reached' }
