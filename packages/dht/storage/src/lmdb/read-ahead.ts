// Decides how much of the database the operating system reads at a time.
//
// LMDB reads through a memory map, and at each page that is not cached, the system by default also
// reads 128 KiB or more around it. In a B+ tree that has been written for a while, those pages are
// unrelated. If the database is larger than the memory, they evict the useful ones, and every read
// costs thirty times its size. So read-ahead is off, and the two cases in which it helps are
// handled here:
//
//   large values        A value lies in consecutive pages, which would be fetched one by one. Such
//                       a database keeps read-ahead.
//   a cold page cache   After a reboot, a database that fits into memory is loaded fastest from
//                       front to back. `preload` does that.
//
// The price is a slower scan from the disk just after a compaction, when the pages lie in order.
import { open, stat } from 'node:fs/promises'
import { totalmem } from 'node:os'
import { WALK_BYTES } from './check.ts'

/**
 * Read-ahead stays on if the average entry is larger than this. An object has two entries, so its
 * value then has about 32 KiB. That takes eight reads without read-ahead, or one read of four times
 * its size.
 */
const LARGE_ENTRY_BYTES = 16 * 1024

/**
 * A database that takes more of the memory is not preloaded, because it would evict what the node
 * and other programs use.
 */
const PRELOADED_SHARE = 0.5

const CHUNK_BYTES = 1024 * 1024

/** Whether read-ahead pays off for a database whose entries take so many bytes. */
export function needsReadAhead(entries: number, bytes: number): boolean {
  return bytes > LARGE_ENTRY_BYTES * entries
}

/**
 * Begins to read the file into the page cache, outside the event loop, if it fits. Returns a
 * function that stops that.
 */
export function preload(file: string): () => Promise<void> {
  const stop = new AbortController()
  // Nothing depends on the cache. If the disk cannot read a page, the read that needs the page
  // reports it.
  const reading = readThrough(file, stop.signal).catch(() => {})
  return () => {
    stop.abort()
    return reading
  }
}

async function readThrough(file: string, signal: AbortSignal): Promise<void> {
  const { size } = await stat(file)
  // A small file is cached already, because check.ts has just read all its pages.
  if (size <= WALK_BYTES || size > PRELOADED_SHARE * memoryBytes()) return
  const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES)
  await using handle = await open(file, 'r')
  for (let position = 0; position < size && !signal.aborted; position += CHUNK_BYTES)
    await handle.read(chunk, 0, CHUNK_BYTES, position)
}

/**
 * The machine's memory, or the limit of the container. Without a limit, Node reports 0 or a huge
 * number.
 */
function memoryBytes(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
}
