// Crawls a network of real kad-dht nodes on loopback.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import { crawlBy } from '../src/crawl/crawl.ts'
import { walk } from '../src/crawl/libp2p.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { identityOf } from '../src/local/identities.ts'
import { startKadDht } from '../src/local/kad-dht.ts'
import type { RealNode } from '../src/local/node.ts'
import type { LookupRow, NodeRow } from '../src/rows.ts'

const NODES = 6

it('finds all nodes of a kad-dht, with their programs and tables, and those that are gone', async (t) => {
  const { settings } = readExperiment('overlay: { k: 20, refresh: 0, timeout: 60 s }', '/one.yaml').runs[0]!
  const nodes: RealNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  for (let number = 0; number < NODES; number++) {
    const contacts = nodes[number >> 1]?.addresses ?? []
    nodes.push(await startKadDht((await identityOf(1, number)).privateKey, settings.overlay, contacts, false))
  }
  await nodes.pop()?.stop()
  const bootstrap = nodes[0]?.addresses ?? []
  await using walker = await walk({ bootstrap, agent: 'test' })
  const [lookups, found]: [LookupRow[], NodeRow[]] = [[], []]
  const recorder = {
    lookup: (row: LookupRow) => void lookups.push(row),
    node: (row: NodeRow) => void found.push(row),
    progress: () => {}
  }
  const { signal } = new AbortController()
  await crawlBy(walker, { rate: 1_000, limit: 100, stopEarly: signal })(settings, 1, recorder, signal)
  assert.match(walker.protocol?.() ?? '', /\/kad\//)
  const ids = await Promise.all(nodes.map(async (_, number) => (await identityOf(1, number)).id))
  assert.deepEqual(found.map(({ id }) => id).sort(), ids.sort())
  for (const { agent, entries } of found) {
    assert.match(agent ?? '', /^js-libp2p/)
    assert.ok(entries.reduce((sum, count) => sum + count, 0) >= 1)
  }
  assert.ok(nonEmpty(lookups).every(({ ok, key }) => ok === ids.includes(key)))
})
