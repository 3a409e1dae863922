// Tracks which writes a state has seen: the causal context of its `crdt` fields. The merge in
// tree.ts needs it to tell a write that the other state has removed from one that it has never
// seen. A write is named by its line and its stamp:
//
//   stamp    the time of the write in milliseconds, raised if necessary to exceed every stamp that
//            the state has
//   line     a run of writes by one actor (../record/version.ts), each of which has seen those
//            before it. So one stamp says how much of a line a state has seen
//   period   the lines of one database, until that database leaves the object alone for RESTING_MS
//
// Each start of a node begins a new line, so old lines have to be forgotten. They go into an
// archive, which is one line that stands for all of them:
//
//   the archive of a period    takes all but the period's latest RECENT_LINES
//   the archive of everybody   takes the periods that have ended over GRACE_MS ago, if there are
//                              many. The code also calls it the global archive
//
// A merge of two states is exact unless one has a write that the other has never seen, but that its
// archive covers. docs/build/objects/crdt.md says when that can happen.

import type { Millis } from '@halley/basics'
import { type Actor, databaseOf } from '../record/version.ts'

export interface Line {
  /**
   * For the archive of a period, only the digits of its database. Empty for the archive of
   * everybody.
   */
  readonly actor: Actor
  /**
   * The counter of a dot. The line's writes have seen all dots of their actor from there on. 0 for
   * an archive.
   */
  readonly first: number
  /** The first stamp of its period. */
  readonly since: Millis
  /** The stamps of its first write, and of the last one that the state has seen. */
  from: Millis
  to: Millis
}

export interface Write {
  readonly line: Line
  /** The stamp. */
  readonly at: Millis
}

const DAY_MS = 86_400_000

/**
 * How many of a period's latest lines stay out of its archive. So a node that was restored from an
 * old copy of its disk may start three times before it meets the writes that the copy lacks.
 */
const RECENT_LINES = 4
const RESTING_MS = 7 * DAY_MS
/** The longest network partition after which a merge is still exact. */
export const PARTITION_MS = 30 * DAY_MS
/**
 * How long a period is kept after its last write. Its database may continue it for RESTING_MS, and
 * a partition may hide that for PARTITION_MS.
 */
const GRACE_MS = RESTING_MS + PARTITION_MS
/** The latest FEWEST_PERIODS are kept however old they are. No more than MOST_PERIODS are kept. */
const FEWEST_PERIODS = 16
const MOST_PERIODS = 256

/**
 * A write on a new line of its own. It is for a write whose actor is not known yet, or that no
 * client has asked for.
 */
export function soleWrite(actor: Actor, at: Millis): Write {
  return { line: { actor, first: 1, since: at, from: at, to: at }, at }
}

export function isArchive({ first }: Line): boolean {
  return first === 0
}

export function isGlobalArchive({ actor }: Line): boolean {
  return actor === ''
}

/** The name of the line's period. */
function periodOf(line: Line): string {
  return `${isArchive(line) ? line.actor : databaseOf(line.actor)} ${line.since}`
}

export function haveOnePeriod(a: Line, b: Line): boolean {
  return periodOf(a) === periodOf(b)
}

function isSameLine(a: Line, b: Line): boolean {
  return a.actor === b.actor && a.first === b.first && (isArchive(a) || a.from === b.from)
}

function endOf(period: readonly Line[]): Millis {
  return period.reduce((end, { to }) => Math.max(end, to), 0)
}

/** The lines that one state has seen. */
export class Writers {
  /** The lines of each period, including its archive. */
  readonly #periods = new Map<string, Line[]>()
  #everybody: Line | undefined

  constructor(lines: Iterable<Line> = []) {
    for (const line of lines) this.adopt(line)
  }

  /** The writes that either of two states has seen. */
  static union(a: Writers, b: Writers): Writers {
    const union = new Writers()
    for (const line of [...a.lines, ...b.lines]) union.#learn(line)
    union.#dropArchived()
    return union
  }

  /** In an order that depends only on the lines. */
  get lines(): Line[] {
    const lines = [...this.#periods.values(), this.#everybody ?? []].flat()
    return lines.sort(
      (a, b) => a.from - b.from || a.first - b.first || (a.actor < b.actor ? -1 : 1)
    )
  }

  /** The highest stamp. */
  get latest(): Millis {
    let latest = this.horizon
    for (const period of this.#periods.values()) latest = Math.max(latest, endOf(period))
    return latest
  }

  /** Where the archive of everybody ends. */
  get horizon(): Millis {
    return this.#everybody?.to ?? 0
  }

  /** Adds a new line. It keeps this very object and makes no copy, because writes refer to it. */
  adopt(line: Line): void {
    if (isGlobalArchive(line)) this.#everybody = line
    else this.#periods.getOrInsertComputed(periodOf(line), () => []).push(line)
  }

  /** Adds a copy of the line, or extends the line if it is known already. */
  #learn(given: Line): void {
    const line = this.#find(given)
    if (line === undefined) return this.adopt({ ...given })
    line.from = Math.min(line.from, given.from)
    line.to = Math.max(line.to, given.to)
  }

  #find(line: Line): Line | undefined {
    if (isGlobalArchive(line)) return this.#everybody
    return this.#periods.get(periodOf(line))?.find((own) => isSameLine(own, line))
  }

  /**
   * Learns the state's last write, whose dot is known now, and returns its line. Older lines may go
   * into archives.
   *
   * @param first the write has seen all dots of its actor from this counter on
   * @param isAlone the record had no other version, whose writes an archive could cover
   */
  addLast(actor: Actor, first: number, at: Millis, isAlone: boolean): Line {
    const database = databaseOf(actor)
    // The write belongs to its database's latest period, unless that has rested for too long. It
    // continues a line of its actor only if it has seen all of that line.
    const isOngoing = (lines: Line[]): boolean =>
      (lines[0] as Line).actor.endsWith(database) && at - endOf(lines) <= RESTING_MS
    const period = [...this.#periods.values()].findLast(isOngoing) ?? []
    const continued = period.find((line) => line.actor === actor && line.first >= first)
    if (continued !== undefined) return Object.assign(continued, { to: at })

    const line = { actor, first, since: period[0]?.since ?? at, from: at, to: at }
    this.adopt(line)
    // Beside a sibling, lines are archived only if there are very many, because the archive could
    // cover writes of the sibling that this state has not seen.
    if (isAlone || period.length > MOST_PERIODS) this.#archiveLines(period, database)
    this.#archivePeriods(at)
    this.#dropArchived()
    return this.place(line)
  }

  /** Extends the period's archive up to the start of its latest RECENT_LINES. */
  #archiveLines(period: readonly Line[], database: string): void {
    const latestFirst = period.filter((line) => !isArchive(line)).sort((a, b) => b.to - a.to)
    if (latestFirst.length <= RECENT_LINES) return
    const { since } = latestFirst[0] as Line
    // The archive also covers a write that a crash has cut short. That reached only some replicas,
    // and no client was told that it succeeded.
    const to = Math.min(...latestFirst.slice(0, RECENT_LINES).map(({ from }) => from)) - 1
    if (to >= since) this.#learn({ actor: database, first: 0, since, from: since, to })
  }

  /** Extends the archive of everybody over the periods that are too old, or too many. */
  #archivePeriods(now: Millis): void {
    const ends = [...this.#periods.values()].map(endOf).sort((a, b) => b - a)
    const to = ends.find(
      (end, rank) => rank >= MOST_PERIODS || (rank >= FEWEST_PERIODS && now - end > GRACE_MS)
    )
    if (to !== undefined) this.#learn({ actor: '', first: 0, since: 0, from: to, to })
  }

  /** Removes the lines that an archive covers. */
  #dropArchived(): void {
    for (const [id, lines] of this.#periods) {
      // The archive of everybody takes a period as a whole, once it reaches to the period's end.
      // Until then only the period's own archive takes lines. Either is extended back to the start
      // of the lines that it takes.
      const isForgotten = this.#everybody !== undefined && endOf(lines) <= this.horizon
      const archive = isForgotten ? this.#everybody : lines.find(isArchive)
      if (archive === undefined) continue
      for (const { from, to } of lines)
        if (to <= archive.to) archive.from = Math.min(archive.from, from)
      const kept = lines.filter((line) => line === archive || line.to > archive.to)
      if (isForgotten) this.#periods.delete(id)
      else this.#periods.set(id, kept)
    }
  }

  /**
   * The line of this state that holds the writes of `line`: the same line, or the archive that it
   * has gone into. `line` comes from a state whose writes this one has all seen.
   */
  place(line: Line): Line {
    return (
      this.#find(line) ??
      this.#periods.get(periodOf(line))?.find(isArchive) ??
      (this.#everybody as Line)
    )
  }

  /** Returns the test of whether this state has seen a write of the other state. */
  seen(other: Writers): (write: Write) => boolean {
    // The lines of this state that could hold a write of the other state's line: the same line, or
    // an archive that has taken it. If the other's line is an archive itself, any line that it
    // stands for could.
    const holdersOf = (line: Line): Line[] => {
      if (isGlobalArchive(line)) return this.lines
      const period = this.#periods.get(periodOf(line))
      if (period !== undefined)
        return period.filter((own) => isArchive(line) || isArchive(own) || isSameLine(own, line))
      const isForgotten = endOf(other.#periods.get(periodOf(line)) ?? []) <= this.horizon
      return isForgotten && this.#everybody ? [this.#everybody] : []
    }
    const holders = new Map<Line, Line[]>()
    return ({ line, at }) =>
      holders
        .getOrInsertComputed(line, () => holdersOf(line))
        .some(({ from, to }) => from <= at && at <= to)
  }
}
