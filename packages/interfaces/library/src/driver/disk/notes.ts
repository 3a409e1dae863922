// Reads and writes notes: small entries in the database about the node itself, such as its address book. The node can run without them, so a disk
// error is returned and not thrown.
import { type Storage, StorageError } from '@halley/storage'

/** Resolves to false if the disk refuses the note. */
export async function tryWriteNote(storage: Storage, key: Uint8Array, value: Uint8Array): Promise<boolean> {
  try {
    await storage.write([{ space: 'meta', key, value }])
    return true
  } catch (error) {
    if (!(error instanceof StorageError)) throw error
    return false
  }
}

/** Undefined if there is no such note, and `ifDamaged` if it cannot be read. */
export function readJsonNote<T>(storage: Storage, key: Uint8Array, ifDamaged?: T): T | undefined {
  try {
    const bytes = storage.read('meta', key)
    return bytes === undefined ? undefined : JSON.parse(new TextDecoder().decode(bytes))
  } catch (error) {
    if (!(error instanceof StorageError) && !(error instanceof SyntaxError)) throw error
    return ifDamaged
  }
}
