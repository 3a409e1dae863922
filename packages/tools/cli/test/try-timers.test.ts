import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'

const CODE = `export default {
  cleared: 0,
  deletes: false,
  arm() {
    for (let at = 0; at < 17; at++) comet.setTimer('timer ' + at, { at: 1 })
    for (let at = 0; at < this.cleared; at++) comet.clearTimer('timer ' + at)
    if (this.deletes) comet.deleteSelf()
  },
  onMerge() { this.arm(); return this },
  onGet() { this.arm() },
  onTimer() {}
}`

test('try refuses a handler that leaves more than 16 timers, as a node does', async (t) => {
  const file = join(temporaryFolder(t), 'timers.aso.js')
  await writeFile(file, CODE)
  for (const event of [['--event', 'merge', '--siblings', '[{}, {}]'], []]) {
    const { code, err } = await captured('try', file, ...event)
    assert.equal(code, 1)
    assert.match(err, /would have 17 timers; at most 16.*TIMER_INVALID/s)
    assert.equal((await captured('try', file, ...event, '--state', '{"cleared": 1}')).code, 0)
  }
  assert.equal((await captured('try', file, '--state', '{"deletes": true}')).code, 0)
})
