// A stored workflow with the rules of 0.3 or 0.4 gets today's only when its author confirms that,
// and no run that has begun changes its rules.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Sources } from '@halley/classes'
import { sha256 } from '@halley/model'
import { RULES } from '@halley/sandbox/rules'
import {
  createTestNetwork,
  type TestNode
} from '../../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../../support/class-code.ts'
import { readRecording } from '../journals/plays.ts'
import type { StreamsRecording } from '../journals/record-streams.ts'
import { oldBundle } from './old-workflows.ts'

const LINE = "export const rules = '0.5'\n"
const sourceWith = (undo: string) => `export default async function flow(isDone) {
  if (isDone) return
  let command
  try { command = await comet.receive('next') } catch (error) { await ${undo}; throw error }
  if (command === 'fail') throw new Error('not yet')
  return comet.restart(false)
}`
const REFUND = "fetch('https://out.test/' + comet.runId)"
const [UNDECLARED, DECLARED] = [sourceWith(REFUND), sourceWith(`comet.cleanup(() => ${REFUND})`)]

const [IMPLIED, CONFIRMED] = [await classCode(DECLARED), await classCode(LINE + DECLARED)]
const OLD = await oldBundle(`export const rules = '0.4'\n${UNDECLARED}`)
const UNCONFIRMED = {
  code: 'CODE_INVALID',
  message: /older rules.*comet\.cleanup.*"export const rules = '0\.5'"/
}

async function start(t: TestContext, options = {}) {
  const refunds: string[] = []
  const servers = {
    'https://out.test': ({ url }: Request) => Response.json(refunds.push(url.slice(17)))
  }
  const network = await createTestNetwork({ nodes: 1, n: 1, story: false, servers, ...options })
  t.after(network.close)
  const node = network.nodes[0] as TestNode
  const deploy = (code: string, more = {}) => node.classes.deploy('flow', { code, ...more })
  const rulesOf = async (id: string) => (await node.workflow('flow', id).journal())[0]?.rules
  const rulesOfNew = async (id: string) => {
    await node.workflow('flow', id).start(true)
    return rulesOf(id)
  }
  return { network, node, refunds, deploy, rulesOf, rulesOfNew }
}

test('a file that names other rules is refused when it is compiled, or else when it is deployed', async (t) => {
  for (const value of ["'0.3'", "'0.4' as const", '0.5', "'0.' + 5"])
    await assert.rejects(classCode(`export const rules = ${value}\n${DECLARED}`), {
      code: 'CODE_INVALID',
      message: /only the rules '0\.5'.*comet\.cleanup/
    })
  const { deploy } = await start(t)
  const hidden = await classCode(`const named = '0.4'; export { named as rules }\n${DECLARED}`)
  await assert.rejects(deploy(hidden), { code: 'CODE_INVALID', message: /exports other rules/ })
})

test('a deploy over older rules needs the line once, and a rollback never', async (t) => {
  const { node, deploy, rulesOfNew } = await start(t)
  await deploy(OLD)
  await assert.rejects(deploy(IMPLIED), UNCONFIRMED)
  await assert.rejects(deploy(IMPLIED, { dryRun: true }), UNCONFIRMED)
  await assert.rejects(node.classes.tryUpgrade('flow', { code: IMPLIED }), UNCONFIRMED)
  assert.equal(await rulesOfNew('refused'), RULES.standards)

  assert.deepEqual((await deploy(CONFIRMED, { percent: 10 })).warnings, [])
  await assert.rejects(deploy(IMPLIED), UNCONFIRMED)
  await deploy(CONFIRMED)
  await deploy(IMPLIED)
  assert.equal(await rulesOfNew('moved'), RULES.declaredCleanup)

  await node.classes.rollback('flow', 1)
  assert.equal(await rulesOfNew('back'), RULES.standards)
  await assert.rejects(deploy(IMPLIED), UNCONFIRMED)
  await node.classes.rollback('flow', 3)
  assert.equal(await rulesOfNew('forward'), RULES.declaredCleanup)
})

test('a version whose code is lost counts as one with older rules', async (t) => {
  const { deploy } = await start(t)
  await deploy(IMPLIED)
  t.mock.method(Sources.prototype, 'getIfKept', async () => undefined)
  await assert.rejects(deploy(await classCode(UNDECLARED)), UNCONFIRMED)
  await deploy(CONFIRMED)
})

test('a rollback to older rules that overtakes a deploy makes it fail', async (t) => {
  const { node, deploy, rulesOfNew } = await start(t)
  await deploy(OLD)
  await deploy(CONFIRMED)
  // Both check against version 2. The deploy writes later, because its source takes several values.
  const large = await classCode(`export const padding = '${'x'.repeat(1_500_000)}'\n${DECLARED}`)
  await Promise.all([assert.rejects(deploy(large), UNCONFIRMED), node.classes.rollback('flow', 1)])
  assert.equal(await rulesOfNew('one'), RULES.standards)
})

test('a bundle of 0.9.0 is deployed only if its file names its rules', async (t) => {
  const { deploy, rulesOfNew } = await start(t)
  await assert.rejects(deploy(await oldBundle(DECLARED)), {
    code: 'CODE_INVALID',
    message: /older halley/
  })
  await deploy(OLD)
  await deploy(await oldBundle(LINE + DECLARED))
  assert.equal(await rulesOfNew('one'), RULES.declaredCleanup)
})

for (const [release, commit] of Object.entries({ '0.3.0': 'be430ab1', '0.6.0': 'ec452fce' }))
  test(`a version that ${release} has stored without the line needs it, and an undo can deploy it again`, async (t) => {
    const { time, objects, code } = readRecording<StreamsRecording>(`${commit}-streams`)
    const { classes, ordered } = (await start(t, { time })).node
    const { id } = await ordered.cut({ isImport: true, leaseMs: 60_000 })
    for (const entry of objects) await ordered.import(entry.key, entry.versions, entry)
    await ordered.cut({ id, isImport: true, leaseMs: 0 })
    await assert.rejects(classes.deploy('streams', { code: IMPLIED }), UNCONFIRMED)
    await classes.deploy('streams', { code: CONFIRMED })
    assert.equal((await classes.deploy('streams', { code })).versions.at(-1)?.hash, sha256(code))
  })

test('a run keeps its rules until it restarts, and only code for them resumes it', async (t) => {
  const { network, node, refunds, deploy, rulesOf } = await start(t)
  await deploy(OLD)
  const run = (id: string) => node.workflow('flow', id)
  for (const id of ['kept', 'restarted', 'failed']) await run(id).start(false)
  await run('failed').signal('next', 'fail')
  await deploy(CONFIRMED)
  await deploy(await classCode(UNDECLARED.replace("'fail'", "'fixed'")))
  const journal = await run('failed').journal()
  await assert.rejects(run('failed').resume(), {
    code: 'REPLAY_DIFFERS',
    message: /rules = '0\.4'.*roll back/
  })
  assert.deepEqual(await run('failed').journal(), journal)

  await deploy(IMPLIED)
  await run('restarted').signal('next', 'restart')
  await network.advance('2s')
  assert.deepEqual(
    [await rulesOf('kept'), await rulesOf('restarted')],
    [RULES.standards, RULES.declaredCleanup]
  )
  for (const id of ['kept', 'restarted']) await run(id).cancel()
  await network.advance('1s')
  assert.deepEqual(refunds.toSorted(), ['kept', 'restarted'])

  await deploy(OLD.replace('"fail"', '"fixed"'))
  assert.equal((await run('failed').resume()).error, undefined)
})
