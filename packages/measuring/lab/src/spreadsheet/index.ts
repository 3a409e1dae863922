// The reader of tables, for the lab's data files and for `halley call --each`. table.ts finds the
// rows and their cells, and values.ts reads the numbers, dates and flags in them.

export { findHeader, isAlike, type Row, type Start, streamRows, TableError } from './table.ts'
export {
  booleanOf,
  CellError,
  type Column,
  dateColumn,
  hasShortYear,
  numberColumn
} from './values.ts'
