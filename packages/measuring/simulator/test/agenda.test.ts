// The queue of virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import { Agenda } from '../src/world/agenda.ts'

test('actions run in order of time, and those of one moment in the order in which they were added', () => {
  const prng = createPrng('agenda')
  const agenda = new Agenda()
  const asked = Array.from({ length: 500 }, (_, order) => ({ at: prng.below(40), order }))
  const done: { at: number; order: number }[] = []
  for (const one of asked) agenda.after(one.at, () => done.push(one))
  agenda.run(100)
  assert.deepEqual(
    done,
    asked.toSorted((a, b) => a.at - b.at || a.order - b.order)
  )
  assert.equal(agenda.now, 100)
})

test('an action does not run if it was cancelled, or is due after the end of the run', () => {
  const agenda = new Agenda()
  const done: string[] = []
  const cancel = agenda.after(5, () => done.push('cancelled'))
  agenda.after(6, () => done.push('in time'))
  agenda.after(11, () => done.push('later'))
  cancel()
  agenda.run(10)
  assert.deepEqual(done, ['in time'])
})

test('an action can add another one, and a run ends when it is told to', () => {
  const agenda = new Agenda()
  let times = 0
  const again = (): void => {
    times++
    agenda.after(1, again)
  }
  again()
  agenda.run(1_000, () => times === 7)
  assert.equal(times, 7)
  assert.equal(agenda.now, 6)
})
