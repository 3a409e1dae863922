// Reads a number as spreadsheets write it. 1,250 is over a thousand in London and under two in Berlin, so the caller names the decimal mark.

export type DecimalMark = 'point' | 'comma'

/** Digits, which may be in groups of three or in India's groups of two, and a fraction. Separators do not mix: 1 000,001 has a decimal comma. */
const FORMS: Readonly<Record<DecimalMark, RegExp>> = {
  point:
    /^([-+]?)(\d*|[1-9]\d{0,2}(?:(?:,\d{3})+|(?:['’\s]\d{3})+)|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.(\d*))?(e[-+]?\d+)?$/i,
  comma: /^([-+]?)(\d*|[1-9]\d{0,2}(?:(?:\.\d{3})+|(?:['’\s]\d{3})+))(?:,(\d*))?(e[-+]?\d+)?$/i
}

/** The number in the syntax of JSON, which keeps all its digits. Undefined if the cell is no number with this decimal mark. */
export function plainNumber(cell: string, mark: DecimalMark): string | undefined {
  // Accountants write a negative amount as (5) or 5-.
  const signed = plainText(cell).replace(/^\((.+)\)$|^(.+)-$/, '-$1$2')
  const [, sign, whole = '', fraction, exponent = ''] = FORMS[mark].exec(signed) ?? []
  if (!whole && !fraction) return undefined
  const digits = whole.replace(/^0+|\D/g, '') || '0'
  return `${sign === '-' ? '-' : ''}${digits}${fraction ? `.${fraction}` : ''}${exponent}`
}

/** Replaces full-width characters and the typographic minus, and drops the apostrophe with which a spreadsheet keeps digits as text. */
export function plainText(cell: string): string {
  return cell
    .replace(/[\uff01-\uff5e]/g, (wide) => wide.normalize('NFKC'))
    .replace('\u2212', '-')
    .replace(/^'(?=\d)/, '')
}
