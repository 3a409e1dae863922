// A simple model of the crdt types: it keeps every operation for ever, with all the operations that
// it has seen, and forgets nothing.
import type { Declaration, EntryKey } from '../../src/crdt/declaration.ts'

export type Path = readonly EntryKey[]

export interface Operation {
  /** `enter` keeps an entry of a map or a set in its container. */
  readonly kind: 'count' | 'assign' | 'enter' | 'remove'
  readonly path: Path
  readonly value?: number
  /** The time of an assignment. */
  readonly rank?: number
  readonly seen: ReadonlySet<Operation>
}

const startsWith = (path: Path, start: Path): boolean => start.every((key, at) => path[at] === key)

/** The operations that no later one has removed or overwritten. */
function inEffect(all: ReadonlySet<Operation>): Operation[] {
  const undoes = (later: Operation, earlier: Operation): boolean =>
    later.seen.has(earlier) &&
    startsWith(earlier.path, later.path) &&
    (later.kind === 'remove' || later.kind === 'assign')
  return [...all].filter(
    (one) => one.kind !== 'remove' && ![...all].some((other) => undoes(other, one))
  )
}

export function modelValue(type: Declaration, all: ReadonlySet<Operation>): unknown {
  return valueAt(type, [], inEffect(all))
}

/** The assignment that a `latest` field has. */
export function winnerAt(path: Path, all: ReadonlySet<Operation>): Operation | undefined {
  return latestOf(
    inEffect(all).filter((one) => one.kind === 'assign' && startsWith(one.path, path))
  )
}

function latestOf(assignments: readonly Operation[]): Operation | undefined {
  return assignments.toSorted((a, b) => b.rank! - a.rank!)[0]
}

function valueAt(type: Declaration, path: Path, operations: readonly Operation[]): unknown {
  const own = operations.filter((one) => startsWith(one.path, path))
  const values = own.flatMap(({ value }) => value ?? [])
  const keys = [...new Set(own.flatMap((one) => one.path.slice(path.length, path.length + 1)))]
  switch (type.type) {
    case 'counter':
      return values.reduce((sum, value) => sum + value, type.initial)
    case 'latest':
      return latestOf(own.filter(({ kind }) => kind === 'assign'))?.value ?? type.initial
    case 'max':
    case 'min':
      return values.length === 0 ? type.initial : Math[type.type](...values)
    case 'set':
      return new Set(keys)
    case 'map':
      return new Map(keys.map((key) => [key, valueAt(type.of, [...path, key], own)]))
    case 'record':
      return Object.fromEntries(
        Object.entries(type.fields).map(([name, field]) => [
          name,
          valueAt(field, [...path, name], own)
        ])
      )
  }
}
