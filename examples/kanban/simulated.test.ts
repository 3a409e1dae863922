// Tests the board in a simulated network: each card is in one column, whatever fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'
import { forReleaseIf } from '../../test/support/release.ts'
import { compete, FAULTS, MOMENTS } from '../test/faults.ts'
import type Kanban from './kanban.ts'

const code = await readObject(new URL('./kanban.ts', import.meta.url))

const board = (node: TestNode, id = 'plans', options = {}) =>
  node.object<Kanban>('kanban', id, options)

for (const [name, fault] of Object.entries(FAULTS))
  test(
    forReleaseIf(
      name !== 'the leader is paused',
      `a card that five people move stays one card while ${name}`
    ),
    async () => {
      await using network = await createTestNetwork()
      const node = network.nodes[0]!
      await node.classes.deploy('kanban', { code })
      for (const afterMs of MOMENTS) {
        const id = `board ${afterMs}`
        const [card = ''] = await board(node, id).add('todo', ['the card'])
        await compete(network, { key: `kanban/${id}`, fault, afterMs }, (through, user, sent) =>
          board(through, id, sent).move(card, /[02]$/.test(user) ? 'doing' : 'done')
        )
        const columns = await board(node, id).view()
        assert.deepEqual(
          columns.flatMap(({ cards }) => cards),
          [{ id: card, title: 'the card' }]
        )
        for (const { count, cards } of columns) assert.equal(count, cards.length)
      }
    }
  )

test('the pages of a column have each card once, and a call that fails adds none', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.classes.deploy('kanban', { code })
  const plans = board(node)
  const ids = await plans.add(
    'todo',
    Array.from({ length: 250 }, (_, at) => `card ${at}`)
  )
  await assert.rejects(plans.add('todo', ['fine', '']), { code: 'TITLE_INVALID' })
  await plans.remove(ids.pop()!)
  await assert.rejects(plans.move('250', 'done'), { code: 'CARD_UNKNOWN' })
  const shown: string[] = []
  for (let below = {}; ;) {
    const [todo] = await plans.view(below)
    shown.push(...todo!.cards.map(({ id }) => id))
    if (!todo?.next) break
    below = { todo: todo.next }
  }
  assert.deepEqual(shown, ids.toReversed())
})
