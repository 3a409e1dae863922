// A node that writes and merges one state, and does the same in the model (model.ts).
import assert from 'node:assert/strict'
import type { Prng } from '@halley/basics'
import { recordChanges, type Written, writtenTree } from '../../src/crdt/changes.ts'
import { encodeTree, openWrite, readHeadOfTree } from '../../src/crdt/codec.ts'
import {
  type Declaration,
  type EntryKey,
  initialOf,
  type RecordDeclaration
} from '../../src/crdt/declaration.ts'
import { seal } from '../../src/crdt/stored.ts'
import {
  createdState,
  decodeValue,
  encodeValue,
  mergedState,
  splitState,
  writtenState
} from '../../src/index.ts'
import type { Value } from '../../src/values/value.ts'
import { type Operation, type Path, winnerAt } from './model.ts'

export interface Version {
  readonly state: Uint8Array
  readonly operations: ReadonlySet<Operation>
}

export const plainOf = (state: Uint8Array) => decodeValue(splitState(state).plain)

const encode = (value: unknown) => encodeValue(value, 'the state', Number.POSITIVE_INFINITY)

export function merge(type: RecordDeclaration, versions: readonly Version[]): Version {
  return {
    state: mergedState(
      type,
      versions.map(({ state }) => ({ state, writtenAt: 0 }))
    ).state,
    operations: new Set(versions.flatMap(({ operations }) => [...operations]))
  }
}

export function created(type: RecordDeclaration, now: number): Version {
  const state = createdState(type, encode(initialOf(type)), undefined, now)
  return { state: seal(state, 'c'.repeat(16), 1, true), operations: new Set() }
}

/** The long keys make a container large enough for an excerpt. */
const KEYS: readonly EntryKey[] = ['a'.repeat(260), 'b'.repeat(260), 1, '1']

/** The bookkeeping after a write, without the shortcut of excerpt.ts. */
function recordedInFull(
  state: Uint8Array,
  value: Value,
  written: Written,
  now: number
): Uint8Array {
  const head = readHeadOfTree(splitState(state).bookkeeping!)
  const tree = head.read(head.node, plainOf(state))
  const open = openWrite(Math.max(now, tree.writers.latest + 1))
  recordChanges(tree, value, open, 'write', writtenTree(written))
  return encodeTree({ ...tree, open }, value)
}

/** The tests know the shape of their states. */
// biome-ignore lint/suspicious/noExplicitAny: see above
type Loose = any

export type Change = (state: Loose) => void

export class Replica {
  version: Version
  /** How often the node has restarted. Each start writes as another actor. */
  starts = 0
  readonly #type: RecordDeclaration
  readonly #database: number

  constructor(type: RecordDeclaration, database: number, version: Version) {
    this.#type = type
    this.#database = database
    this.version = version
  }

  write(now: number, change: Change, written: [Path, Path][] = []): void {
    const { state } = this.version
    const value = plainOf(state)
    change(value)
    const actor =
      this.starts.toString(16).padStart(10, '0') + this.#database.toString(16).padStart(6, '0')
    const next = writtenState({ state, writtenAt: 0 }, encode(value), written, now)
    if (next !== state)
      assert.deepEqual(splitState(next).bookkeeping, recordedInFull(state, value, written, now))
    this.version = { ...this.version, state: seal(next, actor, 1, true) }
  }

  /** Makes one change at a random place. Later calls must have later times. */
  writeAtRandom(now: number, prng: Prng): void {
    const seen = this.version.operations
    const operations: Omit<Operation, 'seen'>[] = []
    const written: [Path, Path][] = []

    /** Returns whether it has written, and not only removed. */
    const changeEntry = (
      container: Declaration,
      value: Loose,
      path: Path,
      isInMap: boolean
    ): boolean => {
      const key =
        container.type === 'record' ? prng.pick(Object.keys(container.fields)) : prng.pick(KEYS)
      const here = [...path, key]
      if (container.type !== 'record' && prng.chance(0.3)) {
        value.delete(key)
        operations.push({ kind: 'remove', path: here })
        return false
      }
      if (container.type === 'set') {
        value.add(key)
        written.push([path, [key]])
        operations.push({ kind: 'enter', path: here })
        return true
      }
      const isMap = container.type === 'map'
      const type = isMap ? container.of : (container as RecordDeclaration).fields[key as string]!
      const isNew = isMap && !value.has(key)
      const set = (part: unknown) =>
        isMap ? value.set(key, part) : Reflect.set(value, key as string, part)
      if (isNew) set(initialOf(type))
      const before = isMap ? value.get(key) : value[key as string]
      if (type.type === 'set' || type.type === 'map' || type.type === 'record') {
        if (!isNew && !changeEntry(type, before, here, isInMap || isMap)) return false
        if (isInMap || isMap) renew(type, here)
        return true
      }
      const number = prng.below(9) - 3
      set(type.type === 'counter' ? before + number : number)
      written.push([path, [key]])
      operations.push({
        kind: type.type === 'counter' ? 'count' : 'assign',
        path: here,
        value: number,
        rank: now
      })
      return true
    }

    /** A write keeps its entry, and that entry's `latest` fields. */
    const renew = (type: Declaration, path: Path): void => {
      operations.push({ kind: 'enter', path })
      for (const [name, field] of Object.entries(type.type === 'record' ? type.fields : {})) {
        const here = [...path, name]
        if (operations.some((one) => one.path.join() === here.join() && one.kind === 'assign'))
          continue
        if (field.type === 'record') renew(field, here)
        const winner = field.type === 'latest' ? winnerAt(here, seen) : undefined
        if (winner !== undefined) operations.push(winner)
      }
    }

    this.write(now, (state) => changeEntry(this.#type, state, [], false), written)
    const all = new Set([...seen, ...operations.map((operation) => ({ ...operation, seen }))])
    this.version = { ...this.version, operations: all }
  }
}
