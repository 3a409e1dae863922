// The progress file of `halley call --each` (load.ts). It records which calls have been made, so
// that a repeated load makes none of them twice.
//
// The file has a slot of fixed size for each record, so none has to be kept in memory. A call's id
// is on disk before the call is sent. If the command dies before the answer, the next one repeats
// the call with that id, and the cluster answers with the stored result if the call has run.
import { createHash, randomBytes } from 'node:crypto'
import { readSync, writeSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { setImmediate } from 'node:timers/promises'
import { CliError, unwritable } from '@halley/cli-kit'
import { wallMs } from '@halley/clock'

/** `new` is also the state of a call that was refused, and has had no effect. */
const STATES = ['new', 'sent', 'done'] as const

export interface Slot {
  readonly state: (typeof STATES)[number]
  /** A hash of the call. It shows whether the record has changed since. */
  readonly digest: string
  readonly id: string
  readonly sentAt: number
}

/**
 * The offset of each field in a slot. The size of a slot divides that of a disk sector, so a crash
 * cannot leave a slot half written.
 */
const AT = { state: 0, sentAt: 1, digest: 7, id: 16 }
const SLOT_BYTES = 32

/**
 * The file's first bytes, in place of slot 0. They identify a progress file, so that no other file
 * is overwritten by mistake.
 */
const HEADER = Buffer.from('halley: progress of a load, v1'.padEnd(SLOT_BYTES, '\n'))

export function digestOf(call: unknown): string {
  return createHash('sha256')
    .update(JSON.stringify(call))
    .digest()
    .toString('hex', 0, AT.id - AT.digest)
}

export class Progress {
  readonly file: string
  /** Whether an earlier load has written to it. */
  readonly hasBegun: boolean
  readonly #handle: FileHandle
  /** The sync that the slots of this iteration of the event loop share. */
  #sync: Promise<void> | undefined

  /** @throws CliError FILE_UNWRITABLE, FILE_INVALID */
  static async open(file: string): Promise<Progress> {
    let handle: FileHandle
    try {
      // The first open creates the file if necessary. The second is needed because a file in append
      // mode cannot be written at a position.
      await (await open(file, 'a')).close()
      handle = await open(file, 'r+')
    } catch (error) {
      throw unwritable(file, error)
    }
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(SLOT_BYTES), 0, SLOT_BYTES, 0)
    if (bytesRead === 0 || buffer.equals(HEADER)) return new Progress(file, handle, bytesRead > 0)
    await handle.close()
    const message = `${file} is not the progress of a load; --progress names another file`
    throw new CliError('FILE_INVALID', message, { file })
  }

  private constructor(file: string, handle: FileHandle, hasBegun: boolean) {
    this.hasBegun = hasBegun
    this.file = file
    this.#handle = handle
  }

  /** @param number of the record, from 1 */
  read(number: number): Slot {
    const bytes = Buffer.alloc(SLOT_BYTES)
    readSync(this.#handle.fd, bytes, 0, SLOT_BYTES, number * SLOT_BYTES)
    return {
      state: STATES[bytes.readUInt8(AT.state)] ?? 'sent',
      sentAt: bytes.readUIntBE(AT.sentAt, AT.digest - AT.sentAt),
      digest: bytes.toString('hex', AT.digest, AT.id),
      id: bytes.toString('hex', AT.id)
    }
  }

  /** Gives a call its id, and resolves when that is durable. @throws CliError FILE_UNWRITABLE */
  async begin(number: number, digest: string): Promise<Slot> {
    const id = randomBytes(SLOT_BYTES - AT.id).toString('hex')
    const slot = { state: 'sent', digest, id, sentAt: Math.floor(wallMs()) } as const
    this.write(number, slot)
    this.#sync ??= setImmediate().then(() => {
      this.#sync = undefined
      return this.#handle.datasync().catch((error) => Promise.reject(unwritable(this.file, error)))
    })
    await this.#sync
    return slot
  }

  /** @throws CliError FILE_UNWRITABLE */
  write(number: number, { state, sentAt, digest, id }: Slot): void {
    const bytes = Buffer.alloc(SLOT_BYTES)
    bytes.writeUInt8(STATES.indexOf(state), AT.state)
    bytes.writeUIntBE(sentAt, AT.sentAt, AT.digest - AT.sentAt)
    bytes.write(digest + id, AT.digest, 'hex')
    try {
      if (number === 1) writeSync(this.#handle.fd, HEADER, 0, SLOT_BYTES, 0)
      writeSync(this.#handle.fd, bytes, 0, SLOT_BYTES, number * SLOT_BYTES)
    } catch (error) {
      throw unwritable(this.file, error)
    }
  }

  close(): Promise<void> {
    return this.#handle.close()
  }
}
