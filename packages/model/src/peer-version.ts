// What a node tells others about its program when they connect: its version, and which forms of messages and records it can read.
//
//   halley/0.2.0 forms/2
//
// If a new version sends or stores something that earlier versions cannot read, that is a new form, with the next number. It is used only
// when all nodes that will see it can read it (packages/membership/src/peers/versions.ts decides that). Until then an operator can go back
// to the earlier version.

export interface PeerVersion {
  readonly version: string
  /** The program reads all forms up to this number. */
  readonly forms: number
}

/** The first release (commit 2a835b8). Its nodes say only `halley`. */
export const FIRST_RELEASE: PeerVersion = { version: '0.1.0', forms: 1 }

/** The numbers of the forms. */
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
  /** The answer of a write says what its handlers answered, and which code and versions are there. */
  written: 7,
  /** In the message `present`: the copy. */
  copied: 8,
  /** Values of objects without code that are larger than VALUE_BYTES, in records, requests and answers. */
  largeValues: 9,
  /** With a request: what the node that sends it knows of the object. */
  handover: 10,
  /** The flag `seconded` of a get, and the answer `alone`. */
  seconded: 11,
  /** With a request: its `attempt`, or `seconded` together with a proof. A `set` that keeps the lifetime. */
  attempt: 12,
  /** Objects with more code than CODE_BYTES, or with code and more state than VALUE_BYTES, in records and requests. */
  largeObjects: 13
} as const

const OWN_FORMS = Math.max(...Object.values(FORMS))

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
