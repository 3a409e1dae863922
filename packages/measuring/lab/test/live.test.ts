// Tests that a run in a live network (`--on network`) loses no observation, and never presents an
// earlier one as new. The network is a fake, whose objects gain a row with each get. The test of
// the command has real nodes.
import assert from 'node:assert/strict'
import {
  appendFileSync,
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import {
  metricFault,
  type RunningNetwork,
  readExperiment,
  runExperiment,
  warningsOf
} from '@halley/lab'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { READING } from '../src/objects/collector.ts'
import { Journal } from '../src/objects/journal.ts'

const DAY = 'collect: end\nduration: 24 h\nseeds: 1'
const BRIEF = 'collect: end\nduration: 1 ms\nseeds: 1'

/**
 * The fake network, a result folder, and functions that run, interrupt and kill the lab. The
 * `hooks` are called while the lab waits, reads logs, and deletes objects.
 */
function setUp(t: TestContext) {
  const room = temporaryFolder(t)
  const folder = join(room, 'results')
  writeFileSync(join(room, 'probe.js'), 'export default {}')
  const objects = new Map<string, { seen: number }[]>()
  const failure = { seq: 1, at: 0, event: 'timer', text: 'HANDLER_THREW: no luck', failed: true }
  const stops: AbortController[] = []
  let seen = 0
  const hooks = { onWait: () => {}, onLogs: () => {}, onDelete: () => {}, isDown: false }
  const network = {
    nodes: ['node'],
    put: async (key) => objects.set(key, []),
    get: async (key) => {
      const rows = objects.get(key)
      if (hooks.isDown || rows === undefined)
        return { error: hooks.isDown ? 'NODE_UNREACHABLE' : 'NOT_FOUND' }
      rows.push({ seen: ++seen })
      return { answers: [rows] }
    },
    delete: async (key) => {
      hooks.onDelete()
      return objects.delete(key)
    },
    logs: async (_node, _key, after) => {
      hooks.onLogs()
      return { lines: after ? [] : [failure], lost: false }
    },
    isWhole: async () => true
  } as RunningNetwork
  const run = async (fields: string, replace = false) => {
    const stop = new AbortController()
    stops.push(stop)
    t.after(() => stop.abort())
    const text = `program: probe.js\nworkload.objects: 1\n${fields}`
    const experiment = readExperiment(text, join(room, 'probe.yaml'), metricFault, 'network')
    const progress = () => objects.size > 0 && hooks.onWait()
    const options = { folder, network, text, replace, signal: stop.signal, progress }
    const study = await runExperiment(experiment, { ...options, on: 'network' })
    const warnings = warningsOf(study).map(({ text }) => text)
    return {
      ...study,
      warnings: warnings.join('\n'),
      metrics: study.variants[0]!.results[0]!.metrics
    }
  }
  const read = (...path: string[]) => readFileSync(join(folder, ...path), 'utf8')
  const journals = () =>
    readdirSync(join(folder, 'observations')).filter((name) => name.endsWith('.jsonl'))
  return {
    ...{ folder, network, objects, hooks, run, read, journals },
    interrupt: () => stops.forEach((stop) => void stop.abort(new Error('Ctrl-C'))),
    rows: (...path: string[]) =>
      read(...path, 'rows.csv')
        .match(/\d+$/gm)
        ?.map(Number),
    /**
     * Runs the experiment, and then restores the folder and the objects to their state at the first
     * call of the hook. That is what kill -9 at that moment would leave.
     */
    killAt: async (hook: 'onLogs' | 'onDelete', fields: string) => {
      const copy = join(room, 'copy')
      let left: typeof objects | undefined
      hooks[hook] = () => {
        if (left === undefined)
          cpSync(folder, copy, { recursive: true, filter: (one) => !one.endsWith('.lock') })
        left ??= structuredClone(objects)
      }
      await run(fields)
      rmSync(folder, { recursive: true })
      renameSync(copy, folder)
      for (const [key, rows] of left!) objects.set(key, rows)
    }
  }
}

test('a run that is stopped collects once more and reports, and the next command keeps that apart', async (t) => {
  const { folder, objects, hooks, run, interrupt, rows, read, journals } = setUp(t)
  hooks.onWait = interrupt
  const first = await run(DAY)
  assert.deepEqual([rows(), objects.size], [[1], 0])
  assert.equal(JSON.parse(read('manifest.json')).interrupted, first.interrupted ?? assert.fail())
  assert.match(read('report.html'), /interrupted after \d+ s of 24 h/)

  // Neither the same file nor a changed one is refused.
  assert.match((await run(DAY)).warnings, /have moved to interrupted/)
  hooks.onWait = () => {}
  assert.equal((await run(BRIEF)).interrupted, undefined)
  const earlier = readdirSync(join(folder, 'interrupted')).sort()
  assert.deepEqual([...earlier.map((name) => rows('interrupted', name)), rows()], [[1], [2], [3]])
  assert.match(read('interrupted', earlier[0]!, 'experiment.yaml'), /24 h/)
  assert.equal(journals().length, 3)
})

test('an undisturbed run passes the payload, counts a failure once, and warns only of that', async (t) => {
  const { network, run, rows } = setUp(t)
  const { mock } = t.mock.method(network, 'get')
  const { warnings, metrics } = await run(`${BRIEF}\nwarmup: 1 ms\nworkload.payload: 7`)
  assert.deepEqual([rows(), metrics.errors, mock.calls[0]?.arguments[1]], [[2], 1, 7])
  assert.match(warnings, /^The timer handler failed once.*no luck$/)
})

test('rows of a warm-up that is stopped are saved, and do not count', async (t) => {
  const { hooks, run, interrupt, read, journals } = setUp(t)
  hooks.onWait = interrupt
  assert.equal((await run(`${DAY}\nwarmup: 1 h`)).metrics.rows, 0)
  assert.match(read('observations', journals()[0]!), /"isMeasured":false,"rows":\[{"seen":1}\]/)
})

test('an object that fails does not keep the run open, and one that stays is named', async (t) => {
  const { network, run } = setUp(t)
  t.mock.property(READING, 'tries', 1)
  Object.assign(network, {
    get: async () => ({ error: 'HANDLER_THREW' }),
    delete: async () => false
  })
  const { warnings, interrupted } = await run(BRIEF)
  assert.match(warnings, /1 of the objects lab-\w+-\* could not be deleted/)
  assert.equal(interrupted, undefined)
})

test('a run that continues remembers that a log was incomplete', async (t) => {
  const { network, run, killAt } = setUp(t)
  const { mock } = t.mock.method(network, 'logs', async () => ({ lines: [], lost: true }))
  await killAt('onDelete', BRIEF)
  mock.restore()
  assert.match((await run(BRIEF)).warnings, /Failures of handlers may be missing/)
})

test('a stop between two runs reports the first, which the next command says that it has only found', async (t) => {
  const { hooks, run, interrupt, rows } = setUp(t)
  const fields = BRIEF.replace('seeds: 1', 'seeds: 2')
  hooks.onDelete = interrupt
  const first = await run(fields)
  assert.match(first.warnings, /1 of 2 runs are missing/)
  assert.ok(first.interrupted)
  hooks.onDelete = () => {}
  assert.match((await run(fields)).warnings, /Not measured now: 1 of 2 runs .* began at \d{4}-/)
  assert.deepEqual(rows(), [1, 2])
  assert.doesNotMatch((await run(fields, true)).warnings, /Not measured now|missing|interrupted/)
  assert.deepEqual(rows(), [3, 4])
})

test('a run that was killed continues with its objects, and counts each row and failure once', async (t) => {
  const { folder, objects, run, killAt, rows, read, journals } = setUp(t)
  await killAt('onLogs', BRIEF)
  assert.match(read('observations', journals()[0]!), /"rows":\[{"seen":1}\]/)
  appendFileSync(join(folder, 'observations', journals()[0]!), '{"object":0,"coll')
  const { warnings, metrics, interrupted } = await run(BRIEF)
  assert.deepEqual(
    [rows()?.slice(0, 2), metrics.errors, interrupted, objects.size],
    [[1, 2], 1, undefined, 0]
  )
  assert.match(warnings, /under an earlier command, which was cut off.*lasted \d+ s\./)
})

test('the unfinished files of a killed command are removed, but not those of a running one', async (t) => {
  const { folder, run } = setUp(t)
  await run(BRIEF)
  // The first process id is higher than any system uses, so it stands for a killed command.
  const names = [2 ** 31 - 1, process.ppid].map((pid) => `id.lookups.${pid}.partial`)
  for (const name of names) writeFileSync(join(folder, 'runs', name), '')
  await run(BRIEF)
  assert.deepEqual(
    readdirSync(join(folder, 'runs')).filter((name) => name.endsWith('.partial')),
    names.slice(1)
  )
})

test('a run that was killed after its last collection is reported as it was', async (t) => {
  const { objects, run, killAt, rows } = setUp(t)
  await killAt('onDelete', BRIEF)
  assert.match((await run(BRIEF)).warnings, /under an earlier command/)
  assert.deepEqual([rows(), objects.size], [[1], 0])
})

test('a killed run whose objects have expired is reported as partial, and --replace keeps its journal', async (t) => {
  const { folder, run, killAt, rows, read, journals } = setUp(t)
  await killAt('onLogs', BRIEF)
  const [name = ''] = journals()
  const old = read('observations', name).replace(/"began":"\d+/, '"began":"2001')
  const restore = () => writeFileSync(join(folder, 'observations', name), old)
  restore()
  assert.match((await run(BRIEF)).warnings, /began at 2001.* was interrupted/)
  assert.deepEqual(rows(), [1])
  restore()
  await run(BRIEF, true)
  assert.deepEqual([rows(), read('observations', journals().sort()[0]!)], [[2], old])
})

test('with a full disk the objects stay, so the same command loses no row', async (t) => {
  const { objects, run, rows } = setUp(t)
  const { add } = Journal.prototype
  const { mock } = t.mock.method(Journal.prototype, 'add', function (this: Journal, entry: object) {
    if ('endedMs' in entry)
      throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
    add.call(this, entry as never)
  })
  await assert.rejects(
    run(BRIEF),
    /no space left on device\. The saved rows are kept.*continues the run/
  )
  assert.equal(objects.size, 1)
  mock.restore()
  assert.equal((await run(BRIEF)).metrics.errors, 1)
  assert.deepEqual(rows()?.slice(0, 2), [1, 2])
})

test('if no node answers the last collection, the same command makes it later', async (t) => {
  const { objects, hooks, run, rows } = setUp(t)
  t.mock.property(READING, 'tries', 1)
  hooks.isDown = true
  assert.match((await run(BRIEF)).warnings, /No node has answered the last collection/)
  const [key = ''] = objects.keys()
  objects.get(key)!.push({ seen: 99 })
  hooks.isDown = false
  assert.equal((await run(BRIEF)).metrics.collected, 1)
  assert.deepEqual([rows()?.[0], objects.size], [99, 0])
})

test('a second command is refused while the first measures', async (t) => {
  const { hooks, run, interrupt, rows } = setUp(t)
  const begun = Promise.withResolvers<void>()
  let isOver = false
  const refusal = begun.promise.then(() => run(DAY, true)).finally(() => (isOver = true))
  refusal.catch(() => {})
  hooks.onWait = () => (isOver ? interrupt() : begun.resolve())
  await run(DAY)
  await assert.rejects(refusal, { code: 'RESULTS_TAKEN' })
  assert.deepEqual(rows(), [1])
})
