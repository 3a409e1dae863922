// Returns some classes, or some keys, to their state in a save or a backup, for `halley undo` and `halley restore --class`:
//
//   read it all ──► say what is lost, and ask ──► save the present state ──► code ──► delete what is newer ──► store the objects
//
// Nothing changes before the step "code". From there on each step is idempotent, so the same command finishes one that has failed.
import { wallMs } from '@halley/clock'
import { bareKey, isOrdered, orderedKey } from '@halley/model'
import { earlierRelease, returnToRelease } from '@halley/project'
import type { Terminal } from '@halley/shell'
import {
  CliError,
  checkComplete,
  checkOwner,
  classPath,
  grouped,
  objectPath,
  plural,
  Retries,
  resumable
} from '@halley/shell'
import type { Command } from 'commander'
import type { ClassView, Disks, InstancesPage, Status } from 'halley'
import { HeldCut } from '../export/cut.ts'
import { checkImport } from '../import/check.ts'
import { storeObjects } from '../import/store-objects.ts'
import {
  bringBackCode,
  Contents,
  classOf,
  deployedClasses,
  type Line,
  markedKeyOf,
  renumbered,
  showCode,
  targetsOf
} from './classes.ts'
import { type SaveOptions, saveFirst } from './saves.ts'

export interface BringBackOptions extends SaveOptions {
  readonly dryRun?: boolean
  readonly yes?: boolean
}

export interface Wanted {
  readonly action: 'undo' | 'restore'
  /** What is taken back, as the start of a sentence. */
  readonly title: string
  /** Reads the save or the backup from its start. */
  readonly lines: () => AsyncIterable<Line>
  /** Their code and instances. */
  readonly classes: readonly string[]
  /** Only their code. */
  readonly code?: readonly string[]
  /** Marked if ordered. */
  readonly keys?: ReadonlySet<string>
}

/** Objects that are deleted at the same time. */
const CONCURRENCY = 64

/** A node is silent while it reads a page of instances. */
const LISTING_MS = 600_000

/** An object is written to a log, and to pages of the database that are only partly full. */
const ROOM_FACTOR = 3

export function withQuestion(command: Command, note = ''): Command {
  return command
    .option('--dry-run', `${note}change nothing, and show what would be brought back and lost`)
    .option('--yes', `${note}do not ask for confirmation`)
}

/** Resolves to false after a dry run. @throws CliError */
export async function bringBack(
  command: Command,
  wanted: Wanted,
  options: BringBackOptions,
  terminal: Terminal
): Promise<boolean> {
  const { action, keys = new Set<string>() } = wanted
  const retries = new Retries(options, terminal)
  const contents = await Contents.of(wanted.lines())
  const [classes, code] = [
    await savedClasses(contents, wanted.classes),
    await savedClasses(contents, wanted.code ?? [])
  ]
  const present = await deployedClasses(retries)
  const now = ({ name }: ClassView) => present.find((view) => view.name === name)
  for (const view of [...classes, ...code])
    await checkOwner(options, `the class ${view.name}`, now(view)?.owner)
  const isInScope = (key: string): boolean => keys.has(key) || classes.some((view) => isInstanceOf(view, key))
  const absent = [...keys].filter((key) => !contents.keys.has(key))

  const effects = []
  for (const view of classes) {
    const restored = contents.keys.values().reduce((sum, key) => sum + Number(isInstanceOf(view, key)), 0)
    const deleted = (await createdSince(now(view), contents, retries)).length
    effects.push({ name: view.name, code: showCode(view, now(view)), restored, deleted })
  }
  const saved = [...classes, ...code]
  for (const view of saved) checkKind(view, now(view))
  // The new page would call methods that the earlier code lacks.
  const release = action === 'undo' ? await earlierRelease(options, saved) : undefined
  const plan = {
    at: contents.at,
    classes: effects,
    code: code.map((view) => ({ name: view.name, code: showCode(view, now(view)) })),
    objects: { restored: keys.size - absent.length, deleted: absent.length },
    page: release?.hasOtherPage === true
  }
  if (!options.json) terminal.out(show(wanted.title, plan))
  if (options.dryRun) {
    if (options.json) terminal.out(JSON.stringify({ ...plan, changed: false }))
    return false
  }
  await confirm(command, options, terminal)

  async function* lines(): AsyncGenerator<Line> {
    for await (const line of wanted.lines()) {
      const key = 'object' in line ? markedKeyOf(line.object) : 'send' in line ? senderOf(line) : undefined
      if (key === undefined || isInScope(key)) yield line
    }
  }
  await checkRoom(lines(), retries)
  await checkImport(lines(), contents, retries, options)
  const existing = (views: readonly ClassView[]) =>
    views.flatMap((view) => now(view) ?? []).filter(({ state }) => state !== 'removing')
  await saveFirst(action, { classes: existing(classes), code: existing(code), keys }, options, terminal)

  // Otherwise a timer or a message of an instance that is about to be replaced could change one that is back already.
  const pause = classes.some(({ ordered }) => ordered) ? await HeldCut.take(retries, 'import') : undefined
  try {
    await bringBackCode(saved, contents, options, retries)
    const deployed = await deployedClasses(retries)
    for (const view of deployed)
      if (wanted.classes.includes(view.name))
        await erase(await createdSince(view, contents, retries), retries)
    await erase(absent, retries)
    const quiet = { ...terminal, out: () => {} }
    if (contents.keys.values().some(isInScope))
      await storeObjects(renumbered(lines(), deployed), { ...options, keys: [], isPartial: true }, quiet)
    if (release !== undefined) await returnToRelease(options, release, terminal)
  } catch (error) {
    const cause =
      error instanceof CliError && error.cause instanceof CliError && 'imported' in error.details
        ? error.cause
        : error
    throw resumable(cause, `the ${action} is not finished; run the same command again`)
  } finally {
    await pause?.end()
  }
  terminal.out(options.json ? JSON.stringify({ ...plan, changed: true }) : `the ${action} is complete`)
  return true
}

/** @throws CliError CONFLICT if the name has gone to a class whose instances cannot take the earlier code */
function checkKind(saved: ClassView, now: ClassView | undefined): void {
  if (now === undefined || now.state === 'removing') return
  if (now.ordered === saved.ordered && now.isWorkflow === saved.isWorkflow) return
  const message = `the class ${saved.name} is of another kind now, so nothing was changed; remove it first`
  throw new CliError('CONFLICT', message)
}

function isInstanceOf({ name, ordered }: ClassView, key: string): boolean {
  return classOf(bareKey(key)) === name && isOrdered(key) === ordered
}

function senderOf({ send }: { readonly send: object }): string {
  return orderedKey(String(Reflect.get(send, 'from')))
}

/** @throws CliError KEY_ABSENT, FILE_INVALID unless all that is needed for these classes is there */
async function savedClasses(contents: Contents, names: readonly string[]): Promise<ClassView[]> {
  if (names.length > 0 && contents.flaws.length > 0) {
    const message = `instances that are missing there would be deleted, so nothing was changed: ${contents.flaws.join('; ')}`
    throw new CliError('FILE_INVALID', message)
  }
  const views = names.map((name) => {
    const view = contents.classNamed(name)
    if (view !== undefined) return view
    throw new CliError('KEY_ABSENT', `there was no class ${name} at that time`, { key: name })
  })
  for (const { hash } of views.flatMap(targetsOf)) await contents.source(hash)
  return views
}

/** The keys of the instances that the save lacks. */
async function createdSince(
  view: ClassView | undefined,
  contents: Contents,
  retries: Retries
): Promise<string[]> {
  if (view === undefined || view.state === 'removing') return []
  const created: string[] = []
  for (let query = ''; ; ) {
    const path = classPath(view.name, 'instances') + query
    const { body } = await retries.ask({ method: 'GET', path, silenceMs: LISTING_MS })
    const { instances, silent, next } = body as unknown as InstancesPage
    // Always-writable instances have copies at other nodes, and must come back while one is down.
    if (view.ordered) checkComplete(silent)
    const keys = instances.map(({ id }) => markedKeyOf({ key: `${view.name}/${id}`, ordered: view.ordered }))
    created.push(...keys.filter((key) => !contents.keys.has(key)))
    if (next === undefined) return created
    query = `?next=${encodeURIComponent(next)}`
  }
}

/** An onDelete could refuse, or send. So each object first becomes a plain value, which expires if the command is killed. */
async function erase(keys: readonly string[], retries: Retries): Promise<void> {
  const eraseOne = async (marked: string): Promise<void> => {
    const [key, ordered] = [bareKey(marked), isOrdered(marked)]
    const body = {
      key,
      ...(ordered && { ordered }),
      value: null,
      expiresAt: Math.round(wallMs()) + LISTING_MS
    }
    await retries.ask({ method: 'POST', path: '/v1/import', body })
    await retries.ask({ method: 'DELETE', path: objectPath(key, '', ordered) }).catch((error: CliError) => {
      if (error.code !== 'NOT_FOUND') throw error
    })
  }
  for (let at = 0; at < keys.length; at += CONCURRENCY)
    await Promise.all(keys.slice(at, at + CONCURRENCY).map(eraseOne))
}

/** @throws CliError DISK_FULL */
async function checkRoom(lines: AsyncIterable<Line>, retries: Retries): Promise<void> {
  let bytes = 0
  for await (const line of lines) bytes += ROOM_FACTOR * JSON.stringify(line).length
  const full = (await disksOf(retries)).filter(({ freeBytes }) => freeBytes < bytes)
  if (full.length === 0) return
  const rooms = full.map(({ node, freeBytes }) => `the disk of ${node} has ${grouped(freeBytes)} bytes free`)
  const message = `${rooms.join(', ')}, and the objects may need ${grouped(bytes)}; nothing was changed`
  throw new CliError('DISK_FULL', message)
}

/** A node of an earlier version knows only its own. */
async function disksOf(retries: Retries): Promise<Disks['disks']> {
  try {
    return ((await retries.ask({ method: 'GET', path: '/v1/disks' })).body as unknown as Disks).disks
  } catch (error) {
    if (!(error instanceof CliError && error.code === 'ROUTE_UNKNOWN')) throw error
    const { disk }: Partial<Status> = (await retries.ask({ method: 'GET', path: '/v1/status' })).body
    return disk === undefined ? [] : [{ node: 'the node', freeBytes: disk.freeBytes }]
  }
}

export async function confirm(
  command: Command,
  { yes, json }: Pick<BringBackOptions, 'yes' | 'json'>,
  terminal: Terminal
): Promise<void> {
  if (yes) return
  if (terminal.confirm === undefined || json)
    command.error('error: nothing was changed; add --yes to proceed')
  if (!(await terminal.confirm?.('Continue?'))) throw new CliError('INTERRUPTED', 'nothing was changed')
}

interface Counts {
  readonly restored: number
  readonly deleted: number
}

interface Plan {
  readonly at: number | undefined
  readonly classes: readonly (Counts & { readonly name: string; readonly code: string })[]
  readonly code: readonly { readonly name: string; readonly code: string }[]
  readonly objects: Counts
  /** Whether the earlier page returns. */
  readonly page: boolean
}

function show(title: string, { at, classes, code, objects, page }: Plan): string {
  const counts = ({ restored, deleted }: Counts, what: string): string =>
    `${plural(restored, `${what} gets its`, `${what}s get their`)} earlier state, rows and timers; ${plural(deleted, `newer ${what} is`, `newer ${what}s are`)} deleted`
  const since = at === undefined ? 'then' : new Date(at).toISOString()
  return [
    `${title}:`,
    ...classes.map((one) => `  ${one.name}: ${one.code}; ${counts(one, 'instance')}`),
    ...code.map((one) => `  ${one.name}: ${one.code}; its instances keep their state`),
    ...(objects.restored + objects.deleted === 0 ? [] : [`  ${counts(objects, 'object')}`]),
    ...(page ? ['  the earlier page is served again'] : []),
    `All that was written to these since ${since} is lost. Everything else stays as it is.`,
    'Messages and webhooks that they have sent since are not recalled, and may be sent again. Those that they have received since are lost,',
    'and those that wait in their outboxes are cancelled.'
  ].join('\n')
}
