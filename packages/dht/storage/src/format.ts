// The format number of a database, which keeps a node from opening data that it cannot read. The
// number is raised only once the database uses the newer feature.
import { toText } from './keys.ts'
import type { LmdbEngine } from './lmdb/engine.ts'
import { type Change, FIELDS_MARK, SHARED_CODE_MARK } from './port.ts'

/** The format of a database that has none of the `MARKS` below. */
export const FORMAT = 4

/**
 * Format 3 is format 4 without a write-ahead log, so such a database becomes format 4 when it is
 * opened.
 */
export const FORMAT_WITHOUT_LOG = 3

/** The highest format that this release can open. */
export const LATEST_FORMAT = 6

/** The marks: keys in the table `meta` that raise the format number while they exist (port.ts). */
const MARKS = [
  { key: SHARED_CODE_MARK, format: 5 },
  { key: FIELDS_MARK, format: LATEST_FORMAT }
]

const MARK_TEXTS = MARKS.map(({ key }) => toText(key))

export function isMark({ space, key }: Change): boolean {
  return space === 'meta' && MARK_TEXTS.includes(toText(key))
}

/**
 * Writes the format number, unless the database has it. Must not be called during a commit.
 * @param coming the changes of the next commit, whose marks count already
 */
export async function noteFormat(
  engine: LmdbEngine,
  coming: readonly Change[] = []
): Promise<void> {
  const added = coming.filter((change) => isMark(change) && change.value !== null)
  const marks = MARKS.filter(
    ({ key }) =>
      engine.has('meta', key) || added.some((change) => toText(change.key) === toText(key))
  )
  const format = String(Math.max(FORMAT, ...marks.map((mark) => mark.format)))
  if (engine.notes.get('format') !== format) await engine.notes.set('format', format)
}
