// What the parts in this folder get from their node. ../outages.ts builds it, and explains how they
// work together.

import type { Millis } from '@halley/basics'
import type { Tenures } from '@halley/membership'
import type { Message, NodeId, PeerRules, Quorum } from '@halley/model'
import type { ReplicationOptions } from '../../options.ts'
import type { Standings } from '../../preference-lists.ts'
import type { InheritanceInit } from '../inheritance.ts'

export interface OutageContext {
  readonly self: NodeId
  readonly options: PeerRules & Pick<ReplicationOptions, 'quorum' | 'outageMs' | 'graceMs'>
  readonly standings: InheritanceInit['standings'] & Pick<Standings, 'largerQuorum'>
  readonly tenures: Tenures
  /** This node's (N, R, W), or the network's if that has a larger N. */
  readonly quorum: () => Quorum
  /** Whether this node has yet to compare its copies with new homes. */
  readonly isCatchingUp: () => boolean
  readonly now: () => Millis
  readonly wall: () => Millis
  readonly send: (to: NodeId, message: Message) => void
}
