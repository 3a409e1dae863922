// The version that a node announces to a peer when they connect: its release, and its protocol level.
//
//   halley/0.2.0 forms/20
//
// Protocol levels are called forms. A message or record that earlier releases cannot read is a new form, with the next number. A form is
// used only when all nodes that will see it can read it (see packages/membership/src/peers/versions.ts). Until then an operator can roll
// back to the earlier release.

export interface PeerVersion {
  readonly version: string
  /** The protocol level: the peer reads all forms up to this number. */
  readonly forms: number
}

/** The first release (commit 2a835b8). Its nodes say only `halley`. */
export const FIRST_RELEASE: PeerVersion = { version: '0.1.0', forms: 1 }

/** The protocol level that introduced each feature. */
export const FORMS = {
  /** The failure CLOCK_OFF, after which a node asks another coordinator. */
  clockOff: 2,
  /** The message `traced`, which names a client's request for the logs. */
  traced: 3,
  /** The failure CLUSTER_MISMATCH, after which a node asks another coordinator. */
  clusterMismatch: 4,
  /** The proof of a user, with a request. */
  proof: 5,
  /** The messages `watch` and `present`, and the flag `watching` of a get. */
  watch: 6,
  /** The answer to a write includes the handlers' answer, the code's hash and the concurrent versions. */
  written: 7,
  /** The message `present` can carry the copy itself. */
  copied: 8,
  /** Values of objects without code that are larger than VALUE_BYTES, in records, requests and answers. */
  largeValues: 9,
  /** The way `with-copy`: a request can carry its origin's versions of the object (`knows`). */
  withCopy: 10,
  /** Checked gets: the flag `seconded` of a get, and the answer `alone`. */
  checked: 11,
  /** With a request: its `attempt`, or `seconded` together with a proof. A `set` that keeps the lifetime. */
  attempt: 12,
  /** Objects with more code than CODE_BYTES, or with code and more state than VALUE_BYTES, in records and requests. */
  largeObjects: 13,
  /** The message `ordered`, and the key of an ordered object in a `reply`. */
  ordered: 14,
  /** The login of a caller. */
  login: 15,
  /** The flag `instance` of a get, and the message `catalog`. */
  classes: 16,
  /** A copy that names its code by the hash, and the messages `fetch` and `source`. */
  codeByHash: 17,
  /** Reads and copies of owned keys, which the node verifies. */
  owned: 18,
  /** The queries of groups that take and read consistent snapshots, and that export, import and cancel sends. */
  cuts: 19,
  /** The flag `full` of a `record`. */
  full: 20,
  /** The group messages `claim`, `pledge` and `release`, by which nodes agree on who creates the groups. */
  pledges: 21,
  /** Leaders keep the revisions that an import has raised. */
  raised: 22,
  /** A login whose claims are larger than SMALL_CLAIMS_BYTES. */
  largeClaims: 23,
  /** The mark of an undefined argument, in calls and messages (arguments.ts). */
  undefinedArguments: 24,
  /** The queries that list, import, resend and discard sends which have failed for good. */
  deadLetters: 25,
  /** The predecessor of an attempt (`after`). */
  after: 26,
  /** Leaders keep the answers to numbered requests by session (sessions.ts). */
  sessions: 27,
  /** More than 64 groups, and leaders that place members by the balanced assignment (order/src/groups/assignment.ts). */
  manyGroups: 28,
  /** The source of a class that is larger than CLASS_BYTES, which is stored in pieces. */
  largeClasses: 29,
  /** Dates, maps and sets in values (values/value.ts). */
  valueTypes: 30,
  /** Sends that are the requests of a workflow's `fetch`, and their responses. Calls that carry a large HTTP request. */
  requests: 31,
  /** Workflows, and the runs that they store. */
  workflows: 32,
  /** The connections of rooms, and their presence and broadcasts. */
  rooms: 33,
  /** Groups keep the indexes of classes, and answer queries. */
  indexes: 34,
  /** The messages `inquiry` and `report`, which gather the logs and counts of a class. */
  activity: 35,
  /** Tagged optional fields in records and messages. This is the level of release 0.4.0. */
  fields: 36
} as const

/** The level of release 0.3.0. Only from this level on is a node sure to have `Intl` and `crypto.subtle`. */
export const FORMS_OF_0_3_0 = 35

/** The oldest release that may join this one in a cluster. */
export const OLDEST_PEER: PeerVersion = { version: '0.3.0', forms: 35 }

export const OWN_FORMS = Math.max(...Object.values(FORMS))

export function ownPeerVersion(version: string): PeerVersion {
  return { version, forms: OWN_FORMS }
}

export function formatPeerVersion({ version, forms }: PeerVersion): string {
  return `halley/${version} forms/${forms}`
}

/** Reads what `formatPeerVersion` wrote. A node that says anything else counts as one of the first release. */
export function parsePeerVersion(text: string): PeerVersion {
  const [, version, forms] = /^halley\/([\w.+-]{1,64}) forms\/(\d{1,9})$/.exec(text) ?? []
  return version === undefined ? FIRST_RELEASE : { version, forms: Number(forms) }
}
