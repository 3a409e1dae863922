// Tests how large the Mainline node's answers are, and what they leave out to fit.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compactOf, decode, NODE_BYTES, TRANSACTION_BYTES } from '@halley/mainline'
import * as fc from 'fast-check'
import { ANSWER_BYTES } from '../../src/mainline/limits.ts'
import { encodeInFull, peersThatFit } from '../../src/mainline/reply.ts'
import { plain } from './wired.ts'

const bytes = (length: number) => Buffer.alloc(length, 7)
const addressOf = (family: 4 | 6, at: number) => ({
  ip: family === 4 ? `192.0.2.${at}` : `2001:db8::${at + 1}`,
  port: 1
})

test('no answer is larger than BEP 32 allows, and nodes come before peers', async () => {
  await fc.assert(
    fc.property(
      fc.constantFrom(4 as const, 6 as const),
      fc.record({
        transaction: fc.integer({ min: 0, max: 32 }),
        nodes: fc.option(fc.nat(8), { nil: undefined }),
        nodes6: fc.option(fc.nat(8), { nil: undefined }),
        peers: fc.nat(200),
        more: fc.constantFrom('nothing', 'filters', 'sample', 'item')
      }),
      (family, { transaction, nodes, nodes6, peers, more }) => {
        const reply = {
          id: bytes(20),
          token: bytes(4),
          ...(nodes === undefined ? {} : { nodes: bytes(nodes * NODE_BYTES[4]) }),
          ...(nodes6 === undefined ? {} : { nodes6: bytes(nodes6 * NODE_BYTES[6]) }),
          values: Array.from({ length: peers }, (_, at) => addressOf(family, at)),
          ...(more === 'filters' ? { filters: { seeds: bytes(256), peers: bytes(256) } } : {}),
          ...(more === 'sample'
            ? { sample: { interval: 60, num: 50_000, hashes: bytes(400) } }
            : {}),
          ...(more === 'item'
            ? { item: { v: Buffer.from(`700:${'v'.repeat(700)}`), k: bytes(32), sig: bytes(64) } }
            : {})
        }
        const answer = encodeInFull(
          bytes(transaction),
          reply,
          compactOf(addressOf(family, 1)),
          family
        )
        assert.ok(answer.length <= ANSWER_BYTES, `${answer.length} bytes`)
        const { r, ip } = plain(decode(answer)) as {
          r: Record<string, Buffer | Buffer[]>
          ip: Buffer
        }
        assert.ok(ip !== undefined)
        const own = family === 4 ? nodes : nodes6
        if (own && more !== 'item')
          assert.equal(r[family === 4 ? 'nodes' : 'nodes6']!.length, own * NODE_BYTES[family])
        if (more !== 'nothing') return
        const all = (nodes ?? 0) * NODE_BYTES[4] + (nodes6 ?? 0) * NODE_BYTES[6]
        const fitting = Math.min(peers, peersThatFit(all, family, false))
        if (transaction <= 8)
          assert.ok((r.values?.length ?? 0) >= fitting, 'as many as were asked for')
      }
    ),
    { seed: 5, numRuns: 1_000 }
  )
})

test('the largest answer, which has an item, fits the 1,280 bytes that every path of IPv6 carries', () => {
  const item = { v: Buffer.from(`996:${'v'.repeat(996)}`), k: bytes(32), sig: bytes(64) }
  const reply = {
    id: bytes(20),
    token: bytes(4),
    nodes6: bytes(8 * NODE_BYTES[6]),
    item,
    seq: -(2n ** 63n)
  }
  const { length } = encodeInFull(bytes(TRANSACTION_BYTES), reply, bytes(18), 6)
  // The headers of IPv6 and UDP take 40 and 8 bytes.
  assert.ok(40 + 8 + length <= 1_280, `${length} bytes`)
})

test('an item of the largest size is sent without nodes and peers', () => {
  const item = { v: Buffer.from(`996:${'v'.repeat(996)}`), k: bytes(32), sig: bytes(64) }
  const reply = { id: bytes(20), token: bytes(4), nodes: bytes(8 * NODE_BYTES[4]), item, seq: 1 }
  const { r } = plain(decode(encodeInFull(bytes(2), reply, bytes(6), 4))) as {
    r: Record<string, Buffer>
  }
  assert.deepEqual(Object.keys(r), ['id', 'k', 'seq', 'sig', 'token', 'v'])
})
