// The version that a node announces to a peer when they connect: its release, and its protocol
// level.
//
//   halley/VERSION forms/LEVEL
//
// A release raises the level if it adds formats of messages or records (packages/dht/model/wire.md,
// "New forms"). A node works with its own release and the one before, and refuses peers below
// OLDEST_PEER.

export interface PeerVersion {
  readonly version: string
  /**
   * The protocol level. It is called `forms` in the announcement, and in a node's status, which
   * contains this object.
   */
  readonly forms: number
}

/** The previous release, which is the oldest that may be in a cluster with this one. */
export const OLDEST_PEER: PeerVersion = { version: '0.9.0', forms: 41 }

/** The protocol level of this release. */
export const OWN_LEVEL: number = 42

/** The level from which a peer answers `read-many` and the other messages about many keys. */
export const BATCHES_LEVEL = 42

const UNANNOUNCED: PeerVersion = { version: 'of an unknown version', forms: 0 }

export function ownPeerVersion(version: string): PeerVersion {
  return { version, forms: OWN_LEVEL }
}

/**
 * Why a node that announces this text is refused, and what to do. Undefined if it is not too old.
 */
export function whyOutdated(announced: string): string | undefined {
  const { version, forms } = parsePeerVersion(announced)
  if (forms >= OLDEST_PEER.forms) return undefined
  return `it runs Halley ${version}, which is too old for this node. Upgrade that cluster to ${OLDEST_PEER.version} first, or stop all nodes and upgrade them together`
}

export function formatPeerVersion({ version, forms }: PeerVersion): string {
  return `halley/${version} forms/${forms}`
}

/** Reads what `formatPeerVersion` wrote. Any other text is below every level. */
export function parsePeerVersion(text: string): PeerVersion {
  const [, version, forms] = /^halley\/([\w.+-]{1,64}) forms\/(\d{1,9})$/.exec(text) ?? []
  return version === undefined ? UNANNOUNCED : { version, forms: Number(forms) }
}
