// @halley/exports: moves objects out of a cluster and back in, through a node's gateway: exports,
//   imports, scheduled backups and undo.
export { type Checkpoint, Collector, type ExportTotals } from './export/collect.ts'
export { HeldCut } from './export/cut.ts'
export { type BackupOptions, ScheduledBackups, thinnedOut } from './export/scheduled-backups.ts'
export { type Output, openOutput, resumeOutput } from './export/write.ts'
export { notingCancelled } from './import/cancelled.ts'
export { checkImport } from './import/check.ts'
export { noticingMistakes, prepareInstances } from './import/instances.ts'
export { readExport } from './import/read.ts'
export { Review } from './import/review.ts'
export {
  type Read,
  type Selection,
  type StoreOptions,
  storeObjects,
  withStoreOptions
} from './import/store-objects.ts'
export { type BringBackOptions, bringBack, confirm, withQuestion } from './undo/bring-back.ts'
export * from './undo/classes.ts'
export { misfits } from './undo/harm.ts'
export { Save, type SaveOptions, saveFirst, savesOf, withSaveOptions } from './undo/saves.ts'
export { trySave, undoably, upgradingAgain } from './undo/upgrades.ts'
export { WrittenKeys } from './undo/written-keys.ts'
