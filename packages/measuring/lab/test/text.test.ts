// Tests that names and cells cannot become formulas or markup in the lab's CSV, HTML and SVG.
import assert from 'node:assert/strict'
import test from 'node:test'
import { dataOf, draw, type Figure } from '../src/results/plot.ts'
import { marked, table } from '../src/results/report.ts'
import { tableOf } from '../src/results/summary.ts'

const figureOf = (name: string): Figure => ({
  name: 'figure',
  title: name,
  note: '',
  kind: 'lines',
  x: { label: name },
  y: { label: 'y' },
  series: [{ name, points: [{ x: 1, y: -2 }] }]
})

test('no cell of a CSV file begins a formula', () => {
  for (const text of ['=1+1', '+1', '-1+1', '@A1', '  =1', '＝1'])
    assert.equal(tableOf([[text]]), `'${text}\n`)
  assert.equal(tableOf([['a;=1+1;', 'b\n=1', '\t=1']]), `a;'=1+1;,"b\n'=1",'\t'=1\n`)
  assert.equal(dataOf(figureOf('=A1')), "series,kind,'=A1,y,low,high\n'=A1,measured,1,-2,,\n")
})

test('numbers and harmless text are written to a CSV file unchanged', () => {
  assert.equal(tableOf([[-1, '-1.5e-7', 'a=b-c', 'a; b', undefined]]), '-1,-1.5e-7,a=b-c,a; b,\n')
})

test('a table escapes its names and cells', () => {
  const html = table(['<i>'], [['<i>'], [marked('b', '<i>')]])
  assert.doesNotMatch(html, /<i>/)
  assert.match(html, /<td><b>&#60;i&#62;<\/b><\/td>/)
})

test('a plot has neither markup nor control characters of a name', () => {
  assert.match(draw(figureOf('<i>\u001b')), /<title>&#60;i&#62;\ufffd<\/title>/)
})
