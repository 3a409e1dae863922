// Refreshes the cache of swarms (keeper.ts) by reading the Halley objects that hold their peers. A
// view is the cached answer of one object. Each object is read by one get at a time, however many
// clients wait for it, and a burst of gets waits in a queue of limited length. A get is charged to
// the address `ip` of the client that causes it, so that one address cannot use them all.
// A swarm begins as one object, its root. A full object names branches, which take later peers and
// may split in turn (swarm.ts).

import { holderOf } from '@halley/mainline'
import { Shares } from '@halley/membership'
import type { GetResult, HalleyNode, Value } from 'halley'
import { whileBusy } from '../busy.ts'
import { BittorrentError, hasCode, isOutage, type swarmError } from '../errors.ts'
import { Backlog, type Load } from '../load/backlog.ts'
import { ownCopy, valuesOf } from '../shared-map.ts'
import { FAILED_MS, MAX_CONCURRENT_GETS, MAX_READS, VIEW_OBJECTS, VIEW_PEERS } from './limits.ts'
import { type KnownPeer, mergeViews, NOTHING, readView, type View } from './record.ts'
import type { ChecksumOf } from './shortcuts.ts'
import type { Swarm, SwarmObject } from './swarm.ts'

export interface ReadsParts {
  readonly node: Pick<HalleyNode, 'get'>
  readonly load: Load | undefined
  readonly cachesAll: boolean
  readonly checksumOf: ChecksumOf | undefined
  readonly failure: typeof swarmError
  now(): number
  update(object: SwarmObject, view: View, askedAt: number): void
}

const TOO_MANY = new BittorrentError(
  'SWARM_BUSY',
  'too many swarms are being looked up; try again later',
  {
    allowed: MAX_READS
  }
)

const SOME = { most: VIEW_PEERS }
const ALL = { ...SOME, all: true }

export class ObjectReads {
  readonly #parts: ReadsParts
  readonly #inFlight = new Shares(MAX_READS)
  readonly #backlog: Backlog
  /** The gets in progress that the node has refused as BUSY. */
  readonly #refused = new Set<Promise<unknown>>()

  constructor(parts: ReadsParts) {
    this.#parts = parts
    this.#backlog = new Backlog(MAX_CONCURRENT_GETS, parts.load)
  }

  /** Reads one object. @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED */
  read(object: SwarmObject, ip?: string): Promise<void> {
    const { failed } = object
    if (failed !== undefined && this.#parts.now() - failed.at < FAILED_MS)
      return Promise.reject(failed.error)
    object.reading ??= this.#read(object, ip).finally(() => {
      object.reading = undefined
    })
    return object.reading
  }

  /**
   * Reads the root object of a swarm, and some of the others: those that were read least recently.
   */
  refresh(swarm: Swarm, ip?: string): Promise<void> {
    swarm.refreshing ??= this.#refresh(swarm, ip).finally(() => {
      swarm.refreshing = undefined
    })
    return swarm.refreshing
  }

  /**
   * Like `refresh`, but if a peer has just joined here (`hasNewcomer`), it waits for a read that
   * began after that peer was stored.
   */
  catchUp(swarm: Swarm, ip: string): Promise<void> {
    if (!swarm.hasNewcomer) return swarm.catchingUp ?? this.refresh(swarm, ip)
    swarm.hasNewcomer = false
    const done = Promise.allSettled([swarm.refreshing, swarm.root.reading])
      .then(() => this.refresh(swarm, ip))
      .finally(() => {
        if (swarm.catchingUp === done) swarm.catchingUp = undefined
      })
    swarm.catchingUp = done
    return done
  }

  /**
   * Reads the objects of a swarm whose views are too old: older than `rootMs` for the root, and
   * than `othersMs` for its branches.
   */
  async refreshAll(swarm: Swarm, rootMs: number, othersMs: number, ip?: string): Promise<void> {
    const isOld = ({ viewedAt }: SwarmObject, ms: number) => this.#parts.now() - viewedAt > ms
    if (isOld(swarm.root, rootMs)) await this.read(swarm.root, ip)
    // Reading an object may reveal more branches, so this continues until there are no old views.
    for (;;) {
      const old = [...swarm.objects()].filter(
        (object) => object !== swarm.root && isOld(object, othersMs)
      )
      if (old.length === 0) return
      await Promise.all(old.slice(0, VIEW_OBJECTS).map((object) => this.read(object, ip)))
    }
  }

  async #refresh(swarm: Swarm, ip?: string): Promise<void> {
    await this.read(swarm.root, ip)
    // A gateway that sees a split swarm for the first time reads it level by level, until it has
    // enough peers.
    for (let level = 0; level < swarm.levels; level++) {
      const others = [...swarm.objects()].filter((object) => object !== swarm.root)
      const oldest = others.sort((a, b) => a.askedAt - b.askedAt).slice(0, VIEW_OBJECTS)
      // If a branch does not answer, its peers are missing, but the others suffice.
      await Promise.allSettled(oldest.map((object) => this.read(object, ip)))
      if (swarm.cached >= VIEW_PEERS) return
    }
  }

  async #read(object: SwarmObject, ip?: string): Promise<void> {
    const askedAt = this.#parts.now()
    object.askedAt = askedAt
    const checksum = this.#parts.checksumOf?.(object.key)
    try {
      const view = await this.view(object, this.#parts.cachesAll ? ALL : SOME, ip)
      object.viewedAt = this.#parts.now()
      object.checksum = checksum
      object.failed = undefined
      this.#parts.update(object, view, askedAt)
    } catch (error) {
      object.failed = { at: this.#parts.now(), error }
      if (isOutage(error) && error.code === 'SWARM_UNREACHABLE') await this.#readOwnCopy(object)
      throw error
    }
  }

  /** In an outage, caches the peers in the node's own copy of the object. */
  async #readOwnCopy(object: SwarmObject): Promise<void> {
    // A get of the own copy has no payload, so it fails for objects that need one. That failure is
    // ignored, because the caller reports the outage in any case.
    const read = await ownCopy(this.#parts.node, object.key).catch(() => undefined)
    if (read !== undefined)
      this.#parts.update(object, viewOf(object, read), Number.NEGATIVE_INFINITY)
  }

  /** All peers of an object. An object with other code than swarm.aso.js may return only some. */
  async allPeers(object: SwarmObject): Promise<readonly KnownPeer[]> {
    const { seeds, leechers } = await this.view(object, ALL)
    return [...seeds, ...leechers]
  }

  /**
   * Reads all objects of a swarm without using the cache. An object that refuses the get counts as
   * empty, because anybody may have put another object under its key.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  async uncached(swarm: Swarm, peers: 'some' | 'all'): Promise<View[]> {
    const views: View[] = []
    for (const object of swarm.objects()) {
      const view = await this.view(object, peers === 'all' ? ALL : SOME).catch(
        (error: BittorrentError) => {
          if (error.code === 'SWARM_REFUSED') return NOTHING
          throw error
        }
      )
      views.push(view)
      // This adds the object's branches to the loop.
      if (view.branches > 0) swarm.update(object, { ...NOTHING, branches: view.branches }, 0)
    }
    return views
  }

  /**
   * Asks an object, and caches nothing.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED
   */
  async view(object: SwarmObject, payload: Value, ip?: string): Promise<View> {
    const holders = ip === undefined ? [] : [holderOf(ip)]
    const release = this.#inFlight.tryTake(holders)
    if (release === undefined) throw TOO_MANY
    const get = () => this.#get(object.key, payload)
    try {
      return viewOf(object, await this.#backlog.run(get, { group: holders[0], holders }))
    } catch (error) {
      throw this.#parts.failure(object.key, error)
    } finally {
      release()
    }
  }

  /** Resolves when the gets that are being retried now have ended. */
  async settleRetries(): Promise<void> {
    await Promise.allSettled(this.#refused)
  }

  #get(key: string, payload: Value): Promise<GetResult> {
    const noteRefusal = (error: unknown) => {
      if (hasCode(error, 'BUSY')) this.#refused.add(got)
      throw error
    }
    const got: Promise<GetResult> = whileBusy(() =>
      this.#parts.node.get(key, { payload }).catch(noteRefusal)
    )
    return got.finally(() => this.#refused.delete(got))
  }
}

function viewOf({ key, swarm }: SwarmObject, read: GetResult): View {
  if (!read.found) return NOTHING
  const views = valuesOf(read).flatMap((value) => readView(value, swarm.family) ?? [])
  if (views.length > 0) return mergeViews(views)
  throw new BittorrentError(
    'SWARM_REFUSED',
    `${key} did not answer with peers: onGet has to return { seeds, leechers } as bytes, unless the object has "perClient: true" and no onUpdate`,
    { key }
  )
}
