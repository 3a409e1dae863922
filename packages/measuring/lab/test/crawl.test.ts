// Tests the crawler against real kad-dht nodes on loopback.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { it } from 'node:test'
import { takeCensus } from '../src/crawl/census.ts'
import { Crawl } from '../src/crawl/crawl.ts'
import { walk } from '../src/crawl/libp2p.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { identityOf } from '../src/local/identities.ts'
import { startKadDht } from '../src/local/kad-dht.ts'
import type { RealNode } from '../src/local/node.ts'

const NODES = 6

it('finds all nodes of a kad-dht, with their programs and tables, and those that are gone', async (t) => {
  const { settings } = readExperiment('overlay: { k: 20, refresh: 0, timeout: 60 s }', '/one.yaml')
    .runs[0]!
  const nodes: RealNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  for (let number = 0; number < NODES; number++) {
    const contacts = nodes[number >> 1]?.addresses ?? []
    nodes.push(
      await startKadDht((await identityOf(1, number)).privateKey, settings.overlay, contacts, false)
    )
  }
  await nodes.pop()?.stop()
  const before = nodes.map((node) => node.contacts())
  const census = await crawl(nodes[0]?.addresses ?? [])
  const ids = await Promise.all(nodes.map(async (_, number) => (await identityOf(1, number)).id))
  for (const [number, id] of ids.entries()) {
    const { outcome, agent = '', neighbors = [] } = census.get(id)?.answer ?? {}
    assert.equal(outcome, 'READ')
    assert.match(agent, /^js-libp2p/)
    const kept = new Set(before[number]).intersection(new Set(ids))
    assert.ok(neighbors.length > 0 && kept.isSubsetOf(new Set(neighbors)))
  }
  for (const { id, state } of census.values())
    assert.equal(state, ids.includes(id) ? 'up' : 'unreachable')
})

it('tells a missing transport, a failed handshake and a closed port apart', async (t) => {
  const server = createServer((socket) =>
    socket
      .resume()
      .on('error', () => socket.destroy())
      .end()
  ).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const { id } = await identityOf(1, 0)
  const judge = async (transport: string) => {
    const node = (await crawl([`/ip4/127.0.0.1/${transport}/p2p/${id}`])).get(id)
    return `${node?.state} ${node?.outcome}`
  }
  assert.equal(await judge(`udp/${port}/quic-v1`), 'unknown UNSUPPORTED_TRANSPORT')
  assert.equal(await judge(`tcp/${port}/ws`), 'unknown UNSUPPORTED_TRANSPORT')
  assert.equal(await judge(`tcp/${port}`), 'unknown HANDSHAKE_FAILED')
  server.close()
  assert.equal(await judge(`tcp/${port}`), 'unreachable REFUSED')
})

async function crawl(bootstrap: readonly string[]) {
  await using walker = await walk({ bootstrap, agent: 'test' })
  const crawl = new Crawl(walker, {
    rate: 1_000,
    limit: 100,
    stopEarly: new AbortController().signal
  })
  await crawl.run(() => {})
  return takeCensus(crawl)
}
