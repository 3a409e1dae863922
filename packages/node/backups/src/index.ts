// @halley/backups: the parts of exports and imports that need no disk, so that the test network can
// use them too. Start reading at import.ts.
export { type Ask, type AskLeader, askEachGroup, throwingFailures } from './ask.ts'
export { exportOne } from './export-one.ts'
export {
  type ImportOptions,
  importAlwaysWritable,
  importOrdered,
  type OrderedImportOptions
} from './import.ts'
export { EMPTY_PAGE, exportOrdered } from './ordered.ts'
export { checkMayImport, exportedSend, importSends, isSendId, readSendLines } from './outbox.ts'
export { collectPatiently } from './patient-pages.ts'
export { revisionRaiser } from './revisions.ts'
export { exportRows, isRowsCursor, listRows, type RowsCursor } from './rows.ts'
export { type SetAside, setAsideOf } from './set-aside.ts'
export { type Cut, type CutOptions, takeCut, withRaisedRevision } from './snapshot.ts'
