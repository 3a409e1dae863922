// Tests when a neighbour's "tenure", its time as a home of a key, is over
// (../src/peers/tenures.ts). B is nearer to the key than C, and N is 1, so B takes the place of C
// after ten minutes.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { firstWord, positionOf } from '@halley/model'
import { Tenures, type TenuresInit } from '../src/peers/tenures.ts'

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

/** In each step, these nodes are up for so many minutes. */
function after(steps: [up: string, minutes: number][], uptime?: TenuresInit['uptime']): Tenures {
  let time = 0
  const tenures = new Tenures({
    self: 'A',
    options: { graceMs: 60 * MINUTE },
    uptime,
    now: () => time,
    wall: () => time
  })
  for (const [up, minutes] of steps) {
    tenures.setUp(NEIGHBOURS.filter(({ id }) => up.includes(id)))
    time += minutes * MINUTE
  }
  return tenures
}

const isOver = (tenures: Tenures, node = 'C'): boolean => tenures.isOver(node, 'k', 1, () => false)

it('only a nearer node that takes copies ends a tenure', () => {
  const tenures = after([['BC', 11]])
  assert.deepEqual(
    [isOver(tenures), isOver(tenures, 'B'), tenures.isOver('C', 'k', 1, () => true)],
    [true, false, false]
  )
})

it('a node that was away keeps its tenure for the grace time, and for ten minutes after its return', () => {
  const away = (minutes: number) =>
    isOver(
      after([
        ['C', 1],
        ['', minutes]
      ])
    )
  const back = (minutes: number) =>
    isOver(
      after([
        ['C', 1],
        ['B', 30],
        ['BC', minutes]
      ])
    )
  assert.deepEqual([away(59), away(60), back(9), back(10)], [false, true, false, true])
})

it('a former neighbour has stayed up only if it is met within a minute of the restart', () => {
  const uptime = { outages: { homes: NEIGHBOURS.map(({ position }) => firstWord(position)) } }
  const metAfter = (minutes: number) =>
    isOver(
      after(
        [
          ['C', minutes],
          ['BC', 0]
        ],
        uptime
      )
    )
  assert.deepEqual([metAfter(0.9), metAfter(1)], [true, false])
})

it('a node has been a home from the moment that it is seen up', () => {
  const tenures = after([['B', 0]])
  assert.deepEqual([tenures.wasHome('B'), tenures.wasHome('C')], [true, false])
})

it('an arrival is stored for ten minutes, and only with its home', () => {
  const word = firstWord(NEIGHBOURS[0]!.position)
  assert.deepEqual(after([['BC', 10]]).arrivals([word]), [[word, 0]])
  assert.deepEqual(after([['BC', 11]]).arrivals([word]), [])
})
