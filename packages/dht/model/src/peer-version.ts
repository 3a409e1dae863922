// The version that a node announces to a peer when they connect: its release, and its protocol level.
//
//   halley/0.9.0 forms/41
//
// A release has one protocol level, which it raises if it adds formats of messages or records. A node uses the new formats only
// once all members of its cluster have that level (packages/dht/membership/src/peers/versions.ts). It refuses peers before OLDEST_PEER.

export interface PeerVersion {
  readonly version: string
  /** The protocol level. It is called `forms` in the announcement, and in a node's status, which contains this object. */
  readonly forms: number
}

/** The first release (commit 2a835b8). Its nodes say only `halley`. */
export const FIRST_RELEASE: PeerVersion = { version: '0.1.0', forms: 1 }

/** The oldest release that may be in a cluster with this one. That release can itself share a cluster with all earlier ones. */
export const OLDEST_PEER: PeerVersion = { version: '0.3.0', forms: 35 }

/** The protocol level that introduced a feature. */
export const LEVELS = {
  /** Ordered objects. Only the command line asks, because it also talks to the nodes of earlier releases of Halley. */
  ordered: 14,
  /** Tagged optional fields in records and messages. This is the level of release 0.4.0. */
  fields: 36,
  /** All that release 0.5.0 has added, such as the messages `lock` and `unlock`, a `record` with `early`, and the tags 2 to 4 of a caller. */
  release05: 37,
  /** All that release 0.6.0 has added (packages/dht/model/wire.md). */
  release06: 38,
  /** All that release 0.7.0 has added. */
  release07: 39,
  /** All that release 0.8.0 has added. */
  release08: 40,
  /** All that release 0.9.0 has added. */
  release09: 41
} as const

export const OWN_LEVEL: number = LEVELS.release09

export function ownPeerVersion(version: string): PeerVersion {
  return { version, forms: OWN_LEVEL }
}

/** Why a node that announces this text is too old for a cluster with this release, or undefined. */
export function whyOutdated(announced: string): string | undefined {
  const { version, forms } = parsePeerVersion(announced)
  if (forms >= OLDEST_PEER.forms) return undefined
  return `it runs Halley ${version}, which is too old for a cluster with this node; install ${OLDEST_PEER.version} there first`
}

export function formatPeerVersion({ version, forms }: PeerVersion): string {
  return `halley/${version} forms/${forms}`
}

/** Reads what `formatPeerVersion` wrote. A node that says anything else counts as one of Halley's first release. */
export function parsePeerVersion(text: string): PeerVersion {
  const [, version, forms] = /^halley\/([\w.+-]{1,64}) forms\/(\d{1,9})$/.exec(text) ?? []
  return version === undefined ? FIRST_RELEASE : { version, forms: Number(forms) }
}
