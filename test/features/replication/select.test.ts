// Objects that choose who holds copies of them, with the real sandbox.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork
} from '../../../packages/measuring/testing/src/index.ts'
import { nonEmpty } from '../../support/non-empty.ts'

const settled = { nodes: 12, seed: 'select' } as const

async function network(): Promise<TestNetwork> {
  const made = await createTestNetwork(settled)
  await made.advance('1m')
  return made
}

function holders(network: TestNetwork): string[] {
  return network.replicas('letter').map(({ node }) => node)
}

/** How many messages of this type the network's story shows from the line `from` on. */
function sent(network: TestNetwork, type: string, from = 0): number {
  return network
    .story()
    .slice(from)
    .filter((line) => line.includes(` → `) && line.includes(` ${type}#`)).length
}

test('the nodes that selectReplicas returns get copies besides the homes', async () => {
  await using made = await network()
  await made.nodes[0]!.put('letter', {
    code: `export default {
      text: 'one',
      selectReplicas (neighbors) {
        comet.log(neighbors.map(({ id }) => id).join())
        comet.log(neighbors.every(({ id, address }) => address === '10.0.0.' + (Number(id.slice(1)) + 1)))
        return [neighbors[4], neighbors[6].id]
      }
    }`
  })
  await made.advance('1s')
  const [near = [], told] = made.logs('letter').map(({ text }) => text.split(','))
  assert.deepEqual(holders(made).sort(), [...near.slice(0, 3), near[4], near[6]].sort())
  assert.deepEqual(told, ['true'])
})

test('copies are sent again only if the object or its choice has changed', async () => {
  await using made = await network()
  const code = `export default {
    text: 'one',
    selectReplicas (neighbors) { return neighbors },
    onUpdate ({ text }) { this.text = text; return this }
  }`
  await made.nodes[0]!.put('letter', { code })
  await made.advance('1m')
  assert.equal(holders(made).length, 12)
  const before = made.story().length
  await made.advance('100m')
  assert.equal(holders(made).length, 12)
  assert.equal(sent(made, 'write', before), 0)
  await made.nodes[1]!.put('letter', { value: { text: 'two' }, update: true })
  await made.advance('11m')
  for (const { node, versions } of nonEmpty(made.replicas('letter')))
    assert.deepEqual(versions[0]?.state, { text: 'two' }, node)
})

test('after a crash of the first home another one runs selectReplicas, and copies that are no longer chosen expire', async () => {
  await using made = await network()
  const code = `export default {
    text: 'one',
    selectReplicas (neighbors) {
      comet.log('chosen')
      return neighbors.slice(0, 5).filter(({ id }) => id !== comet.getNodeID())
    }
  }`
  await made.nodes[0]!.put('letter', { code })
  const first = made.logs('letter')[0]?.node
  made.nodes.find(({ id }) => id === first)!.crash()
  await made.advance('45m')
  const alive = holders(made).filter((node) => node !== first)
  assert.equal(alive.length, 5)
})

test('an invalid result of selectReplicas is a failure, and the present copies stay until they expire', async () => {
  await using made = await network()
  await made.nodes[0]!.put('letter', {
    code: `export default {
      choice: 'good',
      selectReplicas (neighbors) {
        if (this.choice === 'good') return neighbors.slice(0, 8)
        return { number: 7, stranger: ['nobody'], many: Array(21).fill(neighbors[0]), nothing: undefined }[this.choice]
      },
      onUpdate ({ choice }) { this.choice = choice; return this }
    }`
  })
  await made.advance('1m')
  for (const choice of ['number', 'stranger', 'many']) {
    await made.nodes[0]!.put('letter', { value: { choice }, update: true })
    await made.advance('6m')
    assert.equal(holders(made).length, 8, choice)
  }
  await made.advance('40m')
  assert.equal(holders(made).length, 3)
})

test('the object can change or clear the timer of selectReplicas', async () => {
  await using made = await network()
  const code = (timer: string) => `export default {
    onPut () { ${timer} },
    selectReplicas (neighbors) { comet.log('chosen'); return neighbors }
  }`
  const chosen = (key: string) => made.logs(key).length
  await made.nodes[0]!.put('often', {
    code: code("comet.setTimer('replicas', { every: '1m', on: 'replica' })")
  })
  await made.nodes[0]!.put('never', { code: code("comet.clearTimer('replicas')") })
  await made.advance('30m')
  assert.ok(chosen('often') >= 29 && chosen('often') <= 31, `${chosen('often')} times`)
  assert.equal(chosen('never'), 1)
})
