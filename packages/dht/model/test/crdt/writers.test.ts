// Tests which writers the state of `crdt` fields remembers, and which writes it counts as seen.
// src/crdt/writers.ts explains stamps, lines, periods and archives.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isArchive, type Line, Writers } from '../../src/crdt/writers.ts'

const DAY = 86_400_000

const actorOf = (database: number, start = 0) =>
  start.toString(16).padStart(10, '0') + database.toString(16).padStart(6, '0')

function lineOf(database: number, from: number, to = from): Line {
  return { actor: actorOf(database), first: 1, since: from, from, to }
}

/** The first and the last stamp of each line. */
const stretches = ({ lines }: Writers) => lines.map(({ from, to }) => [from, to])

test('the order of the lines does not depend on the order of a merge', () => {
  const lines = [
    lineOf(4, 10),
    lineOf(3, 20),
    lineOf(5, 20),
    { ...lineOf(1, 20), first: 2 },
    lineOf(2, 30)
  ]
  const [one, other] = [
    new Writers(lines.slice(0, 2).reverse()),
    new Writers(lines.slice(2).reverse())
  ]
  assert.deepEqual(Writers.union(one, other).lines, lines)
  assert.deepEqual(Writers.union(other, one).lines, lines)
})

test('a write continues a line only if it has seen all of that line, and its database has not rested for a week', () => {
  const writers = new Writers()
  const line = writers.addLast(actorOf(1), 5, 10, true)
  assert.equal(writers.addLast(actorOf(1), 5, 20, true), line)
  assert.equal(writers.addLast(actorOf(1), 1, 20 + 7 * DAY, true), line)
  const gapped = writers.addLast(actorOf(1), 6, 8 * DAY, true)
  assert.deepEqual([gapped.since, gapped.from], [10, 8 * DAY])
  assert.equal(writers.addLast(actorOf(1), 6, 15 * DAY + 1, true).since, 15 * DAY + 1)
})

test('a period keeps the four lines that were written last, and up to 256 beside siblings', () => {
  const writers = new Writers()
  const write = (start: number, at: number, isAlone: boolean) =>
    writers.addLast(actorOf(1, start), 1, at, isAlone)
  for (let start = 1; start <= 6; start++) write(start, 10 * start, false)
  assert.equal(writers.lines.length, 6)
  write(7, 70, true)
  assert.deepEqual(stretches(writers), [
    [10, 39],
    [40, 40],
    [50, 50],
    [60, 60],
    [70, 70]
  ])
  for (let start = 8; start <= 258; start++) write(start, 10 * start, false)
  assert.equal(writers.lines.length, 256)
  write(259, 2_590, false)
  assert.equal(writers.lines.length, 5)
})

test('a line that began first and still continues holds the archive back', () => {
  const writers = new Writers()
  for (const [index, start] of [1, 2, 3, 4, 1, 5].entries())
    writers.addLast(actorOf(1, start), 1, 10 + index, true)
  assert.deepEqual(writers.lines.filter(isArchive), [])
})

test('a period is forgotten once 16 later ones exist and it has ended 37 days ago, or once 256 later ones exist', () => {
  const horizonAt = (periods: number, now: number) => {
    const writers = new Writers(
      Array.from({ length: periods }, (_, index) => lineOf(index, 1 + index))
    )
    writers.addLast(actorOf(999), 1, now, true)
    return writers.horizon
  }
  assert.deepEqual(
    [horizonAt(15, 99 * DAY), horizonAt(16, 99 * DAY), horizonAt(20, 99 * DAY)],
    [0, 1, 5]
  )
  assert.deepEqual([horizonAt(16, 1 + 37 * DAY), horizonAt(16, 2 + 37 * DAY)], [0, 1])
  assert.deepEqual([horizonAt(255, DAY), horizonAt(256, DAY)], [0, 1])
})

test('the archive of everybody has seen the periods that ended within it, and none that continued beyond it', () => {
  const own = new Writers([{ actor: '', first: 0, since: 0, from: 10, to: 50 }])
  const [ended, continued, earlier] = [lineOf(1, 20, 50), lineOf(2, 20, 51), lineOf(3, 9)]
  const isSeen = own.seen(new Writers([ended, continued, earlier]))
  assert.deepEqual(
    [ended, continued, earlier].map((line) => isSeen({ line, at: line.from })),
    [true, false, false]
  )
  assert.equal(own.latest, 50)
})

test("a write in the other side's archive of everybody counts as seen if any line here covers its stamp", () => {
  const line = { actor: '', first: 0, since: 0, from: 10, to: 50 }
  const isSeen = new Writers([lineOf(1, 20, 30)]).seen(new Writers([line]))
  assert.deepEqual(
    [19, 20, 30, 31].map((at) => isSeen({ line, at })),
    [false, true, true, false]
  )
})

test('an archive reaches back to the first write that it has taken', () => {
  const everybody = { actor: '', first: 0, since: 0, from: 50, to: 50 }
  const union = Writers.union(
    new Writers([everybody]),
    new Writers([lineOf(1, 20, 50), lineOf(2, 10, 60)])
  )
  assert.deepEqual(stretches(union), [
    [10, 60],
    [20, 50]
  ])
})
