// Reads a number as spreadsheets write it. 1,250 is over a thousand in London and under two in Berlin, so only a column's type may decide that.

export type NumberType = 'number' | 'point-number' | 'comma-number'

/** Digits, which may be in groups of three or in India's groups of two, and a fraction. Separators do not mix: 1 000,001 has a decimal comma. */
const WITH_POINT =
  /^([-+]?)(\d*|[1-9]\d{0,2}(?:(?:,\d{3})+|(?:['’\s]\d{3})+)|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.(\d+))?(e[-+]?\d+)?$/i
const WITH_COMMA = /^([-+]?)(\d*|[1-9]\d{0,2}(?:(?:\.\d{3})+|(?:['’\s]\d{3})+))(?:,(\d+))?(e[-+]?\d+)?$/i

const TYPES = 'the type point-number reads 1,234.5, and comma-number 1.234,5'

/** The number as JSON, or why it is refused. */
export function numberIn(
  cell: string,
  type: NumberType,
  delimiter: string
): { json: string } | { why: string } {
  // Accountants write a negative amount as (5) or 5-.
  const text = cell.replace('\u2212', '-').replace(/^\((.+)\)$|^(.+)-$/, '-$1$2')
  const [, mark] = /^[-+]?[1-9]\d{0,2}([,.])\d{3}$/.exec(text) ?? []
  // Spreadsheets write semicolons where the comma is the decimal mark.
  if (type === 'number' && (mark === ',' || (mark === '.' && delimiter === ';')))
    return { why: `is ambiguous; ${TYPES}` }
  const [unit] = /[\p{Sc}%]/u.exec(text) ?? []
  if (unit) return { why: `has the unit ${unit}; format the column as plain numbers, or load it as text` }
  if (/^[-–—]$/.test(text))
    return { why: 'may mean zero or no value; format the column as plain numbers, or load it as text' }
  const [, sign, whole = '', fraction, exponent = ''] =
    (type === 'comma-number' ? WITH_COMMA : WITH_POINT).exec(text) ?? []
  if (!whole && !fraction) return { why: `is no ${type}; ${TYPES}` }
  const digits = BigInt(whole.replace(/\D/g, ''))
  return { json: `${sign === '-' ? '-' : ''}${digits}${fraction ? `.${fraction}` : ''}${exponent}` }
}
