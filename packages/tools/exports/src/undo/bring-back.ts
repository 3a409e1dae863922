// Returns some classes, or some keys, to their state in a save or a backup, for `halley undo` and `halley restore --class`:
//
//   plan, and ask ──► hold calls ──► save the present ──► pause, and plan again ──► code ──► delete what is newer ──► objects ──► sends ──► page
//
// If objects were written while the user was being asked, the user is asked again, with the second plan.
// Nothing changes before the step "code". From there on each step is idempotent, so the same command finishes one that has failed.

import type { Terminal } from '@halley/cli-kit'
import { CliError, classPath, grouped, objectPath, printableLine, Retries, resumable } from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { bareKey, FORMS, isOrdered, orderedKey } from '@halley/model'
import { returnToRelease } from '@halley/project'
import type { Command } from 'commander'
import type { ClassView, Disks, Status } from 'halley'
import { HeldCut } from '../export/cut.ts'
import { checkImport } from '../import/check.ts'
import { storeSends } from '../import/sends.ts'
import { storeObjects } from '../import/store-objects.ts'
import {
  bringBackCode,
  Contents,
  classOf,
  deployedClasses,
  honoursPauses,
  type Line,
  levelOf,
  markedKeyOf,
  renumbered
} from './classes.ts'
import { holding } from './hold.ts'
import { type Plan, planOf, showPlan, summaryOf, type Wanted } from './plan.ts'
import { digestOf, type SaveOptions, saveFirst } from './saves.ts'
import { instancesOf, LISTING_MS } from './scope.ts'

export interface BringBackOptions extends SaveOptions {
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly all?: boolean
  readonly force?: boolean
}

/** Objects that are deleted at the same time. */
const CONCURRENCY = 64

/** The disk space that an object may need, as a multiple of its size: it is written to a log, and to pages that are only partly full. */
const ROOM_FACTOR = 3

export function withQuestion(command: Command, note = ''): Command {
  return command
    .option('--dry-run', `${note}change nothing, and show what would be brought back and lost`)
    .option('--yes', `${note}do not ask for confirmation`)
    .option(
      '--all',
      `${note}take back all instances, and the classes with which they exchange messages, so that every transfer stays whole`
    )
    .option('--force', `${note}continue although a transfer may be lost or made twice`)
}

/** Runs the steps in the header. Resolves to false after a dry run. @throws CliError */
export async function bringBack(
  command: Command,
  wanted: Wanted,
  options: BringBackOptions,
  terminal: Terminal
): Promise<boolean> {
  const retries = new Retries(options, terminal)
  const contents = await Contents.of(wanted.lines())
  const first = await planOf(wanted, contents, options, retries)
  const scope = scopeOf(first)
  const digest = () => digestOf(scope, first.goesBack, retries)
  const seen = options.yes || options.dryRun || !terminal.confirm ? undefined : await digest()
  const show = (plan: Plan) => options.json || terminal.out(showPlan(wanted.title, summaryOf(plan, contents)))
  const warn = (warning: string): void => terminal.err(printableLine(`warning: ${warning}`))
  // Without a question, the plan is shown once calls are held, so that it counts all that is lost.
  if (!options.yes || options.dryRun || (first.risk !== undefined && !options.force)) show(first)
  if (!options.dryRun) checkRisk(first, options)
  if (!options.json && first.risk !== undefined) warn(first.risk)
  if (options.dryRun) {
    if (options.json) terminal.out(JSON.stringify({ ...summaryOf(first, contents), changed: false }))
    return false
  }
  await confirm(command, options, terminal)

  await checkRoom(linesOf(wanted, first), retries)
  await checkImport(linesOf(wanted, first), contents, retries, options)
  const { action } = wanted
  const whileHeld = (await levelOf(retries)) >= FORMS.locks
  if (!whileHeld)
    warn(`a node runs 0.4.0 or earlier, so calls continue, and writes during the ${action} may be lost`)
  const done = await holding(whileHeld ? classesThatGoBack(first) : [], retries, warn, async (renewHold) => {
    const own = await saveFirst(action, scope, options, terminal)
    // Otherwise a timer or a message of an instance that is about to be replaced could change one that is back already.
    const pause = first.hasOutboxes ? await HeldCut.take(retries, 'import') : undefined
    const paused: string[] = []
    let plan: Plan
    try {
      // Instances may have upgraded and messages arrived since the first plan. Both are paused now, so that the second plan stays valid.
      for await (const name of pauseRollouts(wanted, first, retries)) paused.push(name)
      plan = await planOf(wanted, contents, options, retries)
      checkRisk(plan, options)
      if (options.yes) show(plan)
      else if (seen !== (await digest())) {
        show(plan)
        warn(
          'these were written while the question waited, and that would be lost too. Calls now wait for your answer'
        )
        await confirm(command, options, terminal)
      }
      await renewHold()
      const spared = plan.classes.flatMap(({ scope }) => scope.spared)
      for (const save of [wanted.save, own]) await save?.noteSpared(spared)
    } catch (error) {
      await pause?.end()
      await own?.discard()
      for (const name of paused) await retries.ask({ method: 'POST', path: classPath(name, 'resume') })
      throw error
    }
    try {
      await bringBackCode(plan.code, contents, options, retries)
      await renewHold()
      await bringBackObjects(wanted, plan, contents, { ...options, whileHeld }, terminal)
      if (pause !== undefined) await storeSends(retries, plan.books.sends)
      if ((await pause?.end()) === false)
        throw new CliError('IMPORT_INCOMPLETE', 'the pause of timers and sends may have ended early')
      if (plan.release !== undefined) await returnToRelease(options, plan.release, terminal)
      return plan
    } catch (error) {
      await pause?.end()
      const isOfImport =
        error instanceof CliError && error.cause instanceof CliError && 'imported' in error.details
      throw resumable(
        isOfImport ? error.cause : error,
        `the ${action} is not finished; run the same command again`
      )
    }
  })
  const result = { ...summaryOf(done, contents), changed: true }
  terminal.out(options.json ? JSON.stringify(result) : `the ${action} is complete`)
  return true
}

/** What the plan replaces, as it is now. */
function scopeOf(plan: Plan) {
  const existing = (views: readonly ClassView[]) =>
    plan.present.filter(({ name, state }) => state !== 'removing' && views.some((view) => view.name === name))
  const classes = existing(plan.classes.map(({ view }) => view))
  return { classes, code: existing(plan.code).filter((view) => !classes.includes(view)), keys: plan.keys }
}

function classesThatGoBack({ classes, code, keys, present }: Plan): string[] {
  const ofKeys = new Set(Array.from(keys, (key) => classOf(bareKey(key))))
  const views = [
    ...classes.map(({ view }) => view),
    ...[...present, ...code].filter(({ name }) => ofKeys.has(name))
  ]
  return [...new Set(views.map(({ name }) => name))]
}

/** @throws CliError UNDO_UNSAFE */
function checkRisk({ risk, books }: Plan, { force }: BringBackOptions): void {
  if (risk === undefined || force) return
  throw new CliError('UNDO_UNSAFE', `nothing was changed: ${risk}`, { instances: books.atRisk.length })
}

/** The objects that go back, and their failed sends. The sends that wait are in the plan's books. */
async function* linesOf({ lines }: Wanted, { goesBack }: Plan): AsyncGenerator<Line> {
  for await (const line of lines()) {
    if ('object' in line && !goesBack(markedKeyOf(line.object))) continue
    const from = 'send' in line && orderedKey(String(Reflect.get(line.send, 'from')))
    if (!from || ('failure' in line.send && goesBack(from))) yield line
  }
}

/** Pauses the rollouts that could still reach spared instances (those that the undo leaves alone), and yields the names of their classes. */
async function* pauseRollouts({ save }: Wanted, { classes, present }: Plan, retries: Retries) {
  for (const { name, isPaused } of present) {
    const hasSpared = classes.some(({ view, scope }) => view.name === name && scope.spared.length > 0)
    if (!hasSpared || isPaused || save?.about.action !== 'deploy') continue
    if (!(await honoursPauses(retries))) return
    try {
      await retries.ask({ method: 'POST', path: classPath(name, 'pause') })
      yield name
    } catch (error) {
      // The rollout has ended.
      if (!(error instanceof CliError && error.code === 'REQUEST_INVALID')) throw error
    }
  }
}

async function bringBackObjects(
  wanted: Wanted,
  plan: Plan,
  contents: Contents,
  options: BringBackOptions & { readonly whileHeld: boolean },
  terminal: Terminal
): Promise<void> {
  const retries = new Retries(options, terminal)
  const deployed = await deployedClasses(retries)
  const newer = new Set([...plan.absent, ...plan.books.senders])
  // A call that began before the hold may have created an instance since the plan.
  for (const view of deployed.filter(({ name }) => plan.classes.some(({ view }) => view.name === name)))
    for (const key of (await instancesOf(view, retries)).versions.keys()) newer.add(key)
  const gone = [...newer].filter((key) => plan.goesBack(key) && !contents.keys.has(key))
  await erase(gone, options.whileHeld, retries)
  if (!contents.keys.values().some(plan.goesBack)) return
  const lines = renumbered(linesOf(wanted, plan), deployed)
  await storeObjects(lines, { ...options, keys: [], isPartial: true }, { ...terminal, out: () => {} })
}

/** Deletes objects without running onDelete, which could refuse or send. Each first becomes a plain value, which expires if the command is killed. */
async function erase(keys: readonly string[], whileHeld: boolean, retries: Retries): Promise<void> {
  const eraseOne = async (marked: string): Promise<void> => {
    const [key, ordered] = [bareKey(marked), isOrdered(marked)]
    const body = {
      key,
      ...(ordered && { ordered }),
      value: null,
      expiresAt: Math.round(wallMs()) + LISTING_MS
    }
    await retries.ask({ method: 'POST', path: `/v1/import${whileHeld ? '?whileHeld=true' : ''}`, body })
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

/** The free space of all nodes. A node of an earlier release reports only its own. */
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
