// The dependencies that the service (service.ts) passes to its parts, such as the steps of an
// event. A file of their own keeps the parts from importing the service.
import type { GroupIndexes } from '../indexes/group-indexes.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { NodeTransport } from '../outbox/transport.ts'
import type { Rooms } from '../rooms/rooms.ts'
import type { LeaderParts } from '../shared-parts.ts'
import type { ConsistentSnapshots } from './consistent-snapshots.ts'
import type { Receipts } from './receipts.ts'
import type { Requesters } from './requesters.ts'
import type { Store } from './store.ts'
import type { Term } from './term.ts'

export interface ServiceParts extends LeaderParts {
  readonly term: Term
  readonly store: Store
  readonly requesters: Requesters
}

/**
 * What the steps of an event need in addition: everything that an event can change besides its
 * object.
 */
export interface EventParts extends ServiceParts {
  readonly receipts: Receipts
  readonly indexes: GroupIndexes
  readonly outbox: Outbox
  readonly transport: NodeTransport
  readonly rooms: Rooms
  readonly cuts: ConsistentSnapshots
}
