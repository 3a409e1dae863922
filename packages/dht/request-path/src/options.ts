// The options of the request path and of the state machines (cores) below it, with their defaults.
import { MEMBERSHIP_DEFAULTS, type MembershipOptions } from '@halley/membership'
import type { Quorum } from '@halley/model'
import { OBJECTS_DEFAULTS, type ObjectsOptions } from '@halley/objects'
import { REPLICATION_DEFAULTS, type ReplicationOptions } from '@halley/replication'
import { ADMISSION_DEFAULTS, type AdmissionOptions } from './request/admission.ts'
import { REPLIES_DEFAULTS, type RepliesOptions } from './request/replies.ts'

export type Placement = 'xor' | 'ring'

export interface DhtOptions
  extends ReplicationOptions,
    ObjectsOptions,
    MembershipOptions,
    AdmissionOptions,
    RepliesOptions {
  /**
   * How keys are placed: at the nearest nodes of the overlay (`xor`), or in a ring of members that
   * all nodes know.
   */
  readonly placement: Placement
  /** This node takes part in the overlay without storing. */
  readonly isVisitor?: boolean
  /** The quorum as far as the program has set it explicitly. Default: all of `quorum`. */
  readonly namedQuorum?: Quorum
}

export const DHT_DEFAULTS: DhtOptions = {
  ...REPLICATION_DEFAULTS,
  ...OBJECTS_DEFAULTS,
  ...MEMBERSHIP_DEFAULTS,
  ...ADMISSION_DEFAULTS,
  ...REPLIES_DEFAULTS,
  placement: 'xor'
}
