// Tests which jobs a run has: those that a change affects, those of a shard, and how long they are said to take.
import assert from 'node:assert/strict'
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { temporaryFolder } from '../support/folder.ts'
import { repository } from '../support/repository.ts'
import { affectedBy } from './affected.ts'
import { changedFiles, changedLines, checkedOutFiles, rangeOf } from './git.ts'
import { Graph } from './graph.ts'
import { type Job, jobOfFiles, type Result, TIERS } from './job.ts'
import { forecast, shardOf, stepsAndTests } from './plan.ts'
import { STEPS } from './steps.ts'
import { Timings, unmeasured } from './timings.ts'

function enterRepository(t: TestContext) {
  const before = process.cwd()
  t.after(() => process.chdir(before))
  const sample = repository(t)
  process.chdir(sample.folder)
  return sample
}

describe('a change', () => {
  it('is what the branch and the working tree add, or what is left of a range', (t) => {
    const { commit, write, git } = enterRepository(t)
    commit({ 'a ä.ts': '1\n2\n3\n4\n', 'gone.ts': '1\n' })
    git('switch', '--quiet', '--create', 'work')
    commit({ 'a ä.ts': '1\ntwo\nthree\n4\n' })
    write({ 'a ä.ts': '0\n1\ntwo\nTHREE\n4\n', 'new.ts': 'x' })
    rmSync('gone.ts')
    assert.deepEqual(changedFiles(rangeOf()), ['a ä.ts', 'gone.ts', 'new.ts'])
    assert.deepEqual(changedFiles(rangeOf('main..work')), ['a ä.ts'])
    const linesOf = (range?: string) => Object.fromEntries(changedLines(rangeOf(range)))
    assert.deepEqual(linesOf(), { 'a ä.ts': [1, 3, 4], 'new.ts': [1] })
    assert.deepEqual(linesOf('HEAD..'), { 'a ä.ts': [1, 4], 'new.ts': [1] })
    assert.deepEqual(linesOf('main..work'), { 'a ä.ts': [3], 'new.ts': [] })
    assert.throws(() => rangeOf('main..wrok'), /"wrok" is no commit/)
  })

  it('affects the tests that need its files, and no others', (t) => {
    enterRepository(t).write({
      'packages/a/b/package.json': '{ "name": "b", "exports": { ".": "./src/index.ts" } }',
      'packages/a/b/src/index.ts': `export { one as first, type T } from './one.ts'\nexport * from './more.ts'`,
      'packages/a/b/src/more.ts': `export { two } from './two.ts'`,
      'packages/a/b/src/one.ts': `// import './two.ts'\nimport type { T } from './two.ts'\nnew URL(\`./guest/\${x}\`, import.meta.url)`,
      'packages/a/b/src/two.ts': `await import('./lazy.ts')\nthrow 'see docs/page.md'`,
      'packages/a/b/src/lazy.ts': '',
      'packages/a/b/src/guest/code.js': '',
      'docs/page.md': 'See packages/a/b/src/one.ts\n```\nnode examples/main.js\n```',
      'examples/main.js': '',
      'test/paths.ts': `export const MAIN = String(new URL('../examples/main.js', import.meta.url))`,
      'test/first.test.ts': `import {\n  first\n} from 'b'\nimport { other } from './paths.ts'`,
      'test/second.test.ts': `import { two, type T } from 'b'`,
      'test/all.test.ts': `import * as b from 'b'`,
      'test/page.test.ts': `pageOf('docs/page.md')`,
      'test/pattern.test.ts': `globSync('docs/*.md')`,
      'test/program.test.ts': `import { MAIN } from './paths.ts'\nimport './removed.ts'`
    })
    const testsOf = (file: string) =>
      globSync('test/*.test.ts')
        .filter(affectedBy([file]).hasFile)
        .map((test) => test.slice('test/'.length, -'.test.ts'.length))
        .sort()
        .join(' ')
    const expected = {
      'packages/a/b/src/one.ts': 'all first',
      'packages/a/b/src/guest/code.js': 'all first',
      'packages/a/b/src/guest/removed.js': 'all first',
      'packages/a/b/src/lazy.ts': 'all second',
      'packages/a/b/src/index.ts': 'all first second',
      'docs/page.md': 'page pattern',
      'examples/main.js': 'page pattern program',
      'test/removed.ts': 'program',
      'test/second.test.ts': 'second',
      'package-lock.json': 'all first page pattern program second',
      LICENSE: ''
    }
    assert.deepEqual(Object.fromEntries(Object.keys(expected).map((file) => [file, testsOf(file)])), expected)
  })

  it('reaches, in this checkout, what is only started, read or shown', () => {
    const graph = new Graph(checkedOutFiles())
    const steps = Object.values(STEPS).flat()
    const expected: Record<string, [affected: string[], spared: string[]]> = {
      'sandbox/src/guest/workflows/run.js': [
        ['packages/measuring/testing/test/workflows.test.ts', 'compatibility', 'package', 'types guest'],
        ['packages/dht/model/test/prng.test.ts']
      ],
      'packages/tools/cli/src/commands/lab.ts': [
        ['test/pages/three-nodes.test.ts', 'test/force/kill-all.test.ts', 'upgrade', 'lint'],
        ['packages/measuring/testing/test/workflows.test.ts', 'simulator plain 1..2']
      ],
      'packages/dht/objects/src/events/get.ts': [['simulator plain 1..2', 'faults', 'nat routers'], ['docs']],
      'packages/measuring/testing/test/timers.test.ts': [['types source'], ['compatibility', 'package']],
      'README.md': [['test/pages/readme.test.ts', 'test/architecture/architecture.test.ts'], ['upgrade']],
      'docs/start/dht.md': [
        ['test/pages/dht.test.ts', 'docs'],
        ['test/pages/readme.test.ts', 'types source']
      ]
    }
    for (const [file, [affected, spared]] of Object.entries(expected)) {
      const { hasFile, hasStep } = affectedBy([file], graph)
      const has = (name: string) => hasFile(name) || steps.some((step) => step.name === name && hasStep(step))
      assert.deepEqual([...affected, ...spared].filter(has), affected, file)
    }
  })
})

describe('the timings', () => {
  const tests = (...files: string[]): Job => ({ ...jobOfFiles(files), tier: 'long' })
  const step = (name: string): Job => ({ name, command: [], minutes: 10, tier: 'long' })
  const result = (job: Job, costs: Record<string, number>, failures: Result['failures'] = []) =>
    ({
      job,
      failures,
      costs: Object.entries(costs).map(([name, cpu]) => ({ name, cpuSeconds: cpu, wallSeconds: 2 * cpu }))
    }) as Partial<Result> as Result

  const stored = (t: TestContext, text: string) => {
    const file = join(temporaryFolder(t), 'timings.txt')
    writeFileSync(file, text)
    return file
  }
  const entriesOf = (file: string) => readFileSync(file, 'utf8').replace(/ +/g, ' ').split('\n').slice(1, -1)

  it('are recorded by file and step, and then order, split and foretell a run', (t) => {
    const file = stored(
      t,
      '1.0 1.0 long removed.ts\n1.0 1.0 quick a.ts\n90.0 90.0 long b.ts\n5.0 5.0 quick lint\n'
    )
    const pair = tests('a.ts', 'b.ts')
    const seeds = step('seeds 7..9')
    const lint: Job = { ...step('lint'), tier: 'quick' }
    const unknown = tests('c.ts')
    const all = [unknown, lint, pair, seeds]
    new Timings(file).record(
      [result(pair, { 'a.ts': 12, 'b.ts': 20 }), result(seeds, { 'seeds 7..9': 300 })],
      all
    )
    assert.deepEqual(entriesOf(file), [
      ' 10.0 22.0 long a.ts',
      ' 20.0 40.0 long b.ts',
      ' 300.0 600.0 long seeds 3 seeds',
      ' 5.0 5.0 quick lint'
    ])
    const timings = new Timings(file)
    assert.deepEqual([timings.ofFile('b.ts'), timings.ofFile('c.ts')], [20, 6])
    assert.deepEqual(timings.longestFirst(all), [seeds, pair, unknown, lint])
    assert.deepEqual(timings.shards(all, 2), [[seeds], [unknown, lint, pair]])
    assert.match(
      forecast([step('seeds 1..3'), unknown], timings),
      /^long +1 test files and 1 steps, about 10 min\n.*will take about 10 min\.\n.*"long c\.ts", .*--record long`\.$/
    )
    assert.match(forecast([tests('c.ts', 'd.ts')], timings), /"long c\.ts" and 1 more/)
  })

  it('are also recorded in a run that fails, where a failure lowers no entry', (t) => {
    const file = stored(
      t,
      ['a.ts', 'b.ts', 'hung.ts', 'early'].map((name) => `9.0 9.0 long ${name}\n`).join('')
    )
    const files = tests('a.ts', 'b.ts', 'new.ts', 'hung.ts')
    const all = [files, step('early'), step('new'), step('skipped')]
    const failed = (...places: string[]) => places.map((where) => ({ where, message: 'failed' }))
    const results = [
      result(files, { 'a.ts': 1, 'b.ts': 1, 'new.ts': 1 }, failed('b.ts:3 one', 'new.ts:3 two', files.name)),
      result(step('early'), { early: 1 }, failed('early')),
      result(step('new'), { new: 1 }, failed('new'))
    ]
    new Timings(file).record(results, all)
    assert.deepEqual(entriesOf(file), [
      ' 0.0 0.0 long a.ts',
      ' 9.0 9.0 long b.ts',
      ' 9.0 9.0 long early',
      ' 9.0 9.0 long hung.ts',
      ' 1.0 2.0 long new',
      ' 1.0 2.0 long new.ts'
    ])
    assert.deepEqual(unmeasured(all, results), ['long hung.ts', 'long skipped'])
  })
})

describe('the workflows', () => {
  it('run every file and step of every tier exactly once', () => {
    const lines = globSync('.github/workflows/*.yml').flatMap((file) => [
      ...readFileSync(file, 'utf8').matchAll(/^ +- (quick|long|release)(?: --shard (\S+))?$/gm)
    ])
    const namesOf = (jobs: readonly Job[]) => jobs.flatMap(({ name, files = [name] }) => files).sort()
    const timings = new Timings()
    for (const tier of TIERS) {
      const all = stepsAndTests(tier)
      const own = lines.filter(([, name]) => name === tier)
      const shards = own.map(([, , shard = '1/1']) => shardOf(all, shard, timings))
      assert.deepEqual(namesOf(shards.flat()), namesOf(all), tier)
    }
  })

  it('cannot name a shard that does not exist', () => {
    for (const text of ['0/4', '5/4', '1/0', '2', '1/2/3'])
      assert.throws(() => shardOf([], text, new Timings()), /such as 2\/4/)
  })
})
