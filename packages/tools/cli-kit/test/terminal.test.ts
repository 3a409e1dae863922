// Users' text stays text: reports and terminals get it escaped, and data in a pipe is unchanged.
import assert from 'node:assert/strict'
import test from 'node:test'
import {
  aligned,
  columns,
  guardConsole,
  guarded,
  printable,
  printData,
  printValue
} from '../src/index.ts'

const RAW = 'a\u001b[2J\u009b\u202e'
const ESCAPED = 'a\\u001b[2J\\u009b\\u202e'

function recording({ isPipe = false, isJson = false } = {}) {
  const written: string[] = []
  const write = (text: string) => void written.push(text)
  const confirm = async (question: string) => written.push(question) > 0
  const output = { out: write, err: write, status: write, confirm, colour: !isPipe }
  return { written, terminal: guarded(isPipe ? { ...output, pipe: write } : output, isJson) }
}

test('a terminal gets no control character, whichever way a command prints', async () => {
  for (const isJson of [false, true]) {
    const { written, terminal } = recording({ isJson })
    terminal.out(RAW)
    terminal.err(RAW)
    terminal.status?.(RAW)
    await terminal.confirm?.(RAW)
    printData(terminal, `${RAW}\r\n`)
    terminal.out(RAW, 'bold')
    assert.deepEqual(written, [...Array(5).fill(ESCAPED), `\u001b[1m${ESCAPED}\u001b[0m`])
  }
})

test('a pipe gets data unchanged, and reports escaped', () => {
  const { written, terminal } = recording({ isPipe: true })
  printData(terminal, `${RAW}\r\n `)
  printValue(terminal, '\u200f')
  terminal.out(RAW, 'bold')
  assert.deepEqual(written, [`${RAW}\r\n `, '"\u200f"\n', ESCAPED])
})

test('with --json the result is data, and errors are still escaped', () => {
  const { written, terminal } = recording({ isPipe: true, isJson: true })
  terminal.out('"\u202e"')
  terminal.err('"\u202e"')
  assert.deepEqual(written, ['"\u202e"\n', '"\\u202e"'])
})

test('Persian text and emoji stay readable', () => {
  const scotland = '🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}'
  for (const text of ['می\u200cخواهم', '👩\u200d💻', '❤\ufe0f', '\u06dd١', scotland])
    assert.equal(printable(text), text)
})

test('escaped JSON has the same value', () => {
  const value = `${RAW}\u007f\u2028\u{e0041}\ufeff`
  const json = printable(JSON.stringify(value))
  assert.match(json, /^[ -~]+$/)
  assert.equal(JSON.parse(json), value)
})

test('a cell forges no row or column', () => {
  assert.equal(aligned([['owner', 'a\n  b\tc']]), '  owner  a\\n  b c')
  assert.equal(
    columns([
      ['a\nb', 'x'],
      ['c', 'y']
    ]),
    '  a\\nb  x\n  c     y'
  )
})

test('what servers report through the console is escaped', (t) => {
  const printers = [
    t.mock.method(console, 'error', () => {}),
    t.mock.method(console, 'warn', () => {})
  ]
  guardConsole()
  console.error('key:', RAW)
  console.warn('key:', RAW)
  for (const { mock } of printers) assert.deepEqual(mock.calls[0]?.arguments, [`key: ${ESCAPED}`])
})
