// Logs of handlers that ran at this node: the lines of `comet.log`, and the reasons of failures.
// They are kept in memory. An object may log private data, so other nodes can read only the logs of
// classes, and only if they may export (packages/ordered/classes/src/activity).
//
//   const logs = new Logs(now)
//   logs.heard('greeting', 'get', outcome)
//   logs.read('greeting')
//
// Memory is bounded, however much an object logs. If an object has too many lines, its oldest ones
// are dropped. If all objects together have too many, the object that logged least recently loses
// its lines.

import { LruMap } from '@halley/basics'
import { bareKey, type Failure, orderedKey, WARNING_PREFIX } from '@halley/model'
import type { Invocation, ObjectsEffect } from '@halley/objects'
import type { Outcome, StoredOutcome } from '@halley/sandbox'
import { methodOf, namedFailure } from './calls/method-names.ts'
import type { Logged, LogLine } from './options.ts'

/** Lines of one object, at most. */
const LINES = 256

/**
 * Characters of all lines of one object, with their overhead. A line has at most 2,048, so there is
 * room for 100 of the longest.
 */
const CHARACTERS = 262_144

/** Characters of the lines of all objects together: at most 16 MiB of memory and 16,384 lines. */
const ALL_CHARACTERS = 8 * 1024 * 1024

/** Overhead that is counted for each line, in characters. */
const LINE_OVERHEAD = 512

/** Classes for which the node remembers that it has dropped lines. */
const CLASSES = 256

/**
 * Each warning is logged at most once in this time. Otherwise a method that is called constantly
 * would fill the log with it.
 */
const WARNING_MS = 600_000

/** Warnings for which the node remembers when it has logged them. */
const WARNINGS = 1_024

type Rejected = Pick<
  Extract<ObjectsEffect, { type: 'sandbox.rejected' }>,
  'key' | 'event' | 'failure' | 'invocation'
>

type Listener = (key: string, line: Omit<LogLine, 'seq'>) => void

interface ObjectLog {
  readonly lines: LogLine[]
  characters: number
  /** The number of the last dropped line. */
  lostUpTo: number
}

export class Logs {
  readonly #now: () => number
  readonly #onLine: Listener | undefined
  /** The object that logged least recently comes first. */
  readonly #byKey = new Map<string, ObjectLog>()
  /**
   * The number of the last dropped line of each class. The map's keys are `CLASS/`: an object's key
   * up to its first slash.
   */
  readonly #lostUpTo = new LruMap<string, number>(CLASSES)
  readonly #warnedAt = new LruMap<string, number>(WARNINGS)
  /** Called for each failure. `source` is the method, or else the kind of event. */
  onFailure?: (key: string, source: string, failure: Failure, at: number) => void
  #characters = 0
  #lastSeq = 0

  /** @param now milliseconds since the epoch */
  constructor(now: () => number, onLine?: Listener) {
    this.#now = now
    this.#onLine = onLine
  }

  /**
   * Adds the lines of a handler that has ended, and the reason if it has failed.
   * @param invocation tells which method it was
   */
  heard(
    key: string,
    event: Invocation['event'],
    outcome: Outcome | StoredOutcome,
    invocation?: Invocation
  ): void {
    if (outcome.ok && (outcome.chain !== undefined || outcome.actions.length === 0)) return
    const lines = outcome.ok
      ? outcome.actions.flatMap((action) => (action.type === 'log' ? action.text : []))
      : (outcome.logs ?? [])
    if (outcome.ok && lines.length === 0) return
    const source = sourceOf(event, invocation)
    for (const text of lines)
      if (!this.#isRepeatedWarning(key, source, text)) this.#add(key, { ...source, text })
    if (!outcome.ok)
      this.#addFailure(
        key,
        source,
        invocation ? namedFailure(outcome.error, invocation) : outcome.error,
        invocation
      )
  }

  /**
   * Adds the reason why a handler's outcome was refused, or why the object is stuck. The latter is
   * no failure of a handler.
   */
  rejected({ key, event, failure, invocation }: Rejected): void {
    if (event === 'stuck') this.#add(key, { event, text: `${failure.code}: ${failure.message}` })
    else this.#addFailure(key, sourceOf(event, invocation), failure, invocation)
  }

  /** The lines of an object after the one with this number. */
  read(key: string, after = 0): Logged {
    const log = this.#byKey.get(key)
    if (log === undefined) return { lines: [], lost: false }
    return { lines: log.lines.filter(({ seq }) => seq > after), lost: log.lostUpTo > after }
  }

  /** The lines of all instances of a class, or of one. Each line has the id of its instance. */
  static readClass(logs: Logs, name: string, isOrdered: boolean, after: number, id?: string) {
    const prefix = isOrdered ? orderedKey(`${name}/`) : `${name}/`
    const lines: (LogLine & { readonly id: string })[] = []
    // Query functions log under the key `CLASS/`, so their lines have an empty id.
    for (const key of id === undefined ? logs.#byKey.keys() : [prefix + id])
      if (key.startsWith(prefix) || key === `${name}/`)
        for (const line of logs.read(key, after).lines)
          lines.push({ ...line, id: key.slice(prefix.length) })
    const lost =
      id === undefined
        ? (logs.#lostUpTo.peek(prefix) ?? 0) > after
        : logs.read(prefix + id, after).lost
    return { lines: lines.sort((a, b) => a.seq - b.seq), lost }
  }

  /**
   * Warnings count as the same if they give the same advice for one method, in any instance of a
   * class.
   */
  #isRepeatedWarning(key: string, { event, method = event }: Source, text: string): boolean {
    if (!text.startsWith(WARNING_PREFIX)) return false
    const kind = `${key.split('/', 1)} ${method} ${text.slice(text.lastIndexOf(';') + 1)}`
    const now = this.#now()
    if (Math.abs(now - (this.#warnedAt.peek(kind) ?? -Infinity)) < WARNING_MS) return true
    this.#warnedAt.set(kind, now)
    return false
  }

  #addFailure(key: string, source: Source, failure: Failure, invocation?: Invocation): void {
    const { code } = failure
    const message = invocation?.isConfidential
      ? 'only the owner sees the message, with "halley inspect --owned"'
      : failure.message
    if (isUnknownRun(source, failure)) return
    this.onFailure?.(key, source.method ?? source.event, failure, this.#now())
    this.#add(key, { ...source, text: `${code}: ${message}`, failed: true })
  }

  #add(key: string, entry: Pick<LogLine, 'event' | 'method' | 'text' | 'failed'>): void {
    const at = this.#now()
    // Sequence numbers follow the clock, so that a reader can continue after a restart of the node.
    this.#lastSeq = Math.max(this.#lastSeq + 1, at * 1_000)
    const log = this.#byKey.get(key) ?? { lines: [], characters: 0, lostUpTo: 0 }
    this.#byKey.delete(key)
    this.#byKey.set(key, log)
    const line = { seq: this.#lastSeq, at, ...entry }
    log.lines.push(line)
    this.#count(log, sizeOf(entry))
    while (log.lines.length > LINES || log.characters > CHARACTERS) this.#dropOldestLine(key, log)
    this.#makeRoom()
    // A listener that throws must not interrupt the event.
    if (this.#onLine !== undefined) queueMicrotask(() => this.#onLine?.(bareKey(key), line))
  }

  #makeRoom(): void {
    while (this.#characters > ALL_CHARACTERS) {
      const [leastRecent] = this.#byKey
      if (leastRecent === undefined) return
      const [key, log] = leastRecent
      this.#dropOldestLine(key, log)
      if (log.lines.length === 0) this.#byKey.delete(key)
    }
  }

  #dropOldestLine(key: string, log: ObjectLog): void {
    const dropped = log.lines.shift()
    if (dropped === undefined) return
    log.lostUpTo = dropped.seq
    const prefix = key.slice(0, key.indexOf('/') + 1)
    this.#lostUpTo.set(prefix, Math.max(dropped.seq, this.#lostUpTo.peek(prefix) ?? 0))
    this.#count(log, -sizeOf(dropped))
  }

  #count(log: ObjectLog, characters: number): void {
    log.characters += characters
    this.#characters += characters
  }
}

type Source = Pick<LogLine, 'event' | 'method'>

function sourceOf(event: string, invocation: Invocation | undefined): Source {
  const method = invocation && methodOf(invocation)
  return method === undefined ? { event } : { event: invocation?.isCall ? 'call' : event, method }
}

/**
 * Whether the failure only says that a workflow's run does not exist. That is not logged, because a
 * web page may follow a run before it has started. A message to such a run is lost, though, so its
 * failure is logged.
 */
function isUnknownRun({ event }: Source, failure: Failure): boolean {
  const { thrown, line } = { ...failure, ...failure.details } as Record<string, unknown>
  return thrown === 'RUN_UNKNOWN' && line === undefined && event !== 'message'
}

function sizeOf({ text }: Pick<LogLine, 'text'>): number {
  return text.length + LINE_OVERHEAD
}
