// Reads cells, dates and numbers as people and spreadsheets write them, for the lab's data files and for `halley call --each`.
//
// These modules never guess. Where a cell has two readings, such as 1/2/2024 or 1,250, the caller chooses: the lab by the rest of the file,
// and the command, which streams its file, by the type of the column.

export { CSV_DIALECT, cellsOf, DELIMITERS, isDelimiterHint } from './cells.ts'
export { type DateOrder, onlyOrderOf, parseDate } from './dates.ts'
export { plainNumber } from './numbers.ts'
