// A demo that is killed leaves no node behind. This is apart from demo.test.ts, which the quick
// tier runs.
import assert from 'node:assert/strict'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER, Program } from '../../../../test/support/program.ts'
import { until } from '../../../../test/support/wait.ts'

test('the nodes of a killed demo end, too', async (t) => {
  // A killed demo cannot remove its folder.
  const folder = temporaryFolder(t)
  const env = { ...process.env, TMPDIR: folder, TEMP: folder }
  const demo = new Program(process.execPath, [LAUNCHER, 'demo', '--json', '--nodes', '4'], { env })
  t.after(() => demo.stop('SIGKILL'))
  await demo.matches(/(?:"started".*\n[\s\S]*){4}/)
  const pids = demo.lines
    .map((line) => JSON.parse(line))
    .flatMap(({ event, pid }) => (event === 'started' ? [pid] : []))
  assert.equal(pids.length, 4)
  demo.child.kill('SIGKILL')
  await demo.ended
  await until(() => !pids.some(isAlive), 'the nodes to end')
})

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false
    throw error
  }
}
