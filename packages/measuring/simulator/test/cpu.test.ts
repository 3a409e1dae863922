// The simulated CPU of a node (../src/world/cpu.ts), which makes inputs wait for earlier work.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Agenda } from '../src/world/agenda.ts'
import { Cpu } from '../src/world/cpu.ts'

test('a job waits for all charges of the earlier ones, and for the end of a pause', () => {
  const agenda = new Agenda()
  const cpu = new Cpu(agenda, { inputMs: 1, messageMs: 5 })
  const begun: string[] = []
  for (const name of ['a', 'b', 'c'])
    cpu.run(() => {
      begun.push(`${name} at ${agenda.now}`)
      cpu.charge('inputMs')
      cpu.charge('messageMs')
    })
  agenda.after(10, () => cpu.pause(100))
  agenda.pass(1_000)
  assert.deepEqual(begun, ['a at 0', 'b at 6', 'c at 110'])
  assert.equal(cpu.usedMs, 18)
})
