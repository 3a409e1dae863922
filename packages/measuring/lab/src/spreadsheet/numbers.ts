// Reads a number as spreadsheets write it, with a decimal mark that the caller names.

export type DecimalMark = 'point' | 'comma'

/**
 * For each decimal mark, captures the sign, the digits, the fraction and the exponent. The digits
 * may be in groups of three, or in India's groups of two.
 */
const FORMS: Readonly<Record<DecimalMark, RegExp>> = {
  point:
    /^([-+]?)(\d*|[1-9]\d{0,2}(?:(?:,\d{3})+|(?:['’\s]\d{3})+)(?!e)|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.(\d*))?(e[-+]?\d+)?$/i,
  comma: /^([-+]?)(\d*|[1-9]\d{0,2}(?:(?:\.\d{3})+|(?:['’\s]\d{3})+)(?!e))(?:,(\d*))?(e[-+]?\d+)?$/i
}

/** The number in the syntax of JSON. Undefined if the cell is no number with this decimal mark. */
export function plainNumber(cell: string, mark: DecimalMark): string | undefined {
  // Some locales have a typographic minus, and accountants write a negative amount as (5) or 5-.
  const signed = cell.replace(/^\u2212(.+)|^\((.+)\)$|^(.+)-$/, '-$1$2$3')
  const [, sign, whole = '', fraction, exponent = ''] = FORMS[mark].exec(signed) ?? []
  if (!whole && !fraction) return undefined
  const digits = whole.replace(/^0+|\D/g, '') || '0'
  return `${sign === '-' ? '-' : ''}${digits}${fraction ? `.${fraction}` : ''}${exponent}`
}
