// The reader of cells and dates that the lab shares with `halley call --each`: it reads back whatever a spreadsheet writes.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from 'fast-check'
import { cellsOf, DELIMITERS, rowsOf } from '../src/spreadsheet/cells.ts'
import { parseDate } from '../src/spreadsheet/dates.ts'

it('reads back any table, and knows the line of each row', async () => {
  const cell = fc
    .string({ unit: fc.constantFrom(...'a1é ,;|\t"\n#'), maxLength: 5 })
    .map((text) => text.trim())
  const table = fc.array(fc.array(cell, { minLength: 1 }), { minLength: 1 })
  const lineEnd = fc.constantFrom('\n', '\r\n', '\r')
  const property = fc.property(table, fc.constantFrom(...DELIMITERS), lineEnd, (rows, delimiter, end) => {
    const saved = (text: string) => (/^[^,;|\t"\n#]+$/.test(text) ? text : `"${text.replaceAll('"', '""')}"`)
    const texts = rows.map((cells) => cells.map(saved).join(delimiter))
    const read = rowsOf(texts.join(end))
    assert.deepEqual(
      read.map(({ text }) => cellsOf(text, delimiter)),
      rows
    )
    assert.equal(read.at(-1)?.number, texts.with(-1, '').join('\n').split('\n').length)
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

it('reads back any date from 1970 to 2069, as several countries write it', async () => {
  const formats = ['en-US', 'en-GB', 'de-DE', 'ja-JP'].flatMap((locale) =>
    (['short', 'medium'] as const).map((dateStyle) => ({
      order: locale === 'en-US' ? ('month' as const) : ('day' as const),
      format: new Intl.DateTimeFormat(locale, { dateStyle, timeStyle: 'medium', timeZone: 'UTC' }).format
    }))
  )
  const property = fc.property(fc.nat(Date.UTC(2070, 0) / 1_000 - 1), (seconds) => {
    const ms = 1_000 * seconds
    for (const { order, format } of formats) assert.equal(parseDate(format(ms))?.ms[order], ms, format(ms))
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

it('reads a time as Go writes it, with its zone and all its digits', () => {
  const ms = Date.UTC(2024, 2, 13, 15, 30, 0, 123)
  assert.partialDeepStrictEqual(parseDate('2024-03-13 12:00:00.1235 -0330 UTC'), {
    ms: { day: ms },
    fractionMs: 0.5
  })
})
