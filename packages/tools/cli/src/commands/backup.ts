// halley backup FOLDER: copies the databases of running nodes, one at a time. FOLDER gets a data folder for each, named after the node's
// id. Until every named node is copied, FOLDER also holds a marker file, which makes `halley restore` refuse it.
//
// The copies are from different moments. So the groups of ordered objects keep a consistent snapshot in their databases meanwhile. The code
// calls that snapshot a cut, and its id is in the file CUT. The file NEEDED says how many copies a restore needs.
import { existsSync } from 'node:fs'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  type ApiRequest,
  ask,
  CliError,
  type Command,
  download,
  getJson,
  isStream,
  type NodesOptions,
  nodesOf,
  printWarning,
  Retries,
  resumable,
  type Target,
  type Terminal,
  unwritable
} from '@halley/cli-kit'
import { HeldCut } from '@halley/exports'
import type { GroupView, PeerView, Status } from 'halley'

interface BackupCommand extends NodesOptions {
  readonly resume?: boolean
}

export function addBackup(program: Command, terminal: Terminal): void {
  const command = program
    .command('backup')
    .description('Copy the databases of running nodes.')
    .argument('<folder>', 'where the copies go, each into a folder of its own')
    .option('--resume', 'continue a backup that failed: keep the copies that are whole')
    .withNodes()
    .examples(
      'halley backup monday',
      'halley backup monday --node http://127.0.0.1:7070 --node http://127.0.0.1:7071'
    )
    .action(async (folder: string, options: BackupCommand) => {
      if (await isStream(folder)) command.error('error: a backup is a folder; halley export writes to pipes')
      await new Backup(folder, options, terminal).run()
    })
}

class Backup {
  readonly #folder: string
  readonly #options: BackupCommand
  readonly #terminal: Terminal
  readonly #copied = new Set<string>()
  readonly #connected = new Set<string>()
  /** The cluster's N. */
  #n = 1
  /** Undefined until the first copy begins; null if there is no consistent snapshot. */
  #cut: HeldCut | null | undefined

  constructor(folder: string, options: BackupCommand, terminal: Terminal) {
    this.#folder = folder
    this.#options = options
    this.#terminal = terminal
  }

  /** A node that fails does not keep the others from being copied. @throws CliError the first failure */
  async run(): Promise<void> {
    const { node: urls, ...options } = this.#options
    const marker = markerOf(this.#folder)
    const wasMarked = existsSync(marker)
    const failures = new Map<string, CliError>()
    for (const node of nodesOf(urls)) {
      try {
        await this.#copy({ ...options, node })
      } catch (error) {
        failures.set(node, error as CliError)
        // The folder holds an earlier backup, and new copies must not be mixed with it.
        if ((error as CliError).code === 'NAME_TAKEN') break
      }
    }
    if (failures.size > 0) this.#cut?.leave()
    else if ((await this.#cut?.end()) === false)
      this.#warnOfNoCut('its consistent snapshot has ended too early')
    const isUntouched = this.#copied.size === 0 && !wasMarked
    if ((failures.size === 0 || isUntouched) && existsSync(marker)) await rm(marker)
    const [failure] = failures.values()
    if (failure !== undefined) {
      if (this.#copied.size === 0) throw failure
      const failed = [...failures.keys()]
      throw resumable(failure, `not copied: ${failed.join(', ')}; to continue, add --resume`, { failed })
    }
    const { surveyCopies } = await import('halley')
    const copies = [...this.#copied].map((id) => join(this.#folder, id))
    for await (const { flaws } of surveyCopies(copies, await readCut(this.#folder)))
      for (const flaw of flaws) this.#say(`a restore of this backup will not be whole: ${flaw}`)
    const others = this.#connected.difference(this.#copied).size
    // The number of copies that a restore needs. With fewer, all N homes of an object may be missing.
    const needed = this.#copied.size + others - this.#n + 1
    const file = join(this.#folder, NEEDED_FILE)
    if (needed > 1) await writeLine(file, needed)
    else await rm(file, { force: true })
    if (others >= this.#n) this.#say(`a restore of this backup will not be whole: ${TOO_FEW}`)
    if (others > 0 && !options.json)
      this.#terminal.err(`halley: nodes that are not in this backup: ${others}; --node names further ones`)
  }

  /** A backup is most needed when something is wrong, so it continues without a consistent snapshot. */
  async #takeCut(target: Target): Promise<HeldCut | null> {
    const once = { ask: <Body>(request: ApiRequest) => ask<Body>(target, request) }
    try {
      const { groups } = await getJson<{ groups: GroupView[] }>(target, '/v1/groups')
      if (groups.length === 0) return null
      const earlier = this.#options.resume ? await readCut(this.#folder) : undefined
      const cut = await HeldCut.take(once, 'backup', earlier)
      if (cut === undefined) this.#warnOfNoCut('some nodes are below protocol level 19')
      else await writeLine(join(this.#folder, CUT_FILE), cut.id)
      return cut ?? null
    } catch (error) {
      // A node without the route has no ordered objects.
      if ((error as CliError).code !== 'ROUTE_UNKNOWN') this.#warnOfNoCut((error as Error).message)
      return null
    }
  }

  #warnOfNoCut(reason: string): void {
    this.#say(
      `this backup may not have the ordered objects as of one moment, so a restore may lose or repeat messages: ${reason}`
    )
  }

  #say(text: string): void {
    printWarning(this.#terminal, this.#options, text)
  }

  async #copy(target: Target): Promise<void> {
    const { resume = false, json } = this.#options
    const retries = new Retries(target, this.#terminal)
    const id = String((await retries.get('/healthz')).id)
    // Two addresses may lead to the same node.
    if (this.#copied.has(id)) return
    const { peers } = await retries.get<{ peers: PeerView[] }>('/v1/peers')
    for (const peer of peers) if (peer.connected) this.#connected.add(peer.id)
    this.#n = (await retries.get<Status>('/v1/status')).quorum.n
    const path = join(this.#folder, id)
    const isKept = resume && hasDatabase(path)
    if (resume && isUnfinished(path)) await rm(path, { recursive: true })
    if (!isKept) {
      if (existsSync(path)) throw new CliError('NAME_TAKEN', `${path} exists already`, { path })
      await mark(this.#folder)
      if (this.#cut === undefined) this.#cut = await this.#takeCut(target)
      // A copy is a point-in-time snapshot, so a broken transfer restarts from the beginning.
      await retries.run(() =>
        copyTo(path, download(target, 'application/octet-stream', { path: '/v1/copy' }))
      )
    }
    this.#copied.add(id)
    this.#terminal.out(
      json ? JSON.stringify({ node: id, path }) : `${isKept ? 'had copied' : 'copied'} ${id} to ${path}`
    )
  }
}

const CUT_FILE = 'CUT'

const NEEDED_FILE = 'NEEDED'

export const TOO_FEW = 'N or more nodes are missing, and with them the objects that only they hold'

/** How many nodes' copies the backup in this folder needs to have all objects. Without the file, one is enough, or an older Halley made the backup. */
export async function readNeeded(folder: string): Promise<number> {
  const file = join(folder, NEEDED_FILE)
  return existsSync(file) ? Number(await readFile(file, 'utf8')) : 1
}

/** The id of the consistent snapshot that the backup in this folder has. */
export async function readCut(folder: string): Promise<string | undefined> {
  const file = join(folder, CUT_FILE)
  return existsSync(file) ? (await readFile(file, 'utf8')).trim() : undefined
}

/** This file exists while a backup lacks one of the nodes that it was to copy. */
export function markerOf(folder: string): string {
  return join(folder, 'INCOMPLETE')
}

function writeLine(file: string, line: string | number): Promise<void> {
  return writeFile(file, `${line}\n`, { mode: 0o600, flush: true })
}

async function mark(folder: string): Promise<void> {
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 })
    await writeLine(markerOf(folder), 'Finish this backup with halley backup --resume.')
  } catch (error) {
    throw unwritable(folder, error)
  }
}

export function hasDatabase(path: string): boolean {
  return existsSync(join(path, 'halley.mdb'))
}

/** Whether a backup was killed while it wrote this folder. */
export function isUnfinished(path: string): boolean {
  return !hasDatabase(path) && existsSync(join(path, 'halley.mdb.new'))
}

async function copyTo(path: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  // Loaded only here, because other commands need no database.
  const { saveCopy } = await import('halley')
  try {
    // Only the owner may read what the objects hold.
    await mkdir(path, { recursive: true, mode: 0o700 })
  } catch (error) {
    const message = `cannot create ${path}: ${(error as Error).message}`
    throw new CliError('FILE_UNWRITABLE', message, { file: path }, error)
  }
  try {
    await saveCopy(path, bytes)
  } catch (error) {
    await rm(path, { recursive: true, force: true })
    throw error
  }
}
