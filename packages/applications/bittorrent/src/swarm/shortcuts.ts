// Lets a gateway see in its node's own copy whether the object of a swarm has changed, which saves
// a get (keeper.ts). The copy can tell only if the node receives the writes of its keys. A missing
// copy tells something only in a network so small that the node stores every key.
import { steadyMs } from '@halley/clock'
import type { HalleyNode } from 'halley'
import type { CopyChecksums } from 'halley/copy-checksums'
import { VIEW_MS } from './limits.ts'

/**
 * Returns a checksum that changes with the object: null if the object does not exist, and undefined
 * if only a get can tell.
 */
export type ChecksumOf = (key: string) => number | null | undefined

export function checksumsOf(node: HalleyNode & Partial<CopyChecksums>): ChecksumOf {
  let facts: ReturnType<typeof factsOf> | undefined
  return (key) => {
    if (facts === undefined || steadyMs() - facts.at > VIEW_MS) facts = factsOf(node)
    if (!facts.getsWrites) return undefined
    const checksum = node.copyChecksum?.(key)
    if (checksum !== null) return checksum
    // This node has no copy. That proves the object absent only if the node is a home of every key.
    return facts.holdsAll ? null : undefined
  }
}

/** What the node's role and network allow. `checksumsOf` caches it for VIEW_MS. */
function factsOf(node: HalleyNode) {
  const { quorum, role, copies } = node.status()
  return {
    at: steadyMs(),
    getsWrites: role === undefined && copies?.refusing === undefined,
    holdsAll: holdsAllKeys(node, quorum.n)
  }
}

/** Whether the network is so small that this node is a home of every key. */
export function holdsAllKeys(node: HalleyNode, n = node.status().quorum.n): boolean {
  return node.peers().filter(({ visitor }) => !visitor).length < n
}
