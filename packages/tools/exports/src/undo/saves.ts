// Saves what a deploy, a removal, an import or a restore is about to change, for `halley undo`. A
// save is a folder at the machine of the command:
//
//   2026-05-01T03-00-00-000Z-deploy/objects.jsonl   an export of the objects in its scope and of
//                                                   their partners (partners.ts), with the catalog
//                                                   and the code of their classes
//                                   keys.jsonl      for an import: the keys that it writes. Those
//                                                   that the export lacks were absent
//                                   skipped.json    those of them that it has not written after
//                                                   all (written-keys.ts)
//                                   spared.json     the keys of the instances that an undo has left
//                                                   alone (scope.ts)
//                                   cancelled.json  the ids of the messages that an import has
//                                                   cancelled (../import/cancelled.ts)
//                                   about.json      written last, so a folder without it is no save
//
// A save takes as long as an export of its objects. It reads every object for an always-writable
// class, a piped import, and an import of over 1,000 keys.
import { appendFileSync, existsSync } from 'node:fs'
import { access, constants, mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join, resolve, sep } from 'node:path'
import {
  bytesOf,
  CliError,
  type Command,
  hasCode,
  jsonBytesOf,
  linesOf,
  type NodeOptions,
  plural,
  printWarning,
  Retries,
  resumable,
  type Terminal,
  unless,
  unwritable
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { readForParsing } from '@halley/clock/files'
import { bareKey, isOrdered, parsedBytesOf, sha256 } from '@halley/model'
import { Option } from 'commander'
import type { ClassView, ExportedSend, Status } from 'halley'
import { Collector, type Part } from '../export/collect.ts'
import { openOutput } from '../export/write.ts'
import { isInFlight } from './books.ts'
import {
  CATALOG_KEY,
  classOf,
  deployedClasses,
  inspected,
  markedKeyOf,
  sourceHashOf
} from './classes.ts'
import { type ClassCode, knownLinks, partnersOf, type Traffic, trafficOf } from './partners.ts'
import { isInstanceOf } from './scope.ts'

export interface SaveOptions extends NodeOptions {
  readonly saves: string
  /** False with --no-save. */
  readonly save?: boolean
}

/**
 * What a command changes, and an undo therefore brings back. Ordered keys have their prefix
 * (`orderedKey`).
 */
export interface Scope {
  /** The classes whose code and instances change. */
  readonly classes: readonly ClassView[]
  /** The classes of which only the code changes. */
  readonly code?: readonly ClassView[]
  /** `unknown` for a pipe. Everything is saved then, and the keys are noted as they arrive. */
  readonly keys?: ReadonlySet<string> | 'unknown' | undefined
  /** The code that is about to be deployed, which may send to further classes. */
  readonly coming?: readonly ClassCode[]
}

/** The content of about.json. `classes` and `code` are the names of the classes in the `Scope`. */
export interface About {
  readonly action: 'deploy' | 'removal' | 'import' | 'restore' | 'undo'
  readonly at: number
  readonly cluster: string
  readonly classes: readonly string[]
  readonly code: readonly string[]
  /**
   * The classes whose instances the save has too, because of their messages. An older save may lack
   * this.
   */
  readonly partners?: readonly string[]
  /** The counts of messages just before the save. An older save may lack them. */
  readonly traffic?: Traffic | undefined
  /** Why the save's sends may not agree with its objects. Absent if there is no such risk. */
  readonly flaw?: string | undefined
  readonly objects: number
  /** Whether the save has all objects, because its keys came from a pipe. */
  readonly isOfPipe?: true
  /** The `--after` that resumes a failed import or restore, and so continues this save. */
  readonly stoppedAfter?: unknown
  readonly isUndone?: true
}

/** The lists that are added to a finished save. */
type List = 'spared' | 'cancelled' | 'skipped'

/** Saves that are kept for each cluster. */
const KEPT = 10

/** Up to so many keys are fetched one by one, instead of reading all objects. */
const FEW_KEYS = 1_000

export function withSaveOptions(command: Command): Command {
  const saves = new Option('--saves <folder>', 'folder in which data is saved for halley undo')
  return command
    .addOption(saves.default('.halley/saves').env('HALLEY_SAVES'))
    .option(
      '--no-save',
      'do not save the current data first; halley undo will not be able to revert this command'
    )
}

export class Save {
  readonly folder: string
  readonly id: string
  readonly about: About
  /**
   * Whether the save has a waiting message. This is not stored, so it is known only to the command
   * that has made the save.
   */
  hasMessages = false

  constructor(saves: string, id: string, about: About) {
    this.folder = join(saves, id)
    this.id = id
    this.about = about
  }

  get file(): string {
    return join(this.folder, 'objects.jsonl')
  }

  get #keysFile(): string {
    return join(this.folder, 'keys.jsonl')
  }

  /**
   * Appends to keys.jsonl.
   * @throws CliError FILE_UNWRITABLE
   */
  noteKeys(keys: Iterable<string>): void {
    const text = Array.from(keys, (key) => `${JSON.stringify(key)}\n`).join('')
    try {
      appendFileSync(this.#keysFile, text, { mode: 0o600 })
    } catch (error) {
      throw unwritable(this.#keysFile, error)
    }
  }

  /** The marked keys that the import or the restore has written. */
  async keys(): Promise<Set<string>> {
    return (await this.listedKeys()).difference(await this.noted('skipped'))
  }

  async listedKeys(): Promise<Set<string>> {
    const keys = new Set<string>()
    if (existsSync(this.#keysFile))
      for await (const line of linesOf(bytesOf(this.#keysFile)))
        if (line !== '') keys.add(JSON.parse(line))
    return keys
  }

  async noted(list: List): Promise<Set<string>> {
    return new Set(await readJson<string[]>(join(this.folder, `${list}.json`)))
  }

  note(list: List, items: readonly string[]): Promise<void> {
    return this.#replace(`${list}.json`, items)
  }

  describe(about: About): Promise<void> {
    return this.#replace('about.json', about)
  }

  /** @throws CliError FILE_UNWRITABLE */
  async #replace(name: string, content: object): Promise<void> {
    const file = join(this.folder, name)
    try {
      await writeFile(`${file}.part`, JSON.stringify(content), { mode: 0o600, flush: true })
      await rename(`${file}.part`, file)
    } catch (error) {
      throw unwritable(file, error)
    }
  }

  async discard(): Promise<void> {
    if (existsSync(this.folder)) await rm(this.folder, { recursive: true })
  }

  /** Discards the saves of its cluster that are too old to be kept. */
  async discardOldest(): Promise<void> {
    for (const old of (await savesIn(dirname(this.folder), this.about.cluster)).slice(KEPT))
      await old.discard()
  }
}

/** The saves of the node's cluster, the latest first. */
export async function savesOf(options: SaveOptions, retries: Retries): Promise<Save[]> {
  return savesIn(options.saves, await clusterOf(options, retries))
}

async function savesIn(folder: string, cluster: string): Promise<Save[]> {
  const saves: Save[] = []
  for (const id of existsSync(folder) ? await readdir(folder) : []) {
    const about = await readJson<About>(join(folder, id, 'about.json'))
    if (about?.cluster === cluster) saves.push(new Save(folder, id, about))
  }
  return saves.sort((a, b) => b.about.at - a.about.at)
}

/** Undefined if there is no such file. @throws CliError FILE_UNREADABLE */
async function readJson<Content>(file: string): Promise<Content | undefined> {
  if (!existsSync(file)) return undefined
  try {
    return JSON.parse(await readForParsing(file, parsedBytesOf))
  } catch (error) {
    throw new CliError(
      'FILE_UNREADABLE',
      `cannot read ${file}: ${(error as Error).message}`,
      { file },
      error
    )
  }
}

/**
 * What identifies the cluster in its saves: its id. If it has none, its name, or else the node's
 * address.
 */
async function clusterOf({ node }: NodeOptions, retries: Retries): Promise<string> {
  const { cluster } = await retries.get<Status>('/v1/status')
  return cluster?.id === undefined || cluster.id === 'none' ? (cluster?.name ?? node) : cluster.id
}

/**
 * Makes the save of a command, before that changes anything. Resolves to undefined with --no-save,
 * and if the nodes do not hand out all their objects, as those without a secret may not.
 * @throws CliError FILE_UNWRITABLE, and those of the node; nothing is left behind then
 */
export async function saveFirst(
  action: About['action'],
  scope: Scope,
  options: SaveOptions,
  terminal: Terminal
): Promise<Save | undefined> {
  if (options.save === false) return undefined
  const retries = new Retries(options, terminal)
  const at = wallMs()
  const namesOf = (views: readonly ClassView[] = []) => views.map(({ name }) => name)
  const [classes, code] = [namesOf(scope.classes), namesOf(scope.code)]
  const about = {
    action,
    at,
    cluster: await clusterOf(options, retries),
    classes,
    code,
    objects: 0,
    ...(scope.keys === 'unknown' && { isOfPipe: true as const })
  }
  const save = new Save(
    options.saves,
    `${new Date(at).toISOString().replace(/[:.]/g, '-')}-${action}`,
    about
  )
  try {
    await mkdir(save.folder, { recursive: true, mode: 0o700 })
    // The objects may be private, and the folder may lie in a repository.
    await writeFile(join(save.folder, '.gitignore'), '*\n')
    const { partners = [], traffic } = await partnersIn(scope, retries)
    const others = partners.filter(({ name }) => !classes.includes(name))
    const whole = { ...scope, classes: [...scope.classes, ...others] }
    const { objects, hasMessages, doubts, flaw } = await write(save.file, whole, retries, terminal)
    save.hasMessages = hasMessages
    if (doubts.length > 0) throw new CliError('EXPORT_INCOMPLETE', doubts.join('; '))
    if (typeof scope.keys === 'object') save.noteKeys(scope.keys)
    await save.describe({ ...about, objects, partners: namesOf(partners), traffic, flaw })
    // Scripts parse what import and restore print, so these mention the save only at an interactive
    // terminal.
    const isTold = terminal.confirm !== undefined || (action !== 'import' && action !== 'restore')
    // The save of an undo has to be named. A plain "halley undo" would skip it, and go further
    // back.
    const undo = action === 'undo' ? `halley undo ${save.id}` : 'halley undo'
    if (isTold && !options.json && objects > 0)
      terminal.out(`saved ${plural(objects, 'object')} first; "${undo}" takes this ${action} back`)
  } catch (error) {
    await save.discard()
    const cause =
      error instanceof Error && 'syscall' in error ? unwritable(save.folder, error) : error
    if (!hasCode(cause, ...NEVER_SAVED))
      throw resumable(
        cause,
        `nothing was changed, because the ${action} could not be undone. --saves names another folder for the save, and --no-save continues without one`
      )
    const warning = `this ${action} cannot be undone, because the nodes do not hand out all objects: ${cause.message}`
    printWarning(terminal, options, warning)
    return undefined
  }
  // An undo discards no old saves, because it may be about to read the oldest. A deploy discards
  // them later (upgrades.ts), because it may still be refused.
  if (action !== 'undo' && action !== 'deploy') await save.discardOldest()
  return save
}

/**
 * A number that changes with each write to the wanted objects of a scope, as far as the nodes hand
 * them out. It is the sum of the objects' hashes, so the order of the listing does not matter.
 */
export async function digestOf(scope: Scope, isWanted: (key: string) => boolean, retries: Retries) {
  const { part, ordered } = partOf(scope)
  let sum = 0n
  const write = async (lines: readonly object[]): Promise<void> => {
    for (const line of lines)
      if ('key' in line && isWanted(markedKeyOf(line)))
        sum += BigInt(`0x${sha256(jsonBytesOf(line))}`)
  }
  await new Collector(retries, ordered, part).collect({ write }).catch(unless(...NEVER_SAVED))
  return sum
}

/** Creates nothing. @throws CliError FILE_UNWRITABLE unless a save could be made in this folder */
export async function checkWritable(folder: string): Promise<void> {
  let existing = resolve(folder)
  while (!existsSync(existing) && existing !== dirname(existing)) existing = dirname(existing)
  try {
    await access(existing + sep, constants.W_OK)
  } catch (error) {
    const advice = 'the deploy could not make its save. --saves names another folder'
    throw resumable(unwritable(folder, error), advice)
  }
}

/**
 * Errors that mean that the nodes do not hand out all objects. The command then continues without a
 * save.
 */
export const NEVER_SAVED = ['EXPORT_INCOMPLETE', 'NOT_A_HOME']

/**
 * The partners of a scope's classes (partners.ts), which are saved too: an undo compares them with
 * the save, and may take them back.
 */
async function partnersIn(
  { classes, keys, coming = [] }: Scope,
  retries: Retries
): Promise<{ readonly partners?: ClassView[]; readonly traffic?: Traffic | undefined }> {
  const orderedKeys = typeof keys === 'object' ? [...keys].filter(isOrdered) : []
  const names = new Set([
    ...classes.filter(({ ordered }) => ordered).map(({ name }) => name),
    ...orderedKeys.map((key) => classOf(bareKey(key)))
  ])
  if (names.size === 0 && keys !== 'unknown') return {}
  const present = await deployedClasses(retries)
  if (keys !== 'unknown' && !present.some(({ name }) => names.has(name))) return {}
  const traffic = await trafficOf(retries)
  // A pipe may replace any instance, so every class counts as a partner.
  if (keys === 'unknown') return { partners: present, traffic }
  const partners = partnersOf([...names], await knownLinks(present, traffic, retries, coming))
  return {
    partners: present.filter(({ name, ordered }) => ordered && partners.includes(name)),
    traffic
  }
}

/**
 * Exports the scope to the file. Resolves to the export's totals, and whether it has a waiting
 * message.
 */
async function write(file: string, scope: Scope, retries: Retries, terminal: Terminal) {
  const output = await openOutput(file, terminal)
  try {
    const { part, ordered } = partOf(scope, await hasWaitingSends(scope, retries))
    let hasMessages = false
    const found = await new Collector(retries, ordered, part).collect({
      write(lines) {
        hasMessages ||= lines.some((line) => isInFlight(line as ExportedSend))
        return output.write(lines)
      }
    })
    await output.finish(true)
    return { ...found, hasMessages }
  } catch (error) {
    await output.abandon()
    throw error
  }
}

/**
 * Whether any key of a small scope has waiting sends. An import would cancel them, so they have to
 * be saved. But only the full listing of an export has sends, so the keys cannot be fetched one by
 * one then.
 */
async function hasWaitingSends({ keys }: Scope, retries: Retries): Promise<boolean> {
  if (typeof keys !== 'object' || keys.size > FEW_KEYS) return false
  for (const key of keys.values().filter(isOrdered))
    if ((await inspected(retries, bareKey(key)))?.outbox?.size) return true
  return false
}

/**
 * What to export for a scope. `has` selects the objects, and the rest only saves reading: `keys`
 * are fetched one by one, `classes` limits the listing to their instances, and `ordered` to the
 * ordered objects (true) or the always-writable ones (false). Otherwise all objects are read.
 */
function partOf(
  { classes, code = [], keys = new Set() }: Scope,
  withSends = false
): { part: Part; ordered?: boolean } {
  if (keys === 'unknown') return { part: { has: () => true } }
  const views = [...classes, ...code]
  const hashes = new Set(views.flatMap(({ versions }) => versions.map(({ hash }) => hash)))
  const isInstance = (key: string): boolean => classes.some((view) => isInstanceOf(view, key))
  const has = (key: string): boolean =>
    keys.has(key) ||
    isInstance(key) ||
    (views.length > 0 && key === CATALOG_KEY) ||
    hashes.has(sourceHashOf(key))
  if (views.length === 0 && keys.size <= FEW_KEYS && !withSends) return { part: { has, keys } }
  if (keys.values().every(isInstance) && classes.every(({ ordered }) => ordered))
    return { part: { has, classes: classes.map(({ name }) => name) }, ordered: true }
  const isAllPlain = views.length === 0 && !keys.values().some(isOrdered)
  return { part: { has }, ...(isAllPlain && { ordered: false }) }
}
