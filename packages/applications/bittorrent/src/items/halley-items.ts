// Stores the items of BitTorrent's DHT (BEP 44, see item.ts) as Halley objects that run
// item.aso.js. Every gateway therefore sees the same items, and a compare-and-swap works across all
// of them, because an object handles one event at a time.
//
// Signatures are checked twice. The object checks what is put. This module checks what is read,
// because anybody may put any object under a free key, and because an item's DHT key (its target)
// is a SHA-1 hash, which handlers cannot compute.

import { readFileSync } from 'node:fs'
import type { HalleyNode, Value } from 'halley'
import { whileBusy } from '../busy.ts'
import { hasCode } from '../errors.ts'
import { Backlog, type Load } from '../load/backlog.ts'
import { valuesOf } from '../shared-map.ts'
import { type Item, type Items, isAuthentic, type PutResult, type StoredItem } from './item.ts'

/**
 * The most requests in flight. Even an overloaded node accepts sixteen. Further ones wait in
 * `#backlog`.
 */
const MAX_REQUESTS = 16

export class HalleyItems implements Items {
  readonly #node: Pick<HalleyNode, 'get' | 'put'>
  #code: string | undefined
  readonly #backlog: Backlog

  constructor(node: Pick<HalleyNode, 'get' | 'put'>, load?: Load) {
    this.#backlog = new Backlog(MAX_REQUESTS, load)
    this.#node = node
  }

  async get(target: Uint8Array): Promise<StoredItem | undefined> {
    const values = valuesOf(await this.#inTurn(() => this.#node.get(keyOf(target))))
    const items = values
      .flatMap((one) => itemOf(one) ?? [])
      .filter((item) => isAuthentic(item, target))
    if (items.length === 0) return undefined
    return items.reduce((a, b) => ((b.seq ?? 0) > (a.seq ?? 0) ? b : a))
  }

  async put(target: Uint8Array, item: Item, cas?: number | bigint): Promise<PutResult> {
    const value = { ...item, ...(cas === undefined ? {} : { cas }) } as unknown as Value
    try {
      await this.#inTurn(() => this.#write(keyOf(target), value))
      return 'stored'
    } catch (error) {
      if (!hasCode(error, 'REFUSED')) throw error
      return this.#reason(target, item, cas)
    }
  }

  #inTurn<T>(request: () => Promise<T>): Promise<T> {
    return this.#backlog.run(() => whileBusy(request))
  }

  async #write(key: string, value: Value): Promise<void> {
    const update = () => this.#node.put(key, { value, update: true })
    try {
      await update()
      return
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error
    }
    this.#code ??= readFileSync(new URL('./item.aso.js', import.meta.url), 'utf8')
    try {
      await this.#node.put(key, { code: this.#code, value, ifAbsent: true })
    } catch (error) {
      if (!hasCode(error, 'PRECONDITION_FAILED')) throw error
      // Another gateway has just created the object.
      await update()
    }
  }

  /**
   * Finds out why a put was refused, by comparing it with the stored item. The object itself gives
   * no reason.
   */
  async #reason(
    target: Uint8Array,
    { seq = 0 }: Item,
    cas: number | bigint | undefined
  ): Promise<PutResult> {
    const stored = await this.get(target)
    if (stored?.seq === undefined) return 'refused'
    if (cas !== undefined && cas !== stored.seq) return 'casMismatch'
    return seq <= stored.seq ? 'sequenceOld' : 'refused'
  }
}

function keyOf(target: Uint8Array): string {
  return `bittorrent/item/${Buffer.from(target).toString('hex')}`
}

// Checks the form of the state, because another client may have put something else under the key.
function itemOf(value: Value | undefined): StoredItem | undefined {
  if (typeof value !== 'object' || value === null || !('v' in value)) return undefined
  const { v, k, sig, seq, salt, heardAt } = value as { readonly [name: string]: Value | undefined }
  if (!(v instanceof Uint8Array)) return undefined
  if (!(k instanceof Uint8Array)) return { v }
  if (!(sig instanceof Uint8Array) || (typeof seq !== 'number' && typeof seq !== 'bigint'))
    return undefined
  return {
    v,
    k,
    sig,
    seq,
    ...(salt instanceof Uint8Array ? { salt } : {}),
    ...(typeof heardAt === 'number' && { heardAt })
  }
}
