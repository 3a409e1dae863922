// Runs of workflows under faults: a leader that dies at every step, a restore at every step, and a
// journal that this release must replay.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { createSandbox } from '@halley/sandbox'
import type { ExportedObject, ExportedSend } from 'halley'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { replayJournal } from '../../../packages/measuring/testing/src/trial/replay.ts'
import { TRIAL_SANDBOX } from '../../../packages/measuring/testing/src/trial/run-event.ts'
import { classCode } from '../../support/class-code.ts'
import { killAtEveryStep, LEDGER, SAMPLES } from './samples.ts'

/** Killing the leader only every this many milliseconds still reveals the planted faults. */
const COARSE_MS = 3

for (const name of Object.keys(SAMPLES) as (keyof typeof SAMPLES)[]) {
  const claim = `the sample "${name}" has the same result and effects`
  test(`${claim}, at whichever step its leader dies`, async (t) => {
    t.diagnostic(`${await killAtEveryStep(name, COARSE_MS)} kills`)
  })
  test(`${claim}, in whichever millisecond its leader dies [release]`, async (t) => {
    t.diagnostic(`${await killAtEveryStep(name, 1)} kills`)
  })
}

/** Texts of the sandbox's scripts, and what replaces them. */
const PLANTED = {
  'sends the steps of a replay again': ['run.sent = step.id', ''],
  'draws other random numbers in a replay': ["'continue', ", "'continue', Date.now() + "]
}

const WITH_FAULT = `
  import { registerHooks } from 'node:module'
  import { workerData } from 'node:worker_threads'
  const replacing = '.replace(...' + JSON.stringify(workerData.fault) + ')'
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context)
      if (!url.endsWith('/guest/files.ts')) return loaded
      return { ...loaded, source: String(loaded.source).replace("'utf8')", (text) => text + replacing) }
    }
  })
  await (await import(workerData.samples)).killAtEveryStep('calls', ${COARSE_MS})`

for (const [name, fault] of Object.entries(PLANTED))
  test(`the kills reveal a runtime that ${name} [release]`, async () => {
    const workerData = { fault, samples: import.meta.resolve('./samples.ts') }
    const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(WITH_FAULT)}`), {
      workerData
    })
    const ended = new Promise((resolve, reject) =>
      worker.once('error', reject).once('exit', resolve)
    )
    await assert.rejects(ended, { message: /^killed after \d+ ms/ })
  })

async function exported(node: TestNode) {
  const [objects, sends]: [ExportedObject[], ExportedSend[]] = [[], []]
  for (let page = await node.ordered.export(); ; page = await node.ordered.export(page.next)) {
    objects.push(...page.objects)
    sends.push(...(page.sends ?? []))
    if (page.next === undefined) return { objects, sends }
  }
}

test('runs that were exported at different steps continue after an import, here and in another cluster', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  await using other = await createTestNetwork({ nodes: 3, story: false, seed: 'other' })
  const [node] = network.nodes as [TestNode]
  await node.classes.deploy('ledger', { code: await classCode(LEDGER) })
  await node.classes.deploy('sample', { code: await classCode(SAMPLES.calls) })
  const expected = await node.workflow('sample', 'undisturbed').run()
  const ids = Array.from({ length: 20 }, (_, at) => `run ${at}`)
  // The ledgers exist in the export, so that the import turns them back too.
  for (const id of ids)
    await Promise.all([id, `${id} drawn`].map((of) => node.object('ledger', of).clear!()))
  for (const id of ids) await node.workflow('sample', id).start()
  const { objects, sends } = await exported(node)
  assert.ok(sends.length > 0)
  await network.advance('1m')
  for (const target of [other, network]) {
    const { ordered, workflow, object } = target.nodes[0] as TestNode
    const { id: cut } = await ordered.cut({ isImport: true, leaseMs: 60_000 })
    for (const entry of objects) await ordered.import(entry.key, entry.versions, entry)
    await ordered.importSends(sends)
    await ordered.cut({ id: cut, isImport: true, leaseMs: 0 })
    for (const id of ids) {
      assert.deepEqual(await workflow('sample', id).result(), expected, id)
      assert.deepEqual(await object('ledger', id).all!(), ['a', 'b'], id)
    }
  }
})

test('a saved journal replays with the same digest and the same random numbers', async (t) => {
  const sandbox = await createSandbox(TRIAL_SANDBOX)
  t.after(() => sandbox.close())
  const code = await classCode(`export default async function sample() {
    comet.object('ledger', 'a').add(new Map([[1n, new Date(5)]]), undefined, new Uint8Array([1]))
    return [Math.random(), crypto.randomUUID()]
  }`)
  const began = [{ step: 1, kind: 'call', name: 'ledger/a add', digest: 'Znz13EMx59mvWbBG' }]
  const start = {
    index: 0,
    at: 1,
    value: [],
    seed: 'seed',
    lastStep: 0,
    bytes: 0,
    began,
    ended: []
  }
  const [replayed] = await Array.fromAsync(
    replayJournal(sandbox, code, 'sample/a', [{ ...start, type: 'start', isEnd: true }])
  )
  assert.deepEqual(replayed?.failed ?? replayed?.end?.result, [
    0.7244813371284942,
    '7657832d-ce25-40f3-9cb5-627cd4ce11c9'
  ])
})
