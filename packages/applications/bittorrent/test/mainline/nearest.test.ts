// Which nodes an answer names, if the network has other gateways.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_FAILURES, NODE_BYTES, readCompact } from '@halley/mainline'
import { HASH, query, Wired } from './wired.ts'

const gatewayAt = (at: number, ip = `10.0.0.${at}`) => ({
  id: Buffer.alloc(20, 0xe0 + at),
  ip,
  port: 6_881
})

/** A node that knows eight clients near `HASH`, and gateways that are far from it. */
async function nodeWith(gateways: number, withProximity = false) {
  const wired = new Wired({ withProximity })
  for (let at = 0; at < 8; at++)
    wired.table.heard(Buffer.alloc(20, 0x10 + at), { ip: `10.1.0.${at}`, port: 1 }, wired.now)
  const listed = Array.from({ length: gateways }, (_, at) => gatewayAt(at))
  for (const contact of wired.gateways.replace(listed)) wired.gateways.report(contact, true)
  for (const ip of ['10.9.0.1', '8.8.8.8']) await wired.prove(ip)
  const named = async (ip = '10.9.0.1', t = 'aa') => {
    const sent = await wired.receive(query('find_node', { target: HASH }, { t }), ip)
    const nodes: Buffer = sent[0]!.message.r.nodes
    const length = nodes.length / NODE_BYTES[4]
    const ips = Array.from({ length }, (_, at) => readCompact(nodes, at * NODE_BYTES[4] + 20, 4).ip)
    return { gateways: ips.filter((one) => one.startsWith('10.0.')).length, all: ips.length, ips }
  }
  return { wired, named }
}

test('gateways take up to five of the eight places, even if clients are nearer to the target', async () => {
  for (const count of [0, 2, 7]) {
    const { gateways, all } = await (await nodeWith(count)).named()
    assert.deepEqual([gateways, all], [Math.min(count, 5), 8])
  }
})

test('with proximity only gateways are named, except to Transmission, which needs more nodes', async () => {
  const { named } = await nodeWith(5, true)
  const [usual, transmission] = [await named(), await named('10.9.0.1', 'fn\0\0')]
  assert.deepEqual(
    [usual.gateways, usual.all, transmission.gateways, transmission.all],
    [5, 5, 5, 8]
  )
  assert.equal(
    (await named('10.9.0.1', 'fn42')).all,
    5,
    'a random id of aria2 may begin in the same way'
  )
})

test('a gateway is named once, at the best address that answers, and to a public client only at a public one', async () => {
  const { wired, named } = await nodeWith(0, true)
  const [outside, inside] = [gatewayAt(1, '203.0.113.1'), gatewayAt(1)]
  const both = async () => [(await named()).ips, (await named('8.8.8.8')).ips]
  wired.gateways.replace([outside, inside])
  assert.deepEqual(await both(), [[], []])
  for (const contact of [outside, inside]) wired.gateways.report(contact, true)
  assert.deepEqual(await both(), [[outside.ip], [outside.ip]])
  for (let times = 0; times < MAX_FAILURES; times++) wired.gateways.report(outside, false)
  assert.deepEqual(await both(), [[inside.ip], []])
})
