// The counters of the objects core, which runs handlers. Each is reported as a metric, with the
// help text given here.
import type { Counts } from '@halley/basics'

export const OBJECTS_COUNTS = {
  busyTurns:
    'events refused with BUSY because this node had too many in flight: clients get 429. Add nodes',
  busyMailboxes:
    'events refused with BUSY because too many were waiting for the same object: clients get 429. Spread the load over more objects',
  calls: 'operations in the network that handlers began with comet.get, comet.put and comet.lookup',
  callsRefused:
    'calls of handlers that the rules forbid: of other keys, of nodes not responsible, too deep',
  callsOverspent:
    'calls of handlers refused because their objects had no operations left. The objects ask more than they may',
  instanceReads: 'reads of other instances that methods began here',
  instanceReadsUnanswered:
    'events that failed because an instance that they read did not answer: clients get 503. `halley health` names the nodes that are down',
  handlerMicros: 'microseconds of CPU that the handlers run here were charged',
  shareMicros:
    'microseconds of this node’s share that handlers took: as charged, or as measured where that is more; one for an answer from the cache',
  handlerBytes:
    'bytes that the handlers run here were charged for replies, calls, and the copies that timers and merges write',
  cpuOverspent:
    'events refused or postponed because the handlers of their objects had used their CPU: clients get 429. Tell the author of the object, or raise `--object-cpu`',
  bytesOverspent:
    'events refused or postponed because the handlers of their objects had sent their bytes: clients get 429. Tell the author of the object, or raise `--object-bytes`',
  ownersOverspent:
    'events refused or postponed because the objects of the same owner had used their CPU: clients get 429. `halley inspect KEY` says through which node an object was put. Raise `--owner-cpu`, or ask there',
  ownerBytesOverspent:
    'events refused or postponed because the objects of the same owner had sent their bytes: clients get 429. `halley inspect KEY` says through which node an object was put. Raise `--owner-bytes`, or ask there',
  refusedUnread:
    'events refused without their object being read, because the same kind of event was refused a moment ago for its budget',
  mended:
    'puts and deletes by the owners of objects that went through although a budget was used up',
  busyHandlers:
    'events refused or postponed because handlers had used this node’s share for them: clients get 429. Raise `--handler-percent` where cores are idle, or add nodes',
  budgetsRunDry: 'times that the budget of an object or an owner ran dry',
  chainsLate: 'handlers aborted because they kept calling after their time limit',
  busyChains: 'handlers that wanted to wait, refused because too many were waiting',
  batchedInvocations:
    'calls and gets that shared a job of the sandbox with an earlier one of their object',
  batchesDiscarded:
    'batches of calls whose remaining outcomes were discarded and computed again, because an earlier write was refused or the object had changed',
  commitsShared:
    'events of busy always-writable objects that needed no write of their own, because they shared one',
  contextsAhead:
    'writes refused because no reachable replica knew the versions that their contexts name',
  selections: 'times that objects chose here, by their selectReplicas, who holds copies of them',
  selectionsFailed:
    'runs of selectReplicas that failed, or named a node that is not among its neighbors',
  ticks: 'ticks of timers that ran here',
  ticksFailed:
    'ticks of timers whose onTimer failed. They are retried at least every five minutes, and `halley class status` names the instances'
} as const

export type ObjectsCounts = Counts<keyof typeof OBJECTS_COUNTS>
