// The census of one index in one group: counts its instances by the version of their class and by
// the types of their keys. The node that runs a query learns from it whether some instance has
// fields that the query's code does not know, or a value of the wrong type.
//
// The log entry that changes an instance also changes the counts. Instances that are older than the
// census are counted by the scan that builds the index (group-indexes.ts). If a stored index has no
// census, or a damaged or outdated one, only the census begins again (`resume`).

import { INDEX_TYPES, type IndexType, type KeyTypes } from '@halley/class-model'
import { type ClassVersion, parseStub, type Sibling, textKey, under } from '@halley/model'
import type { Change } from '../disk/journal.ts'
import type { View } from '../objects/view.ts'
import { CENSUS, CENSUS_COUNT, CENSUS_HEAD, type CensusHead, COUNTS, INDEX_KEYS } from './format.ts'

/**
 * The instances of one kind are counted together. A kind is the text `VERSION HASH TYPES`. TYPES
 * has one character for each field of the key: the position of the value's type in INDEX_TYPES, or
 * `-` for null.
 */
type Kind = string

/** Undefined unless the object is an instance. */
export function kindOf(object: Sibling | undefined, types: KeyTypes): Kind | undefined {
  const stub = parseStub(object?.code?.source)
  return stub && `${stub.version} ${stub.hash} ${Array.from(types, characterOf).join('')}`
}

function characterOf(type: IndexType | undefined): string {
  return type === undefined ? '-' : String(INDEX_TYPES.indexOf(type))
}

export class Census {
  /** The prefix of the index's keys in the group's state. */
  readonly #start: string
  readonly #counts = new Map<Kind, number>()
  #head: CensusHead

  /** @param slot the name of this build of the index (format.ts) */
  constructor(slot: string, term: number) {
    this.#start = INDEX_KEYS.content + slot
    this.#head = { term, cursor: '', isComplete: false }
  }

  get isComplete(): boolean {
    return this.#head.isComplete
  }

  /** The instances up to this id, in UTF-8 bytes, are counted. */
  get cursor(): string {
    return this.#head.cursor
  }

  /** The versions that the instances have. One may occur several times. */
  get versions(): ClassVersion[] {
    return Array.from(this.#counts.keys(), (kind) => {
      const [version, hash = ''] = kind.split(' ')
      return { version: Number(version), hash }
    })
  }

  /** How many instances have a value in their key whose type is not the declared one. */
  mistyped(declared: KeyTypes): number {
    let instances = 0
    for (const [kind, count] of this.#counts) {
      const found = kind.slice(kind.lastIndexOf(' ') + 1)
      const isWrong = (type: IndexType | undefined, at: number): boolean =>
        type !== undefined && (found[at] ?? '-') !== '-' && found[at] !== characterOf(type)
      if (declared.some(isWrong)) instances += count
    }
    return instances
  }

  /** Whether the scan has passed this instance, so that its changes have to be counted. */
  covers(id: string): boolean {
    return this.#head.isComplete || textKey(id) <= this.#head.cursor
  }

  /**
   * Continues the stored census, unless that is damaged or was not kept. Returns the changes for
   * the leader's first entry.
   * @param lastTerm the term of the last leader that has kept the index
   */
  resume(view: View, lastTerm: number): Change[] {
    const head = CENSUS_HEAD.tryDecode(view.read(this.#start + CENSUS))
    const prefix = this.#start + COUNTS
    const stored = Array.from(view.scan(under(prefix)), ([key, bytes]) => {
      return { key, count: CENSUS_COUNT.tryDecode(bytes) }
    })
    if (head?.term !== lastTerm || stored.some(({ count }) => count === undefined))
      return [...stored.map(({ key }): Change => [key, null]), this.advance('')]
    for (const { key, count = 0 } of stored) this.#counts.set(key.slice(prefix.length), count)
    return [this.advance(head.isComplete ? undefined : head.cursor)]
  }

  /**
   * Records how far the scan has got, and returns the change that stores this.
   * @param cursor undefined once the scan has ended
   */
  advance(cursor: string | undefined): Change {
    this.#head = { term: this.#head.term, cursor: cursor ?? '', isComplete: cursor === undefined }
    return [this.#start + CENSUS, CENSUS_HEAD.encode(this.#head)]
  }

  /**
   * Adds to a count, and adds the change to `changes`. Returns whether the first instance of the
   * kind has come, or the last has gone.
   */
  add(changes: Change[], kind: Kind | undefined, instances: number): boolean {
    if (kind === undefined) return false
    const former = this.#counts.get(kind) ?? 0
    const count = former + instances
    if (count > 0) this.#counts.set(kind, count)
    else this.#counts.delete(kind)
    changes.push([this.#start + COUNTS + kind, count > 0 ? CENSUS_COUNT.encode(count) : null])
    return former === 0 || count <= 0
  }
}
