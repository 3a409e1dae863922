// Deduplicates the source code of a Raft group's objects. Each distinct source is stored once, with
// a reference count, and objects name it by an id (format.ts has the keys). These keys sort before
// the objects, so even a partial snapshot, from which a recovery may continue, has the code of all
// its objects.

import { LruMap } from '@halley/basics'
import { type Code, idOfCode, type Sibling } from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { BYTES, CODE, HIGHEST_SUM, KEYS, readVersion } from './format.ts'
import type { View } from './view.ts'

/** How many decoded codes are cached. */
const CACHED_CODES = 8

/** Reads one object without a cache. @throws Damaged */
export function versionIn(view: Pick<View, 'read'>, name: string): Sibling | undefined {
  const bytes = view.read(KEYS.object + name)
  return bytes && readVersion(new Codes(view), bytes)
}

export class Codes {
  readonly #view: Pick<View, 'read'>
  readonly #cache = new LruMap<string, Code>(CACHED_CODES)
  readonly #ids = new WeakMap<Code, string>()

  constructor(view: Pick<View, 'read'>) {
    this.#view = view
  }

  idOf(code: Code): string {
    const known = this.#ids.get(code)
    if (known !== undefined) return known
    const id = idOfCode(code)
    this.#ids.set(code, id)
    return id
  }

  /** @throws Damaged */
  read(id: string): Code {
    const code = this.#cache.get(id) ?? CODE.decode(this.#view.read(KEYS.code + id))
    this.#cache.set(id, code)
    // The stored id is remembered, since another release may have computed it differently.
    this.#ids.set(code, id)
    return code
  }

  /** The changes for an object whose code changes from `before` to `after`. */
  changes(before: Code | undefined, after: Code | undefined): Change[] {
    if (before === after || (before && after && this.idOf(before) === this.idOf(after))) return []
    return [
      ...(before ? this.#release(this.idOf(before)) : []),
      ...(after ? this.#retain(after) : [])
    ]
  }

  #retain(code: Code): Change[] {
    const id = this.idOf(code)
    const uses = this.#view.read(KEYS.uses + id) === undefined ? 0 : this.#uses(id)
    const counted: Change = [KEYS.uses + id, BYTES.encode(Math.min(uses + 1, HIGHEST_SUM))]
    // Not from the cache, so that an import replaces damaged code.
    const isStored = CODE.tryDecode(this.#view.read(KEYS.code + id)) !== undefined
    return isStored ? [counted] : [counted, [KEYS.code + id, CODE.encode(code)]]
  }

  #release(id: string): Change[] {
    const uses = this.#uses(id)
    if (uses > 1) return [[KEYS.uses + id, BYTES.encode(uses - 1)]]
    return [
      [KEYS.uses + id, null],
      [KEYS.code + id, null]
    ]
  }

  /**
   * The reference count of a code. A damaged count is read as the highest. The code then stays for
   * good, since some object may need it.
   */
  #uses(id: string): number {
    return BYTES.tryDecode(this.#view.read(KEYS.uses + id)) ?? HIGHEST_SUM
  }
}
