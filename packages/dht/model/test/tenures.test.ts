// What a node that restarts knows of how long its neighbours have been up. B is nearer to the key than C, and N is 1.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { firstWord, positionOf } from '../src/positions.ts'
import { Tenures, type TenuresInit } from '../src/tenures.ts'

const MINUTE = 60_000

const NEIGHBOURS = [...'BC'].map((id, distance) => {
  const position = Buffer.alloc(32)
  position.writeUInt32BE((positionOf('k').high ^ distance) >>> 0)
  return { id, position }
})

it('a restart neither ends a tenure early nor prolongs it', () => {
  let wall = 0
  const start = (uptime: TenuresInit['uptime']): Tenures => {
    const startedAt = wall
    const clocks = { now: () => wall - startedAt, wall: () => wall }
    const tenures = new Tenures({ self: 'A', options: { graceMs: 60 * MINUTE }, uptime, ...clocks })
    tenures.setUp(NEIGHBOURS)
    return tenures
  }
  const homes = NEIGHBOURS.map(({ position }) => firstWord(position))
  let tenures = start(undefined)
  const isOverAfterRestart = (minute: number): boolean => {
    wall = minute * MINUTE
    tenures = start({ outages: { homes }, arrivals: tenures.arrivals(homes) })
    return tenures.isOver('C', 'k', 1, () => false)
  }
  assert.deepEqual([1, 9, 11, 12].map(isOverAfterRestart), [false, false, true, true])
})
