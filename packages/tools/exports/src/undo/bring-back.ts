// Returns some classes, or some keys, to their state in a save or a backup, for `halley undo` and
// `halley restore --class`:
//
//   plan, and ask ──► hold calls ──► save the present ──► pause, and plan again
//                 ──► code ──► delete what is newer ──► objects ──► sends ──► page
//
// The hold (hold.ts) stops the calls of the classes, and the pause (../export/cut.ts) their timers
// and sends. If objects were written while the user was being asked, the user is asked again, with
// the second plan. Nothing changes before the step "code". From there on each step is idempotent,
// so the same command finishes one that has failed.
//
// A save is the export that a deploy, a removal, an import or a restore makes of what it will
// change (saves.ts). Its partners are the classes that it includes because of their messages. A
// plan's `books` say what becomes of waiting messages, and its `risk` why some may be lost or
// repeated.

import {
  CliError,
  type Command,
  classPath,
  grouped,
  plural,
  printableLine,
  printWarning,
  Retries,
  resumable,
  type Terminal,
  unless
} from '@halley/cli-kit'
import { bareKey, orderedKey } from '@halley/model'
import { returnToRelease } from '@halley/project'
import type { ClassView, Disks } from 'halley'
import { HeldCut } from '../export/cut.ts'
import { checkImport } from '../import/check.ts'
import { storeSends } from '../import/sends.ts'
import {
  bringBackCode,
  Contents,
  classOf,
  deployedClasses,
  type Line,
  markedKeyOf
} from './classes.ts'
import { misfits } from './harm.ts'
import { holding } from './hold.ts'
import { type Plan, planOf, showPlan, summaryOf, type Wanted } from './plan.ts'
import { contextsOf, replaceObjects } from './replace.ts'
import { digestOf, type SaveOptions, saveFirst } from './saves.ts'

export interface BringBackOptions extends SaveOptions {
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly all?: boolean
  readonly force?: boolean
}

/**
 * The disk space that an object may need, as a multiple of its size: it is written to a log, and to
 * pages that are only partly full.
 */
const ROOM_FACTOR = 3

/**
 * Adds the flags of `BringBackOptions`.
 * @param note precedes the description of each
 */
export function withQuestion(command: Command, note = ''): Command {
  return command
    .option(
      '--dry-run',
      `${note}show what would be restored and what would be lost, without changing anything`
    )
    .option('--yes', `${note}do not ask for confirmation`)
    .option(
      '--all',
      `${note}revert all instances, and the classes with which they exchange messages, so that no message is lost or repeated`
    )
    .option('--force', `${note}let --yes continue even if a message may be lost or repeated`)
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
  // The first plan is the one that the user is asked about. The second, below, is carried out.
  const first = await planOf(wanted, contents, options, retries)
  const scope = scopeOf(first)
  const digest = () => digestOf(scope, first.goesBack, retries)
  // If the user will be asked, this is a digest of the objects as they are now. It shows later
  // whether they were written while the question waited.
  const seen = options.yes || options.dryRun || !terminal.confirm ? undefined : await digest()
  const warn = (warning: string): void => terminal.err(printableLine(`warning: ${warning}`))
  // With --yes, nobody reads a warning, so a risk to messages ends the command, unless --force is
  // given. An older save without `partners` is undone all the same, because --all could not help.
  const stopsAtRisk =
    options.yes && !options.force && !options.dryRun && (!wanted.save || wanted.save.about.partners)
  const showAndCheck = (plan: Plan): void => {
    if (!options.json) terminal.out(showPlan(wanted.title, summaryOf(plan, contents)))
    const { risk, books } = plan
    if (risk === undefined) return
    if (!stopsAtRisk) return void (options.json || warn(risk))
    const message = `nothing was changed: ${risk}. --force continues all the same`
    throw new CliError('UNDO_UNSAFE', message, { instances: books.atRisk.length })
  }
  // With --yes, the plan is shown later, once calls are held, so that it counts all that is lost.
  // It is shown now only for a dry run, or if its risk ends the command.
  if (!options.yes || options.dryRun || (stopsAtRisk && first.risk !== undefined))
    showAndCheck(first)
  for (const warning of first.warnings) printWarning(terminal, options, warning, 'warning')
  if (options.dryRun) {
    if (options.json)
      terminal.out(JSON.stringify({ ...summaryOf(first, contents), changed: false }))
    return false
  }
  await confirm(command, options, terminal)

  await checkRoom(linesOf(wanted, first), retries)
  await checkImport(linesOf(wanted, first), contents, retries, options)
  const { action } = wanted
  const done = await holding(classesThatGoBack(first), retries, warn, async (renewHold) => {
    // The hold does not cover single objects, so each is replaced only if its context is still the
    // one read here. One that has changed stays as it is (`kept`). There are two saves:
    // `wanted.save` is the one that is brought back, and `own` a new one, by which this command can
    // be undone in turn.
    const contexts = await contextsOf(first, retries)
    const own = await saveFirst(action, scope, options, terminal)
    // Timers and deliveries are paused. Otherwise an instance that is about to be replaced could
    // change one that has gone back already.
    const pause = first.hasOutboxes ? await HeldCut.take(retries, 'import') : undefined
    const paused: string[] = []
    let plan: Plan
    try {
      // Instances may have upgraded and messages arrived since the first plan. Both are paused now,
      // so that the second plan stays valid.
      for await (const name of pauseRollouts(wanted, first, retries)) paused.push(name)
      plan = await planOf(wanted, contents, options, retries)
      if (options.yes) showAndCheck(plan)
      else if (plan.risk !== first.risk || seen !== (await digest())) {
        showAndCheck(plan)
        warn(
          'these were written while the question waited, and that would be lost too. Calls now wait for your answer'
        )
        await confirm(command, options, terminal)
      }
      await renewHold()
      // The spared instances are recorded before anything changes, for a repetition of this
      // command, and for its own undo (`Sparing.before` in scope.ts).
      const spared = plan.classes.flatMap(({ scope }) => scope.spared)
      for (const save of [wanted.save, own]) await save?.note('spared', spared)
    } catch (error) {
      await pause?.end()
      await own?.discard()
      for (const name of paused) await retries.post(classPath(name, 'resume'))
      throw error
    }
    try {
      await bringBackCode(plan.code, contents, options, retries)
      await renewHold()
      const kept = await replaceObjects(
        linesOf(wanted, plan),
        plan,
        contents,
        { ...options, contexts },
        terminal
      )
      if (kept.size > 0)
        warn(
          `${plural(kept.size, 'object has', 'objects have')} changed during the ${action}, and did not go back: ${[...kept].slice(0, 10).map(bareKey).join(', ')}. "halley import ${wanted.save?.file} KEY" replaces one all the same`
        )
      const sends = plan.books.sends.filter(({ from }) => !kept.has(orderedKey(from)))
      if (pause !== undefined) await storeSends(retries, sends)
      // The messages that the save lists as cancelled now wait again, so that list is cleared. They
      // may have been delivered by the time this undo is repeated.
      await wanted.save?.note('cancelled', [])
      if ((await pause?.end()) === false)
        throw new CliError(
          'IMPORT_INCOMPLETE',
          'the pause of timers and sends may have ended early'
        )
      if (plan.release !== undefined) await returnToRelease(options, plan.release)
      return plan
    } catch (error) {
      await pause?.end()
      // An import's error advises to resume with --after, which this command lacks. So its cause is
      // reported instead.
      const isOfImport =
        error instanceof CliError && error.cause instanceof CliError && 'imported' in error.details
      const advice = `the ${action} is not finished; run the same command again`
      throw resumable(isOfImport ? error.cause : error, advice)
    }
  })
  const result = { ...summaryOf(done, contents), changed: true }
  terminal.out(options.json ? JSON.stringify(result) : `the ${action} is complete`)
  // Where only the code has gone back, the instances keep a newer state, which may not fit it.
  const isCodeOnly = ({ name }: ClassView) => result.code.some((one) => one.name === name)
  const codeOnly =
    result.code.length === 0 ? [] : (await deployedClasses(retries)).filter(isCodeOnly)
  for (const warning of await misfits(codeOnly, 'deploy the newer code again', options, retries))
    printWarning(terminal, options, warning, 'warning')
  return true
}

/** What the plan replaces, as it is now. This is the scope of the command's own save. */
function scopeOf(plan: Plan) {
  const existing = (views: readonly ClassView[]) =>
    plan.present.filter(
      ({ name, state }) => state !== 'removing' && views.some((view) => view.name === name)
    )
  const classes = existing(plan.classes.map(({ view }) => view))
  return {
    classes,
    code: existing(plan.code).filter((view) => !classes.includes(view)),
    keys: plan.keys
  }
}

/** The names of the classes of which any instance may go back. Their calls are held. */
function classesThatGoBack({ classes, code, keys, present }: Plan): string[] {
  const ofKeys = new Set(Array.from(keys, (key) => classOf(bareKey(key))))
  const views = [
    ...classes.map(({ view }) => view),
    ...[...present, ...code].filter(({ name }) => ofKeys.has(name))
  ]
  return [...new Set(views.map(({ name }) => name))]
}

/**
 * The objects that go back, and their failed sends. The sends that wait are in the plan's books.
 */
async function* linesOf({ lines }: Wanted, { goesBack }: Plan): AsyncGenerator<Line> {
  for await (const line of lines()) {
    if ('object' in line && !goesBack(markedKeyOf(line.object))) continue
    // `from` is false for any line but a send.
    const from = 'send' in line && orderedKey(String(Reflect.get(line.send, 'from')))
    if (!from || ('failure' in line.send && goesBack(from))) yield line
  }
}

/**
 * Pauses the rollouts that could still reach spared instances (those that the undo leaves alone),
 * and yields the names of their classes.
 */
async function* pauseRollouts({ save }: Wanted, { classes, present }: Plan, retries: Retries) {
  for (const { name, isPaused } of present) {
    const hasSpared = classes.some(
      ({ view, scope }) => view.name === name && scope.spared.length > 0
    )
    if (!hasSpared || isPaused || save?.about.action !== 'deploy') continue
    // The node refuses if the rollout has ended.
    if (await retries.post(classPath(name, 'pause')).catch(unless('REQUEST_INVALID'))) yield name
  }
}

/** @throws CliError DISK_FULL */
async function checkRoom(lines: AsyncIterable<Line>, retries: Retries): Promise<void> {
  let bytes = 0
  for await (const line of lines) bytes += ROOM_FACTOR * JSON.stringify(line).length
  const { disks } = await retries.get<Disks>('/v1/disks')
  const full = disks.filter(({ freeBytes }) => freeBytes < bytes)
  if (full.length === 0) return
  const rooms = full.map(
    ({ node, freeBytes }) => `the disk of ${node} has ${grouped(freeBytes)} bytes free`
  )
  const message = `${rooms.join(', ')}, and the objects may need ${grouped(bytes)}; nothing was changed`
  throw new CliError('DISK_FULL', message)
}

/**
 * Asks the user whether to continue, unless --yes is given. Ends the command if the answer is no,
 * or if nobody can be asked.
 */
export async function confirm(
  command: Command,
  { yes, json }: Pick<BringBackOptions, 'yes' | 'json'>,
  terminal: Terminal
): Promise<void> {
  if (yes) return
  if (terminal.confirm === undefined || json)
    command.error('error: nothing was changed; add --yes to proceed')
  if (!(await terminal.confirm?.('Continue?')))
    throw new CliError('INTERRUPTED', 'nothing was changed')
}
