// Persists this node's ids in the Mainline DHT, so that after a restart other nodes still find it
// under the id that they know (BEP 5). There is one file of 20 bytes for IPv4 and one for IPv6. If
// a file cannot be written, the node works anyway, and the next start has a new id.
import { randomBytes } from 'node:crypto'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readWholeSync } from '@halley/clock/files'
import {
  type Family,
  familyOf,
  ID_BYTES,
  isIdOf,
  isLocal,
  isUnicast,
  makeNodeId
} from '@halley/mainline'
import type { BittorrentCounts } from '../counts.ts'

export interface IdStore {
  /** Without a folder, no ids are kept. */
  readonly folder: string | undefined
  readonly counts: BittorrentCounts
}

/**
 * The id of the last start, or a new one. At a public address, the id has to be derived from that
 * address (BEP 42).
 */
export function idAt(ip: string, store: IdStore): Buffer {
  const isPublic = isUnicast(ip) && !isLocal(ip)
  const kept = readId(familyOf(ip), store)
  if (kept?.length === ID_BYTES && (!isPublic || isIdOf(kept, ip))) return kept
  const id = isPublic ? makeNodeId(ip, randomBytes(ID_BYTES)) : randomBytes(ID_BYTES)
  keepId(familyOf(ip), id, store)
  return id
}

export function keepId(family: Family, id: Uint8Array, { folder, counts }: IdStore): void {
  if (folder === undefined) return
  const file = fileOf(folder, family)
  try {
    writeFileSync(`${file}.new`, id, { mode: 0o600 })
    renameSync(`${file}.new`, file)
  } catch {
    counts.add('idFailures')
  }
}

function readId(family: Family, { folder }: IdStore): Buffer | undefined {
  try {
    return folder === undefined ? undefined : readWholeSync(fileOf(folder, family), ID_BYTES)
  } catch {
    return undefined
  }
}

function fileOf(folder: string, family: Family): string {
  return join(folder, `mainline-${family}.id`)
}
