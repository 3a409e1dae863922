// Tests the reader of tables that the lab shares with `halley call --each`: it reads back whatever
// a spreadsheet writes, and refuses what has two meanings or none.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { it } from 'node:test'
import * as fc from 'fast-check'
import {
  findHeader,
  type Row,
  readRows,
  SEPARATORS,
  type Start,
  streamRows
} from '../src/spreadsheet/table.ts'
import { CellError, dateColumn, hasShortYear, numberColumn } from '../src/spreadsheet/values.ts'

const headerOf = (text: string) => findHeader(text, (cells) => cells.includes('id')) as Start
function rowsOf(text: string): Row[] {
  const rows: Row[] = []
  readRows(
    text,
    headerOf(text),
    () => false,
    (row) => rows.push(row)
  )
  return rows
}

it('reads back any table below any titles, whole or in any chunks, and knows the line of each row', async () => {
  const cell = fc.string({ unit: fc.constantFrom(...'a1é ,;|\t"\n#'), maxLength: 5 })
  const rows = fc.array(fc.tuple(cell, cell, cell))
  const separator = fc.constantFrom(...SEPARATORS)
  const property = fc.property(
    cell,
    rows,
    separator,
    fc.nat(),
    async (title, all, between, seed) => {
      const saved = (text: string) =>
        /^[a1é]*$/.test(text) ? text : `"${text.replaceAll('"', '""')}"`
      const top = `${title}\nid\n${['id', 'x', 'y'].join(between)}\n`
      const texts = all.map((cells) => `${cells.map(saved).join(between)}\n`)
      const text = top + texts.join('')
      const wanted = all
        .map((cells, at) => ({
          line: (top + texts.slice(0, at).join('')).split('\n').length,
          cells: [...cells]
        }))
        .filter(({ cells }) => cells.some(Boolean))
      assert.deepEqual(rowsOf(text), wanted)
      const cut = top.length + (seed % (text.length - top.length + 1))
      const streamed = streamRows(
        text.slice(0, cut),
        Readable.from([...text.slice(cut)]),
        headerOf(text)
      )
      assert.deepEqual(await Array.fromAsync(streamed), wanted)
    }
  )
  await fc.assert(property, { seed: 1, numRuns: 300 })
})

it('reads quotes and spaces as people type them, also in a title', () => {
  const rows = rowsOf('"An open quote\nid,size\n a , 5" disk\n "b" , "c" ')
  assert.deepEqual(
    rows.map(({ cells }) => cells),
    [
      ['a', '5" disk'],
      ['b', 'c']
    ]
  )
})

it('knows a year of two digits', () => {
  assert.deepEqual(['31.1.24', '31.1.2024', '2024-01-31'].map(hasShortYear), [true, false, false])
})

it('skips a repeated header, but no value that only resembles one', () => {
  const cellsIn = (text: string) => rowsOf(text).map(({ cells }) => cells.join())
  assert.deepEqual(cellsIn('id,x\na,b\nID,X\nx,x'), ['a,b', 'x,x'])
  assert.deepEqual(cellsIn('id\na\nid\nID'), ['a', 'ID'])
})

it('refuses a row that does not fit, with its line', () => {
  for (const [text, line, message] of [
    ['id,x\n"a\nb",1\nc', 4, /has 1 cell, and line 1 has 2/],
    ['id,x\na,4,5', 2, /has 3 cells.* quotes around one that contains ","/],
    ['id,x\na,1\nb,"2\nc,3', 3, /a quote is not closed/],
    ['id,x\na,1\nx,id\n2,b', 3, /repeated in another order/],
    ['id,x\na,1\nTotal,1\n\n', 3, /looks like a total/]
  ] as const)
    assert.throws(() => rowsOf(text), { line, message }, text)
})

it('refuses an endless cell without reading on', async () => {
  const endless = async function* () {
    for (let chunk = 0; chunk < 100; chunk++) yield 'a,b\n'.repeat(16_384)
    assert.fail('the limit was not applied')
  }
  const rows = streamRows('id,x\na,"', endless(), headerOf('id,x'))
  await assert.rejects(Array.fromAsync(rows), { line: 2, message: /more than 1000000 bytes/ })
})

it('reads a number of any locale in its notation, and never misreads it without one', async () => {
  const locales = fc.constantFrom('en-US', 'en-IN', 'de-CH', 'de-DE', 'fr-FR', 'sv-SE')
  const isRead = fc.property(
    locales,
    fc.integer(),
    fc.nat(9),
    fc.nat(3),
    (locale, seed, cut, decimals) => {
      const value = Math.trunc(seed / 10 ** cut) / 10 ** decimals
      const text = value.toLocaleString(locale)
      const mark = (0.5).toLocaleString(locale).includes(',') ? 'comma' : 'point'
      assert.equal(Number(numberColumn(';', mark).read(text)), value)
      try {
        assert.equal(Number(numberColumn(';').read(text)), value)
      } catch (error) {
        if (!(error instanceof CellError && error.isAmbiguous)) throw error
        assert.match(text, /^\D?\d{1,3}[.,]\d{3}$/)
      }
    }
  )
  await fc.assert(isRead, { seed: 1, numRuns: 500 })
})

it('turns any text into a number of JSON, or refuses it', async () => {
  const isJson = fc.property(fc.string({ unit: fc.constantFrom(...'0159,.-+() e') }), (text) => {
    try {
      return typeof JSON.parse(numberColumn(',').read(text)) === 'number'
    } catch (error) {
      return error instanceof CellError
    }
  })
  await fc.assert(isJson, { seed: 1, numRuns: 1_000 })
})

it('keeps one decimal mark in a column', () => {
  const numbers = (separator: string, ...cells: string[]) => cells.map(numberColumn(separator).read)
  assert.deepEqual(numbers(';', '7', '4,5', '1.250', '1,250'), ['7', '4.5', '1250', '1.250'])
  assert.deepEqual(numbers('\t', '1.250', '1,250'), ['1.250', '1250'])
  assert.throws(
    () => numbers('\t', '1.250', '4,5'),
    /a decimal comma, but its column has a decimal point/
  )
  assert.throws(
    () => numbers('\t', '4,5', '1.250'),
    /a decimal point, but its column has a decimal comma/
  )
  assert.deepEqual(numbers('\t', '4,5', '1.250,5', '1.250.000'), ['4.5', '1250.5', '1250000'])
  assert.equal(numberColumn('\t', 'comma').read('1.250'), '1250')
  assert.throws(() => numbers(';', '1.250'), { isAmbiguous: true })
  assert.throws(() => numbers(',', '1,250'), { isAmbiguous: true })
})

it('reads back any date from 1970 to 2069, as several countries write it', async () => {
  const formats = ['en-US', 'en-GB', 'de-DE', 'ja-JP'].flatMap((locale) =>
    (['short', 'medium'] as const).map((dateStyle) => ({
      column: dateColumn(locale === 'en-US' ? 'month' : 'day'),
      format: new Intl.DateTimeFormat(locale, { dateStyle, timeStyle: 'medium', timeZone: 'UTC' })
        .format
    }))
  )
  const property = fc.property(fc.nat(Date.UTC(2070, 0) / 1_000 - 1), (seconds) => {
    const ms = 1_000 * seconds
    for (const { column, format } of formats) assert.equal(column.read(format(ms)), ms, format(ms))
    assert.equal(dateColumn().read(new Date(ms + 7).toISOString()), ms + 7)
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

it('reads a date in every usual form, and a time without a zone is in UTC', () => {
  for (const [iso, cells] of Object.entries({
    '2020-01-31':
      '2020-01-31|2020/1/31|31.01.2020|31. 1. 2020|1/31/2020|31/01/2020|31-Jan-2020|Jan 31, 2020|31 January 2020|1/31/2020 12:00 AM',
    '2020-02-01':
      '01.02.2020|2020.02.01|Feb. 1, 2020|1-Feb-20|2020-01-31 24:00|2020-01-31 23:59:60',
    '2020-01-31T14:30Z':
      '2020-01-31 14:30|31/01/20 14:30 PM|1/31/2020 2:30:00\u202fPM|31.01.2020, 14:30|2020-01-31 09:30:00-05|2020-01-31 11:00:00 -0330 UTC',
    '2020-01-31T12:00:01.250Z': '2020-01-31T12:00:01.25Z|1/31/2020 12:00:01.250999 pm'
  }))
    for (const cell of cells.split('|'))
      assert.equal(dateColumn().read(cell), Date.parse(iso), cell)
  assert.equal(dateColumn('day').read('01/02/2020'), Date.UTC(2020, 1, 1))
  for (const cell of ['01/02/2020', '01.02.2020'])
    assert.equal(dateColumn('month').read(cell), Date.UTC(2020, 0, 2))
})

it('refuses a date that could mean another, or that does not exist', () => {
  for (const cell of ['01/02/2020', '01/02/20'])
    assert.throws(() => dateColumn().read(cell), { isAmbiguous: true })
  assert.throws(() => dateColumn('day').read('1/31/2020'), /has the month first/)
  const days = [
    '43861',
    '2020-02-30',
    '2020-13-01',
    '31 Foo 2020',
    'Jan Feb 2020',
    '13 Marvel 2024',
    '1.2.3'
  ]
  const times = [
    '25:00',
    '13:00 AM',
    '10:60',
    '10:00:61',
    '10:00+24:00',
    '10:00+01:60',
    '10:00 CET'
  ]
  for (const cell of [...days, ...times.map((time) => `2020-01-31 ${time}`)])
    assert.throws(() => dateColumn().read(cell), /is no date/, cell)
})
