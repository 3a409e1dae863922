// Counts the calls and failures of classes at one node, and adds up the counts of several nodes. A
// call counts at the node of its client, which sees its whole latency. A failure counts where the
// code ran, so those of timers, messages and upgrades count too.
//
// Memory is bounded whatever the code throws: texts are truncated, one line of code has only a few
// groups of failures, and a class drops its least recent group.

import { LruMap } from '@halley/basics'
import { bucketOf, TIMING_BOUNDS } from '@halley/local-client'
import type { Failure } from '@halley/model'
import type { FailureGroup, MethodSummary } from './api.ts'

export interface MethodCounts {
  readonly name: string
  errors: number
  ms: number
  /** Calls in each bucket of TIMING_BOUNDS, and above the last one. */
  readonly buckets: number[]
}

export interface Counts {
  readonly methods: readonly MethodCounts[]
  readonly failures: readonly FailureGroup[]
}

interface ClassTally {
  readonly methods: Map<string, MethodCounts>
  readonly failures: LruMap<string, FailureGroup>
}

export const TALLY_LIMITS = {
  classes: 256,
  methods: 256,
  groups: 100,
  groupsOfLine: 10,
  characters: 300
}

export class Tally {
  readonly #classes = new Map<string, ClassTally>()

  /**
   * Counts a call of a method of the class `name`.
   * @param methods the class's methods. A caller may make a name up, and such calls are not counted
   */
  called(
    name: string,
    methods: readonly { readonly name: string }[],
    method: string,
    ms: number,
    hasFailed: boolean
  ): void {
    const known = this.#of(name).methods
    let counts = known.get(method)
    if (counts === undefined) {
      const declared = methods.find((one) => one.name === method)
      if (declared === undefined) return
      if (known.size === TALLY_LIMITS.methods) known.delete(known.keys().next().value as string)
      counts = {
        name: declared.name,
        errors: 0,
        ms: 0,
        buckets: new Array(TIMING_BOUNDS.length + 1).fill(0)
      }
      known.set(declared.name, counts)
    }
    counts.buckets[bucketOf(ms)]!++
    counts.ms += ms
    if (hasFailed) counts.errors++
  }

  /**
   * Counts a failure in the instance `id` of the class `name`.
   * @param source the method, or the event, such as `timer`
   * @param failure as the cores have it, with `details`, or as the sandbox has it, with the same
   *   fields at its top level
   */
  failed(name: string, id: string, source: string, failure: Failure, at: number): void {
    const fields: Record<string, unknown> = { ...failure, ...failure.details }
    const { thrown, thrownMessage, file, line } = fields
    const { failures } = this.#of(name)
    let latest: FailureGroup = {
      // The code that callers get.
      code: cut(thrown ?? (failure.code === 'HANDLER_THREW' ? 'METHOD_THREW' : failure.code)),
      message: cut(thrownMessage ?? failure.message),
      ...(typeof file === 'string' && { file: cut(file) }),
      ...(typeof line === 'number' && { line }),
      ...{ source, id, count: 1, firstAt: at, lastAt: at }
    }
    const isAtLine = (other: FailureGroup) =>
      other.line === latest.line && other.file === latest.file
    // Failures without a line, such as exceeded limits, are told apart by their codes, which are
    // Halley's own.
    const isSibling = (other: FailureGroup) =>
      isAtLine(other) && (line !== undefined || other.code === latest.code)
    const isNewGroup = failures.peek(keyOf(latest)) === undefined
    if (isNewGroup && [...failures.values()].filter(isSibling).length >= TALLY_LIMITS.groupsOfLine)
      latest = { ...latest, isMixed: true }
    const key = keyOf(latest)
    failures.set(key, joined(failures.peek(key), latest))
  }

  countsOf(name: string): Counts {
    const tally = this.#classes.get(name)
    return {
      methods: [...(tally?.methods.values() ?? [])],
      failures: [...(tally?.failures.values() ?? [])]
    }
  }

  #of(name: string): ClassTally {
    let tally = this.#classes.get(name)
    if (tally !== undefined) return tally
    if (this.#classes.size === TALLY_LIMITS.classes)
      this.#classes.delete(this.#classes.keys().next().value as string)
    tally = { methods: new Map(), failures: new LruMap(TALLY_LIMITS.groups) }
    this.#classes.set(name, tally)
    return tally
  }
}

/** Truncates a text. It makes a copy, because a slice would keep the whole text in memory. */
function cut(text: unknown): string {
  return Buffer.from(String(text).slice(0, TALLY_LIMITS.characters)).toString()
}

/**
 * The key by which failures are grouped. Words with a digit are ignored, because they are usually
 * data: amounts, dates and ids.
 */
function keyOf({ code, message, file, line, isMixed }: FailureGroup): string {
  const pattern = () => message.replace(/[\w.:-]+/g, (word) => (/\d/.test(word) ? '0' : word))
  return JSON.stringify(isMixed ? [file, line ?? code] : [file, line, code, pattern()])
}

function joined(one: FailureGroup | undefined, other: FailureGroup): FailureGroup {
  if (one === undefined) return other
  const latest = other.lastAt >= one.lastAt ? other : one
  return {
    ...latest,
    count: one.count + other.count,
    firstAt: Math.min(one.firstAt, other.firstAt)
  }
}

export function sumOf(all: readonly Counts[]): {
  methods: MethodSummary[]
  failures: FailureGroup[]
} {
  const methods = all.flatMap((counts) => counts.methods)
  const failures = all.flatMap((counts) => counts.failures)
  const byName = Map.groupBy(methods, ({ name }) => name)
  return {
    methods: Array.from(byName, ([name, counts]) => summaryOf(name, counts)).sort(
      (a, b) => b.calls - a.calls
    ),
    failures: Array.from(Map.groupBy(failures, keyOf).values(), (groups) => groups.reduce(joined))
      // Keeps the most recent groups, and then lists the most frequent first.
      .sort((a, b) => b.lastAt - a.lastAt)
      .slice(0, TALLY_LIMITS.groups)
      .sort((a, b) => b.count - a.count)
  }
}

function summaryOf(name: string, all: readonly MethodCounts[]): MethodSummary {
  const sum = (read: (counts: MethodCounts) => number): number =>
    all.reduce((total, one) => total + read(one), 0)
  // One bucket for each bound, and one for the calls above the last.
  const buckets = [...TIMING_BOUNDS, 0].map((_, at) => sum((one) => one.buckets[at] ?? 0))
  const calls = buckets.reduce((total, count) => total + count)
  /**
   * Interpolates within the bucket, as Prometheus does. The bounds are in seconds, and the result
   * is in milliseconds.
   */
  const percentile = (share: number): number => {
    let rank = share * calls
    for (const [at, upper] of TIMING_BOUNDS.entries()) {
      const [count = 0, lower = 0] = [buckets[at], TIMING_BOUNDS[at - 1]]
      if (count > 0 && rank <= count) return 1_000 * (lower + ((upper - lower) * rank) / count)
      rank -= count
    }
    return 1_000 * (TIMING_BOUNDS.at(-1) as number)
  }
  const meanMs = sum(({ ms }) => ms) / Math.max(1, calls)
  return {
    name,
    calls,
    errors: sum(({ errors }) => errors),
    meanMs,
    p50Ms: percentile(0.5),
    p99Ms: percentile(0.99)
  }
}
