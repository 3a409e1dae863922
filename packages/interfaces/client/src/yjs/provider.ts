// `halley-dht/yjs`: keeps a Y.Doc in step with an instance of a class that extends YDocument
// (docs/build/yjs.md). Its events and its methods have the names that y-websocket gave them.
//
// Two loops run while the room is joined. `pull` reads the log of the document (protocol.ts): it
// applies each broadcast that follows the provider's position, and reads the log after any gap.
// `push` sends local updates, one call at a time, and keeps each until it is stored (unsent.ts). No
// failure ends a loop: it pauses, and tries again.
//
// A snapshot in the cluster may copy the values of often-overwritten map keys. Local edits of those
// keys that were in flight are then "displaced", and the provider makes them again. overwritten.ts
// explains both.

import { type Failed, recoveryOf, recoveryPauseMs } from '@halley/aso/recovery'
import type { RoomHandle } from '@halley/aso/room'
import { unknownOption } from '@halley/basics/spelling'
import { retry } from '@halley/clock'
import { Awareness } from 'y-protocols/awareness'
import * as Y from 'yjs'
import type { Client } from '../client.ts'
import { jitteredBackoffMs, pause, sleep } from '../connection.ts'
import { HalleyError, retryAfterMs } from '../errors.ts'
import { presenceOf, RemoteStates } from './awareness.ts'
import type { YDocument } from './document.ts'
import {
  applyStored,
  type Displaced,
  displacedIn,
  isMissing,
  markDeletions,
  reinstate
} from './overwritten.ts'
import {
  type Appended,
  END,
  type Entry,
  inWindows,
  joined,
  NOTHING,
  type Page,
  START
} from './protocol.ts'
import { Unsent } from './unsent.ts'

export interface ProviderOptions {
  /** Default: a new one, which `destroy` destroys. */
  readonly awareness?: Awareness
  /** Arguments for the `onJoin` of the class. Default: none. */
  readonly args?: readonly unknown[]
  /** False: nothing is sent until `connect`. Default: true. */
  readonly connect?: boolean
}

export type ProviderStatus = 'connecting' | 'connected' | 'disconnected'

export interface ProviderEvents {
  /** The connection has changed. */
  status: {
    /** The new status. */
    readonly status: ProviderStatus
  }
  /** `synced` has changed. */
  synced: boolean
  /** An alias of `synced`. */
  sync: boolean
  /** `saved` has changed. */
  saved: boolean
  /** `canWrite` has changed. */
  canWrite: boolean
  /**
   * A join or an update was refused, an edit could not be kept, or the cluster has failed in a way
   * that a reconnect does not explain.
   */
  error: Error & { readonly code?: string }
}

type Listener<Name extends keyof ProviderEvents> = (value: ProviderEvents[Name]) => void

type Room = RoomHandle<YDocument>

type Loop = 'pull' | 'push'

/** How often a provider asks whether it may still write, if its class decides that. */
const RIGHTS_MS = 800

/** The longest pause before a refused update is offered again. */
const REFUSED_MS = 5_000

/**
 * The origin of an edit that is made again. It is sent like any other, but is no step of an
 * UndoManager.
 */
const REINSTATED = Symbol('reinstated')

export class HalleyProvider {
  /** The Yjs document that it keeps in sync. */
  readonly doc: Y.Doc
  /** The awareness of the document, which holds the state of each client, such as its cursor. */
  readonly awareness: Awareness
  readonly #join: () => Room
  readonly #ownsAwareness: boolean
  readonly #remote: RemoteStates
  readonly #listeners = new Map<string, Set<Listener<never>>>()
  readonly #unsent: Unsent
  /** Set from `connect` to `disconnect`. The room keeps trying to join while it is refused. */
  #room: Room | undefined
  #status: ProviderStatus = 'disconnected'
  #isSynced = false
  #isSaved = true
  /** The document has all entries of the log up to this key. Empty until it has read any. */
  #position = ''
  /**
   * The key of the last snapshot with copied values (overwritten.ts), as the answer to this
   * provider's last update has named it. Empty if there is none. The copies may have displaced
   * local edits, so these count as saved only when `#position` has reached this key.
   */
  #written = ''
  /**
   * Broadcasts may have been missed, so the log has to be read before those in `#inbox` are
   * applied.
   */
  #isBehind = true
  /** The broadcasts that have not been applied yet. */
  #inbox: Appended[] = []
  /**
   * Edits that were loaded from elsewhere, such as y-indexeddb, and have lost against a copied
   * value, the latest first. Nothing is sent until the whole log has shown which of them the
   * cluster lacks.
   */
  readonly #loaded: Displaced[]
  #canWrite: boolean | undefined
  /** Set while the provider polls whether it may write. */
  #rightsTimer: ReturnType<typeof setTimeout> | undefined
  readonly #running = new Set<Loop>()
  /** Ends the pause after a refused update. */
  #refusal: AbortController | undefined

  /**
   * @param client or a node of the library, or of the test network
   * @param name of the class
   * @param id of the instance
   */
  constructor(
    client: Pick<Client, 'room'>,
    name: string,
    id: string,
    doc: Y.Doc,
    options: ProviderOptions = {}
  ) {
    const fault = unknownOption('HalleyProvider', options, {
      args: true,
      awareness: true,
      connect: true
    })
    if (fault !== undefined) throw new TypeError(fault)
    this.doc = doc
    this.awareness = options.awareness ?? new Awareness(doc)
    this.#ownsAwareness = options.awareness === undefined
    this.#unsent = new Unsent(doc)
    this.#remote = new RemoteStates(this.awareness, this)
    const args = [...(options.args ?? [])]
    this.#join = () => client.room<YDocument>(name, id, { args, keepTrying: true })
    this.#isSaved = doc.store.clients.size === 0
    this.#loaded = displacedIn(doc, new Map())
    doc.on('update', this.#onUpdate)
    doc.on('afterTransaction', this.#onTransaction)
    doc.on('destroy', this.destroy)
    this.awareness.on('update', this.#onAwareness)
    if (options.connect !== false) this.connect()
  }

  /** Whether it is connected to the document's room. */
  get status(): ProviderStatus {
    return this.#status
  }

  /** The provider is connected, and has read the document. */
  get synced(): boolean {
    return this.#isSynced
  }

  /** The cluster has stored all local changes. */
  get saved(): boolean {
    return this.#isSaved
  }

  /**
   * Whether the class takes this client's edits, as far as the provider knows. Undefined until the
   * document is read or the join is refused.
   */
  get canWrite(): boolean | undefined {
    return this.#canWrite
  }

  /**
   * The room, for the other methods and events of the class. Undefined while the status is
   * `disconnected`.
   */
  get room(): RoomHandle | undefined {
    return this.#room?.status === 'left' ? undefined : (this.#room as RoomHandle | undefined)
  }

  /** Adds a listener for an event. */
  on<Name extends keyof ProviderEvents>(name: Name, listener: Listener<Name>): void {
    this.#listeners.set(name, (this.#listeners.get(name) ?? new Set()).add(listener))
  }

  /** Removes a listener. */
  off<Name extends keyof ProviderEvents>(name: Name, listener: Listener<Name>): void {
    this.#listeners.get(name)?.delete(listener)
  }

  /** Adds a listener that is called only once. */
  once<Name extends keyof ProviderEvents>(name: Name, listener: Listener<Name>): void {
    const first: Listener<Name> = (value) => {
      this.off(name, first)
      listener(value)
    }
    this.on(name, first)
  }

  /** After a refusal, it tries again at once. */
  connect(): void {
    if (this.#room !== undefined) return this.#room.rejoin()
    const room = this.#join()
    this.#room = room
    const whileCurrent =
      <Args extends unknown[]>(listener: (...args: Args) => void) =>
      (...args: Args): void => {
        if (this.#room === room) listener(...args)
      }
    room.onStatus(whileCurrent(() => this.#onStatus(room)))
    room.onPeers(whileCurrent((peers) => this.#remote.show(peers)))
    room.onMissed(whileCurrent(() => this.#catchUpSoon()))
    room.on(
      'yjs',
      whileCurrent((appended) => {
        this.#inbox.push(appended)
        this.#run('pull')
      })
    )
    this.#announce()
    this.#setStatus('connecting')
  }

  /** Leaves the room. The document keeps its changes, and `connect` sends them. */
  disconnect(): void {
    const room = this.#room
    if (room === undefined) return
    // A page that closes its editor has often just typed. The room sends a call before it leaves.
    const last = this.#maySend ? this.#unsent.inOneCall : undefined
    if (last !== undefined)
      room.call.yjsWrite(last).catch((error) => isTransient(error) || this.#emit('error', error))
    this.#room = undefined
    void room.leave()
    this.#offline()
    this.#setStatus('disconnected')
  }

  /** Also happens when the document is destroyed. */
  readonly destroy = (): void => {
    this.disconnect()
    this.doc.off('update', this.#onUpdate)
    this.doc.off('afterTransaction', this.#onTransaction)
    this.doc.off('destroy', this.destroy)
    this.awareness.off('update', this.#onAwareness)
    if (this.#ownsAwareness) this.awareness.destroy()
    this.#listeners.clear()
  }

  /** Queues each update of the document for sending, unless this provider has applied it. */
  readonly #onUpdate = (
    update: Uint8Array,
    origin: unknown,
    _: Y.Doc,
    { deleteSet }: Y.Transaction
  ): void => {
    if (origin === this) return
    this.#unsent.add(update, deleteSet.clients.size > 0)
    this.#setSaved(false)
    if (this.#refusal !== undefined && (this.#unsent.shrink() || this.#unsent.isSmall))
      this.#retry()
    this.#run('push')
  }

  /** Records local deletions, and notes loaded edits that a copy has displaced. */
  readonly #onTransaction = (transaction: Y.Transaction): void => {
    const { local, origin, doc, beforeState } = transaction
    // `unshift` returns the new length: any loaded edit that waits needs a catch-up, which compares
    // it with the whole log.
    if (local) markDeletions(transaction)
    else if (origin !== this && this.#loaded.unshift(...displacedIn(doc, beforeState)) > 0)
      this.#catchUpSoon()
  }

  readonly #onAwareness = (changes: Record<'added' | 'updated' | 'removed', number[]>): void => {
    if (Object.values(changes).flat().includes(this.awareness.clientID)) this.#announce()
  }

  /** Sends this client's awareness to the room, as its presence. */
  #announce(): void {
    this.#guarded(() => this.#room?.setPresence(presenceOf(this.awareness)))
  }

  #onStatus(room: Room): void {
    if (room.status === 'joined') {
      this.#remote.show(room.peers)
      this.#catchUpSoon()
      this.#setStatus('connected')
      return
    }
    const { status, error } = room
    this.#offline()
    if (status === 'joining' && this.#status === 'connected') this.#setStatus('disconnected')
    // A listener may have disconnected.
    if (this.#room === room) this.#setStatus(status === 'left' ? 'disconnected' : 'connecting')
    if (error === undefined || error.code === 'NOT_JOINED') return
    if (status === 'left') this.#setCanWrite(false)
    this.#emit('error', error)
  }

  #offline(): void {
    clearTimeout(this.#rightsTimer)
    this.#rightsTimer = undefined
    this.#remote.show([])
    this.#setSynced(false)
    this.#retry()
  }

  /** Ends the pause after a refused update, because the cause of the refusal may have gone. */
  #retry(): void {
    this.#refusal?.abort()
    this.#refusal = undefined
  }

  #catchUpSoon(): void {
    this.#isBehind = true
    this.#run('pull')
  }

  // ── the two loops ──

  get #maySend(): boolean {
    return this.#isSynced && this.#loaded.length === 0
  }

  #hasWork(loop: Loop): boolean {
    if (this.#room?.status !== 'joined') return false
    return loop === 'pull'
      ? this.#isBehind || this.#inbox.length > 0
      : this.#maySend && !this.#unsent.isEmpty
  }

  /** Runs a loop until it has no work left, unless it is running already. */
  async #run(loop: Loop): Promise<void> {
    if (this.#running.has(loop)) return
    this.#running.add(loop)
    // Yield first, so that all updates of the current task are handled together.
    await undefined
    // The code of the last error that listeners got. A retry that fails the same way is silent.
    let reported: string | undefined
    for (let failures = 0; this.#hasWork(loop);) {
      try {
        await (loop === 'pull' ? this.#pull(this.#room as Room) : this.#push(this.#room as Room))
        failures = 0
        reported = undefined
      } catch (thrown) {
        const error = thrown as ProviderEvents['error']
        const isRefusedEdit = loop === 'push' && !isTransient(error)
        this.#isBehind ||= loop === 'pull'
        // While the update was in flight, the user may have deleted what the class has refused.
        if (isRefusedEdit && this.#unsent.shrink()) continue
        // The pause begins first, because a listener may end it by undoing the edit.
        const paused = isRefusedEdit
          ? this.#hold(error, failures++)
          : pause(Math.min(failures++, 5))
        if (!isTransient(error) && error.code !== reported) {
          reported = error.code
          this.#emit('error', error)
        }
        await paused
      }
    }
    this.#running.delete(loop)
    // The edits count as saved only when the log has been read up to `#written`. An unread entry
    // may have a copy that displaces them, and they are then made and sent again.
    const isRead = this.#running.size === 0 && this.#isSynced && this.#position >= this.#written
    if (isRead && this.#unsent.isEmpty) this.#setSaved(true)
  }

  async #push(room: Room): Promise<void> {
    const key = await this.#unsent.send(room.call)
    if (typeof key === 'string') this.#written = key
    this.#setCanWrite(true)
  }

  /** Waits after a refused update, until its cause may have gone. */
  async #hold(error: Failed, failures: number): Promise<void> {
    const isReadOnly = error.code === 'READ_ONLY'
    const refusal = new AbortController()
    // A provider that polls its right to write (`#followRights`) needs no further attempts: the
    // poll ends this pause when the right returns.
    const isFollowed = isReadOnly && this.#rightsTimer !== undefined
    const backoffMs = Math.min(recoveryPauseMs(error, failures), REFUSED_MS)
    // 2 ** 30 ms, 12 days, stands for no limit: a timer cannot take Infinity.
    const ms = isFollowed ? 2 ** 30 : Math.max(backoffMs, retryAfterMs(error), this.#unsent.pauseMs)
    const slept = sleep(ms, refusal.signal)
    this.#refusal = refusal
    if (isReadOnly) this.#setCanWrite(false)
    // The connection was lost while the update was in flight, so `#offline` came too early to end
    // this pause.
    if (!this.#isSynced) this.#retry()
    await slept
    this.#refusal = undefined
  }

  /**
   * Polls whether this client may write, because the class tells nobody when its `canWrite`
   * changes.
   */
  #followRights(room: Room, { canWrite }: Page): void {
    const ask = async (): Promise<void> => {
      // A failed poll is ignored. The next one follows soon, and a failure that lasts shows in the
      // status or in the next edit.
      const page = await room.call.yjsRead(END, false).catch(() => null)
      if (this.#rightsTimer !== timer) return
      if (page === null) timer = this.#rightsTimer = setTimeout(ask, RIGHTS_MS)
      else this.#followRights(room, page)
    }
    let timer = canWrite === undefined ? undefined : setTimeout(ask, RIGHTS_MS)
    clearTimeout(this.#rightsTimer)
    this.#rightsTimer = timer
    this.#setCanWrite(canWrite ?? true)
  }

  /** Applies the broadcasts in `#inbox`, or reads the log if some may have been missed. */
  async #pull(room: Room): Promise<void> {
    if (this.#isBehind) return this.#catchUp(room)
    const updates: Uint8Array[] = []
    let position = this.#position
    for (const appended of this.#inbox.splice(0)) {
      if (appended.key <= position) continue
      // A large update is broadcast as the id of its parts, which this page need not fetch if it
      // has uploaded them. Undefined means a gap.
      const isOwn = 'id' in appended.update && appended.update.id === this.#unsent.lastUpload
      const update =
        appended.previous !== position
          ? undefined
          : isOwn
            ? NOTHING
            : await updateOf(room, appended)
      this.#isBehind ||= update === undefined
      if (update === undefined) break
      updates.push(update)
      position = appended.key
    }
    this.#apply(this.doc, updates)
    this.#position = position
  }

  /**
   * Reads the log from the provider's position. If the log lacks that position, it was compacted,
   * restored or deleted; then all of it is read and compared.
   */
  async #catchUp(room: Room): Promise<void> {
    this.#isBehind = false
    this.#written = ''
    const id = room.id
    const mayContinue = this.#position !== '' && this.#loaded.length === 0
    let page = mayContinue ? await room.call.yjsRead(this.#position, true) : null
    const isWhole = page === null
    let position = isWhole ? '' : this.#position
    const updates: Uint8Array[] = []
    // If an entry has been compacted while its parts were read, the rest of its page is dropped,
    // and the log is read again from `position`.
    for (; ; page = null) {
      page ??= (await persistently(room, () => room.call.yjsRead(position || START, false))) as Page
      let isDone = page.isLast
      for (const entry of page.entries) {
        const update = await updateOf(room, entry)
        isDone &&= update !== undefined
        if (update === undefined) break
        updates.push(update)
        position = entry.key
      }
      if (isDone) break
    }
    if (this.#room !== room) return
    this.#apply(this.doc, updates, isWhole ? this.#compare(updates) : [])
    this.#position = position
    // If the room's connection has changed meanwhile, broadcasts may have been missed. The catch-up
    // after the next join sets `synced` instead.
    if (room.id !== id || this.#room !== room) return
    if (!this.#unsent.isEmpty) this.#setSaved(false)
    this.#followRights(room, page)
    // A listener may have disconnected.
    if (this.#room !== room) return
    this.#setSynced(true)
    this.#run('push')
  }

  /**
   * Compares the document with the whole log, and queues what the log lacks for sending. Returns
   * the loaded edits that have to be made again.
   */
  #compare(updates: readonly Uint8Array[]): Displaced[] {
    if (this.doc.store.clients.size === 0) return []
    const [stored, lacked] = [new Y.Doc(), [] as Uint8Array[]]
    this.#apply(stored, updates)
    const displaced = this.#loaded.splice(0).filter((one) => isMissing(stored, one))
    // Yjs's difference by state vector always has all deletions, also those that the cluster knows.
    // So it is applied to `stored`, whose event `update` reports only what is new.
    stored.on('update', (update: Uint8Array) => lacked.push(update))
    Y.applyUpdate(stored, Y.encodeStateAsUpdate(this.doc, Y.encodeStateVector(stored)))
    stored.destroy()
    this.#unsent.replace(lacked)
    return displaced
  }

  /**
   * Applies updates, and makes displaced edits again. An update or an observer that throws does not
   * hold back the updates after it.
   */
  #apply(doc: Y.Doc, updates: readonly Uint8Array[], displaced: Displaced[] = []): void {
    const applyAll = (): void => {
      for (const update of updates) this.#guarded(() => displaced.push(...applyStored(doc, update)))
    }
    const onLost = (key: string): void => {
      const message = `an unsaved value of ${key} could not be kept`
      this.#emit('error', new HalleyError('EDIT_LOST', message, { key }))
    }
    const reinstateAll = (): void => {
      for (const one of displaced) this.#guarded(() => reinstate(one, onLost))
    }
    if (updates.length > 0) this.#guarded(() => Y.transact(doc, applyAll, this, false))
    if (displaced.length > 0) this.#guarded(() => doc.transact(reinstateAll, REINSTATED))
  }

  // ── events ──

  #setStatus(status: ProviderStatus): void {
    if (status === this.#status) return
    this.#status = status
    this.#emit('status', { status })
  }

  #setSynced(isSynced: boolean): void {
    if (isSynced === this.#isSynced) return
    this.#isSynced = isSynced
    this.#emit('synced', isSynced)
    this.#emit('sync', isSynced)
  }

  #setSaved(isSaved: boolean): void {
    if (isSaved === this.#isSaved) return
    this.#isSaved = isSaved
    this.#emit('saved', isSaved)
  }

  #setCanWrite(canWrite: boolean): void {
    if (canWrite === this.#canWrite) return
    this.#canWrite = canWrite
    if (canWrite) this.#retry()
    this.#emit('canWrite', canWrite)
  }

  /** Reports what `act` throws as an event `error`. */
  #guarded(act: () => void): void {
    try {
      act()
    } catch (error) {
      this.#emit('error', error as Error)
    }
  }

  #emit<Name extends keyof ProviderEvents>(name: Name, value: ProviderEvents[Name]): void {
    const listeners = [...(this.#listeners.get(name) ?? [])] as Listener<Name>[]
    if (name === 'error' && listeners.length === 0) console.warn('halley-dht/yjs:', value)
    for (const listener of listeners) {
      try {
        listener(value)
      } catch (error) {
        // The error is reported as uncaught, and the provider continues.
        queueMicrotask(() => {
          throw error
        })
      }
    }
  }
}

/**
 * Whether the failure is a matter of seconds, and not worth a report. The next attempt joins again,
 * or begins the upload again.
 */
function isTransient(error: Failed): boolean {
  return (
    recoveryOf(error) === 'now' || error.code === 'NOT_JOINED' || error.code === 'UPLOAD_UNKNOWN'
  )
}

/**
 * Retries one read of a long catch-up. If the catch-up began again after each timeout, a long
 * document would never arrive from a busy cluster.
 */
function persistently<T>(room: Room, read: () => Promise<T>): Promise<T> {
  return retry(read, {
    sleep,
    pauseAfter: (error, retries) => {
      if (room.status === 'left' || !isTransient(error as Failed)) return 'give up'
      return jitteredBackoffMs(Math.min(retries, 5))
    }
  })
}

/**
 * The update of an entry, fetched in parts if need be. Undefined if the entry has been compacted
 * meanwhile.
 */
async function updateOf(room: Room, { update }: Entry): Promise<Uint8Array | undefined> {
  if (update instanceof Uint8Array) return update
  const parts = await inWindows(update.count, (index) =>
    persistently(room, () => room.call.yjsPart(update.id, index))
  )
  return parts.includes(null) ? undefined : joined(parts as Uint8Array[])
}
