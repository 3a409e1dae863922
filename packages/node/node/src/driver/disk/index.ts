// @halley/node/disk: reads a node's storage, for listings and backups.
export { hasVersion, readCopy } from './disk.ts'
export { isDamage, readNote, writeNote } from './notes.ts'
export { orderDisk } from './order-disk.ts'
export { type AsideRecords, asideRecords } from './set-aside.ts'
export { diskSources } from './sources.ts'
