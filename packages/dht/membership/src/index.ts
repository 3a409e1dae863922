// @halley/membership: tracks which peers are up, how far away they are, and which of them store:
//   the homes of the overlay, or the members of a ring. Like all cores it is a deterministic state
//   machine without I/O.
export { COORDINATE_COUNTS, GOSSIP_COUNTS, LIVENESS_COUNTS } from './counts.ts'
export { MEMBERSHIP_DEFAULTS, type MembershipOptions } from './options.ts'
export {
  BUCKET_SIZE,
  compareDistance,
  nearestTo,
  sharedPrefixBits,
  targetOf
} from './overlay/distance.ts'
export { LATE_AFTER, Lookup, PATHS, Wariness } from './overlay/lookup.ts'
export { BUCKET_CONTACTS, type ClosestOptions, EXACT, Overlay } from './overlay/overlay.ts'
export {
  ALWAYS_HOME,
  isVisitorBy,
  OwnRole,
  type RoleClaim,
  type RoleOptions
} from './overlay/roles.ts'
export { type KnownPeer, Roster } from './overlay/roster.ts'
export { type Role, Standing, type StandingEffect } from './overlay/standing.ts'
export { Coordinates } from './peers/coordinates.ts'
export {
  BATCHES_LEVEL,
  formatPeerVersion,
  OLDEST_PEER,
  OWN_LEVEL,
  ownPeerVersion,
  type PeerVersion,
  parsePeerVersion,
  whyOutdated
} from './peers/peer-version.ts'
export { Peers, type PeersEffect } from './peers/peers.ts'
export {
  type QuorumSettings,
  QuorumVote,
  quorumSettingsOf,
  type Vote
} from './peers/quorum-vote.ts'
export { type Holder, NO_SOURCE, Shares } from './peers/shares.ts'
export { type Arrivals, Tenures } from './peers/tenures.ts'
export type { PeerVersions, StoredVersions } from './peers/versions.ts'
export { isGossip } from './ring/gossip.ts'
export { Membership, type MembershipEffect, type RingStart } from './ring/membership.ts'
export { ringStatusOf } from './ring/own-record.ts'
export { Ring, type RingMember, type Share } from './ring/ring.ts'
