// The folder of a backup, and how a new backup replaces the one in it. A process that is killed at
// any step leaves one of the two whole.
//
//   12D3KooW…/     a copy: the data folder of a node, named after its id
//   CUT            the id of the consistent snapshot in the copies
//   NEEDED         how many copies a restore needs, if more than one
//   COPIES         the names of the copies, if the folder has other databases too
//   INCOMPLETE     makes every release refuse the restore
//   earlier-TIME/  a backup that may have the only copies of some objects; only the user deletes it
//   replaced-TIME/ a backup that is kept for a while; a later backup deletes it
//
// A new backup is written to `halley-backup.part/draft`. It takes effect when the file
// `halley-backup.part/plan.json` appears. `finishSwap` then moves the copies, and may be repeated.
// Until it has ended, `readBackup` follows the plan, and the file INCOMPLETE marks the folder.

import { existsSync, lstatSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { CliError } from '@halley/cli-kit'
import { readWholeSync } from '@halley/clock/files'

/** What the small files CUT, NEEDED and INCOMPLETE say about the backup in their folder. */
export interface Notes {
  readonly cut?: string | undefined
  /** How many copies a restore needs. With fewer, all N replicas of some object may be missing. */
  readonly needed: number
  /** Whether the folder has the marker INCOMPLETE, or should have it: the backup is unfinished. */
  readonly isIncomplete: boolean
}

export interface Backup extends Notes {
  /** The paths of its data folders. */
  readonly copies: readonly string[]
}

/** The subfolder to which an earlier backup is moved: `earlier-TIME` or `replaced-TIME`. */
export interface Aside {
  readonly name: string
  readonly notes: Notes
}

/** The content of plan.json: how the folder changes when a new backup takes effect. */
interface Plan {
  readonly notes: Notes
  /** The names of the new backup's copies. Each is in the draft, or in the folder already. */
  readonly copies: readonly string[]
  /** The names of the copies that leave the folder. */
  readonly retired: readonly string[]
  /** Where the retired copies stay as a backup of their own. If absent, they are deleted. */
  readonly aside?: Aside | undefined
}

const NODE_ID = /^12D3KooW\w{44}$/
const REPLACED = /^replaced-[\d-]+T[\d.-]+Z$/
const NOTE_FILES = ['CUT', 'NEEDED', 'INCOMPLETE']

/** The files that storage makes in a copy. Any other file there is the user's. */
const DATABASE_FILE = /^(?:halley\.(?:mdb|log)|in-use\.)/

export const workOf = (folder: string): string => join(folder, 'halley-backup.part')
export const draftOf = (folder: string): string => join(workOf(folder), 'draft')
const markerOf = (folder: string): string => join(folder, 'INCOMPLETE')
const planOf = (folder: string): string => join(workOf(folder), 'plan.json')

export function hasDatabase(path: string): boolean {
  return existsSync(join(path, 'halley.mdb'))
}

/** Whether a backup was killed while it wrote this copy. */
function isTruncated(path: string): boolean {
  return !hasDatabase(path) && existsSync(join(path, 'halley.mdb.new'))
}

/**
 * The names of the folder's copies, whole or not, which a new backup may replace. A copy with an
 * identity.key is left out, because a node has been started on it.
 */
export function ownCopies(folder: string): string[] {
  return namesIn(folder).filter(
    (name) =>
      NODE_ID.test(name) &&
      lstatSync(join(folder, name)).isDirectory() &&
      !existsSync(join(folder, name, 'identity.key'))
  )
}

/** The backup that `halley backup` has written to a folder, without truncated copies. */
export function ownBackup(folder: string): Backup {
  const paths = ownCopies(folder).map((id) => join(folder, id))
  const notes = readNotes(folder)
  const isIncomplete = notes.isIncomplete || paths.some(isTruncated)
  return { ...notes, isIncomplete, copies: paths.filter(hasDatabase) }
}

export function asideName(kind: 'earlier' | 'replaced', time: number): string {
  return `${kind}-${new Date(time).toISOString().replaceAll(':', '-')}`
}

/**
 * The paths of the replaced backups that may be deleted. One to which the user has added a file is
 * not among them.
 */
export function replacedIn(folder: string): string[] {
  const paths = namesIn(folder)
    .filter((name) => REPLACED.test(name))
    .map((name) => join(folder, name))
  return paths.filter((path) => {
    const plainCopies = ownCopies(path).filter((id) => userFilesIn(join(path, id)).length === 0)
    return namesIn(path).every((name) => plainCopies.includes(name) || NOTE_FILES.includes(name))
  })
}

/**
 * Deletes a subfolder. It is moved first, so that a kill leaves no half of a backup. The caller
 * holds the lock.
 */
export async function discard(folder: string, path: string): Promise<void> {
  const bin = join(workOf(folder), basename(path))
  await move(path, bin)
  rmSync(bin, { recursive: true })
}

/** Turns the draft into a subfolder with an unfinished backup. The caller holds the lock. */
export async function setDraftAside(folder: string, name: string): Promise<void> {
  const draft = draftOf(folder)
  await writeNotes(draft, { ...readNotes(draft), isIncomplete: true })
  await move(draft, join(folder, name))
}

/** The subfolders with a database, and `.` if the folder has one itself. */
export function databasesIn(folder: string): string[] {
  return ['.', ...namesIn(folder)].filter((name) => hasDatabase(join(folder, name)))
}

function readNotes(folder: string): Notes {
  const needed = Number(readText(join(folder, 'NEEDED')) ?? 1)
  return { cut: readText(join(folder, 'CUT')), needed, isIncomplete: existsSync(markerOf(folder)) }
}

/** @throws CliError FILE_UNREADABLE, or FILE_INVALID if the backup is unfinished */
export function readBackup(folder: string): Backup {
  const plan = readPlan(folder)
  const backup = plan === undefined ? settledBackup(folder) : plannedBackup(folder, plan)
  if (!backup.isIncomplete) return backup
  const marker = markerOf(folder)
  const message = `the backup lacks nodes, so it may lack objects; finish it with halley backup --resume, or remove ${marker} to restore what is there`
  throw new CliError('FILE_INVALID', message, { file: marker })
}

/** The backup while a swap is unfinished: each copy is in the draft, or has moved to the folder. */
function plannedBackup(folder: string, { notes, copies }: Plan): Backup {
  const placeOf = (name: string) =>
    hasDatabase(join(draftOf(folder), name)) ? draftOf(folder) : folder
  return { ...notes, copies: copies.map((name) => join(placeOf(name), name)) }
}

/**
 * The backup of a folder in which no swap is unfinished. The folder may also be a node's data
 * folder.
 */
function settledBackup(folder: string): Backup {
  let names: string[]
  try {
    names =
      readText(join(folder, 'COPIES'))?.split(/\s+/) ??
      (hasDatabase(folder) ? ['.'] : readdirSync(folder))
  } catch (error) {
    const message = `cannot read ${folder}: ${(error as Error).message}`
    throw new CliError('FILE_UNREADABLE', message, { file: folder }, error)
  }
  const paths = names.map((name) => join(folder, name))
  const broken = paths.find(isTruncated)
  if (broken !== undefined) {
    const message = `the backup was interrupted in ${broken}; finish it with halley backup --resume, or remove that folder`
    throw new CliError('FILE_INVALID', message, { file: broken })
  }
  const backup = { ...readNotes(folder), copies: paths.filter(hasDatabase) }
  if (backup.copies.length > 0 || backup.isIncomplete) return backup
  if (existsSync(draftOf(folder))) {
    const message = `the backup was interrupted; finish it with halley backup --resume, or name ${draftOf(folder)} to restore what is there`
    throw new CliError('FILE_INVALID', message, { file: draftOf(folder) })
  }
  const latest = paths
    .filter((path) => path.endsWith('.jsonl'))
    .sort()
    .at(-1)
  const advice = latest === undefined ? '' : `; name one of its files, such as ${latest}`
  throw new CliError('FILE_UNREADABLE', `there is no backup in ${folder}${advice}`, {
    file: folder
  })
}

/** Whether the folder has the draft of a backup that has not taken effect. */
export function hasDraft(folder: string): boolean {
  return existsSync(draftOf(folder)) && !existsSync(planOf(folder))
}

/** Makes the draft the folder's backup. The caller holds the lock. */
export async function swap(folder: string, plan: Plan): Promise<void> {
  await writeText(planOf(folder), JSON.stringify(plan))
  await finishSwap(folder)
}

/** Carries out the folder's plan, if it has one. The caller holds the lock. */
export async function finishSwap(folder: string): Promise<void> {
  const plan = readPlan(folder)
  if (plan === undefined) return
  const { notes, copies, retired, aside } = plan
  const isInDraft = (name: string) => hasDatabase(join(draftOf(folder), name))
  const bin = aside === undefined ? join(workOf(folder), 'retired') : join(folder, aside.name)
  await writeNotes(folder, { ...notes, isIncomplete: true })
  mkdirSync(bin, { recursive: true, mode: 0o700 })
  if (aside !== undefined) await writeNotes(bin, aside.notes)
  for (const name of retired) {
    // After a kill, the new copy may have taken the old one's place already. It must stay there.
    const isReplaced = copies.includes(name) && !isInDraft(name)
    if (!isReplaced && existsSync(join(folder, name)))
      await move(join(folder, name), join(bin, name))
  }
  for (const name of copies.filter(isInDraft))
    await move(join(draftOf(folder), name), join(folder, name))
  if (aside === undefined || REPLACED.test(aside.name)) await returnUserFiles(bin, folder)
  const hasOthers = databasesIn(folder).some((name) => !copies.includes(name))
  await writeText(join(folder, 'COPIES'), hasOthers ? copies.join('\n') : undefined)
  await writeNotes(folder, notes)
  for (const path of [draftOf(folder), join(workOf(folder), 'retired'), planOf(folder)])
    rmSync(path, { recursive: true, force: true })
}

/**
 * Moves the files that the user has put into the retired copies back, so that they are not deleted.
 */
async function returnUserFiles(bin: string, folder: string): Promise<void> {
  for (const name of ownCopies(bin))
    for (const file of userFilesIn(join(bin, name))) {
      mkdirSync(join(folder, name), { recursive: true, mode: 0o700 })
      await move(join(bin, name, file), join(folder, name, file))
    }
}

function userFilesIn(copy: string): string[] {
  return namesIn(copy).filter((file) => !DATABASE_FILE.test(file))
}

/**
 * Writes the files of the notes. INCOMPLETE is written first or removed last, so that a kill
 * between two files never makes an unfinished backup look finished.
 */
export async function writeNotes(
  folder: string,
  { cut, needed, isIncomplete }: Notes
): Promise<void> {
  if (isIncomplete)
    await writeText(markerOf(folder), 'Finish this backup with halley backup --resume.')
  await writeText(join(folder, 'CUT'), cut)
  await writeText(join(folder, 'NEEDED'), needed > 1 ? String(needed) : undefined)
  if (!isIncomplete) await writeText(markerOf(folder), undefined)
}

function readPlan(folder: string): Plan | undefined {
  const text = readText(planOf(folder))
  return text === undefined ? undefined : JSON.parse(text)
}

function namesIn(folder: string): string[] {
  return existsSync(folder) ? readdirSync(folder) : []
}

function readText(file: string): string | undefined {
  return existsSync(file) ? readWholeSync(file).toString().trim() : undefined
}

/** Replaces the file in one step, or removes it if there is no text. */
async function writeText(file: string, text: string | undefined): Promise<void> {
  if (text === undefined) return rmSync(file, { force: true })
  writeFileSync(`${file}.part`, `${text}\n`, { mode: 0o600, flush: true })
  await move(`${file}.part`, file)
}

/** A rename that survives a power cut. */
async function move(from: string, to: string): Promise<void> {
  // Loaded only here, because other commands need no database.
  const { renameFile } = await import('@halley/storage')
  await renameFile(from, to)
}
