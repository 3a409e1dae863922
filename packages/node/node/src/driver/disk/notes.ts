// Reads and writes notes: small entries in the database about the node itself, such as its address
// book. Each has a name in the table `meta`.
import { keyBytes, keyFromBytes, ModelError } from '@halley/model'
import { type Change, type Storage, StorageError } from '@halley/storage'

/** The change that stores a note, or with null removes it. */
export function noteChange(name: string, value: Uint8Array | string | null): Change {
  return {
    space: 'meta',
    key: keyBytes(name),
    value: typeof value === 'string' ? Buffer.from(value) : value
  }
}

export function writeNote(
  storage: Storage,
  name: string,
  value: Uint8Array | string | null
): Promise<void> {
  return storage.write([noteChange(name, value)])
}

/**
 * Resolves to false if the disk refuses the changes. For notes without which the node can keep
 * running.
 */
export async function tryWrite(storage: Storage, changes: readonly Change[]): Promise<boolean> {
  try {
    await storage.write(changes)
    return true
  } catch (error) {
    if (!(error instanceof StorageError)) throw error
    return false
  }
}

/**
 * Returns a function that stores the text of a note unless the disk has it already, and resolves to
 * whether the disk has it then.
 * @param onFailure called if the disk refuses the text. The node keeps running, and the next call
 *   tries again
 * @param stored what the disk has now, if that is known
 */
export function noteWriter(storage: Storage, name: string, onFailure: () => void, stored?: string) {
  return async (text: string): Promise<boolean> => {
    if (text === stored) return true
    const isWritten = await tryWrite(storage, [noteChange(name, text)])
    if (isWritten) stored = text
    else onFailure()
    return isWritten
  }
}

export type NoteWriter = ReturnType<typeof noteWriter>

/** The text of a note, or undefined if there is none. @throws StorageError */
export function readNote(storage: Storage, name: string): string | undefined {
  const bytes = storage.read('meta', keyBytes(name))
  return bytes && keyFromBytes(bytes)
}

/** The result of `read`, or undefined if the storage fails. */
export function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof StorageError)) throw error
    return undefined
  }
}

/** Undefined if there is no such note, and `ifDamaged` if it cannot be read. */
export function readJsonNote<T>(storage: Storage, name: string, ifDamaged?: T): T | undefined {
  try {
    const text = readNote(storage, name)
    return text === undefined ? undefined : JSON.parse(text)
  } catch (error) {
    if (!(error instanceof StorageError) && !(error instanceof SyntaxError)) throw error
    return ifDamaged
  }
}

/** Whether the error says that stored bytes are corrupt, so that reading them again cannot help. */
export function isDamage(error: unknown): boolean {
  return (
    error instanceof ModelError || (error instanceof StorageError && error.code === 'CORRUPT_VALUE')
  )
}
