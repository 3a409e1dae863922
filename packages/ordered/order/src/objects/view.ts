// The state of a Raft group as its leader sees it: what is on the disk, with every later entry of
// the log on top, committed or not.
//
// So the next event of an object need not wait for the commit of the last one. Answers do wait
// (raft/leader.ts), and if the leader loses its term, this view is thrown away with them.
import { SortedChanges, type Span } from '@halley/model'
import type { Change, Pair } from '../disk/journal.ts'
import type { Log } from '../raft/log.ts'

export type Readable = Pick<View, 'read' | 'scan'>

export class View {
  readonly #log: Log
  readonly #unapplied = new SortedChanges<{
    readonly index: number
    readonly value: Uint8Array | null
  }>()

  constructor(log: Log) {
    this.#log = log
    for (let index = log.checkpoint.index + 1; index <= log.last.index; index++)
      this.add(index, log.entry(index).changes)
  }

  add(index: number, changes: readonly Change[]): void {
    for (const change of changes) this.#unapplied.set(change[0], { index, value: change[1] })
  }

  /** A checkpoint is durable, so its changes can be read from the disk. */
  applied(): void {
    const { checkpoint } = this.#log
    this.#unapplied.drop(({ index }) => index <= checkpoint.index)
  }

  read(key: string): Uint8Array | undefined {
    const change = this.#unapplied.get(key)
    return change === undefined ? this.#log.read(key) : (change.value ?? undefined)
  }

  /** In the order of the keys. */
  scan(span: Span): Iterable<Pair> {
    return this.#unapplied.over(this.#log.scan(span), span)
  }
}
