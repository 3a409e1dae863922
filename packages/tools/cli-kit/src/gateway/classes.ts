// Helpers that the commands for classes (deploy, call, class) share: class names, URL paths, method
// arguments, and formatting. A class is code that is deployed once and run by many objects, its
// instances. After a deploy, a background job, the sweep, visits the idle instances and upgrades
// them.
import { basename } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { IndexStatus } from '@halley/class-model'
import { steadyMs } from '@halley/clock'
import { isClassName, type Value } from '@halley/model'
import type { Command } from 'commander'
import type { ClassView, InstancesPage, LogLine, MethodView } from 'halley'
import { CliError, parseOr } from '../errors.ts'
import { typedValue } from '../input/typed-value.ts'
import { aligned, columns, grouped, plural, printableLine, shortId } from '../output/print.ts'
import type { Terminal } from '../output/terminal.ts'
import { getJson, type Query, type Target, withQuery } from './ask.ts'
import { pagesOf } from './objects.ts'
import type { Retries } from './retries.ts'

/** The answer to `GET /v1/classes`. */
export type ClassList = { readonly classes: ClassView[] }

/**
 * The name of the class in a file: `seats` for `examples/seats/seats.ts`. Undefined if a class
 * cannot have that name.
 */
export function nameOfFile(file: string): string | undefined {
  const name = basename(file).replace(/(?:\.aso)?\.\w+$/i, '')
  return isClassName(name) ? name : undefined
}

/** @param parts what follows the class, such as an id and a method */
export function classPath(name: string, ...parts: string[]): string {
  return `/v1/classes/${[name, ...parts].map(encodeURIComponent).join('/')}`
}

/** Reads the arguments of a method as `set` reads a value. Ends the command if one is invalid. */
export function methodArguments(command: Command, typed: readonly string[]): Value[] {
  return typed.map((text, at) => {
    const refuse = (reason: string) =>
      command.error(`error: argument ${at + 1} of the method: ${reason}`)
    return text === '' ? '' : parseOr(() => typedValue(text) as Value, refuse)
  })
}

/**
 * Whether the error comes from a method of a class. The method's author has then chosen the error
 * code, so it says nothing about the node, even if Halley has a code of the same name.
 */
export function isFromMethod(error: unknown): boolean {
  return (
    typeof (error as { details?: { method?: unknown } } | undefined)?.details?.method === 'string'
  )
}

export function latestVersion({ versions }: ClassView): number {
  return versions.at(-1)?.version ?? 0
}

/** `3`, or during a rollout `3 for 10 % of the instances, 2 for the others`. */
export function showVersion(view: ClassView): string {
  const { percent, stable, isPaused } = view
  if (isPaused) return `${latestVersion(view)} is paused; those that lack it get ${stable}`
  const share =
    percent === 100
      ? ''
      : ` for ${percent} % of the ${view.isWorkflow ? 'new runs' : 'instances'}, ${stable} for the others`
  return `${latestVersion(view)}${share}`
}

export function showKind({
  ordered,
  isWorkflow
}: Pick<ClassView, 'ordered' | 'isWorkflow'>): string {
  if (isWorkflow) return 'workflow'
  return ordered ? 'ordered' : 'always-writable'
}

/** A row for each method, to be aligned. */
export function methodRows(
  methods: readonly MethodView[],
  newMethods: readonly string[] = [],
  label = 'methods'
): (readonly [string, string])[] {
  const shown = methods.map(({ name, parameters }) =>
    printableLine(`${name}(${parameters.join(', ')})${newMethods.includes(name) ? '  (new)' : ''}`)
  )
  return (shown.length === 0 ? ['none'] : shown).map((text, at) => [at === 0 ? label : '', text])
}

/** The timeout for listing or counting instances. The node sends nothing while it reads them. */
export const LISTING_MS = 600_000

export function instancePages(
  retries: Retries,
  name: string,
  query?: Query
): AsyncGenerator<InstancesPage> {
  const path = classPath(name, 'instances')
  return pagesOf((next) =>
    retries.get<InstancesPage>(withQuery(path, { ...query, next }), LISTING_MS)
  )
}

/** Long enough for a sweep to find that a node does not answer. */
const FOLLOW_MS = 10_000
const FOLLOW_POLL_MS = 100

/**
 * Follows the sweep that a deploy, a resume or a rollback has just begun, for up to 10 s. If the
 * sweep cannot finish, the returned view says why: in `stalled`, or in `migrating` if migrations
 * are still running. Otherwise the view is returned as it was given.
 */
export async function withStall(target: Target, view: ClassView): Promise<ClassView> {
  let now: ClassView | undefined = view
  const isSweeping = () =>
    now !== undefined && now.state !== 'current' && (now.stalled ?? now.migrating) === undefined
  try {
    for (const until = steadyMs() + FOLLOW_MS; isSweeping() && steadyMs() < until;) {
      await setTimeout(FOLLOW_POLL_MS)
      const { classes } = await getJson<ClassList>(target, '/v1/classes')
      now = classes.find(({ name }) => name === view.name)
    }
  } catch (error) {
    // The command itself has succeeded.
    if (!(error instanceof CliError)) throw error
    return { ...view, stalled: `its progress cannot be read: ${error.message}` }
  }
  const { stalled, migrating } = now ?? {}
  return { ...view, ...(stalled !== undefined && { stalled }), ...(migrating && { migrating }) }
}

/** Says what the sweep of the class waits for, if anything. */
export function warnOfStall(terminal: Terminal, { name, stalled, migrating }: ClassView): void {
  if (migrating !== undefined) {
    const failures = migrating.failing === 0 ? '' : `, and fail in ${grouped(migrating.failing)}`
    terminal.err(
      `note: the migrations of ${name} have not ended in ${plural(migrating.instances, 'instance')}${failures}`
    )
  }
  if (stalled !== undefined)
    terminal.err(
      printableLine(
        `note: the sweep of the class ${name} cannot finish yet, and keeps trying: ${stalled}`
      )
    )
}

/**
 * Checks whether a listing of instances is complete. It throws if nodes did not answer (`silent`).
 * It only prints a note if an open network lets the asked node see just its own copies
 * (`isPartial`).
 * @throws CliError INSTANCES_INCOMPLETE
 */
export function reportMissing(
  terminal: Terminal,
  parts: readonly Pick<InstancesPage, 'silent' | 'isPartial'>[]
): void {
  if (parts.some(({ isPartial }) => isPartial))
    terminal.err(
      'note: this is partial. On an open network, a node sees only the instances of which it has copies, unless --allow-export names it at every node'
    )
  else checkComplete([...new Set(parts.flatMap(({ silent }) => silent))])
}

/** @throws CliError INSTANCES_INCOMPLETE */
export function checkComplete(silent: readonly string[]): void {
  if (silent.length === 0) return
  const why = silent[0]?.startsWith('group ')
    ? `this node is no member of ${silent.join(', ')}`
    : `${plural(silent.length, 'node')} did not answer: ${silent.map(shortId).join(', ')}`
  const message = `instances may be missing, because ${why}. Without a secret, only a node that --allow-export names can list all`
  throw new CliError('INSTANCES_INCOMPLETE', message, { silent })
}

export function showClass(view: ClassView): string {
  if (view.isWorkflow) {
    const { parameters = [] } = view.methods.find(({ name }) => name === 'start') ?? {}
    return aligned([
      ['version', showVersion(view)],
      ['arguments', parameters.join(', ') || 'none']
    ])
  }
  const queries =
    view.queries === undefined ? [] : methodRows(view.queries, view.newMethods, 'queries')
  return aligned([
    ['version', showVersion(view)],
    ['kind', showKind(view)],
    ['owner', view.owner],
    ...methodRows(view.methods, view.newMethods),
    ...queries,
    ['indexes', indexNames(view)]
  ])
}

/** The names of the indexes of the latest version, if it has any. */
export function indexNames({ versions }: ClassView): string | undefined {
  return Object.keys(versions.at(-1)?.indexes ?? {}).join(', ') || undefined
}

/**
 * A table of the indexes, and the instances that they cannot hold. Empty if there are no indexes.
 */
export function showIndexes(indexes: readonly IndexStatus[]): string[] {
  if (indexes.length === 0) return []
  const rows = indexes.map((index) => {
    const { name, definition, state, groups, scanned, stalled, blocked, entries, bytes, silent } =
      index
    const progress = {
      building: `building: ${groups.ready} of ${plural(groups.all, 'group')} done, ${plural(scanned, 'instance')} read${stalled ? `; stalled: ${stalled}` : ''}`,
      replaced: indexes.some((one) => one.name === name && one.state === 'building')
        ? 'serves until the new one is built'
        : 'replaced; removed when no version needs it',
      ready: blocked === undefined ? 'ready' : `queries fail: ${blocked}`
    }[state]
    const seen = groups.all - (silent?.length ?? 0)
    const shown = silent
      ? `${seen === 0 ? 'unknown' : progress} (partial: ${seen} of ${plural(groups.all, 'group')})`
      : progress
    const key = definition.key.join(', ') + (definition.unique ? ' (unique)' : '')
    return [name, key, grouped(entries), grouped(bytes), shown]
  })
  const table = columns([['index', 'key', 'entries', 'bytes', 'state'], ...rows])
  return [table, ...indexes.flatMap(showUnindexed), ...indexes.flatMap(showDuplicates)]
}

function showUnindexed({ name, unindexed, failures }: IndexStatus): string[] {
  if (unindexed === 0) return []
  const heading = printableLine(`The index ${name} cannot hold ${plural(unindexed, 'instance')}:`)
  return ['', heading, columns(failures.map(({ id, reason }) => [id, reason]))]
}

function showDuplicates({ name, duplicates }: IndexStatus): string[] {
  const { keys = 0, named = [] } = duplicates ?? {}
  if (keys === 0) return []
  const lines = named.map(({ instances, ids }) => {
    const others = instances > ids.length ? ` and ${grouped(instances - ids.length)} more` : ''
    return `  ${ids.join(', ')}${others}`
  })
  const heading = `The index ${name} is unique, but has duplicates of ${plural(keys, 'key')}. These instances share one:`
  return ['', heading, ...lines].map(printableLine)
}

export function showWarnings(warnings: readonly string[] = []): string[] {
  return warnings.map((warning) => printableLine(`warning: ${warning}`))
}

/** @param source the node or the object that the line is from, if that is not obvious */
export function showLogged(
  { at, event, method, text, failed }: Omit<LogLine, 'seq'>,
  source?: string
): string {
  const where = source === undefined ? '' : ` ${source}`
  const what = failed === true ? 'failed: ' : ''
  return `${new Date(at).toISOString()}${where} ${printableLine(method ?? event).padEnd(6)} ${what}${printableLine(text)}`
}
