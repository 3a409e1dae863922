// Legal keys and texts that careless code changes: decoders drop marks, `trim` drops spaces,
// patterns end lines at separators, URLs reserve characters, and JavaScript sorts characters beyond
// U+FFFF in another order than UTF-8.
import * as fc from 'fast-check'
import { KEY_BYTES } from '../src/settings/limits.ts'

const ODD_PARTS = [
  ...'\ufeff\ufffe\uffff\ufffd\u2028\u2029\u0085\u00a0\u200b\u202e\ue000\uff5e\u{10000}\u{1f600}\u{10ffff}',
  ...' /\\?#%&+=;"\'$-.a',
  '..',
  '%2F',
  '\u00e9',
  'e\u0301'
]

/** Each odd part alone and at both ends of a key, and the longest keys. */
export const ODD_KEYS: readonly string[] = [
  ...ODD_PARTS.flatMap((part) => [part, `${part}id${part}`]),
  'id',
  '\ufeffid',
  '\ufeff\ufeffid',
  '__proto__',
  'k'.repeat(KEY_BYTES),
  `${'\ufeff'.repeat(Math.floor(KEY_BYTES / 3))}k`,
  '\u{1f600}'.repeat(KEY_BYTES / 4)
]

export const oddKeys: fc.Arbitrary<string> = fc.oneof(
  fc.constantFrom(...ODD_KEYS),
  fc.string({ unit: fc.constantFrom(...ODD_PARTS), minLength: 1 })
)

/** Texts may also have control characters. */
export const oddTexts: fc.Arbitrary<string> = fc.string({
  unit: fc.constantFrom(...ODD_PARTS, ...'\0\t\r\n\u001b\u007f', '\r\n', '\n\n')
})
