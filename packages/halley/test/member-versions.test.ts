// What a restarted node knows about the versions of members that are down.
import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { FORMS, OWN_FORMS } from '@halley/model'
import { openLmdbStorage, witnessed } from '@halley/storage'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually, until } from '../../../test/support/wait.ts'
import { announces } from '../../membership/test/older-peers.ts'
import { downgradeFolder, findOversized } from '../src/index.ts'
import { Nodes } from './ordered-nodes.ts'

const OLD = { version: '0.2.0', forms: FORMS.full }

const KINDS = 'export default class Kinds { of(one, other) { return [typeof one, other] } }'
const FLOW = 'export default async function flow() { return 42 }'
const PRICE = "new Intl.NumberFormat('de').format(1234.5)"

/** Three nodes with a class and a workflow. */
async function startCluster(nodes: Nodes): Promise<void> {
  await nodes.start('abc')
  await nodes.found()
  await nodes.at('a').classes.deploy('kinds', { code: await classCode(KINDS) })
  await nodes.at('a').classes.deploy('flow', { code: await classCode(FLOW) })
}

/** Makes the folder of a stopped node look as an earlier release leaves it. */
async function leaveAs(release: '0.2.0' | '0.3.0', folder: string): Promise<void> {
  const storage = await openLmdbStorage({ folder })
  const unknown = release === '0.3.0' ? ['versions'] : ['versions', 'witness']
  await storage.write(unknown.map((name) => ({ space: 'meta', key: Buffer.from(name), value: null })))
  await storage.close()
  if (release === '0.3.0') return
  for (const name of readdirSync(folder)) if (name.startsWith('halley.witness')) rmSync(join(folder, name))
}

/** Writes to the folder as 0.3.0 does, which advances the witness. */
async function writeAsRelease(folder: string): Promise<void> {
  const options = {
    folder,
    whenCopied: () => assert.fail('the folder is no copy'),
    onFailure: assert.ifError
  }
  const storage = await witnessed(await openLmdbStorage({ folder }), options)
  await storage.write([{ space: 'meta', key: Buffer.from('tried'), value: Buffer.from('1') }])
  await storage.close()
}

test('a ring of one version, with a member down', async (t) => {
  await using nodes = new Nodes({ placement: 'ring' })
  await startCluster(nodes)
  await nodes.stop('c')
  const hasAllFeatures = async (id: string): Promise<void> => {
    const node = nodes.at('a')
    assert.equal(node.status().programs.readByAll, OWN_FORMS)
    const { value } = await eventually(() => node.classes.call('kinds', id, 'of', [undefined, 1]))
    assert.deepEqual(value, ['undefined', 1])
    assert.equal(await eventually(() => node.workflow('flow', id).run()), 42)
  }

  await t.test('a node that restarts runs workflows, and passes undefined', async () => {
    await nodes.stop('a')
    await nodes.start('a')
    const { version, others } = nodes.at('a').status().programs
    assert.deepEqual(others, [{ version, forms: OWN_FORMS, nodes: 2 }])
    await hasAllFeatures('restarted')
  })

  await t.test('so does one that starts on the folder of 0.3.0, which has stored no versions', async () => {
    await nodes.stop('a')
    await leaveAs('0.3.0', nodes.folderOf('a'))
    await nodes.start('a')
    await hasAllFeatures('upgraded')
  })

  await t.test('and one that has been downgraded to 0.3.0 in between', async () => {
    await nodes.stop('a')
    await downgradeFolder(nodes.folderOf('a'))
    await writeAsRelease(nodes.folderOf('a'))
    await nodes.start('a')
    await hasAllFeatures('returned')
  })

  await t.test('on the folder of 0.2.0, the member counts as that version until it connects', async () => {
    await nodes.stop('a')
    await leaveAs('0.2.0', nodes.folderOf('a'))
    for (const start of ['first', 'second']) {
      if (start === 'second') await nodes.stop('a')
      await nodes.start('a')
      assert.equal(nodes.at('a').status().programs.readByAll, OLD.forms, `at the ${start} start`)
    }
    await nodes.start('c')
    await until(() => nodes.at('a').status().programs.readByAll === OWN_FORMS, 'the member to be met')
  })

  await t.test(
    'after a downgrade below 0.3.0, the versions that were stored before no longer count',
    async () => {
      await nodes.stop('c')
      await nodes.stop('a')
      await downgradeFolder(nodes.folderOf('a'))
      await nodes.start('a')
      assert.equal(nodes.at('a').status().programs.readByAll, OLD.forms)
    }
  )
})

for (const placement of ['ring', 'xor'] as const)
  test(`a downgraded member counts while it is down and another restarts (${placement})`, async (t) => {
    await using nodes = new Nodes({ placement })
    await startCluster(nodes)
    const code = await classCode(`export default class Shop { price() { return ${PRICE} } }`)
    const object = await classCode(`export default { onGet() { return ${PRICE} } }`)
    await nodes.at('a').classes.deploy('till', { code })
    await nodes.at('a').put('tag', { code: object })
    const older = nodes.at('c').id
    const level = (): number => nodes.at('a').status().programs.readByAll

    await nodes.stop('c')
    const endDowngrade = announces(t, older, OLD)
    await nodes.start('c')
    await until(() => level() === OLD.forms, 'the downgrade to be noticed')
    await nodes.stop('c')
    endDowngrade()
    await nodes.stop('a')
    assert.deepEqual((await findOversized(nodes.folderOf('a'))).newerGlobals, ['Shop', 'tag'])
    await nodes.start('a')

    const node = nodes.at('a')
    assert.equal(level(), OLD.forms)
    await assert.rejects(node.put('day', { value: new Date(0) }), {
      code: 'VALUE_INVALID',
      message: new RegExp(older)
    })
    await assert.rejects(node.classes.deploy('shop', { code }), { code: 'CODE_INVALID', message: /Intl/ })
    await assert.rejects(node.put('price', { code: object }), { code: 'CODE_INVALID', message: /Intl/ })
    await node.put('sorted', {
      code: "// halley globals: intl\nexport default { onGet: () => 'a'.localeCompare('b') }"
    })
    await assert.rejects(node.workflow('flow', 'a').start(), { code: 'CLASS_UNAVAILABLE' })
    const { warnings } = await node.health()
    assert.match(warnings.join('\n'), new RegExp(`workflows pause.*\\(update: ${older}\\)`))
    assert.match(warnings.join('\n'), new RegExp(`lacks Intl.*\\(classes: till\\) \\(update: ${older}\\)`))

    // A ring waits for a member until the operator removes it.
    if (placement === 'ring') await node.leave(older)
    else await nodes.start('c')
    await until(
      () => nodes.all.every((one) => one.status().programs.readByAll === OWN_FORMS),
      'the level to rise'
    )
    await eventually(() => node.classes.deploy('shop', { code }))
    assert.equal((await eventually(() => node.classes.call('shop', 'a', 'price'))).value, '1.234,5')
    assert.doesNotMatch((await node.health()).warnings.join('\n'), /workflows pause|lacks Intl/)
  })
