// The backup format: a snapshot of a live database, as a byte stream that can be sent to another
// machine.
//
//   "halley copy 1 a1b2c3d4e5f60718\n"     the version of this format, and the database's id
//                                          (`Storage.actor` in port.ts)
//   frames (log/frame.ts)                  with all entries of the snapshot, and the actor as their
//                                          salt
//   a frame without entries                so that a copy that was cut off is noticed
//
// The version is 2 if the database has FIELDS_MARK (port.ts).
//
// The values keep their checksums, so a value that was damaged at the source is still detected when
// it is read.
import type { Engine, Snapshot } from './engine.ts'
import { StorageError } from './errors.ts'
import { SCAN_CHUNK_BYTES, SCAN_CHUNK_ENTRIES } from './limits.ts'
import { announcedLength, frameLength, readChanges, readFrame, writeFrame } from './log/frame.ts'
import { type Change, FIELDS_MARK, SPACES } from './port.ts'

const TITLE = /^halley copy [12] ([\da-f]{16})\n$/
const TITLE_BYTES = 31

/** Yields a snapshot of the database in the format above. `Storage.copy` returns this. */
export function* packCopy(engine: Engine, actor: string): Generator<Uint8Array, void> {
  const snapshot = engine.snapshot()
  const version = engine.get('meta', FIELDS_MARK) === undefined ? 1 : 2
  const salt = Buffer.from(actor, 'hex')
  let sequence = 0
  try {
    yield Buffer.from(`halley copy ${version} ${actor}\n`)
    for (const changes of changesOf(snapshot)) yield frameOf(changes, salt, ++sequence)
    yield frameOf([], salt, ++sequence)
  } finally {
    snapshot.close()
  }
}

function* changesOf(snapshot: Snapshot): Generator<Change[]> {
  for (const space of SPACES) {
    for (let after: Uint8Array | undefined; ;) {
      const span = { after, before: undefined }
      const chunk = snapshot.chunk(space, span, SCAN_CHUNK_ENTRIES, SCAN_CHUNK_BYTES)
      if (chunk.length === 0) break
      after = chunk.at(-1)?.key
      yield chunk.map((entry) => ({ space, ...entry }))
    }
  }
}

function frameOf(changes: readonly Change[], salt: Uint8Array, sequence: number): Buffer {
  const length = frameLength(changes)
  const bytes = Buffer.allocUnsafe(length)
  writeFrame(bytes, length, salt, sequence, changes)
  return bytes
}

/** The inverse of `packCopy`. @throws StorageError DAMAGED, also while the changes are read */
export async function unpackCopy(
  source: AsyncIterable<Uint8Array>
): Promise<{ readonly actor: string; readonly changes: AsyncIterable<Change[]> }> {
  const parts = source[Symbol.asyncIterator]()
  let bytes = Buffer.alloc(0)
  /** Waits until there are this many bytes. */
  const fill = async (length: number): Promise<void> => {
    const arrived = [bytes]
    for (let size = bytes.length; size < length;) {
      const { done, value } = await parts.next()
      if (done) throw damaged('it was cut off')
      arrived.push(Buffer.from(value))
      size += value.length
    }
    if (arrived.length > 1) bytes = Buffer.concat(arrived)
  }
  await fill(TITLE_BYTES)
  const [, actor] = TITLE.exec(bytes.toString('latin1', 0, TITLE_BYTES)) ?? []
  if (actor === undefined) throw damaged('it has another beginning')
  bytes = bytes.subarray(TITLE_BYTES)
  const salt = Buffer.from(actor, 'hex')

  async function* read(): AsyncGenerator<Change[]> {
    for (let sequence = 1; ; sequence++) {
      await fill(frameLength([]))
      await fill(announcedLength(bytes))
      const frame = readFrame(bytes, 0, salt)
      const changes = frame?.sequence === sequence ? readChanges(frame.content) : undefined
      if (frame === undefined || changes === undefined)
        throw damaged('its bytes were changed on the way')
      if (changes.length === 0) return
      yield changes
      bytes = bytes.subarray(frame.length)
    }
  }
  return { actor, changes: read() }
}

function damaged(why: string): StorageError {
  return new StorageError('DAMAGED', `the copy of the database cannot be used: ${why}`)
}
