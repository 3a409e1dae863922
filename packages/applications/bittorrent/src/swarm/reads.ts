// Refreshes the cache of swarms (keeper.ts) by reading the Halley objects that hold their peers. A view is the cached answer of one object.
// Each object is read by one get at a time, however many clients wait for it, and the total number of gets is limited. A get is charged to
// the address `ip` of the client that causes it, so that one address cannot use them all.
// A swarm begins as one object, its root. A full object names branches, which take later peers and may split in turn (swarm.ts).
import { Shares } from '@halley/membership'
import type { HalleyNode } from 'halley'
import { holderOf } from '../addresses.ts'
import { BittorrentError, swarmError } from '../errors.ts'
import { FAILED_MS, MAX_READS, VIEW_OBJECTS, VIEW_PEERS } from './limits.ts'
import { type KnownPeer, mergeViews, NOTHING, readView, type View } from './record.ts'
import type { Swarm, SwarmObject } from './swarm.ts'

export class ObjectReads {
  readonly #node: Pick<HalleyNode, 'get'>
  readonly #now: () => number
  readonly #update: (object: SwarmObject, view: View, askedAt: number) => void
  readonly #inFlight = new Shares(MAX_READS)

  constructor(
    node: Pick<HalleyNode, 'get'>,
    now: () => number,
    update: (object: SwarmObject, view: View, askedAt: number) => void
  ) {
    this.#node = node
    this.#now = now
    this.#update = update
  }

  /** Reads one object. @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE, SWARM_REFUSED */
  read(object: SwarmObject, ip?: string): Promise<void> {
    const { failed } = object
    if (failed !== undefined && this.#now() - failed.at < FAILED_MS) return Promise.reject(failed.error)
    object.reading ??= this.#read(object, ip).finally(() => {
      object.reading = undefined
    })
    return object.reading
  }

  /** Reads the root object of a swarm, and some of the others: those that were read least recently. */
  refresh(swarm: Swarm, ip?: string): Promise<void> {
    swarm.refreshing ??= this.#refresh(swarm, ip).finally(() => {
      swarm.refreshing = undefined
    })
    return swarm.refreshing
  }

  /** Reads the objects of a swarm whose views are too old: older than `rootMs` for the root, and than `othersMs` for its branches. */
  async refreshAll(swarm: Swarm, rootMs: number, othersMs: number, ip?: string): Promise<void> {
    const isOld = ({ viewedAt }: SwarmObject, ms: number) => this.#now() - viewedAt > ms
    if (isOld(swarm.root, rootMs)) await this.read(swarm.root, ip)
    // Reading an object may reveal more branches, so this continues until there are no old views.
    for (;;) {
      const old = [...swarm.objects()].filter((object) => object !== swarm.root && isOld(object, othersMs))
      if (old.length === 0) return
      await Promise.all(old.slice(0, VIEW_OBJECTS).map((object) => this.read(object, ip)))
    }
  }

  async #refresh(swarm: Swarm, ip?: string): Promise<void> {
    await this.read(swarm.root, ip)
    // A gateway that sees a split swarm for the first time reads it level by level, until it has enough peers.
    for (let level = 0; level < swarm.levels; level++) {
      const others = [...swarm.objects()].filter((object) => object !== swarm.root)
      const oldest = others.sort((a, b) => a.askedAt - b.askedAt).slice(0, VIEW_OBJECTS)
      // If a branch does not answer, its peers are missing, but the others suffice.
      await Promise.allSettled(oldest.map((object) => this.read(object, ip)))
      if (swarm.cached >= VIEW_PEERS) return
    }
  }

  async #read(object: SwarmObject, ip?: string): Promise<void> {
    const release = this.#inFlight.tryTake(ip === undefined ? [] : [holderOf(ip)])
    if (release === undefined)
      throw new BittorrentError('SWARM_BUSY', 'too many swarms are being looked up; try again later', {
        allowed: MAX_READS
      })
    const askedAt = this.#now()
    object.askedAt = askedAt
    try {
      const view = await this.#view(object)
      object.viewedAt = this.#now()
      object.failed = undefined
      this.#update(object, view, askedAt)
    } catch (error) {
      object.failed = { at: this.#now(), error }
      throw error
    } finally {
      release()
    }
  }

  /** All peers of an object. An object with older or third-party code returns only some. */
  async allPeers(object: SwarmObject): Promise<readonly KnownPeer[]> {
    const { seeds, leechers } = await this.#view(object, true)
    return [...seeds, ...leechers]
  }

  async #view({ key, swarm }: SwarmObject, all = false): Promise<View> {
    const payload = { most: VIEW_PEERS, ...(all ? { all } : {}) }
    const { found, value, siblings } = await this.#node.get(key, { payload }).catch((error: unknown) => {
      throw swarmError(key, error)
    })
    if (!found) return NOTHING
    const views = (siblings ?? [{ value }]).map((reply) => readView(reply.value, swarm.family))
    const read = views.filter((view) => view !== undefined)
    if (read.length > 0) return mergeViews(read)
    throw new BittorrentError('SWARM_REFUSED', `${key} did not answer with peers`, { key })
  }
}
