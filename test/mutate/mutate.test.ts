// Runs `npm run mutate` on small repositories.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { temporaryFolder } from '../support/folder.ts'
import { Program } from '../support/program.ts'
import { repository } from '../support/repository.ts'
import { until } from '../support/wait.ts'

const HEAD = `import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
`

function mutate(t: TestContext, cwd: string, words: string[], env: NodeJS.ProcessEnv = {}) {
  const program = new Program(process.execPath, [join(import.meta.dirname, 'main.ts'), ...words], {
    cwd,
    env: { ...process.env, INIT_CWD: cwd, MUTANT_MARGIN_SECONDS: '200', ...env }
  })
  t.after(() => program.stop())
  return program
}

/**
 * A repository whose only mutant loops forever. The test first writes the id of its process to the
 * file PID.
 */
function endless(t: TestContext) {
  const sample = repository(t)
  sample.write({
    'src/flag.ts': 'export const isDone = true\n',
    'test/flag.test.ts': `${HEAD}import { isDone } from '../src/flag.ts'
test('loops', () => {
  if (!isDone) writeFileSync(process.env.PID, String(process.pid))
  while (!isDone);
})`
  })
  return { ...sample, env: { PID: join(temporaryFolder(t), 'pid'), TMPDIR: temporaryFolder(t) } }
}

describe('mutating a change', { concurrency: true }, () => {
  it('reaches threads, child processes and texts, and lists what no test catches', async (t) => {
    const { folder, commit, write, git } = repository(t)
    commit({ 'src/sums.ts': 'export const old = 1 + 1\n' })
    write({
      'src/sums.ts': `export const old = 1 + 1
export function checked(a, b) {
  return a + b
}
export function unchecked(a, b) {
  return a * b
}
export function uncalled(a, b) {
  return a - b
}
`,
      'src/thread.ts': 'process.exitCode = 2 + 3\n',
      'src/child.ts': 'console.log(2 + 3)\n',
      'src/guest/text.js': '2 + 3\n',
      'test/sums.test.ts': `${HEAD}import { checked, unchecked } from '../src/sums.ts'
let before = 0
test('prepares', () => { before = 1 })
test('needs the test before it', () => { unchecked(2, 3); assert.equal(before, 1) })
test('adds (two numbers)', () => assert.equal(checked(2, 3), 5))`,
      'test/elsewhere.test.ts': `${HEAD}
test('thread', async () => assert.deepEqual(await once(new Worker('./src/thread.ts'), 'exit'), [5]))
test('child', () => assert.equal(execFileSync(process.execPath, ['src/child.ts']).toString(), '5\\n'))
test('text', () => assert.equal(eval(readFileSync('src/guest/text.js', 'utf8')), 5))`,
      'test/broken.test.ts': `${HEAD}import '../src/sums.ts'\ntest('fails anyway', () => assert.fail('broken'))`
    })
    const status = git('status', '--short')
    const { code, out, err } = await mutate(t, folder, ['--minutes', '100']).result()
    assert.match(out, /left out.*test\/broken\.test\.ts:\d+ fails anyway/, err)
    assert.match(
      out,
      /^Survivors:\n {2}src\/sums\.ts:5 .*\n {2}src\/sums\.ts:6 {2}a \* b {2}→ {2}a \/ b\n\n/m
    )
    assert.match(out, /reaches:\n {2}src\/sums\.ts:8, 9\n\n/)
    assert.match(out, /^Of 9 mutants, 9 were tried: 5 caught, 2 survived, 2 not reached$/m)
    assert.deepEqual([code, git('status', '--short')], [1, status])
  })

  it('tries what a module computes when it is loaded with each file of the process', async (t) => {
    const { folder, write } = repository(t)
    const testOf = (name: string) => `import { test } from 'node:test'
import { ${name} } from '../src/flags.ts'
test('${name}', (t) => t.assert.ok(${name}))`
    write({
      'src/flags.ts': 'export const one = true\nexport const two = true\n',
      'test/one.test.ts': testOf('one'),
      'test/two.test.ts': testOf('two')
    })
    const { out, err } = await mutate(t, folder, ['--minutes', '100']).result()
    assert.match(out, /^Of 2 mutants, 2 were tried: 2 caught/m, err)
  })

  it('counts a hang as caught', async (t) => {
    const { folder, env } = endless(t)
    const { code, out } = await mutate(t, folder, ['--verbose'], {
      ...env,
      MUTANT_MARGIN_SECONDS: '3'
    }).result()
    assert.match(out, /^caught src\/flag\.ts:1 {2}true {2}→ {2}false\n.* s of silence/m)
    assert.equal(code, 0)
  })

  it('leaves no mutant, copy or process behind when it is killed', async (t) => {
    const { folder, env } = endless(t)
    const program = mutate(t, folder, [], env)
    await until(
      () => existsSync(env.PID) && readFileSync(env.PID, 'utf8') !== '',
      'the mutant runs'
    )
    await program.stop('SIGKILL')
    assert.equal(readFileSync(join(folder, 'src/flag.ts'), 'utf8'), 'export const isDone = true\n')
    const isRunning = () => {
      try {
        return process.kill(Number(readFileSync(env.PID, 'utf8')), 0)
      } catch {
        return false
      }
    }
    await until(() => !isRunning() && readdirSync(env.TMPDIR).length === 0, 'all is gone')
  })
})
