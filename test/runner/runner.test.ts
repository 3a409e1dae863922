// Tests that `npm test` cannot pass by accident, and that it ends and names the culprit, whatever
// hangs. The files in `samples` are test files that misbehave on purpose.
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { temporaryFolder } from '../support/folder.ts'
import { Program } from '../support/program.ts'
import { type Job, jobOfFiles, runJob, TIERS } from './job.ts'
import { shardOf, stepsAndTests } from './plan.ts'
import { sideBySide } from './schedule.ts'
import { summarize } from './summary.ts'
import { jobsOfTier } from './tiers.ts'

/** The limit of silence in these tests. It is long enough to start a process on a busy machine. */
const SECONDS = 20

function runner(t: TestContext, samples: string, env: NodeJS.ProcessEnv = {}) {
  const words = ['test/run.ts', `test/runner/samples/${samples}.ts`]
  return new Program(process.execPath, words, {
    env: { ...process.env, CI: '', INIT_CWD: process.cwd(), TMPDIR: temporaryFolder(t), ...env }
  }).result()
}

const ON_LINUX = {
  skip: process.platform !== 'linux' && 'this machine does not show whether a process is idle'
}

/** Runs the samples with a short limit on their start. */
function starting(t: TestContext, samples: readonly string[], env: Record<string, string> = {}) {
  const job = jobOfFiles(samples.map((name) => `test/runner/samples/${name}.ts`))
  return runJob({ ...job, env, startSeconds: 1 }, join(temporaryFolder(t), 'log'), t.signal)
}

function step(t: TestContext, script: string, more: Partial<Job> = {}) {
  const job = { name: 'step', command: ['node', '-e', script], minutes: 5, ...more }
  return runJob(job, join(temporaryFolder(t), 'log'), t.signal)
}

// These run at the same time, because they mostly wait.
describe('the runner', { concurrency: true }, () => {
  const FAULTS = {
    blocked: `was ended after ${SECONDS} s of silence in the test "blocks its thread"`,
    'never-settles': `was ended after ${SECONDS} s of silence in the test "waits for what never comes" > "deep inside"`,
    'held-output': 'has ended, but a process that it started holds its output',
    'left-open':
      'the fault itself[^]*continued after its last test. What it left open: .*TCPServerWrap',
    'early-exit': 'ended with exit code 0 before its last test',
    'late-error': 'ended with exit code 1[^]*too late',
    'failing-hook': 'outside of its tests\\s+cannot clean up',
    empty: 'ran no test',
    unloadable: 'cannot be loaded',
    'never-loads': 'could not start its tests on Node .* has not finished loading'
  }
  for (const [sample, fault] of Object.entries(FAULTS))
    it(`fails for the sample ${sample}, and says why`, async (t) => {
      const { code, out } = await runner(t, sample, { TEST_SILENCE_SECONDS: String(SECONDS) })
      assert.match(out, new RegExp(`^FAILED .*samples/${sample}\\.ts[^]*${fault}`, 'm'))
      assert.equal(code, 1)
    })

  it('runs a filler beside the first jobs, at the lowest priority, and every job once', async (t) => {
    const jobs = [...'abcdefXYZ'].map(
      (name): Job => ({ name, command: [], minutes: 1, ...(name < 'a' && { isFiller: true }) })
    )
    const begun: string[] = []
    await sideBySide(jobs, t.signal, async ({ name }) => void begun.push(name))
    assert.deepEqual([begun[0], begun.sort().join('')], ['X', 'XYZabcdef'])
    const script = 'setInterval(() => os.getPriority() === 19 && process.exit(), 10)'
    assert.deepEqual((await step(t, script, { isFiller: true, minutes: 2 })).failures, [])
  })

  const OBSTACLES = {
    'never-loads': 'been idle for 1 s',
    'never-declares': 'been idle for 1 s',
    'blocks-loading': 'been idle for 1 s',
    'loops-loading': 'computed for 6 s'
  }
  for (const [sample, what] of Object.entries(OBSTACLES))
    it(`gives up on starting the sample ${sample}, and says why`, ON_LINUX, async (t) => {
      const { failures } = await starting(t, ['beyond-the-machine', sample])
      const why = `samples/${sample}\\.ts has not finished loading\\..* The process has ${what}\\.$`
      assert.match(
        failures.map(({ message }) => message).join(),
        RegExp(`^could not start its tests.*${why}`)
      )
    })

  it('gives up if node:test never starts a test', ON_LINUX, async (t) => {
    const NODE_OPTIONS =
      '--import=data:text/javascript,await(new(Promise)(()=>setInterval(()=>{},1e3)))'
    const { failures } = await starting(t, ['tagged'], { NODE_OPTIONS })
    assert.match(
      `${failures[0]?.message}`,
      /^could not start its tests.*node:test does not run the first test/
    )
  })

  it('waits for a file that is slow to load because of other work, and for slow hooks and tests', async (t) => {
    const { passed, failures } = await starting(t, ['slow'])
    assert.deepEqual([passed, failures], [1, []])
  })

  it('gives no test a second try', async (t) => {
    const TRIES = join(temporaryFolder(t), 'tries')
    const { code, out } = await runner(t, 'passes-later', { TRIES })
    assert.match(out, /^0 passed, 1 failed, 0 skipped$/m)
    assert.deepEqual([code, readFileSync(TRIES, 'utf8')], [1, 'x'])
  })

  it('names every skip, and fails in CI unless the machine is the reason', async (t) => {
    const samples = '{not-installed,beyond-the-machine}'
    const [own, ci] = await Promise.all([runner(t, samples), runner(t, samples, { CI: 'true' })])
    for (const { out } of [own, ci])
      assert.match(out, /^not run, because this machine has no such feature: /m)
    assert.match(own.out, /^not run, because the program is not installed: .* needs a program$/m)
    assert.match(
      ci.out,
      /^FAILED .* needs a program\n.*did not run.*the program is not installed$/m
    )
    assert.deepEqual([own.code, ci.code], [0, 1])
  })

  it('ends a step that hangs, with its child processes', async (t) => {
    const script = `
      console.log('begun')
      require('node:child_process').spawn(process.execPath, ['-e', 'setTimeout(() => {}, 600_000)'], { stdio: 'inherit' })`
    const { failures } = await step(t, script, { minutes: SECONDS / 60 })
    assert.deepEqual(failures, [
      { where: 'step', message: `was ended after ${SECONDS / 60} minutes\nbegun` }
    ])
  })

  it('passes a step only with exit code 0', async (t) => {
    const results = await Promise.all([
      step(t, ''),
      step(t, 'process.exit(2)'),
      step(t, 'process.kill(process.pid)'),
      step(t, '', { command: ['no-such-program'] })
    ])
    assert.deepEqual(
      results.map(({ passed, failures }) => [passed, failures.length]),
      [
        [1, 0],
        [0, 1],
        [0, 1],
        [0, 1]
      ]
    )
  })

  it('fails a run that is interrupted, or checks nothing', async (t) => {
    const [passed, skipped] = await Promise.all([
      step(t, ''),
      step(t, '', { skip: () => 'this machine is odd' })
    ])
    const run = { notRun: 0, isStrict: false, wallSeconds: 1, cpuSeconds: 10 }
    assert.equal(summarize([passed, skipped], run).hasPassed, true)
    assert.equal(summarize([passed], { ...run, notRun: 1 }).hasPassed, false)
    assert.equal(summarize([skipped], run).hasPassed, false)
  })
})

describe('the tiers', () => {
  const filesOf = (tier: (typeof TIERS)[number]) =>
    jobsOfTier(tier).flatMap(({ files = [] }) => files)

  it('have every test file', () => {
    // The tests of the templates belong to the projects that `halley init` makes.
    const all = globSync('**/*.test.{ts,tsx,js,mjs}', {
      exclude: ['**/node_modules', 'packages/tools/cli/template']
    })
    assert.deepEqual([...new Set(TIERS.flatMap(filesOf))].sort(), all.sort())
  })

  it('have no test that hides from them, or passes by failing', () => {
    // A tagged subtest would run in no tier: its parent has no tag.
    const hiding = /\bt\.test\(\s*(forReleaseIf|.*\[release\])|\.runOnly\(|\bexpectFailure\b/
    const files = TIERS.flatMap(filesOf).filter((file) => !import.meta.filename.endsWith(file))
    assert.deepEqual(
      files.filter((file) => hiding.test(readFileSync(file, 'utf8'))),
      []
    )
  })

  it('have no helper with a top-level hook, which would serve only the first file that imports it', () => {
    const helpers = globSync('**/*.ts', { exclude: ['**/node_modules', 'dist'] }).filter(
      (file) => /(?<!\.test)\.ts$/.test(file) && !file.startsWith('test/runner/samples/')
    )
    assert.deepEqual(
      helpers.filter((file) => /^(before|after)(Each)?\(/m.test(readFileSync(file, 'utf8'))),
      []
    )
  })

  it('keep files that mock timers apart from other files', () => {
    const jobs = jobsOfTier('long').map(({ files = [] }) => files.join())
    const together = (...names: string[]) =>
      jobs.some((files) => names.every((name) => files.includes(name)))
    assert.equal(together('bittorrent/test/counts', 'pkarr/relay'), true)
    assert.equal(together('bittorrent/test/dht-swarms', 'pkarr/relay'), false)
    // This one mocks them through a helper.
    assert.equal(together('network/test/asker', 'network/test/heartbeats'), true)
  })

  it('have a quick test of every package', () => {
    const quick = filesOf('quick')
    const tested = globSync('{packages/*/*/test,sandbox/test,examples,benchmarks}')
    assert.deepEqual(
      tested.filter((folder) => !quick.some((file) => file.startsWith(folder))),
      []
    )
  })
})

describe('the workflows', () => {
  it('run every file and step of every tier exactly once', () => {
    const lines = globSync('.github/workflows/*.yml').flatMap((file) => [
      ...readFileSync(file, 'utf8').matchAll(/^ +- (quick|long|release)(?: --shard (\S+))?$/gm)
    ])
    const namesOf = (jobs: readonly Job[]) =>
      jobs.flatMap(({ name, files = [name] }) => files).sort()
    for (const tier of TIERS) {
      const all = stepsAndTests(tier)
      const own = lines.filter(([, name]) => name === tier)
      const shards = own.map(([, , shard = '1/1']) => shardOf(all, shard))
      assert.deepEqual(namesOf(shards.flat()), namesOf(all), tier)
    }
  })

  it('cannot name a shard that does not exist', () => {
    for (const text of ['0/4', '5/4', '1/0', '2', '1/2/3'])
      assert.throws(() => shardOf([], text), /such as 2\/4/)
  })
})
