// Tests that `halley try` warns of more timers than a node allows.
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

test('try warns of a handler that leaves more than 16 timers, which a node refuses', async (t) => {
  const file = join(temporaryFolder(t), 'timers.aso.js')
  await writeFile(file, CODE)
  const warningsOf = async (...args: string[]) => {
    const { code, out } = await captured('try', file, '--json', ...args)
    assert.equal(code, 0)
    return JSON.stringify(JSON.parse(out).warnings)
  }
  for (const event of [['--event', 'merge', '--siblings', '[{}, {}]'], []]) {
    assert.match(await warningsOf(...event), /TIMER_INVALID.*would have 17 timers; at most 16/)
    assert.doesNotMatch(await warningsOf(...event, '--state', '{"cleared": 1}'), /TIMER_INVALID/)
  }
  assert.doesNotMatch(await warningsOf('--state', '{"deletes": true}'), /TIMER_INVALID/)
})
