// Which counters indicate a problem. `halley status` imports this list without loading a node's
// code.
import type { CounterName } from './counters.ts'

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
