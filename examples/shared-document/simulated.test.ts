// Tests the shared document in a simulated network: concurrent edits at several nodes, and on both sides of a partition.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetwork, type TestNode } from 'halley-dht/testing'

const code = await readObject(new URL('./shared-document.aso.ts', import.meta.url))

interface Edit {
  readonly line: string
  readonly from?: string | null
  readonly to: string | null
  readonly after?: string
}

const write = (node: TestNode, edit: Edit) => node.put('notes', { value: { ...edit }, update: true })

async function read(node: TestNode): Promise<string[]> {
  const { value } = await node.get<{ lines: { text: string | null }[] }>('notes')
  return value!.lines.flatMap(({ text }) => text ?? [])
}

/** A network with a document of these lines, which are named a, b and so on. */
async function documentOf(network: TestNetwork, ...lines: readonly string[]): Promise<void> {
  const [node] = network.nodes
  await node!.put('notes', { code })
  for (const [at, to] of lines.entries())
    await write(node!, { line: 'abcdef'[at]!, to, ...(at === 0 ? {} : { after: 'abcdef'[at - 1]! }) })
}

test('people who write at once join their changes, of different lines and of one', async () => {
  await using network = await createTestNetwork()
  const { nodes } = network
  await documentOf(network, 'milk', 'two eggs', 'tea')
  await Promise.all([
    write(nodes[1]!, { line: 'a', from: 'milk', to: 'oat milk' }),
    write(nodes[2]!, { line: 'b', from: 'two eggs', to: 'ten eggs' }),
    write(nodes[3]!, { line: 'b', from: 'two eggs', to: 'two brown eggs' }),
    write(nodes[4]!, { line: 'x', to: 'bread', after: 'a' })
  ])
  for (const node of nodes) assert.deepEqual(await read(node), ['oat milk', 'bread', 'ten brown eggs', 'tea'])
})

test('where two write the same words both lines stay, and an edit that is sent again changes nothing', async () => {
  await using network = await createTestNetwork()
  const { nodes } = network
  await documentOf(network, 'at noon')
  const edits = [
    { line: 'a', from: 'at noon', to: 'at five' },
    { line: 'a', from: 'at noon', to: 'at nine' },
    { line: 'x', to: 'bring', after: 'a' },
    { line: 'x', to: 'bring cake', after: 'a' }
  ]
  for (const edit of [...edits, ...edits.slice(1)]) await write(nodes[1]!, edit)
  assert.deepEqual((await read(nodes[2]!)).toSorted(), ['at five', 'at nine', 'bring cake'])
})

test('a removed line comes back if somebody still writes there', async () => {
  await using network = await createTestNetwork()
  const { nodes } = network
  await documentOf(network, 'one', 'two', 'three')
  await write(nodes[1]!, { line: 'b', from: 'two', to: null })
  assert.deepEqual(await read(nodes[2]!), ['one', 'three'])
  await write(nodes[2]!, { line: 'b', from: 'two', to: 'two and a half' })
  await write(nodes[3]!, { line: 'c', from: 'thre', to: null }) // it has seen an older text
  assert.deepEqual(await read(nodes[2]!), ['one', 'two and a half', 'three'])
})

test('both sides of a split keep writing, and the document has it all', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there] = [nodes[0]!, nodes[5]!]
  await documentOf(network, 'title', 'first', 'second', 'last')
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  await write(here, { line: 'b', from: 'first', to: 'first, changed here' })
  await write(there, { line: 'c', from: 'second', to: null })
  await write(here, { line: 'd', from: 'last', to: 'last of here' })
  await write(there, { line: 'd', from: 'last', to: 'last of there' })
  await write(here, { line: 'x', to: 'new here', after: 'a' })
  await write(there, { line: 'y', to: 'new there', after: 'b' })
  network.heal()
  await advance('2m')
  const lines = ['title', 'new here', 'first, changed here', 'new there', 'last of here', 'last of there']
  for (const node of nodes) assert.deepEqual(await read(node), lines)
})

test('a full document still merges, and takes no more', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there] = [nodes[0]!, nodes[5]!]
  await documentOf(network)
  // Uses the characters with the longest encoding.
  const lineOf = (at: number) => `${at}`.padEnd(60, '漢')
  for (let at = 0; at < 78; at++) await write(here, { line: `${at}`, to: lineOf(at), after: `${at - 1}` })
  await assert.rejects(write(here, { line: 'long', to: 'x'.repeat(500) }), { code: 'REFUSED' })
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  for (const [node, line] of [
    [here, '3'],
    [there, '4']
  ] as const)
    await write(node, { line, from: lineOf(Number(line)), to: `at ${node.id}` })
  network.heal()
  await advance('2m')
  for (const { versions } of network.replicas('notes')) assert.equal(versions.length, 1)
  assert.deepEqual((await read(there)).slice(2, 6), [lineOf(2), 'at n0', 'at n5', lineOf(5)])
})

test('a document that a merge has made too large can be made smaller, but not larger', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there, text] = [nodes[0]!, nodes[5]!, 'x'.repeat(500)]
  await documentOf(network)
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  for (const node of [here, there])
    for (let at = 0; at < 7; at++) await write(node, { line: `${node.id} ${at}`, to: text })
  network.heal()
  await advance('2m')
  await assert.rejects(write(here, { line: 'more', to: 'x' }), { code: 'REFUSED' })
  await write(here, { line: 'n0 0', from: text, to: null })
  assert.equal((await read(here)).length, 13)
})

test('what is no edit is refused', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  await documentOf(network, 'one')
  const [node] = network.nodes
  for (const value of [
    null,
    'text',
    {},
    { line: 'a' },
    { line: 'a', to: 5 },
    { line: 'a', to: 'two\nlines' }
  ])
    await assert.rejects(node!.put('notes', { value }), { code: 'REFUSED' })
})

test('edits are not joined into a line that is too long to edit, or within a character', async () => {
  const long = 'm'.repeat(400)
  for (const [from, ...edits] of [
    [long, 'a'.repeat(100) + long, long + 'z'.repeat(100)],
    ['\u{1f600}', '\u{1f601}', '\u{1fa00}']
  ] as const) {
    await using network = await createTestNetwork({ nodes: 3 })
    await documentOf(network, from)
    for (const to of edits) await write(network.nodes[0]!, { line: 'a', from, to })
    assert.deepEqual(await read(network.nodes[0]!), edits)
  }
})
