// `halley-dht/yjs/object`: the base class of a Yjs document (docs/build/yjs.md). It is a room whose
// methods serve provider.ts, and log.ts stores it. The methods need a connection, so a subclass's
// `onJoin` alone decides who may read.
//
// The document is a log of Yjs updates, and `head` is the key of its last entry. Compaction
// replaces entries by a snapshot. To drop the history of a map key that is often overwritten, a
// snapshot may "copy" its value into a new Yjs item (overwritten.ts). `copied` is the key of the
// last such snapshot.
import { type Connection, Refusal, Room, type Tick } from '@halley/aso'
import * as Y from 'yjs'
import {
  COMPACT_TIMER,
  DELETIONS_TIMER,
  emptyLog,
  FALLBACK_TIMER,
  Log,
  type LogState,
  UPLOADS_TIMER
} from './log.ts'
import type { Appended, AwarenessPresence, Entry, Page } from './protocol.ts'

/** @typeParam Events further events that the subclass broadcasts */
export class YDocument<Events extends object = Record<never, never>> extends Room<
  Events & { yjs: Appended },
  AwarenessPresence | null
> {
  #yjs: LogState = emptyLog()

  /**
   * Whether this connection may change the document. It is asked for each update, and every second.
   * Default: all who have joined may.
   */
  protected canWrite(_connection: Connection): boolean | Promise<boolean> {
    return true
  }

  /** Runs before an update of a client is committed. If it throws, the update is refused. */
  protected onEdit?(update: Uint8Array, connection: Connection): void

  /** The bytes of all stored updates. */
  protected get documentBytes(): number {
    return this.#yjs.bytes
  }

  /**
   * Builds a copy of the document, which takes time in proportion to its size.
   * @throws Refusal DOCUMENT_TOO_LARGE
   */
  protected loadDocument(): Y.Doc {
    const doc = new Log(this.#yjs).document()
    // A subclass may cache the document, and apply to it what `onEdit` gets. Those updates may
    // build on values that a later snapshot has copied (overwritten.ts), so the cached document
    // gets each such snapshot too.
    let { copied } = this.#yjs
    doc.on('beforeAllTransactions', () => {
      if (copied === this.#yjs.copied) return
      copied = this.#yjs.copied
      Y.applyUpdate(doc, new Log(this.#yjs).snapshot())
    })
    return doc
  }

  /**
   * Stores and broadcasts what `change` does to the document.
   * @throws Refusal DOCUMENT_TOO_LARGE
   */
  protected editDocument(change: (doc: Y.Doc) => void): void {
    const doc = this.loadDocument()
    const updates: Uint8Array[] = []
    doc.on('update', (update: Uint8Array) => updates.push(update))
    doc.transact(() => change(doc))
    for (const update of updates) this.#broadcast(this.#yjs.head, new Log(this.#yjs).append(update))
  }

  /** A subclass that has timers of its own passes the others on with `super.onTimer(tick)`. */
  onTimer({ name }: Tick): void {
    const [log, { head }] = [new Log(this.#yjs), this.#yjs]
    if (name === COMPACT_TIMER) {
      const entry = log.compact()
      if (entry !== undefined) this.#broadcast(head, entry)
    } else if (name === FALLBACK_TIMER) log.skipSnapshot()
    else if (name === DELETIONS_TIMER) log.requestSnapshot()
    else if (name === UPLOADS_TIMER) log.sweepUploads()
  }

  /** The entries after a key. @param isChecked returns null unless that key is in the log */
  yjsRead(after: string, isChecked: boolean): Page | null {
    const connection = this.#reader()
    const log = new Log(this.#yjs)
    log.upgrade()
    if (isChecked && !log.has(after)) return null
    const page = log.page(after)
    // The last page says whether the client may write, but only if a subclass decides that.
    const hasRights = this.canWrite !== YDocument.prototype.canWrite
    if (!page.isLast || !hasRights) return page
    return whenSettled(this.#mayWrite(connection), (canWrite) => ({
      ...page,
      canWrite: canWrite === true
    }))
  }

  /** One part of a large entry. Null if the entry has been compacted. */
  yjsPart(id: string, index: number): Uint8Array | null {
    this.#reader()
    return new Log(this.#yjs).part(id, index) ?? null
  }

  /** The provider gets the key of the last snapshot with copies, as it does from `yjsFinish`. */
  yjsWrite(update: Uint8Array): void {
    return this.#asWriter((connection) => {
      this.onEdit?.(bytesIn(update), connection)
      return this.#broadcast(this.#yjs.head, new Log(this.#yjs).append(bytesIn(update)))
    })
  }

  /** For the provider: stores one part of a large update. */
  yjsUpload(id: string, index: number, part: Uint8Array): void {
    return this.#asWriter(() => new Log(this.#yjs).upload(id, index, bytesIn(part)))
  }

  /** For the provider: completes an update whose parts have all been uploaded. */
  yjsFinish(id: string): void {
    return this.#asWriter((connection) => {
      const check = this.onEdit && ((update: Uint8Array) => this.onEdit?.(update, connection))
      return this.#broadcast(this.#yjs.head, new Log(this.#yjs).finish(id, check))
    })
  }

  /**
   * Sends a new entry to all providers. Returns the key of the last snapshot that has copied
   * values. `yjsWrite` and `yjsFinish` pass that key to the provider, although their type is
   * `void`.
   * @param previous the key of the entry before it
   */
  #broadcast(previous: string, entry: Entry): string | undefined {
    const { room } = this as YDocument
    room.broadcast('yjs', { ...entry, previous })
    return this.#yjs.copied
  }

  /** The caller's connection. @throws Refusal JOIN_FIRST if the caller has not joined */
  #reader(): Connection {
    const { connection } = this.room
    if (connection === undefined)
      throw new Refusal('JOIN_FIRST', 'only those who have joined can use the document')
    return connection
  }

  /**
   * Calls `canWrite` for a read. An error counts as false, so that it keeps nobody from reading.
   * The client gets that error when it sends an update.
   */
  #mayWrite(connection: Connection): boolean | Promise<boolean> {
    try {
      const result = this.canWrite(connection)
      return result instanceof Promise ? result.catch(() => false) : result
    } catch {
      return false
    }
  }

  /** Runs `write` if `canWrite` permits it. @throws Refusal JOIN_FIRST, READ_ONLY */
  #asWriter(write: (connection: Connection) => void): void {
    const connection = this.#reader()
    return whenSettled(this.canWrite(connection), (canWrite) => {
      if (canWrite !== true) throw new Refusal('READ_ONLY', 'you may not change this document')
      return write(connection)
    })
  }
}

/**
 * Continues with a result that may be a promise. Unlike `await`, it keeps a method synchronous if
 * it can, for subclasses that call the method. The node awaits a promise that a method returns.
 */
function whenSettled<T>(result: boolean | Promise<boolean>, next: (result: boolean) => T): T {
  return result instanceof Promise ? (result.then(next) as T) : next(result)
}

/**
 * Checks an argument. The installed package is JavaScript, so a deploy generates no checks from the
 * types of its methods.
 */
function bytesIn(argument: unknown): Uint8Array {
  if (argument instanceof Uint8Array) return argument
  throw new Refusal('UPDATE_INVALID', 'an update is a Uint8Array')
}
