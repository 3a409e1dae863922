// Everything that can happen to a node. The time of each input is an argument of `step`.
import type { RingStart } from '@halley/membership'
import type {
  Caller,
  ClientRequest,
  Failure,
  GetRequest,
  Key,
  Message,
  Millis,
  NodeId,
  PeerVersion,
  Wake
} from '@halley/model'
import type { Debt, Outcome, Waiting } from '@halley/objects'
import type { BackgroundInput, Copy, Damage, PreferenceList } from '@halley/replication'
import type { Seen } from './watchers.ts'

export type Input =
  /** A client of this node sends a request. The driver chooses `id`. Answered by `client.respond`. */
  | {
      readonly type: 'client.request'
      readonly id: number
      readonly request: ClientRequest
      readonly caller: Caller
      /** For a get with a capability: how long the client waits for a later reply. */
      readonly waitMs?: Millis | undefined
    }
  /** A client waits for a state of an object that it has not seen (watchers.ts). Answered by `client.changed`. */
  | {
      readonly type: 'client.watch'
      readonly id: number
      readonly request: GetRequest
      readonly caller: Caller
      readonly seen: Seen | undefined
    }
  /**
   * A client waits no longer. A request is answered by `client.respond`, unless its write has permission already. A watch has no answer any
   * more.
   */
  | { readonly type: 'client.gone'; readonly id: number }
  | { readonly type: 'message.received'; readonly from: NodeId; readonly message: Message }
  /** There is a channel to the peer. Without `version`, the peer runs the first release. */
  | { readonly type: 'peer.connected'; readonly peer: NodeId; readonly version?: PeerVersion }
  /** The channel broke, or could not be set up. What was sent may not have arrived. */
  | { readonly type: 'peer.lost'; readonly peer: NodeId }
  /** A large message is on its way to the peer, or from it. Answers that the peer owes come later. */
  | { readonly type: 'peer.transferring'; readonly peer: NodeId }
  /** Other nodes would not see what this one writes, for this reason. Undefined: they would again. */
  | { readonly type: 'cluster.misfit'; readonly reason: string | undefined }
  /** Answers `placement.find`: the nodes nearest to the key, nearest first. This node is one of them if it is near enough. */
  | { readonly type: 'placement.found'; readonly key: Key; readonly list: PreferenceList }
  /** Nodes joined or left the overlay, so cached preference lists may be outdated. With `lost`, nodes only left. */
  | { readonly type: 'placement.changed'; readonly lost?: boolean }
  /** The neighbourhood, the index, and repairs that an operator asks for. */
  | BackgroundInput
  /** Answers `storage.load`. */
  | { readonly type: 'storage.loaded'; readonly key: Key; readonly copy: Copy }
  /** Answers `storage.load`: the disk could not read the copy. With `damage`, it never can. */
  | {
      readonly type: 'storage.unloaded'
      readonly key: Key
      readonly failure: Failure
      readonly damage?: Damage
    }
  /** The next timers on the disk. Comes once after the start, and then answers `storage.wakes`. `last`: there are no more. */
  | { readonly type: 'storage.upcoming'; readonly wakes: readonly Wake[]; readonly last: boolean }
  /** Answers `storage.store`: the write is durable. */
  | { readonly type: 'storage.written'; readonly id: number }
  /** Answers `storage.store`: nothing of the write is on the disk. */
  | { readonly type: 'storage.unwritten'; readonly id: number; readonly failure: Failure }
  /** A hint that the disk has from before the start. */
  | { readonly type: 'storage.hinted'; readonly home: NodeId; readonly key: Key }
  /** The overdrafts of objects and owners when the node stopped, as far as they were written down. */
  | { readonly type: 'storage.owed'; readonly debts: readonly Debt[] }
  /** The first input if there is a ring: what the disk and the operator say about it. */
  | { readonly type: 'membership.started'; readonly start: RingStart }
  /** Answers `membership.store`: the membership is durable. */
  | { readonly type: 'membership.stored' }
  /** Answers `membership.store`: the disk refused it. */
  | { readonly type: 'membership.unstored' }
  /** An operator has this node leave the ring for good, or remove a member that is gone for good. Answered by `membership.departed`. */
  | { readonly type: 'membership.leave'; readonly id: number; readonly member: NodeId }
  /** Answers `sandbox.invoke` and `sandbox.resume`. */
  | { readonly type: 'sandbox.finished'; readonly turn: number; readonly outcome: Outcome | Waiting }
  /** The process goes on after it stood still, for so long that other nodes may have given this one up. Comes before all that piled up. */
  | { readonly type: 'time.resumed' }
  /** The time of `Node.deadline` has come. */
  | { readonly type: 'time.reached' }
