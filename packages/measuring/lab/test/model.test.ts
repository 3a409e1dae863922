// Validates the overlay model against real nodes of kad-dht on loopback: the same ids, the same
// tables, the same keys. For each lookup, the model gets the tables that the real nodes have at
// that moment.
import assert from 'node:assert/strict'
import { after, before, it } from 'node:test'
import { readExperiment } from '../src/experiment/read.ts'
import { identityOf, keyOf, positionOf } from '../src/local/identities.ts'
import { startKadDht } from '../src/local/kad-dht.ts'
import type { RealNode } from '../src/local/node.ts'
import { Simulation } from '../src/overlay/simulation.ts'
import { KadDht } from '../src/protocols/kademlia.ts'
import type { LookupRow } from '../src/rows.ts'

const NODES = 32
const LOOKUPS = 64
const K = 4
/** A node may take so long to answer on a busy machine. One that is late would count as silent. */
const PATIENT_MS = 120_000

// A prefix of two bits gives four buckets. A table then holds at most 16 of the 32 nodes, so
// lookups have something to find out.
const { settings } = readExperiment(
  `nodes: ${NODES}
latency: { model: constant, roundTrip: 100 ms }
workload.lookups: 1
overlay: { protocol: kad-dht, prefix: 2, k: ${K}, alpha: 3, paths: 2, refresh: 0, timeout: ${PATIENT_MS} ms }`,
  '/model.yaml'
).runs[0]!

interface Real {
  readonly node: RealNode
  readonly id: string
  readonly position: number
}

const real: Real[] = []

/** A key's position in the 30 bits of the model. */
const place = (key: Uint8Array): number => positionOf(key).readUInt32BE() >>> 2

before(async () => {
  for (let number = 0; number < NODES; number++) {
    const { id, privateKey } = await identityOf(1, number)
    const contacts = real[number >> 1]?.node.addresses ?? []
    const node = await startKadDht(privateKey, settings.overlay, contacts, false)
    real.push({ node, id, position: place(keyOf(id)) })
  }
})

after(() => Promise.all(real.map(({ node }) => node.stop())))

it('the model of the overlay looks up keys as kad-dht does', async (t) => {
  const [asReal, asModelled] = [new Figures(), new Figures()]
  for (let at = 0; at < LOOKUPS; at++) {
    const from = at % NODES
    const key = Buffer.from(`key ${at}`)
    const tables = real.map(({ node }) => node.contacts().map((id) => place(keyOf(id))))
    const asker = real[from] as Real
    const { steps = [], error } = await asker.node.ask(
      { kind: 'lookup', key, until: [] },
      PATIENT_MS
    )
    assert.equal(error, undefined)
    const target = place(key)
    const nearest = [...real]
      .sort((a, b) => (a.position ^ target) - (b.position ^ target))
      .slice(0, K)
    const depths = new Map(steps.map(({ node, depth }) => [node, depth]))
    const reached = nearest.flatMap(({ id }) => depths.get(id) ?? [])
    const isThere = nearest.includes(asker)
    const hopsOf = isThere || reached.length === 0 ? 0 : Math.min(...reached)
    asReal.add(hopsOf, steps.length, reached.length + (isThere ? 1 : 0))
    const { hops, requests, found } = model(tables, from, target)
    asModelled.add(hops, requests, found)
  }
  t.diagnostic(`kad-dht: ${asReal}; model: ${asModelled}`)
  const isAlike = (a: number, b: number, bound: number): boolean => Math.abs(a - b) <= bound
  assert.ok(isAlike(asModelled.hops, asReal.hops, 0.15), 'hops differ by more than 0.15')
  assert.ok(
    isAlike(asModelled.found, asReal.found, 0.15),
    'found nodes differ by more than 0.15 of 4'
  )
  assert.ok(
    isAlike(asModelled.requests / asReal.requests, 1, 0.15),
    'requests differ by more than 15 %'
  )
})

/** Means over all lookups. */
class Figures {
  #sums = [0, 0, 0]
  #count = 0

  add(...values: readonly number[]): void {
    this.#sums = this.#sums.map((sum, at) => sum + (values[at] as number))
    this.#count++
  }

  get hops(): number {
    return (this.#sums[0] as number) / this.#count
  }

  get requests(): number {
    return (this.#sums[1] as number) / this.#count
  }

  get found(): number {
    return (this.#sums[2] as number) / this.#count
  }

  toString(): string {
    const [hops, requests, found] = [this.hops, this.requests, this.found].map((mean) =>
      mean.toFixed(2)
    )
    return `${hops} hops, ${requests} requests, ${found} of ${K} nodes found`
  }
}

/** The node and the key that the seed gives to the workload's only lookup. */
const drawn = simulate(KadDht)

/**
 * Simulates the lookup of a real node. The model chooses node and key itself, so the real network
 * is mapped onto its choice: the nodes are renumbered, and all ids are XORed with one mask, which
 * preserves distances and buckets.
 */
function model(tables: readonly (readonly number[])[], from: number, key: number): LookupRow {
  const mask = key ^ (Number.parseInt(drawn.key, 16) >>> 2)
  const ids = real.map(({ position }) => position ^ mask)
  let created = 0
  const row = simulate(
    class extends KadDht {
      static override chooseId(): number {
        return ids[(created++ + from - drawn.from + NODES) % NODES] as number
      }

      override fill(): void {
        this.contacts.replace(tables[ids.indexOf(this.id)]!.map((id) => id ^ mask))
      }
    }
  )
  assert.deepEqual([row.from, row.key], [drawn.from, drawn.key])
  return row
}

function simulate(protocol: typeof KadDht): LookupRow {
  const rows: LookupRow[] = []
  const recorder = {
    lookup: (row: LookupRow) => void rows.push(row),
    node: () => {},
    progress: () => {}
  }
  const simulation = new Simulation(protocol, settings, 1, recorder)
  while (simulation.advance(1_000) < 1);
  assert.equal(rows.length, 1)
  return rows[0] as LookupRow
}
