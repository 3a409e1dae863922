// Tests how the crawler reads a whole routing table (../src/crawl/table.ts), with nodes in memory.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from 'fast-check'
import { readRoutingTable } from '../src/crawl/table.ts'
import type { Link } from '../src/crawl/walker.ts'
import { node, positionOf } from './crawled-network.ts'

it('reads a whole table, whatever the size of its buckets and answers', async () => {
  const property = fc.property(
    fc.nat(),
    fc.nat(200),
    fc.integer({ min: 2, max: 20 }),
    async (name, size, k) => {
      const table = Array.from({ length: size }, (_, at) => `${name} ${at}`)
      const { contacts, failure } = await readRoutingTable(node(`${name}`, table, k), positionOf)
      assert.deepEqual([contacts.map(({ id }) => id).sort(), failure], [table.sort(), undefined])
    }
  )
  await fc.assert(property, {
    seed: 1,
    numRuns: 40,
    examples: [
      [0, 0, 8],
      [0, 1, 8]
    ]
  })
})

it('gives up on a node that invents contacts next to every target', async () => {
  let queries = 0
  const nearest = async (target: Uint8Array) => ({
    queries: ++queries,
    target,
    contacts: ['00', '01'].map((end) => ({
      id: Buffer.from(target).toString('hex', 0, 19) + end,
      addresses: []
    }))
  })
  const { failure } = await readRoutingTable({ id: 'ab'.repeat(20), ms: 1, nearest }, (id) =>
    Buffer.from(id, 'hex')
  )
  assert.deepEqual([failure, queries], [{ outcome: 'TABLE_TOO_LARGE' }, 512])
})

it('gives up on a node that names more contacts than any table has', async () => {
  const read = async (length: number) => {
    const contacts = Array.from({ length }, (_, at) => ({ id: `${at}`, addresses: [] }))
    let queries = 0
    const nearest = async (target: Uint8Array) => ({
      target,
      contacts: queries++ === 0 ? contacts : []
    })
    const table = await readRoutingTable({ id: 'a', ms: 1, nearest }, (id) =>
      Uint8Array.of(id === 'a' ? 0 : 255)
    )
    return [table.failure?.outcome, table.contacts.length, queries]
  }
  assert.deepEqual(await read(16_384), [undefined, 16_384, 2])
  assert.deepEqual(await read(16_385), ['TABLE_TOO_LARGE', 16_385, 1])
})

it('asks for each bucket down to the median of the first answer, and splits only one that is full', async () => {
  const table = ['01', '10', '20', '80', '81', 'c0']
  const asked: string[] = []
  const nearest: Link['nearest'] = async (target, bits) => {
    asked.push(`${Buffer.from(target).toString('hex')}/${bits}`)
    const distanceOf = (id: string) => Number.parseInt(id, 16) ^ target[0]!
    const ids = table.toSorted((a, b) => distanceOf(a) - distanceOf(b)).slice(0, 3)
    return { target, contacts: ids.map((id) => ({ id, addresses: [] })) }
  }
  await readRoutingTable({ id: '00', ms: 1, nearest }, (id) => Buffer.from(id, 'hex'))
  assert.deepEqual(asked, ['00/8', '80/1', '40/2', '20/3', '10/4', 'c0/2'])
})

it('keeps what came before and with a failure, joins the addresses of an id, and leaves out the node itself', async () => {
  const first = node('a', ['a', 'b@one', 'b@two', 'c'])
  const failure = { outcome: 'OTHER_ID', detail: 'why' } as const
  const nearest: Link['nearest'] = async (target, bits) =>
    bits === 160
      ? first.nearest(target, bits)
      : { ...failure, contacts: [{ id: 'd', addresses: [] }] }
  const table = await readRoutingTable({ ...first, nearest }, positionOf)
  const entries = table.contacts.map(({ id, addresses }) => [id, ...addresses].join('@'))
  assert.deepEqual([entries.sort(), table.failure], [['b@one@two', 'c@c', 'd'], failure])
})
