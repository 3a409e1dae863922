// The counters that replication reports as metrics. Each has a help text that says what it counts,
// and what to do if it grows.
import { type Counts, NO_ROOM_COUNTS } from '@halley/basics'

export const REPLICATION_COUNTS = {
  // The way of a request to its coordinator (packages/dht/request-path/src/request/origin.ts).
  answeredDirectly: 'gets and puts that this node began to answer itself, without the coordinator',
  directDeclined:
    'gets and puts that this node began to answer itself, and handed to the coordinator after all: its handlers decide, or the quorum was not met',
  handedOver: 'requests handed to other nodes to coordinate',
  getsSeconded:
    'gets that a coordinator answered from its own copy, checked against the copy of a second home',
  getsRepeated:
    'checked gets that were repeated, because the second home had newer versions or was late',
  movedOnSilence:
    'requests that moved to the next coordinator because one was lost or silent. If it keeps growing, some node is slow or was lost',
  movedOnRefusal:
    'requests that moved to the next coordinator because one could not coordinate: its disk failed, its clock is off, or it leaves',
  coordinatorsChecked:
    'times that a coordinator was late and was pinged. If it keeps growing, some node is slow or was lost',
  requestsTimedOut:
    'requests that no coordinator answered in time: clients get 504. Look at the load and the disks of the slow nodes',
  replicasAbsent:
    'requests for which none of the responsible nodes could be reached: clients get 503. `halley peers` and `halley ring` show which nodes are down; or the network is split',
  abandoned: 'requests dropped just before their write, because their client no longer waited',

  // Quorum reads and writes that this node coordinates (coordinate/reads.ts, coordinate/writes.ts).
  readQuorumsUnmet:
    'reads coordinated here that fewer replicas answered than they need: clients get 503. `halley peers` and `halley ring` show which nodes are down',
  readsSpared:
    'copies that requests did not have to read, because the node that handed the request over had said what it knows of the object',
  readsWidened: 'reads of objects that the first nodes did not know, so that more nodes were asked',
  readsHedged: 'reads of some homes for which another one was asked as well, because one was late',
  readRepairs:
    'copies sent to homes because a read found that they lacked something. After a failure that is expected; without one, look at `storesRefused` of the other homes',
  writeQuorumsUnmet:
    'writes coordinated here that fewer nodes made durable than they need: clients get 503. `halley peers` and `halley ring` show which nodes are down',
  standIns:
    'copies that a fallback was given, or that this node keeps as one, for a home that was down or did not store its own. `halley hints` names the home: bring it back',
  copiesPostponed:
    'copies of objects that change with every get, which other homes had and this one gets with a later version, within half a second',
  copiesOwed:
    'copies that a home did not get and no fallback took: this node keeps them for it. `halley hints` names the home: bring it back',

  // Copies kept for homes that were down (hints/handoff.ts).
  hintsKept:
    'copies that this node began to keep for other homes, which are down or did not store their own. `halley hints` names them: bring them back',
  hintsRefused:
    'copies for other homes that this node did not keep, because of the limits on hints. Bring the homes back soon: until replicas are compared, these objects have fewer copies than they should',
  hintsDelivered: 'kept copies that their homes now have',
  hintsRehomed: 'kept copies that went to other homes, because their home is no longer one',
  hintsGivenUp:
    'kept copies older than the grace time: not handed over until the homes were asked about them',
  handoffsFailed:
    'times that a kept copy could not be read, or did not arrive. `halley hints` names the home: look at its disk',

  // Copies besides the homes (leases/).
  leasesAsked:
    'times that this node asked another one to keep a copy of an object that it is not a home of',
  leasesGranted:
    'copies that this node was asked to keep, for the first time or again, and keeps for a while',
  leasesRefused: 'copies that this node was asked to keep and did not, for lack of room',
  copiesSpread: 'copies sent to nodes that keep them besides the homes',
  copiesUnspread: 'copies sent to nodes that keep them besides the homes, which did not arrive',
  copiesSpared: 'copies not sent because the other node’s copy was the same',

  // Other nodes, and the disk (replication.ts).
  questionsLapsed:
    'RPCs that other nodes did not answer in time. If it keeps growing, some node is slow or was lost',
  loadsRefused: 'copies that the disk could not read this time. Check the disk',
  copiesChecked: 'copies read in the background to find damage of the disk',
  copiesDamaged:
    'copies found permanently damaged on the disk: the other homes fill them again. Replace the disk',

  // What peers may do (replica/roles.ts).
  peersRefused:
    'listings, reads and copies of other nodes that were refused, because they or this node are not homes of the keys. A few are expected while nodes join; for exports, see `--allow-export`',
  copiesLate:
    'copies with unknown writes that all homes refused, because this node has not been a replica lately. Their values become [rivals](../build/objects/guarding.md#limits); a deletion has to be repeated',
  peersFull:
    'copies from other nodes that were refused, because their sender has used up its share of the storage. Raise `--storage`, or keep strangers out with a secret',

  // A full disk, and storage limits (replica/stored-bytes.ts).
  ...NO_ROOM_COUNTS,

  // Owned keys (owned/).
  ownedSignatures: 'signatures of entries of owned keys that were checked',
  ownedValidations: 'entries of guests that the validator of an owned key was run for',
  ownedForged:
    'records and puts of owned keys that were refused as malformed or wrongly signed. The log names the node or client that lies',
  ownedReplayed:
    'records and puts of owned keys that had nothing but superseded entries. Honest nodes that are behind send a few',
  ownedUnpermitted:
    'records and puts of owned keys with an entry that the rules do not permit: its writer is revoked or unknown, or the validator refuses it',
  ownedOversized:
    'records and puts of owned keys with an entry that is too large, or that the key has no room for',

  // Background work (throttle.ts, repair/).
  busyBackground:
    'background RPCs of other nodes that were refused with BUSY because too many waited',
  exchanges: 'exchanges begun with other homes',
  sumsCompared: 'sums of regions sent to other homes to be compared',
  keysCompared: 'keys with digests that other homes listed',
  differences:
    'keys that this node and another home held differently. After a failure that is expected; without one, look at `storesRefused` of the other homes',
  transfers:
    'copies read from or sent to other homes because they differed. After a failure that is expected; without one, look at `storesRefused` of the other homes',
  transfersFailed: 'copies that could not be read from or sent to other homes',
  leftoversDropped: 'copies dropped because this node is no longer a home of their keys',
  reclaimed:
    'copies dropped because their objects were deleted or expired longer ago than the grace time',
  copiesShrunk: 'copies whose expired values were replaced by tombstones, which freed their room',
  localsDropped:
    'copies whose `local` was emptied, because other nodes showed that this disk had gone back in time',
  disowned: 'copies set aside because they are older than the grace time and no home confirms them',

  // Change notifications (watch/).
  noticesSent:
    'times that this node told another one that an object has changed, because clients there watch it',
  watchesRefused:
    'watches of other nodes that found no room here: their clients learn of changes some seconds later. Add nodes',

  // Background events of objects (duties/).
  merges: 'merges begun because concurrent versions met in a copy here, without any request',
  mergesLeft:
    'keys whose versions met and were left to the next get, because too many waited to be merged',
  ticksBegun: 'onTimer events begun here because a timer was due',
  ticksPutOff:
    'onTimer events tried again later: the object could not be read or written, or its handler could not run'
} as const

export type ReplicationCount = keyof typeof REPLICATION_COUNTS

export type ReplicationCounts = Counts<ReplicationCount>
