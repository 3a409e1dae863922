// The public interface of `@halley/storage`. Files of this package import each other directly.
export { StorageError } from './errors.ts'
export { claimFolder } from './folder/claim.ts'
export { renameFile } from './folder/files.ts'
export { witnessed } from './folder/witness.ts'
export {
  createMemoryDisk,
  createMemoryStorage,
  type MemoryDisk,
  type MemoryStorage
} from './memory.ts'
export { openLmdbStorage, saveCopy } from './open.ts'
export { type Change, type Entry, FIELDS_MARK, SHARED_CODE_MARK, type Storage } from './port.ts'
