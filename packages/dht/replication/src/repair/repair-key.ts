// Repairs one key now, for `halley repair KEY`. All its replicas (homes) are read, their records are merged, and each home that misses
// versions is sent the result. Anti-entropy and read repair do the same eventually; this repair reports what it did.
import {
  EMPTY_RECORD,
  isEmptyRecord,
  type Key,
  type Millis,
  mergeToFit,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  sameRecord
} from '@halley/model'
import type { KeyRepair } from '../effects.ts'
import type { PreferenceLists } from '../preference-lists.ts'
import type { Replica } from '../replica/replica.ts'
import type { RemoteCopies } from '../rpc.ts'

export interface RepairInit {
  readonly self: NodeId
  readonly replica: Replica
  readonly remote: RemoteCopies
  readonly preferences: PreferenceLists
  /** The default N, for objects that do not set their own. */
  readonly n: number
  readonly now: () => Millis
}

/** The record of each home, or undefined if it did not answer. */
type Answers = ReadonlyMap<NodeId, ObjectRecord | undefined>

export function repairKey(init: RepairInit, key: Key, done: (report: KeyRepair) => void): void {
  const { preferences, n, now } = init
  preferences.find(key, now(), (list) => {
    readAll(init, list.slice(0, n), key, (first) => {
      // The record may say that the object has more homes.
      const more = list.slice(n, ownQuorum(merged(first))?.n ?? n)
      readAll(init, more, key, (others) => writeAll(init, key, new Map([...first, ...others]), done))
    })
  })
}

function readAll(
  { self, replica, remote }: RepairInit,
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
    const reader = {
      onCopy: ({ record }: { record: ObjectRecord }) => answered(record),
      refused: () => answered()
    }
    if (node === self) replica.read(key, reader, true)
    else remote.read(node, key, Number.POSITIVE_INFINITY, { onCopy: answered, failed: () => answered() })
  }
}

function writeAll(
  { self, replica, remote }: RepairInit,
  key: Key,
  answers: Answers,
  done: (report: KeyRepair) => void
): void {
  const record = merged(answers)
  let pending = answers.size
  let repaired = 0
  let failed = 0
  const settled = (): void => {
    if (--pending === 0) done({ homes: answers.size, repaired, failed })
  }
  const stored = (): void => {
    repaired++
    settled()
  }
  const refused = (): void => {
    failed++
    settled()
  }
  if (pending === 0) return done({ homes: 0, repaired, failed })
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
