// The queue of the Yjs provider (provider.ts): the edits of a page that the cluster has yet to
// store. They are sent as one update, which is uploaded in parts if it is large.
//
// Yjs applies no edit of a client before its earlier ones, so a refused update holds back all later
// edits. The document's class in the cluster (document.ts) may refuse one in its `onEdit`, for
// example. Two things limit the harm:
//
// - What the user deletes or undoes afterwards is taken out of the update, which the class may then
//   accept.
// - The class keeps the parts of a refused upload for some minutes, so another attempt does not
//   send them again.
import type { RoomHandle } from '@halley/aso/room'
import { steadyMs } from '@halley/clock'
import * as Y from 'yjs'
import { HalleyError } from '../errors.ts'
import { randomId } from '../user.ts'
import type { YDocument } from './document.ts'
import { cut, inWindows, joined, PART_BYTES, UPLOAD_PARTS } from './protocol.ts'

type Calls = RoomHandle<YDocument>['call']

interface Upload {
  readonly id: string
  readonly update: Uint8Array
  readonly startMs: number
  /** How many parts the document's class has received. */
  sent: number
}

/**
 * When more updates than this wait, they are merged into one, because merging many at once takes
 * quadratic time.
 */
const UPDATES = 100

/**
 * A refused update is sent again at once if it has shrunk to this share, or if it has no more than
 * these bytes.
 */
const SOON = { share: 0.9, bytes: 1_000 }

/** Any other refused update is retried at no more than this many bytes a millisecond. */
const RETRY_RATE = 4

export class Unsent {
  /** The id of the last upload. The provider does not fetch its parts when it is broadcast. */
  lastUpload = ''
  readonly #doc: Y.Doc
  /** A large update that is being sent in parts. It is finished before `#updates` are sent. */
  #upload: Upload | undefined
  #updates: Uint8Array[] = []
  /** The size of the last attempt. */
  #bytes = 0
  /** An edit has deleted something since `shrink` last took deleted contents out. */
  #mayShrink = false

  constructor(doc: Y.Doc) {
    this.#doc = doc
  }

  get isEmpty(): boolean {
    return this.#upload === undefined && this.#updates.length === 0
  }

  /** Whether the edits are so small that another attempt costs about as much as a keystroke. */
  get isSmall(): boolean {
    return this.#all.reduce((sum, { length }) => sum + length, 0) <= SOON.bytes
  }

  /**
   * The least pause after a refusal, in milliseconds. An upload needs none, because its parts are
   * not sent again.
   */
  get pauseMs(): number {
    return this.#bytes <= PART_BYTES ? this.#bytes / RETRY_RATE : 0
  }

  /** All edits, if there are any and one call can carry them. */
  get inOneCall(): Uint8Array | undefined {
    const update = this.isEmpty ? undefined : Y.mergeUpdates(this.#all)
    return update !== undefined && update.length <= PART_BYTES ? update : undefined
  }

  get #all(): Uint8Array[] {
    return this.#upload === undefined ? this.#updates : [this.#upload.update, ...this.#updates]
  }

  add(update: Uint8Array, hasDeletions: boolean): void {
    if (this.#updates.push(update) > UPDATES) this.#updates = [Y.mergeUpdates(this.#updates)]
    this.#mayShrink ||= hasDeletions
  }

  /** Replaces all that is queued, and abandons the upload. */
  replace(updates: Uint8Array[]): void {
    this.#upload = undefined
    this.#updates = updates
  }

  /**
   * Sends the edits so far, or continues an upload. If that fails, they stay queued. Returns the
   * key of the last snapshot with copied values, if any.
   */
  async send(call: Calls): Promise<unknown> {
    if (this.#upload !== undefined) return this.#continue(call, this.#upload)
    const update = Y.mergeUpdates(this.#updates.splice(0))
    this.#bytes = update.length
    if (update.length > PART_BYTES) {
      this.lastUpload = randomId()
      this.#upload = { id: this.lastUpload, update, startMs: steadyMs(), sent: 0 }
      return this.#continue(call, this.#upload)
    }
    try {
      return await call.yjsWrite(update)
    } catch (error) {
      this.#updates.unshift(update)
      throw error
    }
  }

  /**
   * After a refusal: takes the content that the user has deleted since out of the queued edits.
   * Returns whether they have shrunk enough to be sent again at once.
   */
  shrink(): boolean {
    const upload = this.#upload
    // Later edits may make an upload acceptable without making it smaller. Merging them into the
    // upload restarts it from its first part, so RETRY_RATE limits how often that is due.
    const isDue =
      upload === undefined || (steadyMs() - upload.startMs) * RETRY_RATE > upload.update.length
    const hasLaterEdits = upload !== undefined && this.#updates.length > 0
    if (this.isEmpty || !(this.#mayShrink || (hasLaterEdits && isDue))) return false
    this.#mayShrink = false
    const update = withoutDeleted(Y.mergeUpdates(this.#all), this.#doc)
    const isSmaller = update.length <= SOON.share * this.#bytes
    if (isSmaller || isDue) this.replace([update])
    return isSmaller
  }

  /** Sends the remaining parts of the upload, and completes it. */
  async #continue(call: Calls, upload: Upload): Promise<unknown> {
    const { id, update, sent } = upload
    const allowed = UPLOAD_PARTS * PART_BYTES
    if (update.length > allowed)
      throw new HalleyError('UPDATE_TOO_LARGE', `an update may have ${allowed} bytes`, { allowed })
    const parts = cut(update.subarray(sent * PART_BYTES))
    try {
      await inWindows(parts.length, async (at) => {
        await call.yjsUpload(id, sent + at, parts[at] as Uint8Array)
        upload.sent = Math.max(upload.sent, sent + at + 1)
      })
      const key = await call.yjsFinish(id)
      if (this.#upload === upload) this.#upload = undefined
      return key
    } catch (error) {
      if ((error as HalleyError).code === 'UPLOAD_UNKNOWN') this.replace(this.#all)
      throw error
    }
  }
}

/**
 * The update without the contents that `doc` has deleted since. An UndoManager keeps those in
 * `doc`, so they are dropped from a copy.
 */
function withoutDeleted(update: Uint8Array, doc: Y.Doc): Uint8Array {
  const copy = new Y.Doc()
  Y.applyUpdate(copy, Y.encodeStateAsUpdate(doc))
  // Structs and deletions that wait for a missing update are dropped, because Yjs would add them to
  // each difference.
  copy.store.pendingStructs = copy.store.pendingDs = null
  const all = Y.encodeStateVector(copy)
  // A state vector that lacks only the structs from the start of `update` on. The difference
  // against it is those structs, as the copy has them.
  const known = new Map([...Y.decodeStateVector(all), ...Y.parseUpdateMeta(update).from])
  // Yjs ends each difference with all deletions of the document. They are replaced with the
  // update's own deletions, because the class's `onEdit` must see only those.
  const [difference, allDeletions] = [Y.encodeStateVector(known), all].map((vector) =>
    Y.encodeStateAsUpdate(copy, vector)
  ) as [Uint8Array, Uint8Array]
  copy.destroy()
  // An update is its structs and then its deletions. Without structs, their part is one byte, hence
  // the 1 here and below.
  const structs = difference.subarray(0, difference.length - allDeletions.length + 1)
  return joined([structs, Y.diffUpdate(update, all).subarray(1)])
}
