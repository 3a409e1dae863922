// The declarations that the tests of this folder use.
import type { Declaration, RecordDeclaration } from '../../src/crdt/declaration.ts'

export const COUNTER: Declaration = { type: 'counter', initial: 0 }
export const SET: Declaration = { type: 'set' }
export const LATEST: Declaration = { type: 'latest', initial: 0 }
// Each begins with a value that any assignment beats.
const MAX: Declaration = { type: 'max', initial: -9 }
const MIN: Declaration = { type: 'min', initial: 9 }

export const map = (of: Declaration): Declaration => ({ type: 'map', of })
export const record = (fields: Record<string, Declaration>): RecordDeclaration => ({
  type: 'record',
  fields
})

export const TYPES: Record<string, RecordDeclaration> = {
  'a counter': record({ x: { type: 'counter', initial: 5 } }),
  'a set': record({ x: SET }),
  'latest, max and min': record({ x: LATEST, y: MAX, z: MIN }),
  'a map of counters': record({ x: map(COUNTER) }),
  'maps of latest, max and min': record({ x: map(LATEST), y: map(MAX), z: map(MIN) }),
  'fields whose names are numbers': record({ x: map(COUNTER), 2: SET, 1: LATEST }),
  'a map of sets': record({ x: map(SET) }),
  'a map of maps of counters': record({ x: map(map(COUNTER)) }),
  'a map of records': record({
    x: map(
      record({ a: LATEST, b: COUNTER, c: SET, d: MAX, e: record({ f: LATEST, g: map(COUNTER) }) })
    )
  })
}
