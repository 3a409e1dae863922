// Nodes whose ids do not belong to their addresses (BEP 42), such as Transmission: they are known
// and named, but crowd out no secure node.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import {
  type Contact,
  compactOf,
  encode,
  MAX_FAILURES,
  makeNodeId,
  NODE_BYTES,
  RoutingTable,
  readCompact,
  sortByDistance
} from '@halley/mainline'
import { range } from '../swarm/stub-node.ts'
import { HASH, query, SELF, Wired } from './wired.ts'

const drawn = (name: string) => hash('sha1', name, 'buffer')
const at = (ip: string, id: Buffer): Contact => ({ id, ip, port: 6_881 })
/** A node whose id belongs to its address. That of a `random` node does not. */
const secure = (number: number) =>
  at(`198.18.0.${number}`, makeNodeId(`198.18.0.${number}`, drawn(`${number}`)))
const random = (number: number) => at(`198.19.0.${number}`, drawn(`random ${number}`))
/** A node that has chosen an id next to `target`. */
const beside = (target: Buffer, number: number) =>
  at(`198.19.1.${number}`, Buffer.from(target).fill(100 + number, 19))
const ipsOf = (nodes: readonly { ip: string }[]) => nodes.map(({ ip }) => ip)

/** The node sends a query, and answers the ping that follows. */
async function meet(wired: Wired, { id, ip, port }: Contact): Promise<void> {
  for (const { message } of await wired.receive(query('ping', { id }), ip, port))
    if (message.q !== undefined)
      await wired.receive(encode({ r: { id }, t: message.t, y: 'r' }), ip, port)
}

/** The addresses of the nodes that are named to a client at `to` that looks for HASH. */
async function named(wired: Wired, to: string, more = {}): Promise<string[]> {
  const [answer] = await wired.receive(query('find_node', { target: HASH }, more), to)
  const nodes: Buffer = answer!.message.r.nodes
  return Array.from(
    { length: nodes.length / NODE_BYTES[4] },
    (_, n) => readCompact(nodes, n * NODE_BYTES[4] + 20, 4).ip
  )
}

test('clients with random ids at public addresses are told of each other', async () => {
  const wired = new Wired()
  const clients = range(12).map(random)
  for (const client of clients) await meet(wired, client)
  assert.deepEqual(
    await named(wired, clients[0]!.ip),
    ipsOf(sortByDistance(clients, HASH).slice(0, 8))
  )
})

test('nodes at private addresses, which are all secure, displace no public node in an answer to a public client', async () => {
  const wired = new Wired()
  for (const number of range(8))
    await meet(wired, { ...beside(HASH, number), ip: `10.0.0.${number}` })
  await meet(wired, random(1))
  assert.ok((await named(wired, random(1).ip)).includes(random(1).ip))
})

test('ids next to a target get only the places in an answer that secure nodes leave, also in a shortened one', async () => {
  const wired = new Wired()
  for (const number of range(8)) await meet(wired, beside(HASH, number))
  for (const count of [3, 8]) {
    const honest = range(count).map(secure)
    for (const node of honest) await meet(wired, node)
    const nearest = ipsOf(sortByDistance(honest, HASH))
    const all = await named(wired, honest[0]!.ip)
    assert.deepEqual([all.length, all.slice(0, count)], [8, nearest])
    assert.deepEqual(await named(wired, '203.0.113.1', { ro: 1 }), nearest.slice(0, 1))
  }
})

test('a table keeps the same secure nodes, whether others come before them, after them or not at all', () => {
  const [honest, others] = [range(200).map(secure), range(200).map(random)]
  const kept = (nodes: readonly Contact[]) => {
    const table = new RoutingTable(SELF, 0)
    for (const node of nodes) table.heard(node.id, node, 0)
    return ipsOf(table.nearest(SELF, 400)).filter((ip) => ip.startsWith('198.18.'))
  }
  assert.ok(kept(honest).length > 32)
  assert.deepEqual(
    [kept([...others, ...honest]), kept([...honest, ...others])],
    [kept(honest), kept(honest)]
  )
})

test('a secure node takes its id and its address from other nodes, which cannot take them back', () => {
  const owner = secure(1)
  const table = new RoutingTable(SELF, 0)
  const rivals = [at('198.19.0.1', owner.id), at(owner.ip, drawn('neighbour'))]
  for (const node of rivals) table.heard(node.id, node, 0)
  assert.equal(table.size, 2)
  for (const node of [owner, ...rivals]) table.heard(node.id, node, 0)
  assert.partialDeepStrictEqual([table.size, table.nearest(HASH)], [1, [owner]])
})

test('a client that has restarted with a new id or port replaces its old entry, once that is bad', () => {
  const before = random(1)
  for (const after of [at(before.ip, drawn('restarted')), { ...before, port: 1 }]) {
    const table = new RoutingTable(SELF, 0)
    for (const node of [before, after]) table.heard(node.id, node, 0)
    assert.partialDeepStrictEqual([table.size, table.nearest(HASH)], [1, [before]])
    for (const _ of range(MAX_FAILURES)) table.silent(before.id)
    table.heard(after.id, after, 0)
    assert.partialDeepStrictEqual([table.size, table.nearest(HASH)], [1, [after]])
  }
})

test('an answer makes up for a missed one, and a displaced node frees its address', () => {
  const table = new RoutingTable(SELF, 0)
  const [owner, copy] = [secure(1), at('198.19.0.1', secure(1).id)]
  for (const node of [copy, owner, random(1)]) table.heard(node.id, node, 0)
  for (const _ of range(MAX_FAILURES)) {
    table.heard(owner.id, owner, 0)
    table.silent(owner.id)
  }
  assert.deepEqual(ipsOf(table.nearest(HASH)), [owner.ip, random(1).ip])
})

test('a gateway that is in the table too is named once, by its distance among the secure nodes', async () => {
  const wired = new Wired()
  const nodes = sortByDistance(range(3).map(secure), HASH)
  for (const node of [beside(HASH, 1), ...nodes]) await meet(wired, node)
  for (const gateway of wired.gateways.replace([nodes[1]!])) wired.gateways.report(gateway, true)
  assert.deepEqual(await named(wired, nodes[0]!.ip), ipsOf([...nodes, beside(HASH, 1)]))
})

test('a lookup asks the nearest nodes, but ends only when the nearest secure ones have answered', async () => {
  const wired = new Wired()
  const honest = range(8).map(secure)
  // These nodes have chosen their ids freely. The first has copied the id of an honest node.
  const chosen = [
    at('198.19.0.1', honest[0]!.id),
    ...range(8).map((number) => beside(SELF, number))
  ]
  const entries = [at('192.0.2.1', drawn('one')), at('192.0.2.2', drawn('two'))]
  const lists = new Map([chosen, honest].map((list, index) => [entries[index]!.ip, list]))
  let isDone = false
  wired.node.join(entries, () => {
    isDone = true
  })
  // The list grows while it is read.
  for (const { to, message } of wired.sent) {
    const { id } = [...entries, ...chosen, ...honest].find(({ ip }) => ip === to.ip)!
    const nodes = Buffer.concat(
      (lists.get(to.ip) ?? []).flatMap((node) => [node.id, compactOf(node)])
    )
    await wired.receive(encode({ r: { id, nodes }, t: message.t, y: 'r' }), to.ip, to.port)
  }
  const asked = new Set(wired.sent.map(({ to }) => to.ip))
  assert.deepEqual(
    [isDone, asked],
    [true, new Set(ipsOf([...entries, ...chosen.slice(1), ...honest]))]
  )
})
