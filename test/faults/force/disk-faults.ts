// Injects disk faults into real nodes: full disks, damaged data files and older copies.
import { execFileSync } from 'node:child_process'
import {
  closeSync,
  fstatSync,
  openSync,
  readSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync
} from 'node:fs'
import { join } from 'node:path'
import type { Prng } from '@halley/basics'

const FILE = 'halley.mdb'

const PAGE_BYTES = 4096

/** The offset of the flags in an LMDB page. `BRANCH` and `LEAF` are two of those flags. */
const FLAGS_AT = 18
const BRANCH = 1
const LEAF = 2

/**
 * Forbids the process to make any file longer than its data file is now. To the node, this looks
 * like a full disk.
 */
export function fillDisk(pid: number | undefined, folder: string): void {
  limitFiles(pid, String(statSync(join(folder, FILE)).size))
}

/**
 * Forbids the process to write to any file. To the node, this looks like a disk that has become
 * read-only.
 */
export function lockDisk(pid: number | undefined): void {
  limitFiles(pid, '0')
}

export function freeDisk(pid: number | undefined): void {
  limitFiles(pid, 'unlimited')
}

/** Sets the soft limit, which can be raised again. */
function limitFiles(pid: number | undefined, bytes: string): void {
  if (pid !== undefined) execFileSync('prlimit', ['--pid', String(pid), `--fsize=${bytes}:`])
}

/** Removes the database of a node that is down. */
export function removeData(folder: string): void {
  for (const file of [FILE, 'halley.log']) rmSync(join(folder, file), { force: true })
}

/**
 * Copies the files of a folder as an operator does. Files that exist already are overwritten in
 * place.
 */
export function copyFolder(from: string, to: string): void {
  execFileSync('cp', ['-a', `${from}/.`, to])
}

export const DAMAGES = ['bytes', 'leaf', 'branch', 'short'] as const

export type Damage = (typeof DAMAGES)[number]

/** Damages the data file of a node that is down. Returns a description. */
export function damageFile(folder: string, prng: Prng, how: Damage = prng.pick(DAMAGES)): string {
  const file = join(folder, FILE)
  const descriptor = openSync(file, 'r+')
  try {
    const pages = Math.floor(fstatSync(descriptor).size / PAGE_BYTES)
    if (how === 'short') {
      // Only the beginning of the file is surely in use.
      const left = 2 + prng.below(Math.min(20, pages - 2))
      truncateSync(file, left * PAGE_BYTES)
      return `cut to ${left} of ${pages} pages`
    }
    const wanted = how === 'branch' ? BRANCH : LEAF
    const found = Array.from({ length: pages - 2 }, (_, at) => at + 2).filter(
      (page) => (flagsOf(descriptor, page) & (BRANCH | LEAF)) === wanted
    )
    // A small tree has no branch pages.
    if (found.length === 0) return damageFile(folder, prng, 'leaf')
    // Many pages are free although they have contents. A third of them is damaged, so that some
    // pages in use are among them.
    const struck = Array.from({ length: Math.ceil(found.length / 3) }, () => prng.pick(found))
    for (const page of struck) {
      const bytes = Uint8Array.from({ length: how === 'bytes' ? 16 : PAGE_BYTES }, () =>
        prng.below(256)
      )
      // Values are in the second half of a page.
      const at = how === 'bytes' ? 2048 + prng.below(2000) : 0
      writeSync(descriptor, bytes, 0, bytes.length, page * PAGE_BYTES + at)
    }
    return `${how === 'bytes' ? 'bytes in leaf' : how} pages struck ${struck.length} times, of ${pages} pages`
  } finally {
    closeSync(descriptor)
  }
}

function flagsOf(descriptor: number, page: number): number {
  const bytes = Buffer.alloc(2)
  readSync(descriptor, bytes, 0, 2, page * PAGE_BYTES + FLAGS_AT)
  return bytes.readUInt16LE(0)
}
