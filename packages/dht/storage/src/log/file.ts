// Creates, opens and reads the file of the write-ahead log (log.ts): a header of one block, then
// two segments.
//
// The file is filled with zeros and synced before it is used, and its length never changes. So each
// append writes to blocks that exist. It cannot fail on a full disk, and the file system does not
// have to update its journal.
//
//   header (offset, bytes)   0,8 'HALLEYL1'   8,4 size of a segment   12,8 salt
//                            20,4 CRC-32 of these bytes
//
// The salt is a random number that identifies this log and appears in each of its frames. The file
// is created under another name. It is renamed when it is complete and the database knows its salt;
// see recovery.ts.
import { randomBytes } from 'node:crypto'
import fs, { closeSync, constants, openSync, readSync, statSync } from 'node:fs'
import { type FileHandle, open, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { steadyMs } from '@halley/clock'
import { readWholeSync } from '@halley/clock/files'
import { PRIVATE_FILE, syncFolder } from '../folder/files.ts'
import {
  LOG_BLOCK_BYTES,
  LOG_BLOCKING_BYTES,
  LOG_BLOCKING_MS,
  LOG_SEGMENT_BYTES
} from '../limits.ts'
import { SALT_BYTES } from './frame.ts'

export interface LogFile {
  /** Resolves when the bytes are durable. Rejects with the system's error. */
  write(bytes: Uint8Array, at: number): Promise<void>
  close(): Promise<void>
}

const LOG_FILE_BYTES = LOG_BLOCK_BYTES + 2 * LOG_SEGMENT_BYTES

const MAGIC = Buffer.from('HALLEYL1')
const SALT_AT = 12
const CHECKSUM_AT = SALT_AT + SALT_BYTES
const HEAD_BYTES = CHECKSUM_AT + 4

/** Creates a complete and durable file. Resolves to its salt. Rejects with the system's error. */
export async function createLogFile(file: string): Promise<Buffer> {
  const salt = randomBytes(SALT_BYTES)
  const handle = await open(file, 'w', PRIVATE_FILE)
  try {
    // The file is written block by block. Linux caches a file in pieces as large as the writes that
    // made it, and a later write makes a whole piece dirty, and is accounted as that.
    const [head, zeros] = [writeHead(salt), new Uint8Array(LOG_BLOCK_BYTES)]
    const writes = Array.from({ length: LOG_FILE_BYTES / LOG_BLOCK_BYTES }, (_, block) =>
      writeFully(handle, block === 0 ? head : zeros, block * LOG_BLOCK_BYTES)
    )
    // The descriptor must stay open until the last write has ended, even if the first one fails.
    await Promise.allSettled(writes)
    await Promise.all(writes)
    await handle.sync()
  } catch (error) {
    await handle.close()
    await rm(file, { force: true })
    throw error
  }
  await handle.close()
  syncFolder(dirname(file))
  return salt
}

/**
 * On Linux the file is opened with O_DSYNC, so that a write is durable when it returns. This is
 * faster than a write and a sync, which are two tasks for Node's thread pool. Other systems lack
 * this flag, or leave the bytes in the drive's cache.
 *
 * Waking a thread of the pool, and being woken by it, takes more CPU time than a small write to a
 * fast disk. So such a write blocks the event loop instead. One slow write moves the next ones to
 * the pool, until the disk has proved fast again.
 */
export async function openLogFile(file: string): Promise<LogFile> {
  const isSynced = process.platform === 'linux'
  const handle = await open(file, constants.O_RDWR | (isSynced ? constants.O_DSYNC : 0))
  /**
   * A moving average of the time that small writes take. It begins above the limit, so that no
   * write blocks before the disk has proved fast.
   */
  let writeMs = 2 * LOG_BLOCKING_MS
  return {
    async write(bytes, at) {
      const [isSmall, since] = [bytes.length <= LOG_BLOCKING_BYTES, steadyMs()]
      const mayBlock = isSynced && isSmall && writeMs < LOG_BLOCKING_MS
      const done = mayBlock ? fs.writeSync(handle.fd, bytes, 0, bytes.length, at) : 0
      if (done < bytes.length) await writeFully(handle, bytes, at, done)
      if (!isSynced) await handle.datasync()
      if (isSmall) writeMs += (steadyMs() - since - writeMs) / 8
    },
    close: () => handle.close()
  }
}

/**
 * The salt of the log, or undefined if the head of the file is damaged. Throws the system's errors.
 */
export function readSalt(file: string): Buffer | undefined {
  const head = Buffer.alloc(HEAD_BYTES)
  const descriptor = openSync(file, 'r')
  try {
    readSync(descriptor, head, 0, HEAD_BYTES, 0)
  } finally {
    closeSync(descriptor)
  }
  const salt = head.subarray(SALT_AT, CHECKSUM_AT)
  return head.equals(writeHead(salt).subarray(0, HEAD_BYTES)) ? salt : undefined
}

/**
 * The two segments, or undefined if the length of the file is wrong. Throws the system's errors.
 */
export function readSegments(file: string): readonly Buffer[] | undefined {
  if (statSync(file).size !== LOG_FILE_BYTES) return undefined
  const bytes = readWholeSync(file, LOG_FILE_BYTES)
  return [0, 1].map((index) => {
    const begin = LOG_BLOCK_BYTES + index * LOG_SEGMENT_BYTES
    return bytes.subarray(begin, begin + LOG_SEGMENT_BYTES)
  })
}

/** The first block of the file. */
function writeHead(salt: Uint8Array): Buffer {
  const head = Buffer.alloc(LOG_BLOCK_BYTES)
  MAGIC.copy(head)
  head.writeUInt32LE(LOG_SEGMENT_BYTES, MAGIC.length)
  head.set(salt, SALT_AT)
  head.writeUInt32LE(crc32(head.subarray(0, CHECKSUM_AT)), CHECKSUM_AT)
  return head
}

/**
 * Writes all bytes. On a full disk the first write may store a part of them; the next one then
 * fails and gives the reason.
 */
function writeFully({ fd }: FileHandle, bytes: Uint8Array, at: number, written = 0): Promise<void> {
  return new Promise((resolve, reject) => {
    let done = written
    const next = (error: Error | null, taken: number): void => {
      if (error !== null) return reject(error)
      done += taken
      if (done < bytes.length) fs.write(fd, bytes, done, bytes.length - done, at + done, next)
      else resolve()
    }
    next(null, 0)
  })
}
