// Tests the shared document in a simulated network: concurrent edits at several nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetwork, type TestNode } from 'halley-dht/testing'
import type SharedDocument from './shared-document.ts'

const code = await readObject(new URL('./shared-document.ts', import.meta.url))

interface Edit {
  readonly line: string
  readonly from?: string | null
  readonly to: string | null
  readonly after?: string
}

const notes = (node: TestNode) => node.object<SharedDocument>('shared-document', 'notes')
const write = (node: TestNode, { line, from = null, to, after }: Edit) =>
  notes(node).edit(line, from, to, after)
const read = async (node: TestNode) => (await notes(node).read()).flatMap(({ text }) => text ?? [])

/** A network with a document of these lines, which are named a, b and so on. */
async function documentOf(network: TestNetwork, ...lines: readonly string[]): Promise<void> {
  const [node] = network.nodes
  await node!.classes.deploy('shared-document', { code })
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

test('a full document takes no more until a line is removed, and invalid lines are refused', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await documentOf(network)
  for (const to of ['two\nlines', 'x'.repeat(501)])
    await assert.rejects(write(node, { line: 'a', to }), /at most 500/)
  // Uses the characters with the longest encoding.
  const lineOf = (at: number) => `${at}`.padEnd(60, '漢')
  for (let at = 0; at < 80; at++) await write(node, { line: `${at}`, to: lineOf(at), after: `${at - 1}` })
  await assert.rejects(write(node, { line: 'more', to: 'x' }), /full/)
  await assert.rejects(write(node, { line: '0', from: lineOf(0), to: 'x'.repeat(500) }), /full/)
  await write(node, { line: '1', from: lineOf(1), to: null })
  await write(node, { line: 'more', to: 'x', after: '1' })
  assert.deepEqual((await read(node)).slice(0, 3), [lineOf(0), 'x', lineOf(2)])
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
