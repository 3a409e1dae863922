// What a node knows about the versions of members, also of those that are down, and which versions
// it refuses.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatPeerVersion, OLDEST_PEER, OWN_LEVEL } from '@halley/membership'
import { openLmdbStorage } from '@halley/storage'
import { Recorder } from '../../../packages/dht/network/test/recorder.ts'
import { startNode } from '../../../packages/dht/network/test/world.ts'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { writeNote } from '../../../packages/node/node/src/driver/disk/notes.ts'
import { classCode } from '../../support/class-code.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually, until } from '../../support/wait.ts'

const KINDS = 'export default class Kinds { of(one, other) { return [typeof one, other] } }'

/** A version whose level of message forms is just below the oldest that a node accepts. */
const OUTDATED = { version: 'old', forms: OLDEST_PEER.forms - 1 }
const REFUSAL = `runs Halley old, which is too old for this node. Upgrade that cluster to ${OLDEST_PEER.version} first, or stop all nodes and upgrade them together`

test('a ring with a member down', async (t) => {
  await using nodes = new Nodes({ placement: 'ring' })
  await nodes.start('abc')
  await nodes.found()
  await nodes.at('a').classes.deploy('kinds', { code: await classCode(KINDS) })
  const ids = nodes.all.map(({ id }) => id)
  await nodes.stop('c')
  const programs = () => nodes.at('a').status().programs

  await t.test('a node that restarts remembers its version', async () => {
    await nodes.stop('a')
    await nodes.start('a')
    const { version, others } = programs()
    assert.deepEqual(others, [{ version, forms: OWN_LEVEL, nodes: 2 }])
  })

  const outdated = ids.map((id) => `${id} ${formatPeerVersion(OUTDATED)}\n`).join('')
  for (const [what, note] of [
    ['no versions', null],
    ['versions that are refused now', outdated]
  ] as const)
    await t.test(`nodes start together on folders with ${what}`, async () => {
      await nodes.stop()
      for (const name of 'ab') {
        const storage = await openLmdbStorage({ folder: nodes.folderOf(name) })
        await writeNote(storage, 'versions', note)
        await storage.close()
      }
      await nodes.start('ab')
      assert.equal(programs().readByAll, OLDEST_PEER.forms)
      const { value } = await eventually(() =>
        nodes.at('a').classes.call('kinds', 'k', 'of', [undefined, 1])
      )
      assert.deepEqual(value, ['undefined', 1])
    })

  await t.test('the member counts with its new version when it returns', async () => {
    await nodes.start('c')
    await until(
      () => programs().others.every(({ forms }) => forms === OWN_LEVEL),
      'the member to be met'
    )
  })
})

test('an outdated node is refused, and the log and the health say what to do', async (t) => {
  const lines: string[] = []
  await using nodes = new Nodes({ log: ({ event, message }) => lines.push(`${event}: ${message}`) })
  await nodes.start('a')
  const node = nodes.at('a')
  const old = await startNode(new Recorder(), {
    agent: formatPeerVersion(OUTDATED),
    bootstrap: node.addresses(),
    joinTimeoutMs: 100
  })
  t.after(() => old.stop())
  const logged = await until(
    () => lines.find((line) => line.startsWith('node-refused')),
    'the refusal'
  )
  const { warnings } = await node.health()
  for (const text of [logged, warnings.join('\n')])
    assert.match(text, new RegExp(`${old.self} .* ${RegExp.escape(REFUSAL)}`))
  assert.equal(node.status().peers, 0)
})

test('a program that visits an outdated cluster is told what to do', async (t) => {
  const old = await startNode(new Recorder(), { agent: formatPeerVersion(OUTDATED) })
  t.after(() => old.stop())
  await assert.rejects(
    async () => {
      const visitor = await createNode({ visitor: true, bootstrap: old.addresses() })
      t.after(() => visitor.stop())
      await visitor.put('k', { value: 1 })
    },
    { code: 'NO_REPLICA', message: new RegExp(RegExp.escape(REFUSAL)) }
  )
})
