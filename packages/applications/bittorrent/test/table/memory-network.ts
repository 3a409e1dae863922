// Gateways' tables over a map that stands for the network, with a clock that the test sets.
import type { TestContext } from 'node:test'
import { HalleyError, type Value } from 'halley'
import { BittorrentCounts } from '../../src/counts.ts'
import { Feed, type FeedStore } from '../../src/feed/feed.ts'
import { Ledger, type LedgerNode } from '../../src/ledger/ledger.ts'
import { SwarmTable } from '../../src/table/swarm-table.ts'
import { Traffic } from '../../src/table/traffic.ts'

export function tablesOn(
  t: TestContext,
  node: LedgerNode & { ordered: FeedStore },
  now: () => number,
  keptBytes?: number
) {
  const faults: unknown[] = []
  const ledger = new Ledger(node, now, new BittorrentCounts((error) => faults.push(error)))
  t.after(async () => {
    await ledger.stop()
    if (faults.length > 0) throw faults[0]
  })
  const feed = new Feed(ledger, node.ordered, keptBytes)
  return { ledger, feed, table: new SwarmTable(ledger), traffic: new Traffic(ledger, feed) }
}

export class MemoryNetwork {
  now = 1_800_000_000_000
  readonly values = new Map<string, Value>()
  /** Whether a request fails. */
  fails: (gateway: string, isWrite: boolean, key: string) => boolean = () => false
  /** Where the feed is kept, in a test that reads it. */
  ordered: FeedStore | undefined
  readonly #test: TestContext

  constructor(t: TestContext) {
    this.#test = t
  }

  /** Starts a gateway, or starts it again. @param x its place on a line, in milliseconds */
  gateway(id: string, { aheadMs = 0, x = 0, keptBytes = undefined as number | undefined } = {}) {
    let isDead = false
    const check = (isWrite: boolean, key: string) => {
      if (isDead || this.fails(id, isWrite, key)) throw new HalleyError('NO_REPLICA', 'planted')
    }
    const node = {
      id,
      ordered: this.ordered,
      put: async (key: string, { value }: { value: object }) => {
        check(true, key)
        // Concurrent puts of the list of logs would be siblings, which readers merge.
        const siblings = key.endsWith('/logs') ? (this.values.get(key) as object) : {}
        this.values.set(key, structuredClone({ ...siblings, ...value }))
        return { context: '' }
      },
      get: async (key: string) => {
        check(false, key)
        return { found: this.values.has(key), value: this.values.get(key) }
      },
      delete: async (key: string) => {
        check(true, key)
        this.values.delete(key)
      },
      coordinates: () => ({ vector: [x, 0, 0], height: 0, error: 0 })
    }
    const crash = () => {
      isDead = true
    }
    return {
      ...tablesOn(
        this.#test,
        node as unknown as Parameters<typeof tablesOn>[1],
        () => this.now + aheadMs,
        keptBytes
      ),
      crash
    }
  }
}
