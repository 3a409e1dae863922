// How a node notices that it was paused or away. Both clocks count, and being idle does not.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Absence } from '../src/repair/long-absence.ts'

const HOUR = 3_600_000
const DAY = 24 * HOUR
const WALL = 1_900_000_000_000

function placed(): { absence: Absence; resumed: () => number } {
  let times = 0
  const absence = new Absence({
    graceMs: 7 * DAY,
    writeMs: 10_000,
    known: undefined,
    hasLeftovers: () => false,
    doubted: () => {},
    resumed: () => times++,
    remember: () => {}
  })
  absence.placed(0, WALL)
  return { absence, resumed: () => times }
}

// Each row: how far the monotonic and the wall clock have moved, and whether that was a pause.
const table: [string, { now: number; wall: number }, boolean][] = [
  ['the process was stopped', { now: DAY, wall: DAY }, true],
  ['the machine slept, and its monotonic clock with it', { now: 10, wall: DAY }, true],
  ['the process was stopped while the wall clock was set back', { now: DAY, wall: -DAY }, true],
  ['nothing happened until the next note is due', { now: HOUR, wall: HOUR }, false],
  ['the wall clock was set by some minutes', { now: 10, wall: HOUR / 6 }, false]
]

for (const [what, { now, wall }, stood] of table)
  it(`${stood ? 'notices that' : 'does not mind that'} ${what}`, () => {
    const { absence, resumed } = placed()
    absence.running(now, WALL + wall)
    absence.running(now + 1_000, WALL + wall + 1_000)
    assert.deepEqual([resumed(), absence.isCatchingUp(now + 2_000)], stood ? [1, true] : [0, false])
    assert.equal(absence.isCatchingUp(now + 10_000), false)
  })

it('is no witness of the time before its first contact, if that took longer than the grace time', () => {
  const presentSince = (firstContact: number): number => {
    const { absence } = placed()
    for (let now = HOUR; now < firstContact; now += HOUR) absence.running(now, WALL + now)
    absence.heard(firstContact, WALL + firstContact)
    return absence.since - WALL
  }
  assert.deepEqual([presentSince(DAY), presentSince(8 * DAY)], [0, 8 * DAY])
})
