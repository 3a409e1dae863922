// Plans an undo or a restore of classes, and describes the plan for the user. Nothing here changes
// the cluster. What "goes back" returns to its state in the save (saves.ts) or the backup. A
// "marked" key has the prefix of ordered keys, if its object is ordered.
//
//   partner   a class or workflow that exchanges messages with one that goes back, directly or
//             through others. A link is one such pair
//   spared    an instance that the undo leaves alone, such as one that never had the deployed
//             version
//   books     the waiting sends that have to be stored again, and the partners' instances that stay
//             although they may have exchanged messages (`atRisk`)

import {
  CliError,
  checkOwner,
  joinPresent,
  plural,
  type Retries,
  type Target
} from '@halley/cli-kit'
import { bareKey, isOrdered, orderedKey } from '@halley/model'
import { type EarlierRelease, earlierRelease } from '@halley/project'
import type { ClassView } from 'halley'
import { type Books, booksOf } from './books.ts'
import {
  type Contents,
  classOf,
  deployedClasses,
  type Line,
  showCode,
  targetsOf
} from './classes.ts'
import { brokenTransfers, INTO_EMPTY, movedOn, repeatedSteps } from './harm.ts'
import { notesOf } from './notes.ts'
import {
  type ClassCode,
  linksSince,
  partnersOf,
  possibleLinks,
  runningCode,
  type Traffic,
  trafficOf
} from './partners.ts'
import type { Save } from './saves.ts'
import { type ClassScope, scopeOf } from './scope.ts'

export interface Wanted {
  readonly action: 'undo' | 'restore'
  /** What is taken back, as the start of a sentence. */
  readonly title: string
  /** Reads the save or the backup from its start. */
  readonly lines: () => AsyncIterable<Line>
  /** The classes whose code and instances go back. */
  readonly classes: readonly string[]
  /**
   * The export that a command took before its change. Absent for a backup, which has all classes.
   * Its `about` has that command (`action`), the classes of which only the `code` has changed, the
   * counts of messages (`traffic`), and why its sends may disagree with its objects (`flaw`).
   */
  readonly save?: Save
  /** The saves that were made after it. */
  readonly later?: readonly Save[]
}

export interface Plan {
  /** The classes whose instances go back, as they were. */
  readonly classes: readonly { readonly view: ClassView; readonly scope: ClassScope }[]
  /** All classes whose code goes back, as they were. */
  readonly code: readonly ClassView[]
  /** All classes, as they are now. */
  readonly present: readonly ClassView[]
  /**
   * The marked keys that an import or a restore has written. They go back one by one, and not as a
   * class.
   */
  readonly keys: ReadonlySet<string>
  /** Those of `keys` that the save lacks. They are deleted. */
  readonly absent: readonly string[]
  /** The release whose page is served again, if that is not the current one. */
  readonly release: EarlierRelease | undefined
  readonly books: Books
  /** Whether some of what goes back may send or receive. */
  readonly hasOutboxes: boolean
  /** Why messages may be lost or repeated, with the ways out. */
  readonly risk: string | undefined
  /** What the user may not expect (notes.ts). */
  readonly notes: readonly string[]
  /** The warnings that runs go back, although the outside world does not. */
  readonly warnings: readonly string[]
  goesBack(key: string): boolean
}

/**
 * Works out, in this order: the partners (partners.ts), the classes whose code goes back, the
 * instances that go back (scope.ts), the sends (books.ts), and the risk to messages.
 * @throws CliError KEY_ABSENT, FILE_INVALID, CONFLICT, NOT_OWNER
 */
export async function planOf(
  wanted: Wanted,
  contents: Contents,
  options: Target & { readonly all?: boolean },
  retries: Retries
): Promise<Plan> {
  const { save } = wanted
  const keys = (await save?.keys()) ?? new Set<string>()
  const present = await deployedClasses(retries)
  const now = (name: string) => present.find((view) => view.name === name)
  // Classes go back in two ways: whole (`named`), or as far as an import has written their keys
  // (`ofKeys`).
  const named = await savedClasses(contents, wanted.classes)
  const ofKeys = new Set([...keys].filter(isOrdered).map((key) => classOf(bareKey(key))))
  // Only ordered classes exchange messages.
  const senders = [...named, ...present.filter(({ name }) => ofKeys.has(name))].filter(
    ({ ordered }) => ordered
  )
  const senderNames = senders.map(({ name }) => name)
  const links =
    senders.length === 0
      ? []
      : await linksOf(save?.about.traffic, contents, named, present, retries)
  const partners = partnersOf(senderNames, links)
  // A workflow never goes back, because its runs would repeat their requests.
  const mayGoBack = (name: string) => !now(name)?.isWorkflow && hasWhole(wanted, contents, name)
  // With --all, the partners go back too.
  const joining = options.all
    ? partners.filter((name) => !wanted.classes.includes(name) && mayGoBack(name))
    : []
  const earlier = [
    ...wanted.classes,
    ...(save?.about.code ?? []),
    ...joining.filter((name) => contents.classNamed(name))
  ]
  const code = await savedClasses(contents, [...new Set(earlier)])
  // The classes whose instances go back. A partner that is newer than the save loses all of them.
  const whole = [
    ...named,
    ...joining.flatMap((name) => contents.classNamed(name) ?? now(name) ?? [])
  ]
  for (const view of new Set([...code, ...whole])) {
    await checkOwner(options, `the class ${view.name}`, now(view.name)?.owner)
    checkKind(view, now(view.name))
  }

  // Only an undo without --all spares instances. `before` are those that an earlier attempt at it
  // has spared.
  const sparing =
    save === undefined || options.all
      ? undefined
      : {
          isDeploy: save.about.action === 'deploy',
          // If this deploy has been undone completely before, the list is ignored: any code may
          // have reached those instances since.
          before:
            save.about.action === 'deploy' && save.about.isUndone
              ? new Set<string>()
              : await save.noted('spared')
        }
  const classes: Plan['classes'][number][] = []
  for (const view of whole)
    classes.push({ view, scope: await scopeOf(view, now(view.name), contents, sparing, retries) })
  const goesBack = (key: string): boolean =>
    keys.has(key) || classes.some(({ scope }) => scope.has(key))
  const isWhole = (name: string) =>
    classes.some(({ view, scope }) => view.name === name && scope.spared.length === 0)
  // The partners of which some instances stay: those that do not go back, or have spared ones.
  const staying = partners.filter((name) => !isWhole(name))
  const workflows = senders.filter(({ isWorkflow }) => isWorkflow).map(({ name }) => name)
  const unreached = present.flatMap(({ name, ordered }) =>
    ordered && !partners.includes(name) ? name : []
  )
  const books = await booksOf(
    wanted.lines(),
    { goesBack, staying, unreached, workflows, cancelled: await save?.noted('cancelled') },
    senders.length > 0,
    retries
  )
  // An undo that changes no object is no risk to messages. A flaw of the save, which says that its
  // sends may disagree with its objects, is a risk only if there are partners.
  const isIdle =
    keys.size === 0 && classes.every(({ scope }) => scope.restored + scope.deleted.length === 0)
  const flaw = partners.length > 0 ? save?.about.flaw : undefined
  const runs = contents.unfinished.filter(
    (key) => workflows.includes(classOf(key)) && goesBack(orderedKey(key))
  )
  return {
    ...{ classes, code, present, keys, books, goesBack },
    warnings: movedOn([...new Set(workflows)].sort(), runs.sort()),
    hasOutboxes: senders.length + books.sends.length > 0,
    absent: [...keys].filter((key) => !contents.keys.has(key)),
    // An undo also restores the earlier page, because the new one would call methods that the
    // earlier code lacks.
    release: wanted.action === 'undo' ? await earlierRelease(options, code) : undefined,
    notes: [
      ...(save ? notesOf(save, wanted.later ?? [], contents, code, present) : []),
      ...repeatedSteps(books)
    ],
    risk: isIdle ? undefined : (flaw ?? riskOf(books, mayGoBack))
  }
}

/**
 * The pairs of classes that have exchanged messages since the save. If the save or the cluster has
 * no counts of messages, the pairs whose code may have done so.
 * @param counted the counts at the time of the save
 */
async function linksOf(
  counted: Traffic | undefined,
  contents: Contents,
  classes: readonly ClassView[],
  present: readonly ClassView[],
  retries: Retries
): Promise<string[][]> {
  const now = counted && (await trafficOf(retries))
  if (counted && now) return linksSince(counted, now)
  const saved: ClassCode[] = []
  for (const view of classes.filter(({ ordered }) => ordered))
    for (const { hash } of targetsOf(view))
      saved.push({ ...view, code: await contents.source(hash) })
  const since = await runningCode(
    present,
    retries,
    ({ name }) => contents.classNamed(name)?.stable ?? 0
  )
  return possibleLinks([...saved, ...since])
}

/**
 * Whether the save or the backup has all instances that the class had. A backup always does. A save
 * does if it includes the class, or if the class did not exist yet. An older save may lack
 * `partners`.
 */
function hasWhole({ save }: Wanted, contents: Contents, name: string): boolean {
  if (save === undefined || [...save.about.classes, ...(save.about.partners ?? [])].includes(name))
    return true
  return contents.hasClasses && contents.classNamed(name) === undefined
}

/**
 * The warning that a transfer may break, if any. It advises --all if that would take back all
 * instances at risk.
 */
function riskOf(books: Books, mayGoBack: (name: string) => boolean): string | undefined {
  const fixed = [...new Set(books.atRisk.map(bareKey).map(classOf))].filter(
    (name) => !mayGoBack(name)
  )
  const advice =
    fixed.length === 0
      ? '--all takes them back too, which keeps every transfer whole and loses their later writes'
      : `${fixed.join(', ')} cannot go back, as a workflow or because the save lacks it; ${INTO_EMPTY}`
  return brokenTransfers(books, advice)[0]
}

/**
 * @throws CliError CONFLICT if the name has gone to a class whose instances cannot take the earlier
 *   code
 */
function checkKind(saved: ClassView, now: ClassView | undefined): void {
  if (now === undefined || now.state === 'removing') return
  if (now.ordered === saved.ordered && now.isWorkflow === saved.isWorkflow) return
  const message = `the class ${saved.name} is of another kind now, so nothing was changed; remove it first`
  throw new CliError('CONFLICT', message)
}

/**
 * These classes as the save or the backup has them.
 * @throws CliError KEY_ABSENT, FILE_INVALID if it lacks one of them or its code, or may lack
 *   instances
 */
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

/** The plan as `--json` prints it. */
export function summaryOf(plan: Plan, { at }: Contents) {
  const { classes, code, present, keys, absent, release, books, risk, notes } = plan
  const codeOf = (view: ClassView) => {
    const now = present.find(({ name }) => name === view.name)
    return {
      name: view.name,
      code: showCode(view, now),
      ...(view.isWorkflow && { isWorkflow: true })
    }
  }
  return {
    at,
    classes: classes.map(({ view, scope: { restored, deleted, spared } }) => ({
      ...codeOf(view),
      ...{ restored, deleted: deleted.length, spared: spared.length }
    })),
    code: code.filter(({ name }) => !classes.some(({ view }) => view.name === name)).map(codeOf),
    objects: { restored: keys.size - absent.length, deleted: absent.length },
    page: release?.hasOtherPage === true,
    sends: books.sends.length,
    ...(notes.length > 0 && { notes }),
    ...(risk !== undefined && { risk })
  }
}

export function showPlan(title: string, summary: ReturnType<typeof summaryOf>): string {
  const { at, classes, code, objects, page, sends, notes = [] } = summary
  const counts = ({ restored, deleted }: typeof objects, what: string): string =>
    `${plural(restored, `${what} gets its`, `${what}s get their`)} earlier state, rows and timers; ${plural(deleted, `newer ${what} is`, `newer ${what}s are`)} deleted`
  const others = (spared: number): string =>
    spared === 0
      ? ''
      : `; ${plural(spared, 'never had the new code, and keeps its', 'never had the new code, and keep their')} state`
  const since = at === undefined ? 'then' : new Date(at).toISOString()
  return joinPresent([
    `${title}:`,
    ...classes.map(
      (one) => `  ${one.name}: ${one.code}; ${counts(one, 'instance')}${others(one.spared)}`
    ),
    ...code.map(
      (one) =>
        `  ${one.name}: ${one.code}; ${one.isWorkflow ? 'runs that have begun keep their code and their state' : 'its instances keep their state'}`
    ),
    objects.restored + objects.deleted > 0 && `  ${counts(objects, 'object')}`,
    sends > 0 &&
      `  ${plural(sends, 'message or webhook that waited then continues', 'messages and webhooks that waited then continue')}`,
    page && '  the earlier page is served again',
    `All that was written to these since ${since} is lost. Everything else stays as it is.`,
    'Their webhooks since then are not recalled, nor are the messages between them and objects without a class.',
    ...notes.map((note) => `note: ${note}`)
  ])
}
