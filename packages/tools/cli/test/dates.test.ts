// Dates in the forms that spreadsheets write.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dateIn } from '../src/load/dates.ts'

test('a date is read in every usual form, and a time without a zone is in UTC', () => {
  for (const [iso, cells] of Object.entries({
    '2020-01-31':
      '2020-01-31|2020/1/31|31.01.2020|31. 1. 2020|1/31/2020|31/01/2020|31-Jan-2020|Jan 31, 2020|31 January 2020|1/31/2020 12:00 AM',
    '2020-02-01':
      '01.02.2020|2020.02.01|Feb. 1, 2020|1-Feb-20|1 febrero 2020|2020-01-31 24:00|2020-01-31 23:59:60',
    '2020-01-31T14:30Z':
      '2020-01-31 14:30|31/01/20 14:30 PM|1/31/2020 2:30:00\u202fPM|31.01.2020, 14:30|2020-01-31T15:30:00.000+01:00|2020-01-31 09:30:00-05',
    '2020-01-31T12:00:01.250Z': '2020-01-31T12:00:01.25Z|1/31/2020 12:00:01.250999 pm'
  }))
    for (const cell of cells.split('|')) assert.deepEqual(dateIn(cell, undefined), new Date(iso), cell)
  assert.deepEqual(dateIn('01/02/2020', 'day'), new Date('2020-02-01'))
  assert.deepEqual(dateIn('01/02/2020', 'month'), new Date('2020-01-02'))
})

test('a date that could mean another, or that does not exist, is refused', () => {
  assert.match(String(dateIn('01/02/2020', undefined)), /ambiguous/)
  assert.match(String(dateIn('01/02/20', undefined)), /ambiguous/)
  assert.match(String(dateIn('1/31/2020', 'day')), /no date with the day first/)
  for (const cell of [
    '43861',
    '2020-02-30',
    '2020-13-01',
    '2020-01-31 25:00',
    '31 Foo 2020',
    'Jan Feb 2020',
    '2020-01-31 13:00 AM',
    '2020-01-31 10:60',
    '2020-01-31 10:00:61',
    '2020-01-31 10:00+24:00',
    '2020-01-31 10:00+01:60',
    '13 Marvel 2024',
    '1.2.3',
    '2020-01-31 10:00 CET'
  ])
    assert.match(String(dateIn(cell, undefined)), /no date/, cell)
})
