// Tests `Counts`, the table of counters of a package.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Counts } from '../src/counts.ts'

it('counters begin at 0, all names of the table are shown, and a result does not change later', () => {
  const counts = new Counts({ gets: 'gets asked', bytes: 'bytes sent' })
  const before = counts.all()
  counts.add('gets')
  counts.add('bytes', 40)
  counts.add('bytes', 2)
  assert.deepEqual(before, { gets: 0, bytes: 0 })
  assert.deepEqual(counts.all(), { gets: 1, bytes: 42 })
})
