// Keeps an undo to the keys that an import or a restore has really written. Otherwise it would
// discard later writes to a key that the command has left alone.
//
// A command that replaces objects lists its keys in its save before it stores them, so that an undo
// works after a crash too. Those that had expired are struck off at the end. With --if-absent, the
// save begins without keys, and each is added once it is stored.
import type { StoreOptions } from '../import/store-objects.ts'
import { isReserved, markedKeyOf } from './classes.ts'
import type { Save, Scope } from './saves.ts'

/** The scope of a command's save. With --if-absent it is empty, because nothing is replaced. */
export function scopeToSave(scope: Scope, { ifAbsent }: StoreOptions): Scope {
  return ifAbsent ? { classes: [], keys: new Set() } : scope
}

/** @param store stores the objects, and has to report their outcomes */
export async function notingWritten(
  save: Save | undefined,
  { ifAbsent }: StoreOptions,
  store: (onOutcome: StoreOptions['onOutcome']) => Promise<void>
): Promise<void> {
  if (save === undefined) return store(undefined)
  const written = new Set<string>()
  const skipped = new Set<string>()
  try {
    await store((object, outcome) => {
      const key = markedKeyOf(object)
      if (!ifAbsent) (outcome === 'imported' ? written : skipped).add(key)
      else if (outcome === 'imported' && !isReserved(key)) save.noteKeys([key])
    })
  } finally {
    // A file may have several lines with one key.
    if (skipped.size > 0) await save.note('skipped', [...skipped.difference(written)])
  }
}
