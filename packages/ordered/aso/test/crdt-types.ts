// What TypeScript infers for crdt fields. The type checker runs this file.
import { type ActiveObject, crdt } from '../src/index.ts'

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false

class Board {
  title = crdt.latest('')
  visits = crdt.counter(1)
  best = crdt.max(0)
  first = crdt.min<Date>()
  ids = crdt.set<number>([1])
  cards = crdt.map({ done: false, votes: crdt.counter(), labels: crdt.set(['new']) })
  sizes = crdt.map(crdt.map(crdt.latest(false)))
  notes = crdt.renamed('memos', crdt.map({ text: crdt.renamed('memo', '') }))
}

export const inferred: Same<
  { [Name in keyof Board]: Board[Name] },
  {
    title: string
    visits: number
    best: number
    first: Date | null
    ids: Set<number>
    cards: Map<string, { done: boolean; votes: number; labels: Set<string> }>
    sizes: Map<string, Map<string, boolean>>
    notes: Map<string, { text: string }>
  }
> = true

// @ts-expect-error: no later call could find an object in a set
crdt.set<{ id: string }>()

export const cart = {
  items: crdt.map(crdt.counter()),
  onUpdate(item) {
    this.items.set(item, (this.items.get(item) ?? 0) + 1)
  }
} satisfies ActiveObject<{ items: Map<string, number> }, unknown, string>
