// halley deploy --dry-run: has the node try each upgrade on copies of the real instances, and
// prints what would change and fail.

import {
  CliError,
  columns,
  grouped,
  latestVersion,
  plural,
  printableLine,
  reportMissing,
  showWarnings,
  type Terminal
} from '@halley/cli-kit'
import type { Difference, TriedUpgrade } from 'halley'
import type { Cluster, Plan } from './deploy.ts'

/** Instances of each class that are tried, unless --sample says otherwise. */
export const SAMPLE = 10_000
/** Kinds of failures that are printed. A message may differ for each instance. */
const SHOWN_FAILURES = 20

interface DryRunOptions {
  readonly percent?: number
  readonly sample?: number
  readonly json?: boolean
  /** What the deploy would do to the project's page. */
  readonly page?: 'replaced' | 'unchanged' | undefined
}

/** What no dry run can try. */
const NOT_TRIED = [
  'whether the nodes have room for the code, the page and the indexes',
  'the timers and sends of an upgrade once it has made them',
  'the methods'
]

/** @throws CliError UPGRADE_FAILED, INSTANCES_INCOMPLETE */
export async function dryRun(
  plans: readonly Plan[],
  cluster: Cluster,
  options: DryRunOptions,
  terminal: Terminal
): Promise<void> {
  const results = []
  for (const plan of plans) {
    const { name, file, change, view } = plan
    const { next, ...tried } =
      change === 'changed' ? await tryAll(plan, cluster, options, terminal) : NOTHING
    const { newMethods = [], warnings = [] } = view
    results.push({
      name,
      file,
      change,
      newMethods,
      warnings,
      ...tried,
      isSample: next !== undefined
    })
    if (options.json) continue
    terminal.out(show(plan, tried, next !== undefined))
    for (const line of showWarnings([...warnings, ...duplicateWarnings(tried)])) terminal.err(line)
  }
  terminal.out(
    options.json
      ? JSON.stringify({ classes: results, page: options.page, notTried: NOT_TRIED })
      : `Not tried: ${NOT_TRIED.join('; ')}.\nThis was a dry run. Nothing was changed.`
  )
  const outdated = results.reduce((sum, { failed }) => sum + failed, 0)
  const unindexed = results.reduce((sum, one) => sum + (one.unindexed ?? 0), 0)
  const harms = [
    ...(outdated === 0 ? [] : [`the upgrade would fail for ${plural(outdated, 'instance')}`]),
    ...(unindexed === 0 ? [] : [`queries would miss ${plural(unindexed, 'instance')}`])
  ]
  if (harms.length > 0)
    throw new CliError('UPGRADE_FAILED', harms.join(', and '), { outdated, unindexed })
  reportMissing(terminal, results)
}

const NOTHING: TriedUpgrade = {
  ...{ tried: 0, changed: 0, failed: 0 },
  ...{ differences: [], failures: [], skipped: [], silent: [] }
}

/**
 * Tries the upgrade on one page of instances after the other, and sums the results. The sum has a
 * `next` if the sample has left instances out.
 */
async function tryAll(
  { name, code }: Plan,
  cluster: Cluster,
  { percent = 100, sample = SAMPLE }: DryRunOptions,
  terminal: Terminal
): Promise<TriedUpgrade> {
  let sum = NOTHING
  do {
    const query = { code, percent, limit: sample - sum.tried, ...(sum.next && { next: sum.next }) }
    const page = await cluster.tryUpgrade(name, query)
    sum = {
      ...page,
      ...(sum.isPartial && { isPartial: true }),
      tried: sum.tried + page.tried,
      changed: sum.changed + page.changed,
      failed: sum.failed + page.failed,
      ...(page.unindexed !== undefined && { unindexed: (sum.unindexed ?? 0) + page.unindexed }),
      unfinished: [...(sum.unfinished ?? []), ...(page.unfinished ?? [])],
      differences: merged(
        [...sum.differences, ...page.differences],
        ({ what, change }) => `${change} ${what}`
      ),
      failures: merged([...sum.failures, ...page.failures], ({ message }) => message),
      duplicates: merged(
        [...(sum.duplicates ?? []), ...(page.duplicates ?? [])],
        ({ index }) => index
      ),
      skipped: [...sum.skipped, ...page.skipped],
      silent: [...sum.silent, ...page.silent]
    }
    terminal.status?.(`${name}: tried ${plural(sum.tried, 'instance')}`)
  } while (sum.next !== undefined && sum.tried < sample)
  terminal.status?.('')
  return sum
}

/**
 * Joins the entries of the same kind into one, with the sum of their instances. The most frequent
 * kind comes first.
 */
function merged<T extends { readonly instances: number }>(
  all: readonly T[],
  kindOf: (one: T) => string
): T[] {
  return [...Map.groupBy(all, kindOf).values()]
    .map((same) => ({
      ...(same[0] as T),
      instances: same.reduce((sum, one) => sum + one.instances, 0)
    }))
    .sort((a, b) => b.instances - a.instances)
}

function show({ name, file, change, view }: Plan, result: TriedUpgrade, isSample: boolean): string {
  if (change === 'unchanged') return `${name} has not changed`
  if (change === 'new') return `${name} would be created from ${file}`
  if (view.isWorkflow)
    return `${name} would get version ${latestVersion(view)} from ${file}; runs that have begun keep their code`
  const { tried, changed, failed, differences, failures, unindexed } = result
  const opened = view.newMethods?.length
    ? `; clients could then call ${view.newMethods.join(', ')}`
    : ''
  const missing = unindexed ? `, ${grouped(unindexed)} would be missing from an index` : ''
  const shownFailures = failures.slice(0, SHOWN_FAILURES)
  const rows = [
    ...differences.map((one) => [
      grouped(one.instances),
      `${one.what}: ${one.change}`,
      showExample(one)
    ]),
    ...shownFailures.map((one) => [
      grouped(one.instances),
      `fails: ${one.code}`,
      `as in ${one.id}: ${one.message}`
    ])
  ]
  return [
    printableLine(`${name} would get version ${latestVersion(view)} from ${file}${opened}`),
    `  tried ${plural(tried, 'instance')}: ${grouped(changed)} would change, ${grouped(failed)} would fail${missing}`,
    ...(rows.length === 0 ? [] : [columns(rows)]),
    ...(isSample ? ['  There are more instances; a larger --sample tries them.'] : []),
    ...gapsOf(result).map((gap) => printableLine(`  ${gap}`))
  ].join('\n')
}

function duplicateWarnings({ duplicates = [] }: TriedUpgrade): string[] {
  return duplicates.map(
    ({ index, instances, ids }) =>
      `the index ${index} is unique, but ${plural(instances, 'instance')} would have the key of another, as in ${ids.join(' and ')}; they keep working, and "halley class status" will name them`
  )
}

/** Lines that name the instances that were not tried, or only in part. */
function gapsOf({ skipped, unfinished = [] }: TriedUpgrade): string[] {
  const naming = (ids: readonly string[], why: string) =>
    ids.length > 0 && `${why}: ${ids.join(', ')}`
  return [
    naming(skipped, 'not tried, because their rows take over 64 MiB'),
    naming(unfinished, 'tried only in part, because their migrations take over 2,000 steps')
  ].filter((gap) => gap !== false)
}

function showExample({ id, path, before = 'absent', after = 'absent' }: Difference): string {
  return path === undefined ? `as in ${id}` : `as in ${id}: ${path} ${before} → ${after}`
}
