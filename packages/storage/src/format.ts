// The format number of a database, which keeps an older version of Halley from opening data that it cannot read. The number is raised only
// once the database uses the newer feature, so a downgrade stays possible until then.
import type { LmdbEngine } from './lmdb/engine.ts'
import { type Change, SHARED_CODE_MARK } from './port.ts'

export const FORMAT = 4

/** Format 3 is format 4 without a write-ahead log, so such a database becomes format 4 when it is opened. */
export const FORMAT_WITHOUT_LOG = 3

/** Format 4 with SHARED_CODE_MARK, the entry that says that records may name their code by its hash. */
export const FORMAT_WITH_SHARED_CODE = 5

export function isMark({ space, key }: Change): boolean {
  return space === 'meta' && Buffer.compare(key, SHARED_CODE_MARK) === 0
}

/** Writes the format number, unless the database has it. Must not be called during a commit. */
export async function noteFormat(
  engine: LmdbEngine,
  isMarked = engine.has('meta', SHARED_CODE_MARK)
): Promise<void> {
  const format = String(isMarked ? FORMAT_WITH_SHARED_CODE : FORMAT)
  if (engine.notes.get('format') !== format) await engine.notes.set('format', format)
}
