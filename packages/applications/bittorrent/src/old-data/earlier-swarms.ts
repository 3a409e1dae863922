// Migrates the trackers' swarms from the releases that kept them in objects, together with those of
// the DHT. At its first start with a table of swarms, a gateway copies the peers from the objects
// that its node has. Otherwise an upgrade would leave the swarms empty until the clients next
// announce themselves.
import { setTimeout } from 'node:timers/promises'
import type { HalleyNode } from 'halley'
import { BittorrentError } from '../errors.ts'
import type { Rules } from '../policy/rules.ts'
import { inParallel } from '../shared-map.ts'
import type { SwarmKeeper } from '../swarm/keeper.ts'
import type { SwarmTable } from '../table/swarm-table.ts'

const ROOT_KEY = /^bittorrent\/([46])\/([\da-f]{40})$/
/**
 * The other nodes may be starting too. After this many failures in all, the remaining peers are
 * left to announce themselves again.
 */
const MAX_FAILURES = 1_000
const RETRY_MS = 1_000

export async function copyEarlierSwarms(
  node: Pick<HalleyNode, 'keys'>,
  {
    from,
    to,
    rules,
    signal
  }: { from: SwarmKeeper; to: SwarmTable; rules: Rules; signal: AbortSignal }
): Promise<void> {
  let failures = 0
  const isOver = () => signal.aborted || failures >= MAX_FAILURES || rules.settings.private
  const copy = async (key: string): Promise<void> => {
    const [, family, hex] = ROOT_KEY.exec(key) ?? []
    if (hex === undefined || isOver()) return
    const infoHash = Buffer.from(hex, 'hex')
    try {
      await rules.loading()
      const peers = await from.allPeers(infoHash, family === '4' ? 4 : 6, Number.POSITIVE_INFINITY)
      if (isOver() || !rules.admits(infoHash)) return
      await Promise.all(peers.map((peer) => to.announce(infoHash, peer, { seed: peer.seed })))
    } catch (error) {
      if (!(error instanceof BittorrentError)) throw error
      if (error.code === 'SWARM_REFUSED') return
      failures++
      await setTimeout(RETRY_MS, undefined, { ref: false })
      await copy(key)
    }
  }
  for (let after: string | undefined = ''; after !== undefined && !isOver();) {
    const page = await node.keys({
      prefix: 'bittorrent/',
      limit: 1_000,
      ...(after !== '' && { after })
    })
    await inParallel(page.keys, ({ key }) => copy(key))
    after = page.next as string | undefined
  }
}
