// The model of crdt fields. Each write adds a record of itself, a `Mark`, and a removal or an
// assignment strikes out the marks that it has seen. So a merge is a union, and the types differ
// only in how they are read.
import type { Change } from './terms.ts'

interface Mark {
  readonly field: 'count' | 'tags' | 'title' | 'best' | 'items'
  readonly key: string
  readonly amount: number
  /** The number of the step that has made the mark. */
  readonly step: number
}

export interface Fields {
  readonly marks: ReadonlySet<Mark>
  readonly struck: ReadonlySet<Mark>
}

export const NO_FIELDS: Fields = { marks: new Set(), struck: new Set() }

export function mergeFields(a: Fields, b: Fields): Fields {
  return { marks: a.marks.union(b.marks), struck: a.struck.union(b.struck) }
}

export function marksOf({ marks, struck }: Fields, field: Mark['field'], key?: string): Mark[] {
  const live = [...marks.difference(struck)]
  return live.filter((mark) => mark.field === field && (key === undefined || mark.key === key))
}

export function readFields(fields: Fields) {
  const sum = (marks: Mark[]) => marks.reduce((total, { amount }) => total + amount, 0)
  const keysOf = (field: Mark['field']) =>
    [...new Set(marksOf(fields, field).map(({ key }) => key))].sort()
  const bests = marksOf(fields, 'best').map(({ amount }) => amount)
  const titles = marksOf(fields, 'title').sort((a, b) => a.step - b.step)
  return {
    count: sum(marksOf(fields, 'count')),
    tags: keysOf('tags'),
    title: titles.at(-1)?.amount ?? 0,
    best: Math.max(0, ...bests),
    items: keysOf('items').map((key) => [key, sum(marksOf(fields, 'items', key))] as const)
  }
}

/**
 * @returns the same object if the change writes nothing, and undefined if it is about other state
 */
export function changeFields(fields: Fields, change: Change, step: number): Fields | undefined {
  const mark = (onto: Fields, field: Mark['field'], key: string, amount: number): Fields => {
    return { ...onto, marks: new Set(onto.marks).add({ field, key, amount, step }) }
  }
  switch (change.do) {
    case 'add':
      return change.amount === 0 ? fields : mark(fields, 'count', '', change.amount)
    case 'title':
    case 'best':
      return mark(strike(fields, change.do), change.do, '', change.amount)
    case 'tag':
      return mark(fields, 'tags', change.key, 0)
    case 'untag':
      return strike(fields, 'tags', change.key)
    case 'stock':
      return mark(fields, 'items', change.key, change.amount)
    case 'drop':
      return strike(fields, 'items', change.key)
    default:
      return undefined
  }
}

/** Assigns to every field what `saved` holds. Assigning to a counter adds the difference. */
export function restoreFields(fields: Fields, saved: Fields, step: number): Fields {
  const [now, then] = [readFields(fields), readFields(saved)]
  const [itemsNow, itemsThen] = [new Map(now.items), new Map(then.items)]
  const changes: Change[] = [
    { do: 'add', amount: then.count - now.count },
    { do: 'title', amount: then.title },
    { do: 'best', amount: then.best },
    ...now.tags.map((key) => ({ do: 'untag', key }) as const),
    ...then.tags.map((key) => ({ do: 'tag', key }) as const),
    ...now.items.flatMap(([key]) => (itemsThen.has(key) ? [] : ({ do: 'drop', key } as const))),
    ...then.items.map(
      ([key, sum]) => ({ do: 'stock', key, amount: sum - (itemsNow.get(key) ?? 0) }) as const
    )
  ]
  return changes.reduce((onto, change) => changeFields(onto, change, step)!, fields)
}

function strike(fields: Fields, field: Mark['field'], key?: string): Fields {
  const seen = marksOf(fields, field, key)
  return seen.length === 0 ? fields : { ...fields, struck: fields.struck.union(new Set(seen)) }
}
