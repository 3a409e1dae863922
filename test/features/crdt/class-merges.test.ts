// Both sides of a partition write a field without a crdt type. Only an onMerge that the class's
// author has written or inherited may choose between the two. Otherwise they conflict.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { twoSides } from '../../support/two-sides.ts'
import { CLASSES } from './released.ts'

const notesAt = (node: TestNode) =>
  node.object<{ write(note: string): void; show(): unknown }>('notes', 'one')

async function writeOnBothSides(
  sides: Awaited<ReturnType<typeof twoSides>>,
  code: string
): Promise<void> {
  await sides.left.classes.deploy('notes', { code })
  await notesAt(sides.right).write('first')
  await sides.split()
  await notesAt(sides.left).write('earlier')
  await sides.network.advance('1s')
  await notesAt(sides.right).write('later')
  await sides.heal()
}

for (const isStored of [false, true])
  for (const kind of ['default', 'own', 'inherited'] as const)
    test(`a crdt class with its ${kind} onMerge, compiled ${isStored ? 'by 0.9.0' : 'now'}`, async () => {
      await using sides = await twoSides(undefined)
      const { source, code } = CLASSES[kind]
      await writeOnBothSides(sides, isStored ? code : await classCode(source))
      const shown = notesAt(sides.right).show()
      if (kind === 'default') await assert.rejects(shown, { code: 'CONFLICT' })
      else assert.deepEqual(await shown, [3, 'later'])
    })

test('a class with neither types nor an onMerge conflicts, until a deploy brings one', async () => {
  await using sides = await twoSides(undefined)
  const { source } = CLASSES.untyped
  await writeOnBothSides(sides, await classCode(source))
  await assert.rejects(notesAt(sides.right).show(), { code: 'CONFLICT' })
  const onMerge =
    'onMerge(all) { this.note = all.map(({ state }) => state.note).sort().join() } write('
  await sides.left.classes.deploy('notes', {
    code: await classCode(source.replace('write(', onMerge))
  })
  assert.equal(await notesAt(sides.right).show(), 'earlier,later')
})

test('such a class of 0.9.0 keeps the onMerge in its bundle', async () => {
  await using sides = await twoSides(undefined)
  await writeOnBothSides(sides, CLASSES.untyped.code)
  assert.equal(await notesAt(sides.right).show(), 'later')
})
