// All counters of a node, for metrics and status: those of its state machines (the cores), and those of the driver, which does the I/O.
import { NODE_COUNTS } from '@halley/cores'
import { DRIVER_COUNTS } from '@halley/local-client'

/** All counters in display order, each with its help text. */
export const COUNTERS = { ...DRIVER_COUNTS, ...NODE_COUNTS } as const

export type CounterName = keyof typeof COUNTERS

/** The counters that stay at or near 0 while all is well. */
export const TROUBLE: ReadonlySet<string> = new Set<CounterName>([
  // Requests that were not served.
  'requestsTimedOut',
  'replicasAbsent',
  'readQuorumsUnmet',
  'writeQuorumsUnmet',
  'orderedRefusals',
  'sendsFailed',
  'failedSendsDropped',
  'busyClients',
  'busyPeers',
  'busyTurns',
  'busyMailboxes',
  'sandboxBusy',
  'busyHandlers',
  'ownersOverspent',
  'ownerBytesOverspent',
  // Copies that do not reach their homes.
  'hintsRefused',
  'hintsGivenUp',
  'transfersFailed',
  'disowned',
  // The disk.
  'storesRefused',
  'ownersFull',
  'storageFull',
  'loadsRefused',
  'copiesDamaged',
  'seatsLost',
  'localsDropped',
  'membershipsRefused',
  'addressBookFailures',
  'corruptHints',
  'corruptDebts',
  'unwrittenDebts',
  'corruptIndexEntries',
  'corruptMemberships',
  // Faults, here or at other nodes.
  'sandboxFaults',
  'overWallClock',
  'malformedMessages',
  'malformedNotes',
  'protocolFaults',
  'gossipForeign'
])
