// Tries a new version of a class on its real instances, without storing anything (`halley deploy --dry-run`).
//
// The node that is asked reads each instance, and runs the upgrade on that copy in its own sandbox. The outcome is compared with the copy,
// and then dropped with its timers and sends. So the instances are not held up, and the other nodes never see the new code.
import { withCurrentUpgrade } from '@halley/aso/construction'
import {
  type Attachments,
  ChangedAttachments,
  type Code,
  decodeValue,
  type EncodedValue,
  encodeValue,
  type Failure,
  isPlainObject,
  keyText,
  NO_ATTACHMENTS,
  NO_TOTALS,
  orderedKey,
  PLAIN_VALUE_BYTES,
  parseStub,
  ROW_BYTES,
  ROWS_TABLE,
  rowName,
  sha256,
  toJson
} from '@halley/model'
import { type Invocation, NOT_UPGRADED, nextUpgradeRun, type Outcome, type Succeeded } from '@halley/objects'
import { HalleyError } from '@halley/requests'
import type { Difference, TriedUpgrade, TryUpgradeOptions, UpgradeFailure } from './api.ts'
import type { ClassParts, StoredVersion } from './parts.ts'
import { type ClassRecord, targetOf } from './record.ts'
import type { Sources } from './sources.ts'
import { scannerOf } from './sweep.ts'

/** A page ends after this time, so that no proxy gives up on its request. */
const PAGE_MS = 5_000
/** The rows of an instance are copied into memory, if its upgrade uses them. */
const ROWS_BYTES = 64 * 1024 * 1024
/** Kinds of differences, and of failures, on a page. */
const KINDS = 100
const SHOWN_CHARACTERS = 120

type Change = Omit<Difference, 'instances' | 'id'>
type Result = readonly Change[] | Failure | 'skipped'

/** @param record as the deploy would leave it */
export async function tryUpgrade(
  parts: ClassParts,
  sources: Sources,
  name: string,
  record: ClassRecord,
  { code, limit = Infinity, next: from = '0 ' }: TryUpgradeOptions
): Promise<TriedUpgrade> {
  const [, skip, start] = /^(\d{1,9}) (.*)$/s.exec(from) ?? []
  if (skip === undefined || !(limit >= 1))
    throw new HalleyError('REQUEST_INVALID', '"next" is that of the page before, and "limit" at least 1')
  const upgrade = new Upgrade(parts, sources, record.ordered, code)
  const report = new Report()
  const until = parts.steady() + PAGE_MS
  let [cursor, at] = [start || undefined, Number(skip)]
  const isFull = () => report.tried + report.skipped.length >= limit || parts.steady() > until
  for (;;) {
    const { objects, silent, next } = await scannerOf(parts, record)(`${name}/`, cursor, true)
    for (const part of silent) report.silent.add(part)
    for (const { key, versions = [] } of objects.slice(at)) {
      const { version: target, hash } = targetOf(record, key)
      const outdated = versions.filter((one) => (parseStub(one.code?.source)?.version ?? target) < target)
      if (outdated.length > 0 && hash === upgrade.hash) {
        if (report.tried > 0 && isFull()) return report.page(`${at} ${cursor ?? ''}`)
        const results: Result[] = []
        for (const version of outdated) results.push(await upgrade.try(key, version))
        report.add(
          key.slice(name.length + 1),
          results.find((one) => !Array.isArray(one)) ?? (results.flat() as Change[])
        )
      }
      at++
    }
    if (next === undefined) return report.page()
    ;[cursor, at] = [next, 0]
    if (parts.steady() > until) return report.page(`0 ${cursor}`)
  }
}

class Upgrade {
  readonly hash: string
  readonly #parts: ClassParts
  readonly #sources: Sources
  readonly #isOrdered: boolean
  readonly #code: Omit<Code, 'handlers'>

  constructor(parts: ClassParts, sources: Sources, isOrdered: boolean, code: string) {
    this.#parts = parts
    this.#sources = sources
    this.#isOrdered = isOrdered
    this.hash = sha256(code)
    this.#code = { source: withCurrentUpgrade(code), hash: this.hash }
  }

  /** Most upgrades leave the rows alone, so these are fetched only if a first attempt has asked for them. */
  async try(key: string, version: StoredVersion): Promise<Result> {
    let usesRows = false
    const use = <T>(nothing: T) => {
      usesRows = true
      return nothing
    }
    const probe: Attachments = {
      get: () => use(undefined),
      scan: () => use([]),
      totals: () => use(NO_TOTALS)
    }
    const first = await this.#run(key, version, probe)
    if (!usesRows && !(first.ok && first.attached)) return resultOf(version.state, NO_ATTACHMENTS, first)
    const rows = await this.#rowsOf(key)
    return rows === undefined ? 'skipped' : resultOf(version.state, rows, await this.#run(key, version, rows))
  }

  async #run(key: string, version: StoredVersion, attachments: Attachments): Promise<Outcome> {
    const { self, wall, evaluate, isPrivate } = this.#parts
    for (const outcomes: Outcome[] = []; ; ) {
      const step = nextUpgradeRun(outcomes, version, this.#code)
      if ('outcome' in step) return step.outcome
      const invocation: Invocation = {
        ...(isPrivate && { isDeployed: true }),
        ...(this.#isOrdered ? { key: orderedKey(key), attachments, withholdLocal: true } : { key }),
        ...{ source: step.code.source, hash: step.code.hash, event: 'upgrade', caller: { id: self } },
        ...{ time: wall(), seed: () => `${key}/${outcomes.length}`, ...step.parts }
      }
      const resolved = await this.#sources.resolve(invocation)
      const outcome = 'ok' in resolved ? resolved : await evaluate(resolved)
      if ('chain' in outcome) return { ok: false, failure: WAITS, usage: outcome.usage }
      outcomes.push(outcome)
    }
  }

  /** Undefined if they are too large, or the instance is gone. */
  async #rowsOf(key: string): Promise<Attachments | undefined> {
    const copy = new ChangedAttachments(NO_ATTACHMENTS)
    let after: string | undefined
    do {
      const page = await this.#parts.listRows?.(key, { after, limit: 1_000 }).catch((error: HalleyError) => {
        if (error.code !== 'NOT_FOUND') throw error
        return undefined
      })
      if (page === undefined || page.bytes > ROWS_BYTES) return undefined
      for (const row of page.rows) copy.set(rowName(row.key), encodeValue(row.value, 'the row', ROW_BYTES))
      after = page.next
    } while (after !== undefined)
    return copy
  }
}

const WAITS: Failure = {
  code: 'PROMISE_PENDING',
  message: 'onUpgrade waits for other nodes, which a dry run does not ask'
}

function resultOf(state: EncodedValue, rows: Attachments, outcome: Outcome): Result {
  if (!outcome.ok) return outcome.failure
  if (outcome.decision === 'refuse') return NOT_UPGRADED
  if (outcome.deleteSelf) return [{ what: 'the instance', change: 'removed' }]
  const [before, after] = [state, outcome.state].map((bytes) => ({ ...(jsonOf(bytes) as object) }))
  const fields = [...entriesOf(before, after)].flatMap(([field, from, to]) =>
    changeOf(`the field ${field}`, field, from, to)
  )
  return [...fields, ...rowChanges(rows, outcome), ...effectsOf(outcome)]
}

function rowChanges(rows: Attachments, { attached = [] }: Succeeded): Change[] {
  return attached
    .filter(([name]) => name.startsWith(ROWS_TABLE))
    .flatMap(([name, value]) =>
      changeOf('rows', keyText(name.slice(ROWS_TABLE.length)), jsonOf(rows.get(name)), jsonOf(value))
    )
}

function effectsOf({ timers = [], sends = [] }: Succeeded): Change[] {
  return [
    ...timers.map(
      ({ type, name }): Change => ({ what: `the timer ${name}`, change: type === 'set' ? 'set' : 'removed' })
    ),
    ...sends.map(({ kind }): Change => ({ what: `a ${kind}`, change: 'sent' }))
  ]
}

/** None if the values are equal. A change inside a value is shown at the first place that differs. */
function changeOf(what: string, path: string, before: unknown, after: unknown): Change[] {
  if (isSame(before, after)) return []
  const change = before === undefined ? 'added' : after === undefined ? 'removed' : 'changed'
  let [at, from, to] = [path, before, after]
  while ((isPlainObject(from) && isPlainObject(to)) || (Array.isArray(from) && Array.isArray(to))) {
    const inner = entriesOf(from, to).find(([, a, b]) => !isSame(a, b))
    // A date, a map or a set is shown whole.
    if (inner === undefined || inner[0].startsWith('$')) break
    ;[at, from, to] = [Array.isArray(from) ? `${at}[${inner[0]}]` : `${at}.${inner[0]}`, inner[1], inner[2]]
  }
  return [
    {
      ...{ what, change, path: shortened(at) },
      ...(from !== undefined && { before: shortened(JSON.stringify(from)) }),
      ...(to !== undefined && { after: shortened(JSON.stringify(to)) })
    }
  ]
}

function* entriesOf(before: object = {}, after: object = {}): Generator<[string, unknown, unknown]> {
  const [from, to] = [new Map(Object.entries(before)), new Map(Object.entries(after))]
  for (const name of new Set([...from.keys(), ...to.keys()])) yield [name, from.get(name), to.get(name)]
}

function jsonOf(bytes: EncodedValue | null | undefined): unknown {
  return bytes ? toJson(decodeValue(bytes, 'the state', PLAIN_VALUE_BYTES)) : undefined
}

function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b
  return Array.isArray(a) === Array.isArray(b) && entriesOf(a, b).every(([, from, to]) => isSame(from, to))
}

function shortened(text: string): string {
  return text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS).toWellFormed()}…` : text
}

/** Counts the instances by what happened to them, and keeps the first of each kind as its example. */
class Report {
  tried = 0
  readonly skipped: string[] = []
  readonly silent = new Set<string>()
  #changed = 0
  #failed = 0
  readonly #differences = new Map<string, Difference>()
  readonly #failures = new Map<string, UpgradeFailure>()

  add(id: string, result: Result): void {
    if (result === 'skipped') return void this.skipped.push(id)
    this.tried++
    if ('code' in result) {
      this.#failed++
      const failure = { code: result.code, message: result.message.slice(0, 400).toWellFormed() }
      return count(this.#failures, failure.message, { ...failure, id, instances: 1 })
    }
    this.#changed += Number(result.length > 0)
    for (const [kind, [first]] of Map.groupBy(result, ({ what, change }) => `${change} ${what}`))
      count(this.#differences, kind, { ...(first as Change), id, instances: 1 })
  }

  page(next?: string): TriedUpgrade {
    return {
      ...{ tried: this.tried, changed: this.#changed, failed: this.#failed, skipped: this.skipped },
      differences: [...this.#differences.values()],
      failures: [...this.#failures.values()],
      silent: [...this.silent],
      ...(next !== undefined && { next })
    }
  }
}

function count<T extends { readonly instances: number }>(kinds: Map<string, T>, kind: string, one: T): void {
  const first = kinds.get(kind)
  if (first !== undefined) kinds.set(kind, { ...first, instances: first.instances + 1 })
  else if (kinds.size < KINDS) kinds.set(kind, one)
}

export const NOTHING_TRIED: TriedUpgrade = new Report().page()
