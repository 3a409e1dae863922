// Rooms beside a node of an earlier version, and in a downgrade.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { FORMS } from '@halley/model'
import { counterCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'
import { Nodes } from '../../halley/test/ordered-nodes.ts'
import { peersLack } from '../../membership/test/older-peers.ts'
import { captured } from './captured.ts'

test('rooms and earlier versions', async (t) => {
  const code = await readObject(`${import.meta.dirname}/../../../test/support/board.ts`)
  await using nodes = new Nodes()
  await nodes.start('abc')
  const node = nodes.at('a')
  await eventually(() => node.classes.deploy('board', { code }))
  await node.classes.deploy('counter', { code: await counterCode(1) })
  await node.room('board', 'b').ready

  await t.test('beside an older node, a room is neither deployed nor joined', async (t) => {
    peersLack(t, FORMS.rooms)
    await assert.rejects(node.classes.deploy('other', { code }), { code: 'ROOMS_UNSUPPORTED' })
    await assert.rejects(node.room('board', 'b').ready, { code: 'ROOMS_UNSUPPORTED' })
  })

  await t.test('once that node is updated, the room is joined', async () => {
    await node.room('board', 'b').ready
  })

  await t.test('a downgrade names the classes, and needs --force', async () => {
    await nodes.stop()
    const refused = await captured('downgrade', nodes.folderOf('a'))
    assert.notEqual(refused.code, 0)
    assert.match(refused.err, /rooms of these classes:\n {2}Board\n\S.*DOWNGRADE_UNSAFE/s)
    assert.equal((await captured('downgrade', nodes.folderOf('a'), '--force')).code, 0)
  })
})
