// Changes that the ledger logs later or keeps through an outage, and the round-trip times in its
// tables.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import { until } from '../../../../../test/support/wait.ts'
import { ACTIVE_MS, PAGE_BYTES } from '../../src/ledger/limits.ts'
import { type LogNode, LogReader, LogWriter } from '../../src/ledger/log.ts'
import { atPort, CLIENT, hash, portsOf, range, WANT } from '../swarm/stub-node.ts'
import { MemoryNetwork } from './memory-network.ts'

test('records that are appended during a flush are written by the next one, and no head counts an unwritten page', async () => {
  const values = new Map<string, unknown>()
  const record = new Uint8Array(PAGE_BYTES / 8)
  const append = (count: number) =>
    range(count).forEach(() => void log.append(1, record, 0, record.length))
  let meanwhile = [8, 0, 1]
  const node = {
    coordinates: () => undefined,
    get: async (key: string) => ({ found: values.has(key), value: values.get(key) }),
    async put(key: string, { value }: { value: unknown }) {
      values.set(key, value)
      append(meanwhile.shift() ?? 0)
      return {}
    }
  } as unknown as LogNode
  const log = new LogWriter(node, 'run')
  // Returns the records that a reader finds, whether it has found all, and whether more wait.
  const flushed = async () => {
    await log.flush()
    let records = 0
    const reader = new LogReader(node, 'run', () => records++)
    await reader.read()
    return [records, reader.isComplete, log.isDirty]
  }
  append(1)
  assert.deepEqual(await flushed(), [9, true, true])
  meanwhile = []
  assert.deepEqual(await flushed(), [10, true, false])
})

test('a write of the log that arrives late does not replace a later one', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const node = network.nodes[0] as unknown as LogNode
  let late: (() => Promise<unknown>) | undefined
  const put: LogNode['put'] = (key, options) => {
    if (late !== undefined) return node.put(key, options)
    late = () => node.put(key, options)
    return Promise.reject(new Error('timed out'))
  }
  const log = new LogWriter(
    { ...node, get: (key) => node.get(key), coordinates: () => undefined, put },
    'run'
  )
  log.append(1, Uint8Array.of(1), 0, 1)
  await assert.rejects(log.flush(), /timed out/)
  log.append(1, Uint8Array.of(2), 0, 1)
  await log.flush()
  await late!()
  let records = 0
  await new LogReader(node, 'run', () => records++).read()
  assert.equal(records, 2)
})

test('a deferred peer is logged without a further request, or else at a stop', async (t) => {
  const network = new MemoryNetwork(t)
  const [here, there] = [network.gateway('a'), network.gateway('b')]
  const portsThere = () =>
    there.ledger.commit().then(() => portsOf(there.table.peers(hash(1), CLIENT, WANT)))
  here.table.announceBehind(hash(1), atPort(1, '10.0.0.1'), {})
  await until(async () => (await portsThere()).length === 1, 'the next tick')
  here.table.announceBehind(hash(1), atPort(2, '10.0.0.2'), {})
  here.table.expireBehind(hash(1), atPort(3, '10.0.0.3'), 9_000)
  await here.ledger.stop()
  assert.deepEqual(await portsThere(), [1, 2])
})

test('an outage adds nothing to the log in memory, and what the log has refused is written before any further change', async (t) => {
  const network = new MemoryNetwork(t)
  const { table, ledger } = network.gateway('a')
  await ledger.commit()
  network.fails = (_gateway, isWrite) => isWrite
  await assert.rejects(table.announce(hash(1), atPort(1), {}))
  const { mock } = t.mock.method(LogWriter.prototype, 'append')
  table.announceBehind(hash(1), atPort(2), {})
  await assert.rejects(table.announce(hash(1), atPort(3), {}))
  await assert.rejects(table.announce(hash(1), atPort(4), { event: 'completed' }))
  assert.deepEqual(
    [mock.callCount(), portsOf(table.peers(hash(1), CLIENT, WANT)).sort()],
    [0, [1, 2, 3]]
  )
  assert.deepEqual(await table.scrapeAll([hash(1)]), [{ seeds: 0, leechers: 3, completed: 0 }])
  network.fails = () => false
  await ledger.commit()
  const logged = mock.callCount()
  await ledger.commit()
  assert.deepEqual([logged, mock.callCount()], [3, 3])
})

test('a peer’s time is the one measured here, or else that by way of its gateway, also after a restart', async (t) => {
  const network = new MemoryNetwork(t)
  const [here, there] = [network.gateway('a'), network.gateway('b', { x: 100 })]
  const announce = ({ table }: typeof here, host: number, rttMs?: number) =>
    table.announce(hash(1), atPort(host, `10.0.0.${host}`), { rttMs })
  await Promise.all([announce(here, 1, 9), announce(here, 2, 7)])
  await Promise.all([announce(there, 2, 50), announce(there, 3, 5), announce(there, 4)])
  await announce(here, 1, 3)
  here.crash()
  const { table, ledger } = network.gateway('a')
  await ledger.commit()
  const peers = table.peers(hash(1), CLIENT, WANT).sort((a, b) => a.port - b.port)
  assert.deepEqual(
    peers.map(({ rttMs }) => rttMs),
    // Peer 3 is 5 ms from the other gateway, which is 100 ms away. Nobody has timed peer 4.
    [3, 7, 105, undefined]
  )
  network.now += ACTIVE_MS
  await ledger.commit()
  const timed = table.peers(hash(1), CLIENT, WANT).filter((peer) => 'rttMs' in peer)
  assert.deepEqual(portsOf(timed).sort(), [1, 2], 'the distance to a silent gateway is unknown')
})

test('spares take turns, whether or not all of them fit into an answer', async (t) => {
  const { table } = new MemoryNetwork(t).gateway('a')
  await Promise.all(
    range(10).map((port) => table.announce(hash(1), atPort(port), { seed: port > 5 }))
  )
  const ask = (max: number) => table.peers(hash(1), CLIENT, { max, family: 4, seedsFirst: false })
  // All ten peers share an address, so most are spares (../../src/address-limit.ts). This counts
  // the different peers at one place of four answers.
  const seenAt = (max: number, at: number) => new Set(range(4).map(() => ask(max)[at]!.port)).size
  assert.deepEqual([seenAt(50, 2), seenAt(50, 6), seenAt(3, 2)], [4, 4, 4])
})
