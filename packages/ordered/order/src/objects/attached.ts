// Stores the attachments of a group's objects: keyed values beside an object's state, such as its
// rows (model/attachments.ts). They are stored under the id of the object's life (`born`), which
// lasts from its creation to its deletion, and not under its key. So deleting an object only marks
// that life as garbage, whatever its size, and later log entries remove the attachments.
import {
  type AttachmentChange,
  type Attachments,
  NO_TOTALS,
  resized,
  type Totals,
  under
} from '@halley/model'
import { addRemovals, type Change } from '../disk/journal.ts'
import { ATTACHMENT, KEYS, MARK, TOTALS } from './format.ts'
import type { Readable, View } from './view.ts'

/** The totals of a table are stored under this byte and the table's letter, before all tables. */
const TOTALS_OF = '\0'

/** What the format of an attachment adds to its value. */
const TAG_BYTES = 1

function lifeKey(born: string): string {
  return Buffer.from(born, 'hex').toString('latin1')
}

/** The attachments of one life of an object. Reading them may throw Damaged. */
export function attachmentsIn(view: Readable, born: string): Attachments {
  const start = KEYS.attached + lifeKey(born)
  return {
    get(name) {
      const bytes = view.read(start + name)
      return bytes && ATTACHMENT.decode(bytes)
    },
    *scan({ after, before, reverse }) {
      for (const [key, bytes] of view.scan({
        after: start + after,
        before: start + before,
        reverse
      }))
        yield [key.slice(start.length), ATTACHMENT.decode(bytes)]
    },
    totals(table) {
      const bytes = view.read(start + TOTALS_OF + table)
      return bytes === undefined ? NO_TOTALS : TOTALS.decode(bytes)
    }
  }
}

/**
 * The bytes of all tables of a life. Undefined if it has no attachments. Damaged totals count as 0,
 * so that it can still be deleted.
 */
export function attachedBytes(view: View, born: string): number | undefined {
  let sum: number | undefined
  for (const [, bytes] of view.scan(under(KEYS.attached + lifeKey(born) + TOTALS_OF)))
    sum = (sum ?? 0) + (TOTALS.tryDecode(bytes)?.bytes ?? 0)
  return sum
}

export interface Attaching {
  /** The changes to the group's state. */
  readonly changes: readonly Change[]
  /** By how many bytes the attachments grow. */
  readonly growth: number
}

/**
 * The changes to the group's state that apply `attached` to a life. A damaged value can be
 * replaced.
 * @throws Damaged if a table's totals are damaged
 */
export function attach(view: View, born: string, attached: readonly AttachmentChange[]): Attaching {
  const start = KEYS.attached + lifeKey(born)
  const stored = attachmentsIn(view, born)
  const tables = new Map<string, Totals>()
  const changes: Change[] = []
  let growth = 0
  for (const [name, value] of new Map(attached)) {
    const former = view.read(start + name)
    if (former === undefined && value === null) continue
    const before = tables.get(name.charAt(0)) ?? stored.totals(name.charAt(0))
    const after = resized(
      before,
      name,
      former && Math.max(0, former.length - TAG_BYTES),
      value?.length
    )
    tables.set(name.charAt(0), after)
    growth += after.bytes - before.bytes
    changes.push([start + name, value && ATTACHMENT.encode(value)])
  }
  for (const [table, { count, bytes }] of tables)
    changes.push([
      start + TOTALS_OF + table,
      count > 0 ? TOTALS.encode({ count, bytes: Math.max(0, bytes) }) : null
    ])
  return { changes, growth }
}

export function garbageMark(born: string): Change {
  return [KEYS.garbage + lifeKey(born), MARK]
}

/** The changes of the next log entry that removes garbage. Undefined if there is no garbage. */
export function nextSweep(view: View): Change[] | undefined {
  for (const [mark] of view.scan(under(KEYS.garbage))) {
    const start = KEYS.attached + mark.slice(KEYS.garbage.length)
    const changes: Change[] = []
    const hasMore = addRemovals(changes, view.scan({ after: start, before: `${start}\xff` }))
    return hasMore ? changes : [...changes, [mark, null]]
  }
  return undefined
}
