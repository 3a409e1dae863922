// Statistics, and how figures and tables are written.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { count, figure, median, table } from '../src/figures.ts'
import { growthOf } from '../src/suites/soak.ts'

test('the median of no samples is written as a dash', () => {
  assert.equal(median([40, 5, 100]), 40)
  assert.equal(count(figure(median([]))), '–')
})

test('numbers have three significant digits, and commas between thousands', () => {
  assert.equal(count(figure(1_234_567)), '1,230,000')
  assert.equal(count(figure(0.123_456)), '0.123')
  assert.equal(count(null), '–', 'as results in JSON have it')
})

test('the columns of a table are aligned', () => {
  assert.equal(
    table(
      ['', 'ms'],
      [
        ['a get', 1_000],
        ['b', undefined]
      ]
    ),
    ['|       |    ms |', '| ----- | ----: |', '| a get | 1,000 |', '| b     |     – |'].join('\n')
  )
})

test('growth follows the line through all values, so that a single outlier hardly counts', () => {
  assert.equal(growthOf([10, 10, 10, 10]), 0)
  assert.ok(Math.abs(growthOf([9, 10, 11]) - 0.2) < 1e-9)
  assert.ok(Math.abs(growthOf([10, 10, 20, 10, 10])) < 1e-9)
})
