// The files of scheduled backups, and which of them are this cluster's. Several clusters may share
// a folder.
//
//   2026-05-01T03-00-00Z-5f1c0a9be2d4.jsonl    the time, and a tag of the cluster
//   2026-05-01T03-00-00Z.jsonl                 see ../old-data/untagged-backups.ts
import { open, readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { wallMs } from '@halley/clock'
import { sha256 } from '@halley/model'
import type { HalleyNode } from 'halley'
import { groupsNamedIn } from '../old-data/untagged-backups.ts'

export interface Backup {
  readonly at: number
  readonly file: string
  readonly bytes: number
  /** False if the file has been cut short since, or lacks objects. */
  readonly isComplete: boolean
}

interface Cluster {
  readonly tag: string
  /**
   * Finds the id of the cluster's Raft groups. It is called only if there is a file without a tag.
   */
  readonly groups: () => Promise<string | undefined>
}

const NAME = /^(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d)Z(?:-([\da-f]+))?\.jsonl(\.part)?$/

/** A draft that has not grown for this long was left by a node that was killed. */
const ABANDONED_MS = 3_600_000

/** The first and the last line of an export are shorter than this. */
const LINE_BYTES = 512

/**
 * The tag that marks a backup as this cluster's: a hash of the cluster's id and name. The name is
 * included because two clusters have the same id if one was started on copies of the other's data
 * folders. If the cluster has no id, the node's id is used.
 */
export function tagOf(node: HalleyNode): string {
  const { id = 'none', name = '' } = node.status().cluster ?? {}
  return sha256(`${id === 'none' ? node.id : id} ${name}`).slice(0, 12)
}

export function backupFile(folder: string, at: number, tag: string): string {
  return join(
    folder,
    `${new Date(at).toISOString().slice(0, 19).replaceAll(':', '-')}Z-${tag}.jsonl`
  )
}

/**
 * The backups of this cluster in the folder. One whose time is in the future is left out, because
 * no new backup would be due until then. This also deletes the cluster's abandoned drafts
 * (`.part`).
 */
export async function findBackups(folder: string, own: Cluster): Promise<Backup[]> {
  const backups: Backup[] = []
  let groups: Promise<string | undefined> | undefined
  for (const name of await readdir(folder)) {
    const [, hour, minute, second, tag, part] = NAME.exec(name) ?? []
    if (hour === undefined) continue
    const at = Date.parse(`${hour}:${minute}:${second}Z`)
    if (Number.isNaN(at) || at > wallMs()) continue
    if (tag !== undefined && tag !== own.tag) continue
    const file = join(folder, name)
    const ends = await endsOf(file)
    if (ends === undefined) continue
    if (tag === undefined) {
      // A name without a tag does not show the cluster, so the file's first line has to.
      const cluster = groupsNamedIn(ends.head)
      if (cluster === undefined) continue
      groups ??= own.groups()
      if (cluster !== (await groups)) continue
    }
    // A complete export ends with the line {"end":true,…}, without "incomplete"
    // (../import/read.ts).
    const [last] = /\n\{"end":true,[^\n]*\}\s*$/.exec(ends.tail) ?? []
    const isComplete = last?.includes('"incomplete"') === false
    if (part === undefined) backups.push({ at, file, bytes: ends.bytes, isComplete })
    else if (wallMs() - ends.changedAt > ABANDONED_MS) await rm(file, { force: true })
  }
  return backups
}

/**
 * The first and the last bytes of a file, with its size and time. Undefined if it is not a file,
 * belongs to another user, or has just been deleted by another node.
 */
async function endsOf(
  file: string
): Promise<{ head: string; tail: string; changedAt: number; bytes: number } | undefined> {
  try {
    const found = await stat(file)
    if (!found.isFile()) return undefined
    await using handle = await open(file)
    const textAt = async (position: number): Promise<string> => {
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(LINE_BYTES), { position })
      return buffer.toString('latin1', 0, bytesRead)
    }
    const [head, tail] = [await textAt(0), await textAt(Math.max(0, found.size - LINE_BYTES))]
    return { head, tail, changedAt: found.mtimeMs, bytes: found.size }
  } catch (error) {
    if (/^(ENOENT|EACCES|EPERM|ESTALE)$/.test(String((error as NodeJS.ErrnoException).code)))
      return undefined
    throw error
  }
}
