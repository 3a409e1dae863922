// Repairs one key now, for `halley repair KEY`. All its replicas (homes) are read, their records
// are merged, and each home that misses versions is sent the result. Anti-entropy and read repair
// do the same eventually; this repair reports what it did.
import {
  EMPTY_RECORD,
  isEmptyRecord,
  type Key,
  mergeToFit,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  sameRecord
} from '@halley/model'
import type { KeyRepair } from '../effects.ts'
import type { Parts } from '../parts.ts'

/** The record of each home, or undefined if it did not answer. */
type Answers = ReadonlyMap<NodeId, ObjectRecord | undefined>

export function repairKey(init: Parts, key: Key, done: (report: KeyRepair) => void): void {
  const { preferences, n, now } = init
  preferences.find(key, now(), (list) => {
    readAll(init, list.slice(0, n), key, (first) => {
      // The record may say that the object has more homes.
      const more = list.slice(n, ownQuorum(merged(first))?.n ?? n)
      readAll(init, more, key, (others) =>
        writeAll(init, key, new Map([...first, ...others]), done)
      )
    })
  })
}

function readAll(
  { self, replica, remote }: Parts,
  nodes: readonly NodeId[],
  key: Key,
  done: (answers: Answers) => void
): void {
  const answers = new Map<NodeId, ObjectRecord | undefined>()
  if (nodes.length === 0) return done(answers)
  for (const node of nodes) {
    const answered = (record?: ObjectRecord): void => {
      answers.set(node, record)
      if (answers.size === nodes.length) done(answers)
    }
    const failed = (): void => answered()
    if (node === self)
      replica.read(key, { onCopy: ({ record }) => answered(record), refused: failed }, true)
    else remote.read(node, key, Number.POSITIVE_INFINITY, { onCopy: answered, failed })
  }
}

function writeAll(
  { self, replica, remote }: Parts,
  key: Key,
  answers: Answers,
  done: (report: KeyRepair) => void
): void {
  const record = merged(answers)
  const report = { homes: answers.size, repaired: 0, failed: 0 }
  let pending = answers.size
  const settled = (outcome?: 'repaired' | 'failed'): void => {
    if (outcome !== undefined) report[outcome]++
    if (--pending === 0) done(report)
  }
  const stored = (): void => settled('repaired')
  const refused = (): void => settled('failed')
  if (pending === 0) return done(report)
  for (const [node, copy] of answers) {
    if (copy === undefined) refused()
    else if (isEmptyRecord(record) || sameRecord(copy, record)) settled()
    else if (node === self) replica.write(key, { record }, { stored, refused })
    else remote.write(node, { key, record }, Number.POSITIVE_INFINITY, { stored, failed: refused })
  }
}

function merged(answers: Answers): ObjectRecord {
  let record = EMPTY_RECORD
  for (const copy of answers.values()) if (copy !== undefined) record = mergeToFit(record, copy)
  return record
}
