// `halley-dht/yjs`: keeps a Y.Doc in step with an instance of a class that extends YDocument (docs/build/yjs.md). Its events and its
// methods have the names that y-websocket gave them.
//
// Two loops run while the room is joined. One reads the log of the document (protocol.ts): it applies each broadcast that follows the
// provider's position, and reads the log after any gap. The other sends local updates, one call at a time, and keeps each until it is stored.

import type { RoomHandle } from '@halley/aso/room'
import { retryOf } from '@halley/model/retries'
import { Awareness } from 'y-protocols/awareness'
import * as Y from 'yjs'
import type { Client } from '../client.ts'
import { pause } from '../connection.ts'
import { hexOf } from '../user.ts'
import { presenceOf, RemoteStates } from './awareness.ts'
import type { YDocument } from './document.ts'
import { type Appended, cut, type Entry, joined, PART_BYTES, type Page } from './protocol.ts'

export interface ProviderOptions {
  /** Default: a new one, which `destroy` destroys. */
  readonly awareness?: Awareness
  /** For the `onJoin` of the class. Default: none. */
  readonly args?: readonly unknown[]
  /** False: nothing is sent until `connect`. Default: true. */
  readonly connect?: boolean
}

export type ProviderStatus = 'connecting' | 'connected' | 'disconnected'

export interface ProviderEvents {
  status: { readonly status: ProviderStatus }
  synced: boolean
  /** The same as `synced`. */
  sync: boolean
  saved: boolean
  /** A join or an update was refused, or the cluster has failed in a way that a reconnect does not explain. */
  error: Error & { readonly code?: string }
}

type Listener<Name extends keyof ProviderEvents> = (value: ProviderEvents[Name]) => void

type Room = RoomHandle<YDocument>

/** More unsent updates are merged, because merging many at once takes quadratic time. */
const UNSENT = 100

/** Parts that are in flight at once. */
const WINDOW = 4

export class HalleyProvider {
  readonly doc: Y.Doc
  readonly awareness: Awareness
  readonly #join: () => Room
  readonly #ownsAwareness: boolean
  readonly #remote: RemoteStates
  readonly #listeners = new Map<string, Set<Listener<never>>>()
  #room: Room | undefined
  #status: ProviderStatus = 'disconnected'
  #isSynced = false
  #isSaved = true
  /** The document has all entries of the log up to this key. */
  #position = ''
  #isBehind = true
  #inbox: Appended[] = []
  #unsent: Uint8Array[] = []
  /** The id of the last upload, which need not be read back. */
  #upload = ''
  readonly #running = new Set<'pull' | 'push'>()

  /** @param client or a node of the library, or of the test network @param name of the class @param id of the instance */
  constructor(
    client: Pick<Client, 'room'>,
    name: string,
    id: string,
    doc: Y.Doc,
    options: ProviderOptions = {}
  ) {
    this.doc = doc
    this.awareness = options.awareness ?? new Awareness(doc)
    this.#ownsAwareness = options.awareness === undefined
    this.#remote = new RemoteStates(this.awareness, this)
    const args = [...(options.args ?? [])]
    this.#join = () => client.room<YDocument>(name, id, { args })
    this.#isSaved = doc.store.clients.size === 0
    doc.on('update', this.#onUpdate)
    doc.on('destroy', this.destroy)
    this.awareness.on('update', this.#onAwareness)
    if (options.connect !== false) this.connect()
  }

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

  /** For the other methods and events of the class. Undefined while the status is `disconnected`. */
  get room(): RoomHandle | undefined {
    return this.#room as RoomHandle | undefined
  }

  on<Name extends keyof ProviderEvents>(name: Name, listener: Listener<Name>): void {
    this.#listeners.set(name, (this.#listeners.get(name) ?? new Set()).add(listener))
  }

  off<Name extends keyof ProviderEvents>(name: Name, listener: Listener<Name>): void {
    this.#listeners.get(name)?.delete(listener)
  }

  once<Name extends keyof ProviderEvents>(name: Name, listener: Listener<Name>): void {
    const first: Listener<Name> = (value) => {
      this.off(name, first)
      listener(value)
    }
    this.on(name, first)
  }

  connect(): void {
    if (this.#room !== undefined) return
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
    const last = this.#isSynced && this.#unsent.length > 0 ? Y.mergeUpdates(this.#unsent) : undefined
    if (last !== undefined && last.length <= PART_BYTES)
      room.call.yjsWrite(last).catch((error) => this.#failed(error))
    this.#room = undefined
    void room.leave()
    this.#offline()
  }

  /** Also happens when the document is destroyed. */
  readonly destroy = (): void => {
    this.disconnect()
    this.doc.off('update', this.#onUpdate)
    this.doc.off('destroy', this.destroy)
    this.awareness.off('update', this.#onAwareness)
    if (this.#ownsAwareness) this.awareness.destroy()
    this.#listeners.clear()
  }

  readonly #onUpdate = (update: Uint8Array, origin: unknown): void => {
    if (origin === this) return
    if (this.#unsent.push(update) > UNSENT) this.#unsent = [Y.mergeUpdates(this.#unsent)]
    this.#setSaved(false)
    this.#run('push')
  }

  readonly #onAwareness = (changes: Record<'added' | 'updated' | 'removed', number[]>): void => {
    if (Object.values(changes).flat().includes(this.awareness.clientID)) this.#announce()
  }

  #announce(): void {
    try {
      this.#room?.setPresence(presenceOf(this.awareness))
    } catch (error) {
      this.#emit('error', error as Error)
    }
  }

  #onStatus(room: Room): void {
    if (room.status === 'joined') {
      this.#remote.show(room.peers)
      this.#catchUpSoon()
      this.#setStatus('connected')
      return
    }
    if (room.status === 'left') this.#room = undefined
    this.#offline()
    if (this.#room === room) this.#setStatus('connecting')
    else if (room.error !== undefined && room.error.code !== 'NOT_JOINED') this.#emit('error', room.error)
  }

  #offline(): void {
    this.#remote.show([])
    this.#setSynced(false)
    this.#setStatus('disconnected')
  }

  #catchUpSoon(): void {
    this.#isBehind = true
    this.#run('pull')
  }

  // ── the two loops ──

  #hasWork(loop: 'pull' | 'push'): boolean {
    if (this.#room?.status !== 'joined') return false
    return loop === 'pull'
      ? this.#isBehind || this.#inbox.length > 0
      : this.#isSynced && this.#unsent.length > 0
  }

  async #run(loop: 'pull' | 'push'): Promise<void> {
    if (this.#running.has(loop)) return
    this.#running.add(loop)
    // What happens in one task goes together.
    await undefined
    for (let failures = 0; this.#hasWork(loop); ) {
      try {
        await (loop === 'pull' ? this.#pull(this.#room as Room) : this.#push(this.#room as Room))
        failures = 0
      } catch (error) {
        this.#isBehind ||= loop === 'pull'
        // The class would refuse the update again, so it waits for the next edit, or the next join.
        if (this.#failed(error) && loop === 'push') break
        await pause(Math.min(failures++, 5))
      }
    }
    this.#running.delete(loop)
    if (loop === 'push' && this.#isSynced && this.#unsent.length === 0) this.#setSaved(true)
  }

  /** Returns whether the class has refused. */
  #failed(error: unknown): boolean {
    const { code = '', details } = error as { code?: string; details?: { method?: string } }
    // The next round joins the room again, or begins the upload again.
    if (retryOf({ code, details }) === 'now' || code === 'NOT_JOINED' || code === 'UPLOAD_UNKNOWN')
      return false
    this.#emit('error', error as Error)
    return details?.method !== undefined
  }

  async #push(room: Room): Promise<void> {
    const update = Y.mergeUpdates(this.#unsent.splice(0))
    try {
      if (update.length <= PART_BYTES) return await room.call.yjsWrite(update)
      const id = hexOf(crypto.getRandomValues(new Uint8Array(16)))
      const parts = cut(update)
      this.#upload = id
      await inWindows(parts.length, (index) => room.call.yjsUpload(id, index, parts[index] as Uint8Array))
      await room.call.yjsFinish(id)
    } catch (error) {
      this.#unsent.unshift(update)
      throw error
    }
  }

  async #pull(room: Room): Promise<void> {
    if (this.#isBehind) return this.#catchUp(room)
    const updates: Uint8Array[] = []
    let position = this.#position
    for (const appended of this.#inbox.splice(0)) {
      if (appended.key <= position) continue
      const isOwn = 'id' in appended.update && appended.update.id === this.#upload
      const update =
        appended.previous !== position ? undefined : isOwn ? NOTHING : await updateOf(room, appended)
      this.#isBehind ||= update === undefined
      if (update === undefined) break
      updates.push(update)
      position = appended.key
    }
    this.#apply(this.doc, updates)
    this.#position = position
  }

  /** If the log does not have the provider's position, it was compacted, restored or deleted. Then all of it is read and compared. */
  async #catchUp(room: Room): Promise<void> {
    this.#isBehind = false
    const id = room.id
    let page = this.#position === '' ? null : await room.call.yjsRead(this.#position, true)
    const isWhole = page === null
    let position = isWhole ? '' : this.#position
    const updates: Uint8Array[] = []
    for (let isDone = false; !isDone; page = null) {
      const { entries, isLast } = page ?? ((await room.call.yjsRead(position, false)) as Page)
      isDone = isLast
      for (const entry of entries) {
        const update = await updateOf(room, entry)
        isDone &&= update !== undefined
        if (update === undefined) break
        updates.push(update)
        position = entry.key
      }
    }
    if (this.#room !== room) return
    if (isWhole) this.#unsent = this.#lackedBy(updates)
    this.#apply(this.doc, updates)
    this.#position = position
    if (room.id !== id) return
    if (this.#unsent.length > 0) this.#setSaved(false)
    this.#setSynced(true)
    this.#run('push')
  }

  /** What the document has beyond these updates. A difference by state vector would always have all deletions, so it is applied to a copy. */
  #lackedBy(updates: readonly Uint8Array[]): Uint8Array[] {
    if (this.doc.store.clients.size === 0) return []
    const [stored, lacked] = [new Y.Doc(), [] as Uint8Array[]]
    this.#apply(stored, updates)
    stored.on('update', (update: Uint8Array) => lacked.push(update))
    Y.applyUpdate(stored, Y.encodeStateAsUpdate(this.doc, Y.encodeStateVector(stored)))
    stored.destroy()
    return lacked
  }

  /** An update or an observer that throws must not hold back the updates after it. */
  #apply(doc: Y.Doc, updates: readonly Uint8Array[]): void {
    const guarded = (act: () => void): void => {
      try {
        act()
      } catch (error) {
        this.#emit('error', error as Error)
      }
    }
    const applyAll = (): void => {
      for (const update of updates) guarded(() => Y.applyUpdate(doc, update))
    }
    if (updates.length > 0) guarded(() => Y.transact(doc, applyAll, this, false))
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

/** An empty update. */
const NOTHING = new Uint8Array([0, 0])

/** Undefined if the entry has been compacted meanwhile. */
async function updateOf(room: Room, { update }: Entry): Promise<Uint8Array | undefined> {
  if (update instanceof Uint8Array) return update
  const parts = await inWindows(update.count, (index) => room.call.yjsPart(update.id, index))
  return parts.includes(null) ? undefined : joined(parts as Uint8Array[])
}

async function inWindows<T>(count: number, call: (index: number) => Promise<T>): Promise<T[]> {
  const results: T[] = []
  for (let from = 0; from < count; from += WINDOW) {
    const length = Math.min(WINDOW, count - from)
    results.push(...(await Promise.all(Array.from({ length }, (_, at) => call(from + at)))))
  }
  return results
}
