// A simulated machine: what the overlay simulation knows of a node. The protocol cannot change it.
import type { Peer } from '../protocols/peer.ts'

export class Host {
  /** The host's number in the results. */
  readonly node: number
  readonly id: number
  readonly isBehindNat: boolean
  readonly isAdversary: boolean
  /**
   * The protocol's node on this machine. Undefined once it has left for good, and for a node that
   * an adversary has invented.
   */
  state: Peer | undefined
  isOnline = false
  /** Whether the host has completed its join. Until then it is responsible for no keys. */
  hasJoined = false
  /** Whether the host is sending its last messages. */
  isLeaving = false
  /** A counter that increases when the host leaves or joins again. That ends its timers. */
  session = 0
  leavesAt = Number.POSITIVE_INFINITY
  /** The host's index in the list of online hosts. */
  place = -1
  /** The requests that the host has answered, and the bytes that it has sent and received. */
  served = 0
  sent = 0
  received = 0
  /**
   * `since` is when the host came online, or when measuring began if that is later.
   * `broadcastBefore` is the value that `World.broadcast` had then.
   */
  since = 0
  broadcastBefore = 0

  constructor(node: number, id: number, isBehindNat: boolean, isAdversary: boolean) {
    this.node = node
    this.id = id
    this.isBehindNat = isBehindNat
    this.isAdversary = isAdversary
  }

  /** The protocol's node. Only for a host that is online. */
  get peer(): Peer {
    return this.state as Peer
  }

  /** Whether the host can be responsible for keys. */
  get answersForKeys(): boolean {
    return !this.isBehindNat && !this.isAdversary
  }
}
