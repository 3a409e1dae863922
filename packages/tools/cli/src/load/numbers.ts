// Chooses the decimal mark of a number by the type of its column, or says why the cell is refused.
import { plainNumber } from '@halley/lab/spreadsheet'

export type NumberType = 'number' | 'point-number' | 'comma-number'

const TYPES = 'the type point-number reads 1,234.5, and comma-number 1.234,5'

/** The number as JSON, or why it is refused. */
export function numberIn(
  cell: string,
  type: NumberType,
  delimiter: string
): { json: string } | { why: string } {
  const json = plainNumber(cell, type === 'comma-number' ? 'comma' : 'point')
  if (json === undefined) return { why: whyNoNumber(cell, type) }
  if (type === 'number' && isAmbiguous(cell, json, delimiter)) return { why: `is ambiguous; ${TYPES}` }
  return { json }
}

/** 1,250 always is. So is 1.250 between semicolons, which spreadsheets write where the comma is the decimal mark. */
function isAmbiguous(cell: string, withPoint: string, delimiter: string): boolean {
  const withComma = plainNumber(cell, 'comma')
  if (withComma === undefined || withComma === withPoint || /e/i.test(withPoint)) return false
  return withComma.includes('.') || delimiter === ';'
}

function whyNoNumber(cell: string, type: NumberType): string {
  const remedy = 'format the column as plain numbers, or load it as text'
  const [unit] = /[\p{Sc}%]/u.exec(cell) ?? []
  if (unit) return `has the unit ${unit}; ${remedy}`
  if (/^[-–—\u2212]$/.test(cell)) return `may mean zero or no value; ${remedy}`
  return `is no ${type}; ${TYPES}`
}
