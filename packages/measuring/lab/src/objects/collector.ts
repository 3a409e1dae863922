// Gathers what the measuring objects of one run have recorded, and why their handlers have failed.
// A measuring object has a program whose `onGet` returns rows of data (docs/more/lab.md). The
// runners for simulated nodes, real local nodes and a running network all report here.
//
// A collection is one round of gets to all objects. If an answer is a list, each item is a row. A
// row is recorded as often as it occurs in any single answer. So later collections, retries and
// concurrent versions repeat no row, and the object needs no cursor. Any other answer is one row of
// that collection. Each sibling (concurrent version) of an object answers for itself, and equal
// answers count once.
import { setTimeout } from 'node:timers/promises'
import { CountMap } from '@halley/basics'
import { eachOf } from '@halley/clock'
import { isPlainObject, toJson, type Value } from '@halley/model'
import type { Settings } from '../experiment/settings.ts'
import type { Cell, FailureRow, ObjectResults, ObjectRow } from '../rows.ts'

export interface Collection {
  /** Milliseconds since the start of the run. */
  readonly at: number
  /** Whether it is in a measured phase. If not, its new rows are discarded. */
  readonly isMeasured: boolean
}

/** The answer of each sibling of an object, or else the code of the error. */
export type Reading = { readonly answers: readonly Value[] } | { readonly error: string }

/** A line of an object's log that reports a failure. Its text begins with the error's code. */
export interface LoggedFailure {
  readonly key: string
  readonly event: string
  readonly text: string
}

/** What a reading adds to the earlier ones. */
interface NewRows {
  readonly object: number
  readonly collectedMs: number
  readonly isMeasured: boolean
  readonly rows: readonly ObjectRow['cells'][]
  /** Whether the rows are items of a list, which later answers may repeat. */
  readonly isList: boolean
  /** An answer had none of the earlier rows, so the object may have dropped rows in between. */
  readonly hasGap: boolean
}

/** A failure that was read from a running node, with its number in that node's log. */
interface RemoteFailure extends LoggedFailure {
  readonly node: string
  readonly seq: number
}

/** One fact of a run, as it is saved in a journal (journal.ts). The results follow from these. */
export type Observation = NewRows | LoggedFailure | RemoteFailure

/** The attempts to read an object in one collection, and the pause between them. */
export const READING = { tries: 3, pauseMs: 2_000 }
/** Requests in flight to real nodes. */
export const AT_ONCE = 8

/**
 * When rows are collected: at the interval of the setting `collect`, and at the end of each phase.
 */
export function* collectionsOf({ collect, phases }: Settings): Generator<Collection> {
  if (collect === undefined) return
  let from = 0
  for (const { duration, measured: isMeasured } of phases) {
    const step = collect === 'end' ? duration : collect
    for (let at = step; at < duration; at += step) yield { at: from + at, isMeasured }
    from += duration
    yield { at: from, isMeasured }
  }
}

export class Collector {
  /** When the latest rows were collected. */
  latestMs = 0
  readonly #objects: number
  readonly #save: (observation: Observation) => void
  readonly #rows: ObjectRow[] = []
  /** For each object: how often each row has been recorded, by the row's JSON text. */
  readonly #taken = new Map<number, CountMap<string>>()
  /** Whether the latest collection has read the object. */
  readonly #isRead = new Map<number, boolean>()
  readonly #withGaps = new Set<number>()
  readonly #failures = new Map<
    string,
    { readonly first: LoggedFailure; readonly keys: Set<string> }
  >()
  readonly #counts = new CountMap<string>()

  /**
   * @param save is given each observation before it is counted, so that it can be written to disk
   */
  constructor(objects: number, save = (_: Observation) => {}) {
    this.#objects = objects
    this.#save = save
  }

  failed(failure: LoggedFailure | RemoteFailure): void {
    this.#observe(failure)
  }

  /** Records the new rows in one reading of an object, or its error. */
  take(object: number, { at, isMeasured }: Collection, reading: Reading): void {
    if ('error' in reading) {
      const text = `${reading.error}: the object could not be read, so rows may be missing`
      return this.failed({ key: String(object), event: 'collect', text })
    }
    const common = { object, collectedMs: at, isMeasured }
    const others = reading.answers.filter((answer) => answer !== null && !Array.isArray(answer))
    const distinct = new Map(others.map(cellsOf).map((cells) => [textOf(cells), cells]))
    if (distinct.size > 0)
      this.#observe({ ...common, rows: [...distinct.values()], isList: false, hasGap: false })
    const lists = reading.answers.filter((answer) => Array.isArray(answer))
    const { rows, hasGap } = this.#newRows(object, lists)
    // A reading without new rows is saved only if it is the object's first, or follows a failed
    // one.
    if (rows.length > 0 || !this.#isRead.get(object))
      this.#observe({ ...common, rows, isList: true, hasGap })
  }

  /** Counts an observation that is already saved. */
  restore(observation: Observation): void {
    if ('event' in observation) return this.#countFailure(observation)
    const { object, collectedMs, isMeasured, rows, isList, hasGap } = observation
    this.latestMs = collectedMs
    this.#isRead.set(object, true)
    if (hasGap) this.#withGaps.add(object)
    for (const cells of rows) {
      if (isList) this.#takenOf(object).add(textOf(cells), 1)
      if (isMeasured) this.#rows.push({ object, collectedMs, cells })
    }
  }

  /** One collection from real nodes, in real time. */
  collect(collection: Collection, read: (object: number) => Promise<Reading>, signal: AbortSignal) {
    return eachOf(Array(this.#objects).keys(), { atOnce: AT_ONCE, signal }, async (object) => {
      let reading = await read(object)
      for (let tries = 1; 'error' in reading && tries < READING.tries; tries++) {
        await setTimeout(READING.pauseMs, undefined, { signal })
        reading = await read(object)
      }
      this.take(object, collection, reading)
    })
  }

  /** @param hasAllFailures whether the logs of all nodes were read */
  results(hasAllFailures = true): ObjectResults {
    const failures = [...this.#failures].map(([group, { first, keys }]): FailureRow => {
      const [code = '', ...message] = first.text.split(': ')
      return {
        event: first.event,
        code,
        message: message.join(': '),
        count: this.#counts.of(group),
        objects: keys.size
      }
    })
    return {
      rows: this.#rows.toSorted((one, other) => one.object - other.object),
      failures: failures.sort((one, other) => other.count - one.count),
      hasAllFailures,
      withGaps: this.#withGaps.size,
      ...(this.#isRead.size > 0 && {
        collected: [...this.#isRead.values()].filter(Boolean).length / this.#objects
      })
    }
  }

  #observe(observation: Observation): void {
    this.#save(observation)
    this.restore(observation)
  }

  /** Failures that differ only in words with digits, such as keys and node ids, form one group. */
  #countFailure(failure: LoggedFailure): void {
    const { key, event, text } = failure
    const group = `${event} ${text.replace(/\w+/g, (word) => (/\d/.test(word) ? '' : word))}`
    this.#failures
      .getOrInsertComputed(group, () => ({ first: failure, keys: new Set<string>() }))
      .keys.add(key)
    this.#counts.add(group, 1)
    if (event === 'collect') this.#isRead.set(Number(key), false)
  }

  #takenOf(object: number): CountMap<string> {
    return this.#taken.getOrInsertComputed(object, () => new CountMap<string>())
  }

  /** The items of these lists that are not recorded yet, by the rule at the top. */
  #newRows(object: number, lists: readonly (readonly Value[])[]): Pick<NewRows, 'rows' | 'hasGap'> {
    const [taken, added] = [this.#takenOf(object), new CountMap<string>()]
    const rows: ObjectRow['cells'][] = []
    let hasGap = false
    for (const list of lists) {
      const counts = new CountMap<string>()
      let hasEarlierRow = false
      for (const cells of list.map(cellsOf)) {
        const text = textOf(cells)
        counts.add(text, 1)
        hasEarlierRow ||= taken.of(text) > 0
        // An item is new only if this list has it more often than it was recorded, by earlier
        // readings (`taken`) or from the lists before this one (`added`).
        if (counts.of(text) <= taken.of(text) + added.of(text)) continue
        added.add(text, 1)
        rows.push(cells)
      }
      hasGap ||= taken.total > 0 && list.length > 0 && !hasEarlierRow
    }
    return { rows, hasGap }
  }
}

function textOf(cells: ObjectRow['cells']): string {
  return JSON.stringify(cells, Object.keys(cells).sort())
}

/**
 * The cells of a row. The items of a list get numbered columns, and a single value gets the column
 * `value`.
 */
function cellsOf(row: Value): ObjectRow['cells'] {
  const entries: [string, Value][] =
    isPlainObject(row) || Array.isArray(row) ? Object.entries(row) : [['value', row]]
  return Object.fromEntries(entries.map(([name, value]) => [name, cellOf(value)]))
}

function cellOf(value: Value): Cell {
  if (value instanceof Date) return value.getTime()
  if (typeof value === 'number') return Number.isFinite(value) ? value : null
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value
  return JSON.stringify(toJson(value))
}
