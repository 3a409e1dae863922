// Persists the debts of objects and accounts, so that a restart does not reset their rate limits
// (dht/objects/src/budgets/debts.ts). A debt is a CPU or traffic budget that is overdrawn or under
// a penalty. Each has one entry:
//
//   key    "debt" · kind · name, with a separator between
//   value  left · at · penalty · easeAt · steppedAt (8 bytes each: see
//          dht/objects/src/budgets/budget.ts)

import { keyBytes, keyFromBytes } from '@halley/model'
import { DEBT_KINDS } from '@halley/objects'
import type { Change, Storage } from '@halley/storage'
import type { Effect, Input } from '../../cores/index.ts'
import { noteChange, tryWrite } from './notes.ts'

type Debt = Extract<Effect, { type: 'storage.owe' }>['debts'][number]
type State = NonNullable<Debt['state']>

const FIELDS = ['left', 'at', 'penalty', 'easeAt', 'steppedAt'] as const

// Neither node ids nor keys have control characters.
const SEPARATOR = '\u0000'
const KEY_PREFIX = `debt${SEPARATOR}`
const KEYS_END = 'debt\u0001'

/**
 * Executes the effect `storage.owe`. If the disk refuses, the debts are forgiven at the next start,
 * and `onUnwritten` is called.
 */
export function storeDebts(
  storage: Storage,
  debts: readonly Debt[],
  onUnwritten: () => void
): void {
  void tryWrite(storage, debts.map(changeOf)).then((isWritten) => {
    if (!isWritten) onUnwritten()
  })
}

/** The debts that an earlier run has stored. */
export function loadDebts(storage: Storage, onCorrupt: () => void): Input {
  const debts: Debt[] = []
  const span = { after: keyBytes(KEY_PREFIX), before: keyBytes(KEYS_END), onCorrupt }
  for (const { key, value } of storage.scan('meta', span)) {
    const debt = read(keyFromBytes(key), value)
    if (debt === undefined) onCorrupt()
    else debts.push(debt)
  }
  return { type: 'storage.owed', debts }
}

function changeOf({ kind, name, state }: Debt): Change {
  return noteChange(
    [KEY_PREFIX + kind, name].join(SEPARATOR),
    state === undefined ? null : write(state)
  )
}

function write(state: State): Uint8Array {
  const bytes = Buffer.alloc(8 * FIELDS.length)
  for (const [at, field] of FIELDS.entries()) bytes.writeDoubleBE(state[field], 8 * at)
  return bytes
}

function read(key: string, value: Uint8Array): Debt | undefined {
  const [word, ...rest] = key.slice(KEY_PREFIX.length).split(SEPARATOR)
  const kind = DEBT_KINDS.find((known) => known === word)
  if (kind === undefined || rest.length !== 1 || value.length !== 8 * FIELDS.length)
    return undefined
  const view = new DataView(value.buffer, value.byteOffset, value.byteLength)
  const state = Object.fromEntries(FIELDS.map((field, at) => [field, view.getFloat64(8 * at)]))
  if (!Object.values(state).every(Number.isFinite)) return undefined
  return { kind, name: rest[0] as string, state: state as unknown as State }
}
