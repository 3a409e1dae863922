// A run keeps the rules under which it has begun, and so its streams. The races of streams.ts have
// other winners under the 0.3 rules than under later ones.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createSandbox } from '@halley/sandbox'
import { RULES } from '@halley/sandbox/rules'
import { createTestNetwork, type TestNode } from '@halley/testing'
import { replayJournal, TRIAL_SANDBOX } from '@halley/testing/trial'
import type { JournalEntry } from 'halley'
import { classCode } from '../../../support/class-code.ts'
import { NETWORK, readRecording } from './plays.ts'
import type { StreamsRecording } from './record-streams.ts'

const recordingOf = (name: string) => readRecording<StreamsRecording>(`${name}-streams`)
const fixed = (code: string) => code.replace('IS_FIXED=false', 'IS_FIXED=true')

const released = recordingOf('be430ab1')
/** The bundles of 0.9.0, the last release that compiled for these rules. */
const [UNDER_0_3, UNDER_0_4] = [recordingOf('1812450b-0.3').code, recordingOf('1812450b-0.4').code]
const TODAY = await classCode(readFileSync(join(import.meta.dirname, 'streams.ts'), 'utf8'))

const STANDARD_ORDER = 'read written doubled aborted piped, code 20'
const STANDARD = [STANDARD_ORDER, STANDARD_ORDER]

/** The cluster that a release has left. */
async function restored(t: TestContext, { time, objects } = released) {
  const network = await createTestNetwork({ ...NETWORK, nodes: 1, n: 1, r: 1, w: 1, time })
  t.after(network.close)
  const { ordered, classes, workflow } = network.nodes[0] as TestNode
  const { id } = await ordered.cut({ isImport: true, leaseMs: 60_000 })
  for (const entry of objects) await ordered.import(entry.key, entry.versions, entry)
  await ordered.cut({ id, isImport: true, leaseMs: 0 })
  const send = async (run: string, command: string) => {
    await network.advance(2_000)
    await workflow('streams', run).signal('next', command)
    await network.advance(2_000)
  }
  return {
    send,
    run: (name: string) => workflow('streams', name),
    classes,
    deploy: (code: string) => classes.deploy('streams', { code }),
    finish: (run: string) => send(run, 'end').then(() => workflow('streams', run).result())
  }
}

async function replayed(code: string, entries: readonly JournalEntry[]): Promise<unknown> {
  const sandbox = await createSandbox({ ...TRIAL_SANDBOX, workers: 0 })
  try {
    const last = (await Array.fromAsync(replayJournal(sandbox, code, 'streams/a', entries))).at(-1)
    return last?.failed?.error.message ?? last?.end?.result
  } finally {
    await sandbox.close()
  }
}

test('a journal of 0.3.0 replays under its own rules, whichever release has compiled the code', async () => {
  for (const code of [released.code, UNDER_0_4])
    assert.deepEqual(await replayed(code, released.entries), released.result)
  const relabelled = released.entries.map((entry) => ({ ...entry, rules: RULES.standards }))
  assert.match(String(await replayed(UNDER_0_4, relabelled)), /does not repeat its journal/)
})

for (const name of ['be430ab1', '1812450b-0.3'])
  test(`runs of ${name} keep their streams after a deploy and a resume, unlike a new run`, async (t) => {
    const { deploy, run, finish } = await restored(t, recordingOf(name))
    await deploy(fixed(UNDER_0_3))
    assert.deepEqual(await finish('waiting'), released.result)
    await run('failed').resume()
    assert.deepEqual(await run('failed').result(), released.result)
    await deploy(UNDER_0_4)
    await run('new').start()
    assert.deepEqual(await finish('new'), STANDARD)
    for (const code of [UNDER_0_4, released.code])
      assert.deepEqual(await replayed(code, await run('new').journal()), STANDARD)
  })

// 0.7.0 and 0.8.0 recorded the same bytes as ec452fce.
for (const [name, later] of Object.entries({
  f6bb5149: UNDER_0_4,
  '3c16245f': UNDER_0_4,
  ec452fce: UNDER_0_4,
  '1812450b-0.4': UNDER_0_4,
  '1812450b-0.5': TODAY
}))
  test(`runs of ${name} replay, continue and resume with the standard streams`, async (t) => {
    const recording = recordingOf(name)
    for (const code of [recording.code, later])
      assert.deepEqual(await replayed(code, recording.entries), STANDARD)
    const { deploy, run, finish } = await restored(t, recording)
    await deploy(fixed(later))
    assert.deepEqual(await finish('waiting'), STANDARD)
    await run('failed').resume()
    assert.deepEqual(await run('failed').result(), STANDARD)
  })

test('a workflow that 0.5.0 has deployed lists its failed cleanups after the next deploy', async (t) => {
  const { classes, deploy } = await restored(t, recordingOf('3c16245f'))
  const list = () => classes.runs('streams', { state: 'cleanup-failed' })
  assert.equal(await classes.countFailedCleanups('streams'), undefined)
  await assert.rejects(list(), /deploy it again/)
  await deploy(UNDER_0_4)
  assert.deepEqual([await classes.countFailedCleanups('streams'), (await list()).runs], [0, []])
})

test('each round of a run has the rules of the code that it restarts with', async (t) => {
  const { deploy, run, send, finish } = await restored(t)
  await deploy(UNDER_0_4)
  await run('new').start()
  await send('waiting', 'restart')
  await deploy(released.code)
  await send('new', 'restart')
  for (const [id, result] of Object.entries({ waiting: STANDARD, new: released.result })) {
    assert.deepEqual(await finish(id), result, id)
    assert.deepEqual(await replayed(UNDER_0_4, await run(id).journal()), result, id)
  }
})

test('a run keeps the standard streams if it is resumed with a bundle of 0.3.0', async (t) => {
  const { deploy, run, send } = await restored(t)
  await deploy(UNDER_0_4)
  await run('new').start()
  await send('new', 'fail')
  await deploy(released.code)
  // The bundle has the same fault. With its own streams, the run would not even repeat its journal.
  await run('new').resume()
  await assert.rejects(run('new').result(), /not yet/)
})
