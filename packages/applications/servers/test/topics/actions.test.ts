// Tests the parser of a message's buttons with generated text.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { actionsOf } from '../../src/topics/actions.ts'
import { NtfyError } from '../../src/topics/errors.ts'

const RUNS = { seed: 1, numRuns: 500 }
const textOf = (...parts: string[]) => fc.string({ unit: fc.constantFrom(...parts), minLength: 1 })

test('any text in quotes stays as it is', async () => {
  const texts = textOf(...',;=\'" \nü.a', '\\a')
  const quoted = (text: string, quote: string) =>
    quote + text.replaceAll(quote, `\\${quote}`) + quote
  await fc.assert(
    fc.property(texts, texts, fc.constantFrom('"', "'"), (label, value, quote) => {
      const one = `Copy, ${quoted(label, quote)} , value=${quoted(value, quote)}`
      const action = { action: 'copy', label, value, clear: false }
      assert.deepEqual(actionsOf(`${one}; ${one}`), [
        { id: '1', ...action },
        { id: '2', ...action }
      ])
    }),
    RUNS
  )
})

test('any other text gives buttons with a label, or an error that says what is wrong', async () => {
  const words = [
    'view,',
    'broadcast,',
    'a,',
    'clear=',
    'headers.',
    '__proto__',
    '[{',
    '}]',
    ...',;="\'\\ '
  ]
  let buttons = 0
  await fc.assert(
    fc.property(textOf(...words), (text) => {
      try {
        for (const action of actionsOf(text)) {
          assert.ok('label' in action)
          buttons++
        }
      } catch (error) {
        if (!(error instanceof NtfyError) || /Cannot|not a function/.test(error.message))
          throw error
      }
    }),
    RUNS
  )
  assert.ok(buttons > 0)
})
