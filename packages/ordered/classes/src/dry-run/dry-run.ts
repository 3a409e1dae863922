// Tries a new version of a class on its real instances, without storing anything
// (`halley deploy --dry-run`).
//
// The node that is asked reads each instance, and upgrades that copy in its own sandbox
// (upgrade.ts). The result is compared with the copy (differences.ts), offered to the new version's
// indexes (indexes.ts), and then dropped with its timers and sends. So the instances are not held
// up, and the other nodes never see the new code.

import { invalidRequest } from '@halley/local-client'
import { type EncodedValue, type Failure, parseStub } from '@halley/model'
import type {
  Difference,
  TriedDuplicates,
  TriedUpgrade,
  TryUpgradeOptions,
  UpgradeFailure
} from '../classes/api.ts'
import { type StoredVersion, scannerOf } from '../classes/parts.ts'
import { type ClassRecord, latestOf, targetOf } from '../classes/record.ts'
import type { SourceParts } from '../classes/sources.ts'
import { type Change, differencesOf } from './differences.ts'
import { obstaclesIn, type TriedIndexes, TriedKeys, triedIndexes } from './indexes.ts'
import { Upgrade } from './upgrade.ts'

/** A page ends after this time, so that no proxy gives up on its request. */
const PAGE_MS = 5_000
/** The most kinds of differences, and of failures, on a page. */
const KINDS = 100

interface Deploy {
  readonly before: ClassRecord
  /** The record as the deploy would leave it. */
  readonly after: ClassRecord
  /** The keys of the instances on earlier pages. */
  readonly keys: TriedKeys
}

export async function tryUpgrade(
  parts: SourceParts,
  name: string,
  { before, after, keys }: Deploy,
  { code, limit = Infinity, next: from = '0 ' }: TryUpgradeOptions
): Promise<TriedUpgrade> {
  // `next` is "SKIP CURSOR": a page of the listing, and how many of its objects were tried already.
  const [, skip, start] = /^(\d{1,9}) (.*)$/s.exec(from) ?? []
  if (skip === undefined || !(limit >= 1))
    throw invalidRequest('"next" is that of the page before, and "limit" at least 1')
  const upgrade = new Upgrade(parts, after.ordered, code)
  const stable = before.versions.find(({ version }) => version === before.stable)
  const report = new Report(
    triedIndexes(stable?.indexes),
    triedIndexes(latestOf(after).indexes),
    keys
  )
  // Whether the deploy would give this version of an instance the new code. It would not if the
  // instance has that code already, or is outside the canary.
  const wouldUpgrade = (key: string, version: StoredVersion): boolean => {
    const [own, target] = [parseStub(version.code?.source), targetOf(after, key)]
    const isBehind = own !== undefined && own.version < target.version && own.hash !== target.hash
    return isBehind && target.hash === upgrade.hash
  }
  // An always-writable instance may have several versions. It has no rows and no indexes then.
  const tryInstance = async (
    key: string,
    id: string,
    outdated: readonly StoredVersion[]
  ): Promise<void> => {
    const changes: Change[] = []
    for (const version of outdated) {
      const result = await upgrade.try(key, version)
      if (result === 'skipped') return void report.skipped.push(id)
      if ('code' in result) return report.fail(id, result)
      if (result.isUnfinished) report.unfinished.push(id)
      if (!result.deleteSelf) report.index(id, version.state, result.state)
      for (const change of differencesOf(version.state, result)) changes.push(change)
    }
    report.pass(id, changes)
  }
  const until = parts.steady() + PAGE_MS
  let cursor = start || undefined
  // How many objects of the listing's current page have been tried.
  let at = Number(skip)
  const isFull = () => report.tried + report.skipped.length >= limit || parts.steady() > until
  for (;;) {
    const { objects, silent, next } = await scannerOf(parts, after)(`${name}/`, cursor, true)
    for (const part of silent) report.silent.add(part)
    for (const { key, versions = [] } of objects.slice(at)) {
      const id = key.slice(name.length + 1)
      const outdated = versions.filter((version) => wouldUpgrade(key, version))
      // An index is built from all instances, also from those outside a canary.
      if (outdated.length === 0) for (const { state } of versions) report.index(id, state, state)
      else if (report.tried > 0 && isFull()) return report.page(`${at} ${cursor ?? ''}`)
      else await tryInstance(key, id, outdated)
      at++
    }
    if (next === undefined) return report.page()
    cursor = next
    at = 0
    if (parts.steady() > until) return report.page(`0 ${cursor}`)
  }
}

/**
 * Counts the instances by what happened to them, and keeps the first of each kind as its example.
 */
class Report {
  tried = 0
  readonly skipped: string[] = []
  readonly unfinished: string[] = []
  readonly silent = new Set<string>()
  #changed = 0
  #failed = 0
  #unindexed = 0
  readonly #differences = new Map<string, Difference>()
  readonly #failures = new Map<string, UpgradeFailure>()
  readonly #duplicates = new Map<string, TriedDuplicates>()
  readonly #keys: TriedKeys
  readonly #formerIndexes: TriedIndexes
  readonly #indexes: TriedIndexes

  constructor(formerIndexes: TriedIndexes, indexes: TriedIndexes, keys: TriedKeys) {
    this.#keys = keys
    this.#formerIndexes = formerIndexes
    this.#indexes = indexes
  }

  pass(id: string, changes: readonly Change[]): void {
    this.tried++
    this.#changed += Number(changes.length > 0)
    for (const [kind, [first]] of Map.groupBy(changes, ({ what, change }) => `${change} ${what}`))
      count(this.#differences, kind, { ...(first as Change), id, instances: 1 })
  }

  fail(id: string, failure: Failure): void {
    this.tried++
    this.#failed++
    this.#note(id, failure)
  }

  /**
   * Tries an instance against the new indexes. If an index could not hold it before either, that is
   * not reported, since it is no fault of the deploy.
   */
  index(id: string, before: EncodedValue, after: EncodedValue): void {
    for (const [index, other] of this.#keys.add(id, after))
      count(this.#duplicates, index, { index, instances: 1, ids: [other, id] })
    const obstacles = [...obstaclesIn(this.#indexes, id, after)]
    if (obstacles.length === 0) return
    const former = obstaclesIn(this.#formerIndexes, id, before)
    const added = obstacles.filter(([index]) => !former.has(index))
    this.#unindexed += Number(added.length > 0)
    for (const [index, reason] of added)
      this.#note(id, {
        code: 'INDEX_KEY_INVALID',
        message: `the index ${index} cannot hold it: ${reason}`
      })
  }

  #note(id: string, { code, message: whole }: Failure): void {
    const message = whole.slice(0, 400).toWellFormed()
    count(this.#failures, message, { code, message, id, instances: 1 })
  }

  page(next?: string): TriedUpgrade {
    return {
      ...{
        tried: this.tried,
        changed: this.#changed,
        failed: this.#failed,
        unindexed: this.#unindexed
      },
      ...{ skipped: this.skipped, unfinished: this.unfinished },
      differences: [...this.#differences.values()],
      failures: [...this.#failures.values()],
      ...(this.#duplicates.size > 0 && { duplicates: [...this.#duplicates.values()] }),
      silent: [...this.silent],
      ...(next !== undefined && { next })
    }
  }
}

function count<T extends { readonly instances: number }>(
  kinds: Map<string, T>,
  kind: string,
  one: T
): void {
  const first = kinds.get(kind)
  if (first !== undefined) kinds.set(kind, { ...first, instances: first.instances + 1 })
  else if (kinds.size < KINDS) kinds.set(kind, one)
}

export const NOTHING_TRIED: TriedUpgrade = new Report([], [], new TriedKeys()).page()
