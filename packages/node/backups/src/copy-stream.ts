// Streams a copy of the database to a client that may read slowly, or stop. The copy is read from a
// snapshot, and while that is open, the database reuses none of its pages and grows with every
// write. Three rules bound that:
//
//   1. Once the database has grown by GROWTH_BYTES, the rest of the copy is written to a temporary
//      file, the spool, and the snapshot is closed. A client that is still reading may be saving
//      the copy on the same disk, so the spool leaves room for that.
//   2. If there is no room for a spool, the snapshot stays open, and the copy ends when its client
//      has read nothing for a minute.
//   3. If the copy needs a spool but all SPOOLS are in use, or if its own spool takes the last room
//      on the disk, the copy ends when its client has read nothing for ten minutes.
//
// A copy that harms nobody waits for its client indefinitely.
//
// The gateway serves this stream. It is not part of the public interface HalleyNode.
import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import type { DiskHealth } from '@halley/node/health'

/** What the nodes of `createNode` have besides their public interface. */
export interface CopyStreams {
  /**
   * The bytes of `copy()`. The stream fails if its reader stops for too long, and the disk suffers
   * from that.
   */
  copyStream(): Readable
}

export interface CopyParts {
  readonly copy: () => Generator<Uint8Array, void>
  readonly disk: Pick<DiskHealth, 'folder' | 'space'>
  /** A copy was ended, for this reason. */
  readonly ended: (reason: string) => void
}

const GROWTH_BYTES = 16 * 1024 * 1024
const CHECK_MS = 250

/**
 * How long a client may read nothing under rule 2 (`stalled`) and rule 3 (`abandoned`). The kernel
 * buffers megabytes for a connection, so a slow client shows no progress for a long time.
 */
const UNREAD_MS = { stalled: 60_000, abandoned: 600_000 }

/** Spools at a time. Each may be as large as the database. */
const SPOOLS = 2

/**
 * A spool leaves this much of the disk to the database: a share of its size, and at least these
 * bytes.
 */
const RESERVE = { share: 0.25, bytes: 64 * 1024 * 1024 }

/** The stream's chunks. They are small, so that a slow client's progress shows. */
const PIECE_BYTES = 64 * 1024

export function copyStreams(parts: CopyParts): CopyStreams {
  const spooling = new Set<Copy>()
  return { copyStream: () => new Copy(parts, spooling) }
}

/** The bytes come from the current frame, then from the spool, and then from the snapshot. */
class Copy extends Readable {
  readonly #parts: CopyParts
  readonly #spooling: Set<Copy>
  readonly #frames: Generator<Uint8Array, void>
  readonly #bytesAtStart: number
  readonly #timer: NodeJS.Timeout
  #isSnapshotOpen = true
  /** What is left of the current frame. */
  #frame: Uint8Array = new Uint8Array(0)
  #spool: FileHandle | undefined
  #spooledBytes = 0
  /** How far the spool has been read. */
  #position = 0
  /** Defined while the spool is being filled. */
  #filling: Promise<void> | undefined
  /** The write of a frame to the spool, while it is in flight. */
  #appending: Promise<void> | undefined
  /**
   * How long the client has read nothing. It adds up the intervals of the checks instead of reading
   * a clock, so that a pause of this node does not count.
   */
  #unreadMs = 0

  /** @param spooling the copies of this node that have a spool */
  constructor(parts: CopyParts, spooling: Set<Copy>) {
    super()
    this.#parts = parts
    this.#spooling = spooling
    this.#frames = parts.copy()
    this.#bytesAtStart = parts.disk.space?.databaseBytes ?? 0
    this.#timer = setInterval(
      () => this.#check().catch((error) => this.#fail(error)),
      CHECK_MS
    ).unref()
  }

  override _read(): void {
    this.#unreadMs = 0
    this.#nextPiece().then(
      (piece) => this.push(piece),
      (error) => this.#fail(error)
    )
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearInterval(this.#timer)
    this.#frames.return()
    // The spool may just be opening.
    Promise.allSettled([this.#filling])
      .then(() => this.#spool?.close())
      .finally(() => this.#spooling.delete(this))
      .then(() => done(error), done)
  }

  #fail(error: Error): void {
    if (!this.destroyed) this.#parts.ended(error.message)
    this.destroy(error)
  }

  /** Null at the end. */
  async #nextPiece(): Promise<Uint8Array | null> {
    if (this.#frame.length === 0) {
      // A frame that is being written to the spool precedes the next frame of the snapshot.
      if (this.#position === this.#spooledBytes && this.#appending !== undefined)
        await this.#appending
      if (this.#position < this.#spooledBytes) return this.#readSpool(this.#spool as FileHandle)
      const frame = this.#nextFrame()
      if (frame === undefined) return null
      this.#frame = frame
      // A socket that a fast client drains takes every write at once, and would never yield to the
      // event loop.
      await setImmediate()
    }
    const piece = this.#frame.subarray(0, PIECE_BYTES)
    this.#frame = this.#frame.subarray(PIECE_BYTES)
    return piece
  }

  #nextFrame(): Uint8Array | undefined {
    const { done, value } = this.#frames.next()
    this.#isSnapshotOpen = !done
    return done ? undefined : value
  }

  async #readSpool(spool: FileHandle): Promise<Uint8Array> {
    const piece = Buffer.allocUnsafe(Math.min(PIECE_BYTES, this.#spooledBytes - this.#position))
    const { bytesRead } = await spool.read(piece, 0, piece.length, this.#position)
    this.#position += bytesRead
    return piece.subarray(0, bytesRead)
  }

  /** Applies the three rules. */
  async #check(): Promise<void> {
    this.#unreadMs += CHECK_MS
    const { folder, space } = this.#parts.disk
    const hasGrown = (space?.databaseBytes ?? 0) - this.#bytesAtStart >= GROWTH_BYTES
    const needsSpool = hasGrown && this.#isSnapshotOpen && this.#filling === undefined
    const hasPlace = this.#spooling.has(this) || this.#spooling.size < SPOOLS
    const hasRoom = this.#hasRoom
    // The two cases of rule 3.
    const isInTheWay = (needsSpool && !hasPlace) || (this.#spooling.has(this) && !hasRoom)
    if (needsSpool && !hasRoom) this.#limitUnread(UNREAD_MS.stalled)
    if (isInTheWay) this.#limitUnread(UNREAD_MS.abandoned)
    if (!needsSpool || folder === undefined || !hasPlace || !hasRoom) return
    this.#spooling.add(this)
    this.#filling = this.#fill(folder)
    await this.#filling
    this.#filling = undefined
  }

  #limitUnread(ms: number): void {
    if (this.#unreadMs >= ms) throw new Error(`its client has read nothing for ${ms / 1_000} s`)
  }

  /**
   * Whether the disk has room for the spool, besides the reserve and an active client's own file.
   */
  get #hasRoom(): boolean {
    const { freeBytes = 0, databaseBytes = 0 } = this.#parts.disk.space ?? {}
    const clientBytes = this.#unreadMs < UNREAD_MS.stalled ? databaseBytes : 0
    return freeBytes > clientBytes + Math.max(RESERVE.bytes, RESERVE.share * databaseBytes)
  }

  /** Moves frames from the snapshot to the spool, for as long as the disk has room. */
  async #fill(folder: string): Promise<void> {
    if (this.#spool === undefined) {
      const path = join(folder, `halley-copy-${randomUUID()}`)
      this.#spool = await open(path, 'ax+', 0o600)
      // Without a name, the file goes when it is closed, even if the process is killed.
      await unlink(path)
    }
    while (this.#hasRoom) {
      const frame = this.#nextFrame()
      if (frame === undefined) return
      this.#appending = this.#spool.appendFile(frame).then(() => {
        this.#spooledBytes += frame.length
        this.#appending = undefined
      })
      await this.#appending
    }
  }
}
