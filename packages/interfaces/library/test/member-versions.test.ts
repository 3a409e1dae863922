// What a node knows about the versions of members, also of those that are down, and which versions it refuses.
import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { LEVELS, OLDEST_PEER, OWN_LEVEL, RULES } from '@halley/model'
import { openLmdbStorage } from '@halley/storage'
import { classCode } from '../../../../test/support/class-code.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { announces } from '../../../dht/membership/test/older-peers.ts'
import { Recorder } from '../../../dht/network/test/recorder.ts'
import { startNode } from '../../../dht/network/test/world.ts'
import { Nodes } from './ordered-nodes.ts'

const KINDS = 'export default class Kinds { of(one, other) { return [typeof one, other] } }'
const FLOW = 'export default async function flow() { return 42 }'
const ABORTING = `export default async function flow() {
  await comet.receive('go')
  return AbortSignal.abort().reason.constructor.name
}`
const READER = "export default class Reader { ask() { return comet.object('kinds', 'a').of(1, 2) } }"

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

test('a ring of one version, with a member down', async (t) => {
  await using nodes = new Nodes({ placement: 'ring' })
  await startCluster(nodes)
  await nodes.stop('c')
  const hasAllFeatures = async (id: string, level: number): Promise<void> => {
    const node = nodes.at('a')
    assert.equal(node.status().programs.readByAll, level)
    const { value } = await eventually(() => node.classes.call('kinds', id, 'of', [undefined, 1]))
    assert.deepEqual(value, ['undefined', 1])
    assert.equal(await eventually(() => node.workflow('flow', id).run()), 42)
  }

  await t.test('a node that restarts runs workflows, and passes undefined', async () => {
    await nodes.stop('a')
    await nodes.start('a')
    const { version, others } = nodes.at('a').status().programs
    assert.deepEqual(others, [{ version, forms: OWN_LEVEL, nodes: 2 }])
    await hasAllFeatures('restarted', OWN_LEVEL)
  })

  for (const release of ['0.3.0', '0.2.0'] as const)
    await t.test(
      `so does one that starts on the folder of ${release}, which has stored no versions`,
      async () => {
        await nodes.stop('a')
        await leaveAs(release, nodes.folderOf('a'))
        await nodes.start('a')
        await hasAllFeatures(release, OLDEST_PEER.forms)
      }
    )

  await t.test('the level rises when the member returns', async () => {
    await nodes.start('c')
    await until(() => nodes.at('a').status().programs.readByAll === OWN_LEVEL, 'the member to be met')
  })
})

for (const placement of ['ring', 'xor'] as const)
  test(`a downgraded member counts while it is down and another restarts (${placement})`, async (t) => {
    await using nodes = new Nodes({ placement })
    await nodes.start('abc')
    await nodes.found()
    const older = nodes.at('c').id
    const level = (): number => nodes.at('a').status().programs.readByAll

    await nodes.stop('c')
    const endDowngrade = announces(t, older, OLDEST_PEER)
    await nodes.start('c')
    await until(() => level() === OLDEST_PEER.forms, 'the downgrade to be noticed')
    await nodes.stop('c')
    endDowngrade()
    await nodes.stop('a')
    await nodes.start('a')
    assert.equal(level(), OLDEST_PEER.forms)

    // A ring waits for a member until the operator removes it.
    if (placement === 'ring') await eventually(() => nodes.at('a').leave(older))
    else await nodes.start('c')
    await until(
      () => nodes.all.every((one) => one.status().programs.readByAll === OWN_LEVEL),
      'the level to rise'
    )
  })

test('a run that begins while a member has 0.3.0 keeps the rules of that release', async (t) => {
  await using nodes = new Nodes({ placement: 'ring' })
  await nodes.start('abc')
  await nodes.found()
  const [a, b, older] = [nodes.at('a'), nodes.at('b'), nodes.at('c').id]
  await a.classes.deploy('flow', { code: await classCode(ABORTING) })
  const startAt = async (level: number, id: string) => {
    await until(() => [a, b].every((one) => one.status().programs.readByAll === level), `level ${level}`)
    await nodes.stop('c')
    await eventually(() => a.workflow('flow', id).start())
  }

  await nodes.stop('c')
  const endDowngrade = announces(t, older, OLDEST_PEER)
  await nodes.start('c')
  await startAt(OLDEST_PEER.forms, 'mixed')
  const code = await classCode("export default class { fail() { return new DOMException('no').code } }")
  const warningsOf = async (name: string) =>
    `${(await eventually(() => a.classes.deploy(name, { code }))).warnings}`
  assert.match(await warningsOf('mixed'), /a node of the cluster runs 0\.3\.0/)
  const reader = { code: await classCode(READER) }
  await assert.rejects(a.classes.deploy('reader', reader), {
    code: 'READ_UNSUPPORTED',
    message: /runs 0\.3\.0/
  })
  const cart = {
    code: await classCode("export default async function cart() { await comet.receive(['a', 'b']) }")
  }
  await assert.rejects(a.classes.deploy('cart', cart), { message: /several signals/ })
  endDowngrade()
  const endRelease = announces(t, older, { version: '0.4.0', forms: LEVELS.fields })
  await nodes.start('c')
  await until(
    () => a.status().programs.others.some(({ version }) => version === '0.4.0'),
    'a member with 0.4.0'
  )
  const declared = {
    code: await classCode("export const rules = '0.5'; export default async function declared() {}")
  }
  await assert.rejects(a.classes.deploy('declared', declared), { message: /a release before 0\.5\.0/ })
  const listening = {
    code: await classCode(
      'export default async function flow() { new AbortController().signal.onabort = null }'
    )
  }
  const aboutListeners = async () =>
    `${(await eventually(() => a.classes.deploy('listening', listening))).warnings}`
  assert.match(
    await aboutListeners(),
    /a release before 0\.6\.0, which treats listeners differently.*REPLAY_DIFFERS/
  )
  await nodes.stop('c')
  endRelease()
  await nodes.start('c')
  await eventually(() => a.classes.deploy('declared', declared))
  await startAt(OWN_LEVEL, 'upgraded')
  await eventually(() => a.classes.deploy('cart', cart))
  await eventually(() => a.classes.deploy('reader', reader))
  assert.doesNotMatch(await warningsOf('upgraded'), /0\.3\.0/)
  assert.doesNotMatch(await aboutListeners(), /before 0\.6\.0/)

  const finish = async (id: string) => {
    const run = a.workflow('flow', id)
    return eventually(async () => {
      if ((await run.status()).state === 'waiting') await run.signal('go')
      return [await run.result(), (await run.journal())[0]?.rules]
    })
  }
  assert.deepEqual(await finish('mixed'), ['Error', RULES.first])
  assert.deepEqual(await finish('upgraded'), ['DOMException', RULES.standards])
})

test('a node of 0.2.0 is refused, and the log and the health name the release to install first', async (t) => {
  await using nodes = new Nodes({})
  await nodes.start('a')
  const node = nodes.at('a')
  const old = await startNode(new Recorder(), {
    agent: 'halley/0.2.0 forms/20',
    bootstrap: node.addresses(),
    joinTimeoutMs: 100
  })
  t.after(() => old.stop())
  await until(() => nodes.logged('a', 'node-refused'), 'the refusal')
  const { warnings } = await node.health()
  assert.match(
    warnings.join('\n'),
    new RegExp(`${old.self} .* runs Halley 0.2.0, .* install 0.3.0 there first`)
  )
  assert.deepEqual([node.status().peers, node.status().programs.readByAll], [0, OWN_LEVEL])
})
