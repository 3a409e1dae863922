// Gathers what the objects of one run have measured, and why their handlers have failed. Simulated nodes, real local ones and a running
// network all report here.
//
// A collection gets every object. If the answer is a list, each item is a row, and counts as often as it occurs in any one answer. So later
// collections, retries and concurrent versions repeat no row, and the object needs no cursor. Any other answer is one row of that collection.
import { setTimeout } from 'node:timers/promises'
import { CountMap, getOrInsert, isPlainObject, toJson, type Value } from '@halley/model'
import type { Settings } from '../experiment/settings.ts'
import type { Cell, FailureRow, ObjectResults, ObjectRow } from '../rows.ts'
import { eachOf } from './each.ts'

export interface Collection {
  /** Milliseconds since the start of the run. */
  readonly at: number
  /** If not, its new rows are discarded. */
  readonly isMeasured: boolean
}

/** The answer of each version of an object, the latest last, or else the code of the error. */
export type Reading = { readonly answers: readonly Value[] } | { readonly error: string }

/** A line of an object's log that reports a failure. Its text begins with the error's code. */
export interface LoggedFailure {
  readonly key: string
  readonly event: string
  readonly text: string
}

/** The attempts to read an object in one collection, and the pause between them. */
export const READING = { tries: 3, pauseMs: 2_000 }
/** Requests in flight to real nodes. */
export const AT_ONCE = 8

/** When rows are collected: at the interval of the setting `collect`, and at the end of each phase. */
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
  readonly #objects: number
  readonly #rows: ObjectRow[] = []
  /** For each object: how often each row has been taken, by its text. */
  readonly #taken = new Map<number, Map<string, number>>()
  /** Whether the latest collection has read the object. */
  readonly #isRead = new Map<number, boolean>()
  readonly #withGaps = new Set<number>()
  readonly #failures = new Map<string, { readonly first: LoggedFailure; readonly keys: Set<string> }>()
  readonly #counts = new CountMap<string>()

  constructor(objects: number) {
    this.#objects = objects
  }

  /** Failures that differ only in words with digits, such as keys and node ids, form one group. */
  failed(failure: LoggedFailure): void {
    const group = `${failure.event} ${failure.text.replace(/\w+/g, (word) => (/\d/.test(word) ? '' : word))}`
    getOrInsert(this.#failures, group, () => ({ first: failure, keys: new Set<string>() })).keys.add(
      failure.key
    )
    this.#counts.add(group, 1)
  }

  take(object: number, { at, isMeasured }: Collection, reading: Reading): void {
    this.#isRead.set(object, 'answers' in reading)
    if ('error' in reading) {
      const text = `${reading.error}: the object could not be read, so rows may be missing`
      return this.failed({ key: String(object), event: 'collect', text })
    }
    const latest = reading.answers.at(-1) ?? []
    const lists = reading.answers.filter((answer) => Array.isArray(answer))
    const rows = Array.isArray(latest) ? this.#newRows(object, lists) : [cellsOf(latest)]
    if (isMeasured) for (const cells of rows) this.#rows.push({ object, collectedMs: at, cells })
  }

  /** One collection from real nodes, in real time. */
  collect(collection: Collection, read: (object: number) => Promise<Reading>, signal: AbortSignal) {
    return eachOf(Array(this.#objects).keys(), AT_ONCE, signal, async (object) => {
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

  #newRows(object: number, lists: readonly (readonly Value[])[]): ObjectRow['cells'][] {
    const taken = getOrInsert(this.#taken, object, () => new Map<string, number>())
    const hadRows = taken.size > 0
    const fresh = lists.flatMap((list) => {
      const counts = new CountMap<string>()
      return list.map(cellsOf).filter((cells) => {
        const text = JSON.stringify(cells, Object.keys(cells).sort())
        counts.add(text, 1)
        const isNew = counts.of(text) > (taken.get(text) ?? 0)
        if (isNew) taken.set(text, counts.of(text))
        return isNew
      })
    })
    if (hadRows && fresh.length > 0 && fresh.length === lists.flat().length) this.#withGaps.add(object)
    return fresh
  }
}

/** The columns of a list are numbered, and a single value is in the column `value`. */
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
