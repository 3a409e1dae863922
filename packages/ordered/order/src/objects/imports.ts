// Imports an object with rows. The rows do not fit into one log entry, yet the object has to be
// replaced atomically. So they are first staged in a hidden object, part by part. The put that
// restores the state then takes over the hidden object's id (`born`), under which the rows are
// stored.
//
// The hidden object counts towards the storage limits and expires like any other, so an import that
// is abandoned leaves nothing behind. It may use the storage of the object that it replaces, or a
// cluster that is half full could not restore its own backup. Its state is the token of its last
// part. Each part names the token before it, so none can be missing, or come from another import.
// Tokens can be guessed, so on an open network each stranger (a node that is neither a voter nor
// trusted like one) has a hidden object of its own, and cannot replace the rows of another import.
//
// An abandoned import expires after ten minutes, or is replaced by the next import of its key.
import { attachmentName, rowsFull } from '@halley/class-model'
import {
  type Content,
  type Failure,
  type Key,
  type NodeId,
  orderedKey,
  ROWS_TABLE,
  type Sibling,
  sha256
} from '@halley/model'
import { unlessDamaged } from '../disk/layout.ts'
import type { FieldsOf } from '../questions.ts'
import { HIDDEN } from './format.ts'
import type { Draft, Store } from './store.ts'

/** How long staged rows wait for their next part. */
const STAGED_MS = 600_000

/**
 * A token is 16 hex digits that begin with these. The put of an import passes the token in its
 * version's `born`, which is otherwise unused.
 */
const TOKEN_MARK = '5746ed00'

/** The token of the rows of an import, up to and including one part. */
export function stagingToken(series: string, part: number): string {
  return TOKEN_MARK + sha256(`${series} ${part}`).slice(0, 8)
}

/** Appends the entry that stages a part, unless it is a retry. @throws Damaged */
export function stage(
  store: Store,
  { key, after: previous, token, rows }: FieldsOf<'stage'>,
  stranger?: NodeId
): Failure | undefined {
  const hidden = hiddenKey(key, stranger)
  // An import may be the repair of a damaged object.
  const replaced = unlessDamaged(() => store.load(key))
  const before = store.load(hidden)
  // `previous` is undefined for the first part. A later part must follow the one that was staged
  // last. If this very part was staged last, the request is a retry.
  if (previous !== undefined && tokenOf(before) !== previous)
    return tokenOf(before) === token ? undefined : INCOMPLETE
  const content = {
    kind: 'value',
    state: Buffer.from(token),
    writtenAt: store.time,
    expiresAt: store.time + STAGED_MS
  } as const
  const next = store.next({ ...content, born: before?.born ?? '' })
  // The first part begins a new life, so the rows of an abandoned import become garbage.
  const after =
    previous === undefined
      ? { ...next, born: sha256(`${hidden} ${next.dot.counter} ${store.time}`).slice(0, 16) }
      : next
  const attached = rows.map((row) => [attachmentName(row), row.value] as const)
  const bytes = attached.reduce((sum, [name, value]) => sum + name.length + value.length, 0)
  const draft = { key: hidden, before, after, attached }
  const failure =
    rowsFull(store.attachmentsOf(after).totals(ROWS_TABLE).bytes + bytes) ??
    store.roomFailure(draft, undefined, replaced)
  if (failure === undefined) store.append([], draft)
  // After a failure the earlier parts are removed, or they would use up the last free storage.
  else if (before !== undefined) store.append([], { key: hidden, before, after: undefined })
  return failure
}

/**
 * The staged object whose rows a restored version takes over. Undefined if the version names none.
 * @throws Damaged
 */
export function stagedFor(
  store: Store,
  key: Key,
  restored: Content | undefined,
  stranger?: NodeId
): Draft['staged'] | Failure {
  if (!restored?.born.startsWith(TOKEN_MARK)) return undefined
  const hidden = hiddenKey(key, stranger)
  const version = store.load(hidden)
  return version !== undefined && tokenOf(version) === restored.born
    ? { key: hidden, version }
    : INCOMPLETE
}

function hiddenKey(key: Key, stranger: NodeId | undefined): Key {
  return orderedKey(HIDDEN + sha256(stranger === undefined ? key : `${stranger} ${key}`))
}

function tokenOf(version: Sibling | undefined): string | undefined {
  return version && Buffer.from(version.state).toString()
}

const INCOMPLETE: Failure = {
  code: 'CONFLICT',
  message:
    'earlier parts of the rows are missing: they were skipped, have expired, or were replaced by another import. Import the object again, from its part 0'
}
