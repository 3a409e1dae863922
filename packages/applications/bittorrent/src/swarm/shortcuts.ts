// Says which shortcuts a busy gateway may take around the objects of the DHT's swarms. That depends on its network.
import { steadyMs } from '@halley/clock'
import { LEVELS } from '@halley/model'
import type { HalleyNode } from 'halley'
import type { CopyChecksums } from 'halley/copy-checksums'
import { VIEW_MS } from './limits.ts'

export interface Shortcuts {
  /** Whether announcements may wait in the ledger (write-behind.ts). Gateways of earlier releases would not find them there. */
  mayDefer(): boolean
  /** Changes with the object. Null if the object does not exist, and undefined if only a get can tell. */
  checksumOf(key: string): number | null | undefined
}

export function shortcutsOf(node: HalleyNode & Partial<CopyChecksums>): Shortcuts {
  let facts: ReturnType<typeof factsOf> | undefined
  const current = () => {
    if (facts === undefined || steadyMs() - facts.at > VIEW_MS) facts = factsOf(node)
    return facts
  }
  return {
    mayDefer: () => current().isUpgraded,
    checksumOf(key) {
      const { getsWrites, holdsAll } = current()
      if (!getsWrites) return undefined
      const checksum = node.copyChecksum?.(key)
      if (checksum !== null) return checksum
      // This node has no copy. That proves the object absent only if the node is a home of every key.
      return holdsAll ? null : undefined
    }
  }
}

function factsOf(node: HalleyNode) {
  const { programs, quorum, role, copies } = node.status()
  return {
    at: steadyMs(),
    isUpgraded: programs.readByAll >= LEVELS.release06,
    getsWrites: role === undefined && copies?.refusing === undefined,
    holdsAll: node.peers().filter(({ visitor }) => !visitor).length < quorum.n
  }
}
