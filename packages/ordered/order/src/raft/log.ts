// One member's log, and the state that the log is applied to.
//
//          base                 checkpoint             commit          last
//   dropped │ kept for laggards │ applied at the next checkpoint │ may be overwritten │
//           │   on disk only    │               on disk and in memory                 │
//
// Only the leader reads the state, and it sees its whole log on top of it (objects/view.ts). So
// entries are applied lazily, in checkpoints, and a key that changes often is written once for
// each.
//
// The state is fuzzy, as in ZooKeeper: each key has the value of some committed index at or after
// the checkpoint. Entries only set and remove keys, so replaying the log from the checkpoint makes
// the state exact, and every leader has all committed entries. Therefore a checkpoint need not be
// atomic, and a snapshot can be read from a state that keeps changing and be written in place.
import { type Span, under } from '@halley/model'
import {
  changeBytes,
  type Journal,
  keyNumber,
  numberKey,
  type Pair,
  type Ticket
} from '../disk/journal.ts'
import { Damaged, ENTRY, type GroupKeys, LOG_START, unlessDamaged } from '../disk/layout.ts'
import { type Entry, entryBytes, LastValues } from './entries.ts'
import { ENTRY_LIMITS, isWithin } from './entry-size.ts'
import type { Members } from './members.ts'
import type { Checkpoint, Position } from './messages.ts'

export interface LogLimits {
  /**
   * Applied entries that a group keeps for a member that lags. One that lags further gets a
   * snapshot.
   */
  readonly logEntries: number
  /** Bytes of applied entries that a group keeps for a member that lags. */
  readonly logBytes: number
  /**
   * Bytes in one message of a group's entries, or in one piece of its snapshot. A single entry or
   * value may be larger.
   */
  readonly pieceBytes: number
}

interface Item {
  readonly term: number
  /** Bytes of the log up to and including this entry, from an arbitrary start. */
  readonly end: number
  /** Absent once the entry is applied. */
  entry: Entry | undefined
}

/** Keys that one piece of a snapshot may carry or replace. */
const PIECE_KEYS = 2_000

/**
 * The log may be this many times longer than its limits while a member catches up from a snapshot.
 * Copying a gigabyte takes minutes, and has to begin again if the entries since its start are
 * dropped.
 */
const COPY_PATIENCE = 16

/** The most entries that one checkpoint drops, because new entries wait behind their removal. */
const DROPPED = 20_000

export class Log {
  readonly #journal: Journal
  readonly #keys: GroupKeys
  readonly #limits: LogLimits
  /** The entries after `base`. */
  #items: Item[] = []
  #base: Position
  #baseEnd = 0
  #last: Position
  #checkpoint: Checkpoint
  /** The entries after the checkpoint that change the members. */
  #configurations: { readonly index: number; readonly members: Members }[] = []
  /** The last write to the log, which acknowledgements wait for. */
  ticket: Ticket = 0
  /** The last write to the state. */
  #stateTicket: Ticket = 0
  /**
   * The log could be read only up to `last`. Such a log must not vote, but is good enough for a
   * recovery.
   */
  readonly isCutShort: boolean
  /**
   * Why the entry after `last` cannot be read although its checksum is right, if so. A later
   * release may have written it.
   */
  #unreadable: string | undefined

  /** Reads the log from the disk. @throws Damaged if its checkpoint cannot be read */
  constructor(journal: Journal, keys: GroupKeys, limits: LogLimits) {
    this.#journal = journal
    this.#keys = keys
    this.#limits = limits
    const { checkpoint, base } = LOG_START.decode(journal.disk.read(keys.checkpoint))
    this.#checkpoint = checkpoint
    this.#base = base
    this.#last = base
    this.isCutShort = unlessDamaged(() => this.#load()) === undefined
  }

  #load(): true {
    for (const [key, bytes] of this.#journal.disk.scan(under(this.#keys.log))) {
      const index = keyNumber(key, this.#keys.log.length)
      if (index <= this.#base.index) this.#journal.write([[key, null]])
      else if (index === this.last.index + 1) this.#push(this.#decode(bytes), bytes.length)
      else throw new Damaged('the log has a gap')
    }
    if (this.last.index < this.#checkpoint.index)
      throw new Damaged('the log ends before its checkpoint')
    return true
  }

  #decode(bytes: Uint8Array): Entry {
    try {
      return ENTRY.decode(bytes)
    } catch (error) {
      if (error instanceof Damaged && !error.isLocal)
        this.#unreadable = (error.cause as Error).message
      throw error
    }
  }

  get unreadable(): string | undefined {
    return this.#unreadable
  }

  /** The last entry that was dropped. */
  get base(): Position {
    return this.#base
  }

  /** The checkpoint as the disk has it. */
  get checkpoint(): Checkpoint {
    return this.#checkpoint
  }

  get last(): Position {
    return this.#last
  }

  /** The latest members, and the index from which they count. */
  get configuration(): { readonly index: number; readonly members: Members } {
    return this.#configurations.at(-1) ?? this.#checkpoint
  }

  /** @param index at or after the checkpoint */
  membersAt(index: number): Members {
    return (this.#configurations.findLast((one) => one.index <= index) ?? this.#checkpoint).members
  }

  /** Undefined if the entry was dropped, or is not there yet. */
  termAt(index: number): number | undefined {
    return index === this.#base.index ? this.#base.term : this.#item(index)?.term
  }

  /** Bytes of the entries after one index, up to and including another. */
  bytesBetween(after: number, upTo: number): number {
    return (this.#item(upTo)?.end ?? this.#baseEnd) - (this.#item(after)?.end ?? this.#baseEnd)
  }

  /** @throws Damaged */
  entry(index: number): Entry {
    return this.#item(index)?.entry ?? ENTRY.decode(this.#journal.disk.read(this.#entryKey(index)))
  }

  /** Whether the entry is beyond ENTRY_LIMITS, as one of a sole voter or in a stored log may be. */
  isOversized(index: number, { changes }: Entry): boolean {
    return !isWithin(
      { changes: changes.length, bytes: this.bytesBetween(index - 1, index) },
      ENTRY_LIMITS
    )
  }

  /**
   * The entries from an index on that fit into one message. Undefined if a snapshot has to replace
   * them, because one was dropped, is damaged, or is applied and too large to send.
   */
  piece(from: number): Entry[] | undefined {
    if (from <= this.#base.index) return undefined
    const last = Math.min(this.last.index, from + PIECE_KEYS - 1)
    const entries: Entry[] = []
    for (let index = from; index <= last; index++) {
      if (index > from && this.bytesBetween(from - 1, index) > this.#limits.pieceBytes) break
      const entry = this.#item(index)?.entry ?? this.#storedEntry(index)
      if (
        entry === undefined ||
        (index <= this.#checkpoint.index && this.isOversized(index, entry))
      )
        return undefined
      entries.push(entry)
    }
    return entries
  }

  #storedEntry(index: number): Entry | undefined {
    return unlessDamaged(() => this.entry(index))
  }

  append(entry: Entry): void {
    const bytes = entryBytes(entry)
    this.#push(entry, bytes.length)
    this.ticket = this.#journal.add([this.#entryKey(this.last.index), bytes, 'new'])
  }

  /** Removes the entries after an index, the last one first, so that a crash leaves no gap. */
  truncate(after: number): void {
    for (let { index } = this.last; index > after; index--) {
      this.#items.pop()
      this.#last = { index: index - 1, term: this.termAt(index - 1) as number }
      this.ticket = this.#journal.write([[this.#entryKey(index), null]])
    }
    this.#configurations = this.#configurations.filter(({ index }) => index <= after)
  }

  // ── the state ──

  read(key: string): Uint8Array | undefined {
    return this.#journal.disk.read(this.#keys.state + key)
  }

  *scan({ after, before, reverse }: Span = ALL_KEYS): Iterable<Pair> {
    const { state } = this.#keys
    for (const [key, value] of this.#journal.disk.scan({
      after: state + after,
      before: state + before,
      reverse
    }))
      yield [key.slice(state.length), value]
  }

  get isWritingState(): boolean {
    return !this.#journal.isDurable(this.#stateTicket)
  }

  /**
   * Applies the committed entries to the state, and drops the entries that nobody needs. `done` is
   * called when that is durable.
   * @param shared all members have the log up to here
   * @param copied the members that are catching up from a snapshot have it up to here
   */
  apply(committed: number, shared: number, done: () => void, copied = committed): void {
    const commit = this.#affordable(committed)
    const base = this.#nextBase(commit, shared, copied)
    if (
      this.isWritingState ||
      (commit === this.#checkpoint.index && base.index === this.#base.index)
    )
      return
    const last = new LastValues()
    for (let index = commit; index > this.#checkpoint.index; index--)
      last.addEarlier(this.entry(index))
    const checkpoint = {
      index: commit,
      term: this.termAt(commit) as number,
      members: this.membersAt(commit)
    }
    this.#writeState(last.values)
    this.#stateTicket = this.#storeCheckpoint(checkpoint, base)
    this.#journal.after(this.#stateTicket, () => {
      for (let index = this.#checkpoint.index + 1; index <= commit; index++)
        (this.#item(index) as Item).entry = undefined
      this.#adopt(checkpoint, base)
      done()
    })
    // The dropped entries are deleted only after the checkpoint is durable, because until then they
    // are still read from the disk.
    this.#journal.after(this.#stateTicket, this.#dropper(this.#base.index, base.index))
  }

  /**
   * The last index up to which the disk has room to apply the entries. It looks past entries that
   * do not fit, because a later entry may remove what an earlier one has set.
   */
  #affordable(commit: number): number {
    const room = this.#journal.checkpointRoom
    let { index: last } = this.#checkpoint
    if (this.bytesBetween(last, commit) <= room) return commit
    const sizes = new Map<string, number>()
    for (let [index, bytes] = [last + 1, 0]; index <= commit; index++) {
      for (const [key, value] of this.entry(index).changes) {
        bytes += (value?.length ?? 0) - (sizes.get(key) ?? 0)
        sizes.set(key, value?.length ?? 0)
      }
      if (bytes <= room) last = index
    }
    return last
  }

  /**
   * The last entry to drop. The log keeps what the members still need (`shared`, `copied`), as far
   * as its limits allow.
   */
  #nextBase(commit: number, shared: number, copied: number): Position {
    const { logEntries, logBytes } = this.#limits
    const keeping = (wanted: number, times: number): number => {
      let index = Math.max(this.#base.index, Math.min(commit, wanted), commit - times * logEntries)
      while (this.bytesBetween(index, commit) > times * logBytes) index++
      return index
    }
    const index = Math.min(
      keeping(shared, 1),
      keeping(copied, COPY_PATIENCE),
      this.#base.index + DROPPED
    )
    return { index, term: this.termAt(index) as number }
  }

  /** The next piece of a snapshot: the state after a key. */
  snapshotPiece(after: string): { readonly pairs: Pair[]; readonly isLast: boolean } {
    const pairs: Pair[] = []
    let bytes = 0
    for (const pair of this.scan({ ...ALL_KEYS, after })) {
      if (pairs.length === PIECE_KEYS || bytes >= this.#limits.pieceBytes)
        return { pairs, isLast: false }
      pairs.push(pair)
      bytes += changeBytes(pair)
    }
    return { pairs, isLast: true }
  }

  /**
   * Replaces a range of the state by a piece of a snapshot. The state must have no write in flight.
   * Returns the key up to which it got, which is short of the piece's end if the range held very
   * many keys, or undefined if it has reached the end of the state.
   * @param mayGrow false on a full disk: a key then keeps its value unless the new one is shorter,
   *   and the caller has to make another pass
   */
  replace(
    after: string,
    pairs: readonly Pair[],
    isLast: boolean,
    mayGrow = true
  ): string | undefined {
    // Every stored key in the piece's range is first marked for removal. The piece's own pairs then
    // take the place of their removals.
    let upTo = isLast ? undefined : (pairs.at(-1)?.[0] ?? after)
    const changes = new Map<string, Uint8Array | null>()
    for (const [key] of this.scan({
      after,
      before: upTo === undefined ? ALL_KEYS.before : `${upTo}\0`
    })) {
      changes.set(key, null)
      if (changes.size < 2 * PIECE_KEYS) continue
      upTo = key
      break
    }
    for (const [key, value] of pairs) {
      if (!mayGrow && value.length >= (this.read(key)?.length ?? 0)) changes.delete(key)
      else if (upTo === undefined || key <= upTo) changes.set(key, value)
    }
    this.ticket = this.#writeState(changes)
    this.#stateTicket = this.ticket
    return upTo
  }

  /**
   * Begins the log again at the checkpoint of a snapshot that has been installed. The old log lacks
   * the snapshot's last entry, so none of it is worth keeping.
   */
  restart(checkpoint: Checkpoint): void {
    this.truncate(checkpoint.index)
    const drop = this.#dropper(this.#base.index, this.last.index)
    const base = { index: checkpoint.index, term: checkpoint.term }
    this.ticket = this.#storeCheckpoint(checkpoint, base)
    this.#stateTicket = this.ticket
    drop()
    this.#items = []
    this.#adopt(checkpoint, base)
    this.#last = base
  }

  #writeState(changes: ReadonlyMap<string, Uint8Array | null>): Ticket {
    changes.forEach((value, key) => void this.#journal.add([this.#keys.state + key, value]))
    return this.#journal.write([])
  }

  #storeCheckpoint(checkpoint: Checkpoint, base: Position): Ticket {
    return this.#journal.write([[this.#keys.checkpoint, LOG_START.encode({ checkpoint, base })]])
  }

  #adopt(checkpoint: Checkpoint, base: Position): void {
    this.#baseEnd =
      this.#items.splice(0, base.index - this.#base.index).at(-1)?.end ?? this.#baseEnd
    this.#base = base
    this.#checkpoint = checkpoint
    this.#configurations = this.#configurations.filter(({ index }) => index > checkpoint.index)
  }

  #dropper(after: number, upTo: number): () => void {
    return () => {
      for (let index = after + 1; index <= upTo; index++)
        this.#journal.add([this.#entryKey(index), null])
    }
  }

  #push(entry: Entry, bytes: number): void {
    const index = this.last.index + 1
    const isApplied = index <= this.#checkpoint.index
    const end = (this.#items.at(-1)?.end ?? this.#baseEnd) + bytes
    this.#items.push({ term: entry.term, end, entry: isApplied ? undefined : entry })
    this.#last = { index, term: entry.term }
    if (entry.members !== undefined && !isApplied)
      this.#configurations.push({ index, members: entry.members })
  }

  #item(index: number): Item | undefined {
    return this.#items[index - this.#base.index - 1]
  }

  #entryKey(index: number): string {
    return this.#keys.log + numberKey(index)
  }
}

/** Keys of the state begin with an ASCII letter. */
const ALL_KEYS: Span = { after: '', before: '\x80' }
