// What a quorum read knows when it begins. The files of this folder are the parts of one read, and
// ../quorum-read.ts puts them together.
import type { Millis } from '@halley/basics'
import type { NodeId, ObjectRecord, Quorum } from '@halley/model'
import type { PreferenceList, Standings } from '../../preference-lists.ts'

export interface ReadPlan {
  readonly self: NodeId
  readonly list: PreferenceList
  readonly quorum: Quorum
  readonly isDown: (node: NodeId) => boolean
  readonly standings: Pick<Standings, 'isNew' | 'isLatecomer'>
  /** The nodes that are handing over their copies when the read begins. */
  readonly leaving: readonly NodeId[]
  /** This node is still joining, so its list may lack the nodes that have the object. */
  readonly isJoining?: boolean | undefined
  /** All homes that this node knows, the nearest to the key first. */
  readonly around: () => readonly NodeId[]
  /** Wait for every node that is asked, not just for R. */
  readonly everyone: boolean
  /** Only the answers of homes count. */
  readonly strict: boolean
  /** The request may create the object, so the homes need not confirm that it is absent. */
  readonly maybeNew: boolean
  /**
   * The request replaces the existing value. Despite `maybeNew`, the read has to find the object if
   * a running node holds it.
   */
  readonly replaces?: boolean | undefined
  /** The request goes to the coordinator if this node declines it. */
  readonly mayDecline?: boolean | undefined
  /** Present on an open network: the network's N, and the wall clock. */
  readonly voting?: { readonly n: number; readonly now: Millis } | undefined
  /**
   * Present on an open network: whether an earlier read has compared the record's incarnations with
   * the present homes.
   */
  readonly wasCompared?: ((record: ObjectRecord) => boolean) | undefined
  /** Present for a narrow read: the homes in the order in which to ask them. */
  readonly narrow?: ((homes: readonly NodeId[]) => readonly NodeId[]) | undefined
}
