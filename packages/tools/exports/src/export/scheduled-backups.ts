// --backup-every: a running node exports the whole cluster to a folder at intervals, and deletes
// older files so that they thin out.
//
// The files are the only state. So the schedule survives a restart, and nodes that share a folder
// take turns.
import { randomInt } from 'node:crypto'
import { mkdir, rm, stat, statfs } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import {
  type ApiRequest,
  CliError,
  grouped,
  parseLazily,
  plural,
  type Reply,
  Retries
} from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import type { BackupState, Gateway } from '@halley/gateway'
import type { HalleyNode, LogEvent } from 'halley'
import { type Backup, backupFile, findBackups, tagOf } from './backup-files.ts'
import { Collector } from './collect.ts'
import { readRevisions } from './revisions.ts'
import { openOutput } from './write.ts'

export interface BackupOptions {
  readonly folder: string
  readonly everyMs: number
  /** The age at which a backup is deleted. */
  readonly keepMs: number
  /** Backups from before this time are never deleted. */
  readonly sparedBefore?: number
  /** The data folder. If the backups would fill its disk, they are thinned out further. */
  readonly yieldsTo?: string
}

type Log = (entry: Omit<LogEvent, 'at'>) => void

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

/** This many of the latest backups are not thinned out, unless they are older than `keepMs`. */
const LATEST = 6

/**
 * This many of the latest backups stay at any age. One would be too few: after a long outage, the
 * second latest is the only backup from before it.
 */
const ALWAYS_KEPT = 2

/**
 * How older backups thin out. The first backup of each `periodMs` is kept until it is `ageMs` old:
 * one for each hour of the last day, one for each day of the last week, and so on.
 */
const TIERS = [
  { periodMs: HOUR_MS, ageMs: DAY_MS },
  { periodMs: DAY_MS, ageMs: 7 * DAY_MS },
  { periodMs: 7 * DAY_MS, ageMs: 91 * DAY_MS },
  { periodMs: 28 * DAY_MS, ageMs: Number.POSITIVE_INFINITY }
]

/** The longest pause: before the first backup, between looks at the folder, and after a failure. */
const PAUSE_MS = { first: 5_000, look: 60_000, failure: 300_000 }

/** A backup leaves this much of its disk free, because the database may be on the same one. */
const RESERVE_BYTES = 100_000_000

/** Thrown by `#checkPeers`. It has a class of its own, because `#run` retries it sooner. */
class TooFewNodes extends Error {}

/** The times of the backups to delete. Ages are counted from the latest backup, not from now. */
export function thinnedOut(times: readonly number[], keepMs: number): number[] {
  const sorted = times.toSorted((a, b) => a - b)
  const latest = sorted.at(-1) ?? 0
  return sorted.slice(0, -ALWAYS_KEPT).filter((at, index) => {
    const isFirstOf = (periodMs: number): boolean =>
      index === 0 ||
      Math.floor((sorted[index - 1] as number) / periodMs) < Math.floor(at / periodMs)
    const isInTier = TIERS.some(
      ({ periodMs, ageMs }) => latest - at <= ageMs && isFirstOf(periodMs)
    )
    return latest - at > keepMs || !(isInTier || index >= sorted.length - LATEST)
  })
}

/**
 * Chooses backups to delete early, until they free this many bytes. Each step takes the backup
 * whose deletion leaves the shortest gap in time. The oldest backup always stays, so that the
 * backups reach back as far as before, and so do the ALWAYS_KEPT latest. If deleting all others
 * would not be enough, something else fills the disk, and none is chosen.
 */
function crowdedOut(backups: readonly Backup[], bytes: number): Backup[] {
  const left = backups.toSorted((a, b) => a.at - b.at)
  const gone: Backup[] = []
  for (let freed = 0; freed < bytes;) {
    // `gaps[i]` is the gap that deleting `left[i + 1]` would leave: from `left[i]` to
    // `left[i + 2]`.
    const gaps = left
      .slice(2, 1 - ALWAYS_KEPT)
      .map((next, before) => next.at - (left[before] as Backup).at)
    if (gaps.length === 0) return []
    const [backup] = left.splice(1 + gaps.indexOf(Math.min(...gaps)), 1) as [Backup]
    gone.push(backup)
    freed += backup.bytes
  }
  return gone
}

export class ScheduledBackups {
  readonly #options: BackupOptions
  readonly #node: HalleyNode
  readonly #retries: Retries
  readonly #log: Log
  readonly #end = new AbortController()
  readonly #running: Promise<void>
  /** The time of the latest complete backup, or 0 if there is none. */
  #lastAt = 0
  /** The id of the cluster's Raft groups, once it is known. */
  #groups: string | undefined
  /** Why the last attempt has failed. */
  #failure: string | undefined

  constructor(options: BackupOptions, node: HalleyNode, gateway: Gateway, log: Log) {
    this.#options = options
    this.#node = node
    this.#retries = new OwnNode(gateway, this.#end.signal)
    this.#log = log
    this.#running = this.#run()
  }

  get state(): BackupState {
    const { everyMs, folder } = this.#options
    const lastAt = this.#lastAt
    const isOld = lastAt === 0 ? this.#failure !== undefined : wallMs() - lastAt > 2 * everyMs
    const last =
      lastAt === 0
        ? `there is no backup in ${folder}`
        : `the last backup in ${folder} is old, from ${new Date(lastAt).toISOString()}`
    const cause = this.#failure === undefined ? '' : `: ${this.#failure}`
    return { lastAt, everyMs, warning: isOld ? last + cause : undefined }
  }

  stop(): Promise<void> {
    this.#end.abort()
    return this.#running
  }

  async #run(): Promise<void> {
    const { everyMs, folder } = this.#options
    const { signal } = this.#end
    // Pauses are random, because nodes with the same schedule must not all begin together: the Raft
    // groups keep only a few snapshots at a time.
    const spread = (ms: number): number => ms / 2 + randomInt(Math.ceil(ms / 2))
    // The first round only reads the folder, and then pauses, so that the node has joined its
    // cluster before the first backup.
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      let pauseMs = spread(Math.min(everyMs, PAUSE_MS.first))
      try {
        await mkdir(folder, { recursive: true, mode: 0o700 })
        const backups = await this.#find()
        this.#lastAt = Math.max(
          0,
          ...backups.flatMap(({ at, isComplete }) => (isComplete ? at : []))
        )
        if (!isFirst && wallMs() - this.#lastAt >= everyMs) {
          this.#checkPeers()
          const left = await this.#makeRoom(backups)
          await this.#backUp()
          await this.#thinOut(left)
        }
        // A failure is forgotten even if this node has written nothing: another node that shares
        // the folder may have made the backup.
        this.#failure = undefined
        if (!isFirst)
          pauseMs = Math.min(PAUSE_MS.look, Math.max(0, this.#lastAt + everyMs - wallMs()))
      } catch (error) {
        if (signal.aborted) return
        const cause = (error as Error).message
        const message = `no backup was written to ${folder}`
        if (cause !== this.#failure)
          this.#log({ level: 'warn', event: 'backup-failed', message, cause })
        this.#failure = cause
        // After a failure the next pause is long. But if only peers were missing, it stays short:
        // counting them costs nothing, and the backup then follows as soon as they are there.
        if (!(error instanceof TooFewNodes))
          pauseMs = spread(Math.min(everyMs, this.#lastAt === 0 ? PAUSE_MS.look : PAUSE_MS.failure))
      }
      await setTimeout(pauseMs, undefined, { signal }).catch(() => 'the node stops')
    }
  }

  #find(): Promise<Backup[]> {
    return findBackups(this.#options.folder, {
      tag: tagOf(this.#node),
      groups: async () => {
        // The id never changes, so it is cached. While the groups cannot be reached, files without
        // a tag count as those of another cluster.
        this.#groups ??= (await readRevisions(this.#retries).catch(unlessUnreachable))?.cluster
        return this.#groups
      }
    })
  }

  /**
   * Deletes the complete backups that `thinnedOut` names. An incomplete one cannot stand in for a
   * complete one, so it takes no part in that choice, and is deleted only for its age.
   * @param earlier the backups before the one that has just been written
   */
  async #thinOut(earlier: readonly Backup[]): Promise<void> {
    const { keepMs, sparedBefore = 0 } = this.#options
    const backups = earlier.filter(({ at }) => at >= sparedBefore)
    const times = backups.flatMap(({ at, isComplete }) => (isComplete ? at : []))
    const due = new Set(thinnedOut([...new Set([...times, this.#lastAt])], keepMs))
    for (const { at, file, isComplete } of backups)
      if (isComplete ? due.has(at) : this.#lastAt - at > keepMs) await rm(file, { force: true })
  }

  /**
   * If the backups share the disk of the database, deletes some to make room for the next backup,
   * and as much again for the database to grow. Returns the backups that are left.
   */
  async #makeRoom(backups: readonly Backup[]): Promise<readonly Backup[]> {
    const { folder, yieldsTo } = this.#options
    if (yieldsTo === undefined || (await stat(yieldsTo)).dev !== (await stat(folder)).dev)
      return backups
    const complete = backups.filter(({ isComplete }) => isComplete)
    const latestBytes = complete.find(({ at }) => at === this.#lastAt)?.bytes ?? 0
    const { bavail, bsize } = await statfs(folder)
    const gone = crowdedOut(complete, 2 * latestBytes + RESERVE_BYTES - bavail * bsize)
    for (const { file } of gone) {
      await rm(file, { force: true })
      const message = `${file} was deleted early, because the backups would fill the disk of the database`
      const remedy = 'Move the backups to another disk with --backup-folder, or set --backup-keep'
      this.#log({ level: 'warn', event: 'backup-deleted', message, remedy })
    }
    return backups.filter((backup) => !gone.includes(backup))
  }

  /**
   * Throws if too few peers are connected for a complete export. The export itself would not
   * notice, because it knows nothing of nodes that this one has not met since its start.
   */
  #checkPeers(): void {
    const { peers, quorum } = this.#node.status()
    // Each write is on W of its N homes, so among any N - W + 1 homes, one has it. That many nodes
    // are needed, and this node is one of them.
    if (peers < quorum.n - quorum.w) throw new TooFewNodes('too few nodes are connected')
  }

  async #backUp(): Promise<void> {
    const { folder } = this.#options
    const at = Math.floor(wallMs() / 1_000) * 1_000
    const file = backupFile(folder, at, tagOf(this.#node))
    const output = await openOutput(file, SILENT)
    try {
      const write: typeof output.write = async (lines) => {
        const { bavail, bsize } = await statfs(folder)
        if (bavail * bsize < RESERVE_BYTES)
          throw new Error(`its disk has only ${grouped(bavail * bsize)} bytes free`)
        await output.write(lines)
      }
      const { objects, doubts } = await new Collector(this.#retries).collect({ ...output, write })
      if (doubts.length > 0) throw new Error(`objects may be missing: ${doubts.join('; ')}`)
      await output.finish(true)
      const message = `${plural(objects, 'object')} written to ${file}`
      this.#log({ level: 'info', event: 'backup', message })
    } catch (error) {
      await output.abandon()
      throw error
    }
    this.#lastAt = at
  }
}

function unlessUnreachable(error: unknown): undefined {
  if (error instanceof CliError) return undefined
  throw error
}

const SILENT = { out: () => {}, err: () => {}, colour: false }

/**
 * Asks the gateway of this process, which needs neither a token nor a certificate. Every request is
 * sent as a GET, which is all that an export needs.
 */
class OwnNode extends Retries {
  readonly #gateway: Gateway
  readonly #signal: AbortSignal

  constructor(gateway: Gateway, signal: AbortSignal) {
    super({ node: gateway.url }, SILENT)
    this.#gateway = gateway
    this.#signal = signal
  }

  override ask<Body>({ path }: ApiRequest): Promise<Reply<Body>> {
    return this.run(async () => {
      this.#signal.throwIfAborted()
      const { status, content, body = {} } = await this.#gateway.get(path)
      if (content instanceof Buffer) return { status, body: parseLazily(content) as Body }
      const { error } = body as { error?: { code: string; message: string } }
      if (error !== undefined) throw new CliError(error.code, error.message)
      return { status, body: body as Body }
    })
  }

  override async contextOfAbsent(path: string): Promise<string | undefined> {
    return (await this.#gateway.get(path)).headers?.['halley-context']
  }
}
