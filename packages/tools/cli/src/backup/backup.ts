// Takes a backup, for `halley backup`. It downloads the database of each node that the command
// names, one at a time. Such a download is a copy. The copies go to a draft, a temporary folder
// inside the backup's folder. Then it decides what becomes of the folder's earlier backup.
//
// A folder that has copies is in one of five states:
//
//   unfinished   A command has failed or was killed before it had copied all named nodes. Its notes
//                say `isIncomplete`, so a restore refuses the folder.
//   whole        All named nodes were copied, and a restore brings back every object.
//   flawed       All named nodes were copied, but a restore would miss something, for example
//                because they are too few.
//   damaged      A copy cannot be read.
//   in use       A restore or another program has a copy open.
//
// A new backup either continues the earlier one, and so keeps all its copies (`#begin`), or
// replaces it (`#replace`). An earlier backup that may still be needed is not deleted but set
// aside: it moves to a subfolder. A "replaced" backup is such a subfolder that a later command may
// delete (`#prune`). folder.ts describes the folder, its draft and its notes, and cut.ts the
// consistent snapshot ("cut") of the ordered objects.
import { existsSync, mkdirSync, rmSync, statfsSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import {
  CliError,
  download,
  type NodesOptions,
  nodesOf,
  printWarning,
  Retries,
  resumable,
  type Target,
  type Terminal,
  unwritable
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import type { PeerView, Status } from 'halley'
import { BackupCut } from './cut.ts'
import {
  type Aside,
  asideName,
  type Backup,
  databasesIn,
  discard,
  draftOf,
  finishSwap,
  hasDatabase,
  ownBackup,
  ownCopies,
  replacedIn,
  setDraftAside,
  swap,
  writeNotes
} from './folder.ts'
import { lockFolder } from './lock.ts'
import { databasesOf, flawsOf, holdsAllOf } from './survey.ts'

export interface BackupOptions extends NodesOptions {
  readonly resume?: boolean
}

type FolderState = 'unfinished' | 'whole' | 'flawed' | 'damaged' | 'in use'

/**
 * How long a copy counts as recent. Older copies are not mixed with new ones: nodes forget a
 * deletion after a week, and an old copy would then bring the object back.
 */
const RECENT_MS = 6 * 3_600_000

/**
 * The free space that a new backup should find, in sizes of the last one. The databases may have
 * grown.
 */
const ROOM_IN_BACKUPS = 2

/** @throws CliError the first failure of a node, FOLDER_IN_USE, NAME_TAKEN, FILE_UNWRITABLE */
export async function backUp(
  folder: string,
  options: BackupOptions,
  terminal: Terminal
): Promise<void> {
  try {
    const unlock = await lockFolder(folder, () =>
      printWarning(terminal, options, `waiting for another backup that is writing to ${folder}`)
    )
    try {
      await finishSwap(folder)
      await new BackupRun(folder, options, terminal).run()
    } finally {
      await unlock()
    }
  } catch (error) {
    throw error instanceof Error && 'syscall' in error ? unwritable(folder, error) : error
  }
}

class BackupRun {
  readonly #folder: string
  readonly #draft: string
  readonly #options: BackupOptions
  readonly #terminal: Terminal
  /** The named nodes that answer, by their ids. Two addresses may lead to the same node. */
  readonly #targets = new Map<string, Target>()
  /** The peers that the named nodes know, and those to which they are connected. */
  readonly #known = new Set<string>()
  readonly #connected = new Set<string>()
  /** The first error of each address. */
  readonly #failures = new Map<string, CliError>()
  /** The paths of the new backup's copies, by node. */
  readonly #copies = new Map<string, string>()
  /**
   * The copies that have yet to be printed. A script may use a path at once, so it is printed only
   * when the copy will move no further.
   */
  readonly #unreported: { readonly id: string; readonly verb: 'copied' | 'had copied' }[] = []
  readonly #cut = new BackupCut((text) => this.#say(text))
  #quorum = { n: 1, r: 1 }

  constructor(folder: string, options: BackupOptions, terminal: Terminal) {
    this.#folder = folder
    this.#draft = draftOf(folder)
    this.#options = options
    this.#terminal = terminal
  }

  /** Takes the backup. If one node fails, the others are still copied. */
  async run(): Promise<void> {
    const { node: urls, ...options } = this.#options
    const targets = nodesOf(urls).map((node) => ({ ...options, node }))
    for (const target of targets) await this.#attempt(target, () => this.#meet(target))
    if (this.#targets.size === 0) throw this.#failures.values().next().value
    this.#checkNames()
    await this.#makeRoom()
    const replaced = replacedIn(this.#folder)
    const earlier = await this.#begin()
    // New copies enter the folder one by one ("in place") only if they spoil no backup there: if
    // the folder has none, or the unfinished one that this command continues. Otherwise they wait
    // in the draft.
    const isInPlace =
      databasesIn(this.#folder).length === 0 || (earlier.isIncomplete && this.#continues(earlier))
    try {
      await this.#copyAll(isInPlace)
      if (this.#failures.size > 0) await this.#fail(isInPlace)
      else await this.#finish(earlier, replaced)
    } finally {
      this.#report()
    }
  }

  /** Runs a step for one node. A failure is recorded, so that the other nodes are still copied. */
  async #attempt(
    { node }: Target & { readonly node: string },
    step: () => Promise<void>
  ): Promise<void> {
    await step().catch((error: CliError) => this.#failures.set(node, error))
  }

  /** Asks a named node for its id, its peers and its quorum. */
  async #meet(target: Target): Promise<void> {
    const retries = new Retries(target, this.#terminal)
    const id = String((await retries.get('/healthz')).id)
    if (this.#targets.has(id)) return
    for (const peer of (await retries.get<{ peers: PeerView[] }>('/v1/peers')).peers) {
      if (peer.visitor) continue
      this.#known.add(peer.id)
      if (peer.connected) this.#connected.add(peer.id)
    }
    this.#quorum = (await retries.get<Status>('/v1/status')).quorum
    this.#targets.set(id, target)
  }

  /**
   * Throws if the place of a new copy holds something that is no copy, and must not be replaced.
   */
  #checkNames(): void {
    const own = ownCopies(this.#folder)
    for (const id of this.#targets.keys()) {
      const path = join(this.#folder, id)
      if (own.includes(id) || !existsSync(path)) continue
      const message = `${path} exists already, and is a link, a file or the data folder of a node; move it away, or choose another folder`
      throw new CliError('NAME_TAKEN', message, { path })
    }
  }

  /**
   * Decides which existing copies the new backup keeps, and enters them into `#copies`:
   * - those of the folder, if the command only adds nodes to its backup, or if --resume finds the
   *   backup unfinished or names too few of its nodes;
   * - those of a draft that a failed command has left, with --resume.
   * In both cases they must be recent, and from this cluster. Any other draft is set aside or
   * deleted.
   * @returns the folder's earlier backup, which may have no copies
   */
  async #begin(): Promise<Backup> {
    const { resume = false } = this.#options
    const earlier = ownBackup(this.#folder)
    const isResumed = resume && (earlier.isIncomplete || this.#namesTooFewOf(earlier))
    if ((isResumed || this.#isExtending(earlier)) && this.#mayMix(earlier)) {
      for (const path of earlier.copies) this.#copies.set(basename(path), path)
      if (isResumed) this.#cut.id = earlier.cut
    }
    const draft = ownBackup(this.#draft)
    if (resume && this.#mayMix(draft)) {
      for (const path of draft.copies) this.#copies.set(basename(path), path)
      this.#cut.id = draft.cut
    } else if (this.#mustKeep(draft)) {
      const name = asideName('replaced', wallMs())
      await setDraftAside(this.#folder, name)
      this.#sayReplaced('an unfinished backup', name)
    } else rmSync(this.#draft, { recursive: true, force: true })
    return earlier
  }

  /**
   * Whether the command only adds nodes: the earlier backup has none of the named ones. A script
   * may copy one node with each command.
   */
  #isExtending(earlier: Backup): boolean {
    return !nodesIn(earlier).some((id) => this.#targets.has(id))
  }

  /**
   * Whether the earlier backup has enough copies, and the command names only some of its nodes, too
   * few for a backup of their own. With --resume, such a command keeps the earlier backup.
   */
  #namesTooFewOf(earlier: Backup): boolean {
    const nodes = new Set(nodesIn(earlier))
    const isPart = nodes.isSupersetOf(this.#targets)
    return isPart && nodes.size >= earlier.needed && this.#targets.size < this.#neededCopies()
  }

  /**
   * How many copies a backup needs. Each object is on N nodes, so one of them is still in a backup
   * that leaves out N - 1 nodes.
   */
  #neededCopies(): number {
    const nodes = this.#connected.union(this.#targets).union(this.#copies)
    const spare = this.#quorum.n - 1
    return nodes.size - spare
  }

  /** Whether the backup is recent, and all its copies are from nodes of this cluster. */
  #mayMix(backup: Backup): boolean {
    return (
      isRecent(backup) &&
      nodesIn(backup).every((id) => this.#targets.has(id) || this.#known.has(id))
    )
  }

  /**
   * Whether an existing backup has to be set aside instead of deleted. There are two cases. With
   * --resume, a recent backup is kept, because a script that is run again relies on its copies. And
   * a backup is kept if it has a node that the new one leaves out, because nobody expects to lose
   * the copy of a node that the command did not name.
   */
  #mustKeep(backup: Backup): boolean {
    return (this.#options.resume === true && isRecent(backup)) || this.#omitsPeerOf(backup)
  }

  /**
   * Whether the given backup has a node that is still in the cluster, and that the new backup
   * leaves out.
   */
  #omitsPeerOf(backup: Backup): boolean {
    return nodesIn(backup).some(
      (id) => this.#known.has(id) && !this.#targets.has(id) && !this.#copies.has(id)
    )
  }

  /**
   * @param isInPlace whether each copy moves from the draft into the folder before the next begins
   */
  async #copyAll(isInPlace: boolean): Promise<void> {
    for (const [id, target] of this.#targets) {
      if (isInPlace && this.#unreported.length > 0) await this.#swap(this.#unfinished())
      if (this.#copies.has(id)) this.#unreported.push({ id, verb: 'had copied' })
      else await this.#attempt(target, () => this.#copy(id, target))
    }
  }

  async #copy(id: string, target: Target): Promise<void> {
    await this.#cut.take(target)
    mkdirSync(this.#draft, { recursive: true, mode: 0o700 })
    await writeNotes(this.#draft, { cut: this.#cut.id, needed: 1, isIncomplete: false })
    const path = join(this.#draft, id)
    // A copy is a point-in-time snapshot, so a broken transfer restarts from the beginning.
    await new Retries(target, this.#terminal).run(() =>
      copyTo(path, download(target, 'application/octet-stream', { path: '/v1/copy' }))
    )
    this.#copies.set(id, path)
    this.#unreported.push({ id, verb: 'copied' })
  }

  /** Ends a backup in which some node has failed. The finished copies are kept for --resume. */
  async #fail(isInPlace: boolean): Promise<never> {
    this.#cut.leave()
    if (this.#copies.size === 0) rmSync(this.#draft, { recursive: true, force: true })
    else if (isInPlace) await this.#swap(this.#unfinished())
    const [failure] = this.#failures.values()
    const failed = [...this.#failures.keys()]
    const advice = [
      ...(isInPlace ? [] : [`${this.#folder} still holds the earlier backup`]),
      ...(this.#copies.size === 0
        ? []
        : [`not copied: ${failed.join(', ')}; to continue, add --resume`])
    ]
    throw advice.length === 0 ? failure : resumable(failure, advice.join('; '), { failed })
  }

  /**
   * Makes the new copies the folder's backup, deletes the replaced backups that are no longer
   * needed, and warns of what a restore would miss.
   * @param replaced the paths of the backups that earlier commands have replaced
   */
  async #finish(earlier: Backup, replaced: readonly string[]): Promise<void> {
    await this.#cut.end()
    // A finished backup that gains no copy is as whole as it was, even if the cluster has grown
    // since.
    const isUnchanged =
      !earlier.isIncomplete &&
      this.#continues(earlier) &&
      this.#copies.size === earlier.copies.length
    const needed = isUnchanged ? earlier.needed : this.#neededCopies()
    const backup = { ...this.#unfinished(), needed, isIncomplete: false }
    const flaws = await flawsOf(backup)
    const isContinued = this.#continues(earlier)
    if (isContinued) await this.#swap(backup)
    else await this.#replace(earlier, backup, flaws)
    // If this command has only continued a backup, it has set none aside. A script may then still
    // rely on the backup that was set aside last, so `#mustKeep` applies to the replaced ones.
    const isNeeded = (aside: Backup) =>
      isContinued ? this.#mustKeep(aside) : this.#omitsPeerOf(aside)
    for (const path of replaced) {
      const aside = ownBackup(path)
      if (!isNeeded(aside) && (await this.#isOutdated(aside))) await this.#prune(path)
    }
    this.#warnOfOtherDatabases()
    for (const flaw of flaws) this.#say(`a restore of this backup will not be whole: ${flaw}`)
    const others = this.#connected.difference(this.#copies).size
    if (others > 0 && !this.#options.json)
      this.#terminal.err(
        `halley: nodes that are not in this backup: ${others}; --node names further ones`
      )
  }

  /**
   * Frees disk space before the new copies are made. It deletes replaced backups, but only those
   * whose nodes are all in the folder's backup too. A recent one stays while the disk has room to
   * spare. So room for two backups is enough, however often a script runs.
   */
  async #makeRoom(): Promise<void> {
    const earlier = ownBackup(this.#folder)
    if (earlier.isIncomplete || this.#isExtending(earlier)) return
    const nodes = new Set(nodesIn(earlier))
    for (const path of replacedIn(this.#folder).sort()) {
      const aside = ownBackup(path)
      // An unfinished backup is kept, because it may be newer than the folder's backup.
      if (aside.isIncomplete || !nodes.isSupersetOf(new Set(nodesIn(aside)))) continue
      const { bavail, bsize } = statfsSync(this.#folder)
      const isDiskShort = bavail * bsize < ROOM_IN_BACKUPS * bytesOf(earlier)
      if (isDiskShort || (await this.#isOutdated(aside))) await this.#prune(path)
    }
  }

  /**
   * Whether a replaced backup is no longer needed. That holds if it is old. It also holds if the
   * folder's backup has all its objects unchanged, and so can take its place. The second case needs
   * --resume: without that flag, the folder's backup is itself deleted when it is replaced.
   */
  async #isOutdated(aside: Backup): Promise<boolean> {
    if (!isRecent(aside)) return true
    return this.#options.resume === true && holdsAllOf(ownBackup(this.#folder), aside)
  }

  /**
   * Deletes a replaced backup. It is kept if the folder's backup cannot be read, has more flaws, or
   * may lack some of its objects.
   */
  async #prune(path: string): Promise<void> {
    const backup = ownBackup(this.#folder)
    const { flaws } = await survey(backup)
    if (flaws === undefined) return
    const replaced = await survey(ownBackup(path))
    const isBetter = (replaced.flaws ?? []).length < flaws.length
    if (!isBetter && (await this.#covers(backup, replaced.databases)))
      await discard(this.#folder, path)
  }

  /**
   * Whether `backup` is sure to have every object of an older backup. Each object is in N of the
   * older backup's databases, or in all if there are fewer. If `backup` lacks that many of them,
   * for example because the nodes have lost their disks, it may lack an object too.
   * @param databases the ids of the older backup's databases. The set is empty if its copies cannot
   *   be opened, and the answer is then no
   */
  async #covers(backup: Backup, databases: ReadonlySet<string>): Promise<boolean> {
    const replicas = Math.min(databases.size, this.#quorum.n)
    const gone = databases.difference(await databasesOf(backup))
    return gone.size < replicas
  }

  /**
   * Puts the new backup in the place of the earlier one. It throws instead if the earlier one is in
   * use, or is whole while the new one is flawed. The earlier backup is:
   * - set aside until the user deletes it, if it may have objects that the new one lacks;
   * - set aside until a later backup deletes it, if somebody may still rely on it (`#mustKeep`);
   * - deleted otherwise.
   */
  async #replace(earlier: Backup, backup: Backup, flaws: readonly string[]): Promise<void> {
    const { state, databases } = await survey(earlier)
    if (state === 'in use') {
      const message = `a restore or another program is reading ${earlier.copies.join(', ')}, so the earlier backup stays; to continue later, add --resume`
      throw new CliError('FOLDER_IN_USE', message)
    }
    const flaw = flaws[0] ?? this.#lossAgainst(earlier)
    if (state === 'whole' && flaw !== undefined) {
      const message = `${this.#folder} keeps its backup, because the new one is not whole: ${flaw}. Name all nodes, or another folder. The new copies are in ${this.#draft}`
      throw new CliError('NAME_TAKEN', message, { path: this.#folder })
    }
    if (!(await this.#covers(backup, databases))) {
      const name = asideName('earlier', wallMs())
      await this.#swap(backup, { name, notes: earlier })
      this.#say(
        `the earlier backup may have objects that these nodes lack, so it was moved to ${join(this.#folder, name)}; delete it if you do not need it`
      )
    } else if (this.#mustKeep(earlier)) {
      const name = asideName('replaced', wallMs())
      await this.#swap(backup, { name, notes: earlier })
      this.#sayReplaced('the earlier backup', name)
    } else await this.#swap(backup)
  }

  /**
   * Why the new backup may lack writes that the earlier one has. Undefined if there is no such
   * risk.
   */
  #lossAgainst(earlier: Backup): string | undefined {
    const { n, r } = this.#quorum
    const absent = nodesIn(earlier).filter((id) => !this.#copies.has(id))
    const down = absent.filter((id) => this.#known.has(id))
    // N nodes may be all the replicas of some object.
    if (down.length >= n) return `it lacks ${down.join(', ')}`
    // A node that was restarted alone lists no peers, so `down` is empty although nodes are
    // missing. That case shows in another way: fewer nodes are up than a read needs.
    const up = this.#connected.union(this.#targets)
    if (absent.length === 0 || up.size >= r) return undefined
    return `it lacks ${absent.join(', ')}, and may be stale, because too few nodes are up for a read`
  }

  /**
   * Makes `#copies` the folder's backup. The folder's other copies move to `aside`, or are deleted.
   */
  async #swap(notes: Backup, aside?: Aside): Promise<void> {
    const copies = [...this.#copies.keys()]
    const retired = ownCopies(this.#folder).filter(
      (id) => this.#copies.get(id) !== join(this.#folder, id)
    )
    await swap(this.#folder, { notes, copies, retired, aside })
    for (const id of copies) this.#copies.set(id, join(this.#folder, id))
    this.#report()
  }

  #report(): void {
    for (const { id, verb } of this.#unreported.splice(0)) {
      // After a failure, the copy may still be in the draft.
      const drafted = join(this.#draft, id)
      const path = hasDatabase(drafted) ? drafted : join(this.#folder, id)
      this.#terminal.out(
        this.#options.json ? JSON.stringify({ node: id, path }) : `${verb} ${id} to ${path}`
      )
    }
  }

  #warnOfOtherDatabases(): void {
    const others = databasesIn(this.#folder).filter((name) => !this.#copies.has(name))
    if (others.length === 0) return
    const paths = others.map((name) => join(this.#folder, name)).join(', ')
    this.#say(`a restore skips the other databases in this folder: ${paths}`)
  }

  /** Whether the new backup has all copies of the earlier one. */
  #continues({ copies }: Backup): boolean {
    return copies.every((path) => this.#copies.get(basename(path)) === path)
  }

  /** The new backup so far. */
  #unfinished(): Backup {
    return { copies: [...this.#copies.values()], cut: this.#cut.id, needed: 1, isIncomplete: true }
  }

  #sayReplaced(what: string, name: string): void {
    this.#say(
      `${what} was moved to ${join(this.#folder, name)}; once it is six hours old, a backup of the same nodes deletes it, unless you rename it; sooner if nothing in it has changed, or the disk is short of space`
    )
  }

  #say(text: string): void {
    printWarning(this.#terminal, this.#options, text)
  }
}

function nodesIn({ copies }: Backup): string[] {
  return copies.map((path) => basename(path))
}

/** A backup is as old as its latest copy. */
function isRecent({ copies }: Backup): boolean {
  return copies.some((path) => wallMs() - statSync(join(path, 'halley.mdb')).mtimeMs < RECENT_MS)
}

function bytesOf({ copies }: Backup): number {
  return copies.reduce((sum, path) => sum + statSync(join(path, 'halley.mdb')).size, 0)
}

interface Survey {
  readonly state: FolderState
  /** The ids of the databases. Empty if the copies cannot be opened. */
  readonly databases: ReadonlySet<string>
  /** What a restore would miss. Absent if the copies cannot be opened. */
  readonly flaws?: readonly string[]
}

async function survey(backup: Backup): Promise<Survey> {
  try {
    const databases = await databasesOf(backup)
    const flaws = await flawsOf(backup)
    if (backup.isIncomplete) return { state: 'unfinished', databases, flaws }
    return { state: flaws.length === 0 ? 'whole' : 'flawed', databases, flaws }
  } catch (error) {
    const state = (error as CliError).code === 'FOLDER_IN_USE' ? 'in use' : 'damaged'
    return { state, databases: new Set() }
  }
}

async function copyTo(path: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  // Loaded only here, because other commands need no database.
  const { saveCopy } = await import('halley/internal')
  try {
    await saveCopy(path, bytes)
  } catch (error) {
    rmSync(path, { recursive: true, force: true })
    throw error
  }
}
