// Lets a release run races.ts in its own test network, and saves the journals and an export.
//
//   node test/releases/released/journals/record.ts CHECKOUT COMMIT [RULES]
//
// CHECKOUT is an installed checkout of that commit. RULES is what the workflow exports as `rules`.
import assert from 'node:assert/strict'
import type { TestNode } from '@halley/testing'
import type { ExportedObject, ExportedSend } from 'halley'
import {
  act,
  finish,
  HOUR_MS,
  NETWORK,
  type Play,
  type Recording,
  SIGNALS,
  unlessEnded
} from './plays.ts'
import type { Scene } from './races.ts'
import { classCode, released, save, sourceOf } from './recorder.ts'

const { createTestNetwork } = await released<typeof import('@halley/testing')>('dist/testing.js')
const { createSandbox } = await released<typeof import('@halley/sandbox')>('dist/sandbox.js')
const { replayJournal, TRIAL_SANDBOX } = await released<typeof import('@halley/testing/trial')>(
  'node_modules/@halley/testing/src/trial/index.ts'
)

const LEDGER = `import { Refusal } from 'halley-dht/object'
export default class Ledger {
  lines = []
  add(line) { return this.lines.push(line) }
  refuse() { throw new Refusal('NO') }
  all() { return this.lines }
}`

/** The hours that a run has behind it at the stop. */
const AGES = [0, 1, 2, 3, 4]

/**
 * Each scene is stopped at each age: undisturbed, while it cleans up after a cancellation, and an
 * hour before one.
 */
const plays = (Object.keys(SIGNALS) as Scene[]).flatMap((scene) =>
  AGES.flatMap((age): Play[] => [
    { id: `${scene}, stopped at ${age}`, scene, startsAt: 0 - age },
    { id: `${scene}, cancelled at ${age}`, scene, startsAt: 0 - age, cancelsAt: 0 },
    { id: `${scene}, cancelled after ${age}`, scene, startsAt: 0 - age, cancelsAt: 1 }
  ])
)

await using network = await createTestNetwork(NETWORK)
const [node] = network.nodes as [TestNode]
const code = await classCode(sourceOf('races.ts'))
await node.classes.deploy('ledger', { code: await classCode(LEDGER) })
await node.classes.deploy('races', { code })

// These are cancelled while their first steps are in flight.
const hurried = Array.from({ length: 16 }, (_, at) => `steps, cancelled after ${2 * at + 1} ms`)
for (const [at, id] of hurried.entries()) {
  await node.workflow('races', id).start('steps')
  await network.advance(2 * at + 1)
  await node.workflow('races', id).cancel().catch(unlessEnded)
}

const time = network.time + AGES.length * HOUR_MS
for (const age of AGES.toReversed()) {
  await network.advance(time - age * HOUR_MS - network.time)
  await act(network, plays, -age)
}
const [objects, sends]: [ExportedObject[], ExportedSend[]] = [[], []]
for (let page = await node.ordered.export(); ; page = await node.ordered.export(page.next)) {
  objects.push(...page.objects)
  sends.push(...(page.sends ?? []))
  if (page.next === undefined) break
}
assert.notEqual(sends.length, 0, 'no step was in flight')
const endings = await finish(network, plays, time)

const sandbox = await createSandbox(TRIAL_SANDBOX)
const runs: Recording['runs'][number][] = []
// The age of an undisturbed run makes no difference to its whole journal, and neither does that of
// a cancellation.
const whole = plays.filter(
  ({ startsAt, cancelsAt }) => cancelsAt === 0 || (!cancelsAt && startsAt === 0)
)
for (const id of [...hurried, ...whole.map(({ id }) => id)]) {
  const run = node.workflow('races', id)
  const entries = await run.journal()
  const replayed = await Array.fromAsync(replayJournal(sandbox, code, `races/${id}`, entries))
  const { end } = replayed.at(-1) ?? {}
  assert.equal(end?.state, (await run.status()).state, id)
  runs.push({ id, entries, logs: replayed.flatMap(({ logs }) => logs), end })
}
await sandbox.close()

const stopped = plays.map((play, at) => ({ ...play, ending: endings[at]! }))
const recording: Recording = { code, runs, stop: { time, objects, sends, plays: stopped } }
save('', recording)
