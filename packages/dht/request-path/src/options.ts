// All options of a node, with their defaults: those of this package, and those of the state machines (cores) that it connects.
import { MEMBERSHIP_DEFAULTS, type MembershipOptions } from '@halley/membership'
import type { Quorum } from '@halley/model'
import { OBJECTS_DEFAULTS, type ObjectsOptions } from '@halley/objects'
import { ORDER_DEFAULTS, type OrderOptions, type OrderTuning } from '@halley/order'
import { REPLICATION_DEFAULTS, type ReplicationOptions } from '@halley/replication'
import { ADMISSION_DEFAULTS, type AdmissionOptions } from './request/admission.ts'
import { REPLIES_DEFAULTS, type RepliesOptions } from './request/replies.ts'

export type Placement = 'xor' | 'ring'

export interface NodeOptions
  extends ReplicationOptions,
    ObjectsOptions,
    MembershipOptions,
    OrderTuning,
    Pick<OrderOptions, 'destinationTimeouts' | 'destinationUrls'>,
    AdmissionOptions,
    RepliesOptions {
  /** How keys are placed: at the nearest nodes of the overlay (`xor`), or in a ring of members that all nodes know. */
  readonly placement: Placement
  /** This node takes part in the overlay without storing. */
  readonly isVisitor?: boolean
  /** As much of `quorum` as the program has named. Default: all of it. */
  readonly namedQuorum?: Quorum
}

export const NODE_DEFAULTS: NodeOptions = {
  ...REPLICATION_DEFAULTS,
  ...OBJECTS_DEFAULTS,
  ...MEMBERSHIP_DEFAULTS,
  ...ORDER_DEFAULTS,
  ...ADMISSION_DEFAULTS,
  ...REPLIES_DEFAULTS,
  placement: 'xor'
}
