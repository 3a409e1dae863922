// Maintains the indexes of one group's instances, for one term of its leader
// (docs/internals/ordered.md). The log entry that changes an instance also changes its index
// entries, whatever the cause: a call, an import, a deletion or the end of a lifetime.
//
//   the catalog asks for it ──► building ──all instances are read──► ready
//                                  └──────────► dropped ◄──────────────┘    then swept
//
// An index is dropped when the catalog no longer has it, and whenever it may be wrong: after
// changes that bypassed it, a recovery, or damage. If the catalog still has it, it is then built
// again.
//
// Each build of an index has a slot, whose name is the prefix of its keys (format.ts). Its stored
// head has the definition, the state, the revision of a catalog that has the index, and the cursor:
// the id up to which the build has read. The census counts instances by kind: their version and key
// types.
//
// `store.seal()` appends the log entry in which calls are being batched, so that the view has their
// objects. That runs `update`, which may drop a slot.

import { LruMap, type Millis } from '@halley/basics'
import {
  expiryOfEntry,
  INDEX_LIMITS,
  type Indexed,
  Indexer,
  itemOfEntry,
  NOT_INDEXED,
  spanOfKey,
  uniqueKeyAt
} from '@halley/class-model'
import {
  bareKey,
  type EncodedValue,
  type Failure,
  type Key,
  keyText,
  ModelError,
  orderedKey,
  parseStub,
  type Sibling,
  type Span,
  textKey,
  under
} from '@halley/model'
import { addRemovals, type Change, numberKey, type Pair } from '../disk/journal.ts'
import { Damaged, unlessDamaged } from '../disk/layout.ts'
import { KEYS, readVersion } from '../objects/format.ts'
import { Codes } from '../objects/sources.ts'
import type { Draft, Store } from '../objects/store.ts'
import { ENTRY_ROOM, type EntrySize, isWithin, sizeOf } from '../raft/entry-size.ts'
import type { Log } from '../raft/log.ts'
import type { LeaderParts } from '../shared-parts.ts'
import type { Background } from './background.ts'
import { Census, kindOf } from './census.ts'
import { Claims, type ClaimsInit, type NewKeys } from './claims.ts'
import {
  ENTRIES,
  FAILURES,
  HEAD,
  type Head,
  INDEX_KEYS,
  INDEX_TOTALS,
  type IndexCatalog,
  type IndexTotals,
  NO_INDEX_TOTALS,
  REASON_CHARACTERS,
  TOTALS
} from './format.ts'

/** What the indexes of a node's groups share. */
export interface IndexParts extends Pick<ClaimsInit, 'askAllGroups'> {
  readonly catalog: () => IndexCatalog
  readonly background: Background
  /** Called when a group's part of this index has changed. */
  readonly changed: (id: string) => void
}

export interface GroupIndexesInit extends LeaderParts {
  readonly store: Store
  readonly indexing: IndexParts
  /** Whether the group takes further entries. */
  readonly hasRoom: () => boolean
}

/** One build of an index. */
export interface Slot {
  readonly name: string
  head: Head
  totals: IndexTotals
  readonly indexer: Indexer
  /**
   * Counts the instances by version (census.ts). It normally advances and ends with the build. It
   * is behind the build if it had to begin again for a stored index, and is never ahead.
   */
  readonly census: Census
  /** The index of the last log entry that may have changed this slot. */
  stamp: number
  /** Why the build cannot continue, if storage is full. */
  stalled?: string | undefined
  /**
   * Cache of the entries of the last two versions that were indexed. A call's new version is
   * indexed twice (`check` and `update`), and is then the former version of the next call.
   */
  readonly recent: [Sibling, Indexed][]
  /** Cache of the first entries of recent spans (`page`). `isWhole`: these are all that it has. */
  readonly pages: LruMap<
    string,
    { readonly stamp: number; readonly pairs: Pair[]; isWhole: boolean }
  >
}

/**
 * What a draft (a new version of an object that is not in the log yet) does to the indexes, if they
 * can take it.
 */
interface Checked {
  /** By how many bytes the indexes grow. */
  readonly growth: number
  /**
   * The keys that it adds to unique indexes. The write has to claim them first, which asks all
   * groups (claims.ts).
   */
  readonly newKeys: readonly NewKeys[]
  /** The most that it adds to an entry of the log. */
  readonly size?: EntrySize
}

const UNCHANGED: Checked = { growth: 0, newKeys: [] }

/**
 * How many keys a write may change besides the entries: the totals of the index, and two counts of
 * its census.
 */
const COUNTS_CHANGED = 3

/**
 * What one step reads at most, when an index is built or a dropped one is removed. It takes a few
 * milliseconds.
 */
const STEP = { instances: 200, keys: 1_000, bytes: 256 * 1024 }

const CACHED = { pages: 4, entries: 8 }

const NO_SLOTS: readonly Slot[] = []

const DAMAGED: Indexed = { ...NOT_INDEXED, failure: 'the instance is damaged on the disk' }

export class GroupIndexes {
  readonly claims: Claims
  readonly #init: GroupIndexesInit
  readonly #byId = new Map<string, Slot>()
  readonly #byClass = new Map<string, readonly Slot[]>()
  /** The names of the slots that wait to be swept. */
  readonly #dropped = new Set<string>()
  /**
   * The catalog that `follow` has applied. A drop clears it, so that the next `follow` builds the
   * index again.
   */
  #catalog: IndexCatalog | undefined
  #isWorking = false
  #isOver = false

  constructor(init: GroupIndexesInit) {
    const { store, leader, log, epoch } = init
    this.#init = init
    this.claims = new Claims({ ...init, askAllGroups: init.indexing.askAllGroups })
    const changes: Change[] = []
    for (const [key, bytes] of store.view.scan(under(INDEX_KEYS.head))) {
      const name = key.slice(INDEX_KEYS.head.length)
      const head = HEAD.tryDecode(bytes)
      const totals = this.#totalsOf(name)
      if (head === undefined || head.state === 'dropped') this.#dropped.add(name)
      else {
        const isSound =
          totals !== undefined && head.epoch === epoch && isUnchangedSince(log, head.term)
        const slot = this.#add(name, { ...head, term: leader.term }, totals ?? NO_INDEX_TOTALS)
        if (isSound) changes.push(headChange(slot), ...slot.census.resume(store.view, head.term))
        else changes.push(this.#drop(slot))
      }
    }
    if (changes.length > 0) store.append(changes)
  }

  /** The group's time. */
  get time(): Millis {
    return this.#init.store.time
  }

  slotOf(id: string): Slot | undefined {
    return this.#byId.get(id)
  }

  /** The entries or the failures of an index, by their positions. */
  *scan({ name }: Slot, table: string, { after, before, reverse }: Span): Iterable<Pair> {
    if (after >= before) return
    const start = INDEX_KEYS.content + name + table
    const span = { after: start + after, before: start + before, reverse }
    for (const [key, value] of this.#init.store.view.scan(span))
      yield [key.slice(start.length), value]
  }

  /**
   * Like a scan of the entries. The first few are cached until the index changes, because most
   * groups give a page no more than those.
   */
  *page(slot: Slot, span: Span): Iterable<Pair> {
    const name = `${span.reverse} ${span.after.length} ${span.after}${span.before}`
    const known = slot.pages.get(name)
    const page =
      known?.stamp === slot.stamp ? known : { stamp: slot.stamp, pairs: [], isWhole: false }
    slot.pages.set(name, page)
    yield* page.pairs
    if (page.isWhole) return
    const last = page.pairs.at(-1)?.[0]
    const rest = last === undefined ? span : { ...span, [span.reverse ? 'before' : 'after']: last }
    for (const pair of this.scan(slot, ENTRIES, rest)) {
      if (page.pairs.length < CACHED.entries) page.pairs.push(pair)
      yield pair
    }
    page.isWhole = page.pairs.length < CACHED.entries
  }

  /** Whether an instance has this key. It may append entries. */
  isTaken(slot: Slot, key: string): boolean {
    for (let span = spanOfKey(key); ;) {
      const [entry] = this.scan(slot, ENTRIES, span)
      if (entry === undefined) return false
      if (!this.#removeIfExpired(slot, entry)) return true
      span = { ...span, after: entry[0] }
    }
  }

  /**
   * Removes the instance of an entry if it has expired, and returns whether it is gone. Its key is
   * free only once it is removed, because the next leader's clock may be behind.
   */
  #removeIfExpired({ head, totals }: Slot, entry: Pair): boolean {
    const { store } = this.#init
    if (totals.expiring === 0 || (expiryOfEntry(entry[1]) ?? Infinity) > store.time) return false
    try {
      return (
        store.load(orderedKey(`${head.className}/${itemOfEntry(head.definition, entry).id}`)) ===
        undefined
      )
    } catch (error) {
      if (error instanceof Damaged || error instanceof ModelError) return false
      throw error
    }
  }

  /** Creates and drops indexes, if the node's catalog has changed. It may append entries. */
  follow(): void {
    const { indexing, store, leader, log, epoch } = this.#init
    const catalog = indexing.catalog()
    if (catalog === this.#catalog) return
    this.#catalog = catalog
    const { revision, indexes } = catalog
    for (const slot of [...this.#byId.values()]) {
      if (revision <= slot.head.revision) continue
      const wanted = indexes.get(slot.head.id)
      if (wanted === undefined) this.rebuild(slot)
      else this.#keep(slot, wanted.definition, revision)
    }
    for (const [id, { className, definition }] of indexes) {
      if (this.#byId.has(id)) continue
      store.seal()
      const [first] = store.view.scan(instancesAfter(className, ''))
      const progress = {
        state: first === undefined ? 'ready' : 'building',
        cursor: '',
        scanned: 0
      } as const
      const head = { id, className, definition, revision, epoch, term: leader.term, ...progress }
      const slot = this.#add(numberKey(log.last.index + 1), head, NO_INDEX_TOTALS)
      store.append([headChange(slot), slot.census.advance(head.state === 'ready' ? undefined : '')])
    }
    // `#drop` may have cleared this meanwhile.
    this.#catalog = catalog
    this.#work()
  }

  /**
   * Keeps an index that the new catalog still has. A change of `unique` does not affect the
   * entries, so it needs no new build.
   */
  #keep(slot: Slot, definition: Head['definition'], revision: number): void {
    slot.head = { ...slot.head, revision }
    if (definition.unique === slot.head.definition.unique) return
    this.#init.store.seal()
    if (this.#byId.get(slot.head.id) !== slot) return
    slot.head = { ...slot.head, definition }
    this.#touch(slot)
    this.#init.store.append([headChange(slot)])
  }

  /** Drops the index. It is built again if the catalog has it. */
  rebuild(slot: Slot): void {
    this.#init.store.seal()
    if (this.#byId.get(slot.head.id) === slot) this.#init.store.append([this.#drop(slot)])
  }

  /**
   * Rebuilds the indexes of an object's class, because an import replaces the damaged object, and
   * its old entries cannot be derived.
   */
  replacing(key: Key): void {
    for (const slot of this.#slotsOf(key)) this.rebuild(slot)
  }

  /**
   * Returns what a draft does to the indexes, or why they cannot take it.
   *
   * Only a change by the instance's own code is refused, and only if the indexes could hold the
   * instance before. Otherwise an index could keep an instance from being imported, upgraded or
   * repaired. A call that upgrades its instance may still be refused, because the sweep of the
   * class (classes/src/classes/sweep.ts) upgrades that instance anyway.
   *
   * @param upgradedState the state between an upgrade and the rest of its event
   */
  check(
    { key, before, after }: Draft,
    cause: 'call' | 'import' | 'other',
    upgradedState: EncodedValue | undefined
  ): Checked | Failure {
    const slots = this.#slotsOf(key)
    if (slots.length === 0) return UNCHANGED
    const newKeys: NewKeys[] = []
    const size = { changes: 0, bytes: 0 }
    let growth = 0
    for (const slot of slots) {
      if (isSame(slot, before, after)) continue
      const id = bareKey(key).slice(slot.head.className.length + 1)
      const [was, is] = [indexedIn(slot, id, before), indexedIn(slot, id, after)]
      growth += is.bytes - was.bytes
      size.changes += was.entries.size + is.entries.size + COUNTS_CHANGED
      size.bytes += was.bytes + is.bytes
      // A key needs no claim if it comes from an import, or from the instance's upgrade alone.
      if (slot.head.definition.unique && cause !== 'import') {
        const upgraded = upgradedState ? slot.indexer.of(id, upgradedState, undefined) : NOT_INDEXED
        const keys = keysAdded(slot, is, [was, upgraded])
        if (keys.length > 0) newKeys.push({ ...this.#described(slot), keys })
      }
      const isUpgrade = before !== undefined && before.code?.hash !== after?.code?.hash
      const isByOwnCode = cause === 'call' || (cause === 'other' && !isUpgrade)
      const wasHeld = was.failure === undefined
      if (!isByOwnCode || !wasHeld) continue
      const version = parseStub(after?.code?.source)?.version ?? 0
      const declared = this.#catalog?.indexes.get(slot.head.id)?.declared.get(version)
      // Only the versions of the class that declare the index are bound by it.
      if (declared === undefined) continue
      // Only a list gives an instance several entries in one index, so the limit on all its entries
      // together is checked only when such a list grows.
      const hasListGrown = is.entries.size > 1 && is.bytes > was.bytes
      const reason =
        is.failure ??
        typeFailure(slot, isUpgrade ? NOT_INDEXED : was, is, declared.types) ??
        (hasListGrown ? sumFailure(slots, id, after) : undefined)
      if (reason === undefined) continue
      const message = `the index ${declared.name} cannot hold the instance: ${reason}. Nothing was changed`
      return { code: 'INDEX_KEY_INVALID', message, details: { index: declared.name } }
    }
    return { growth, newKeys, size }
  }

  /**
   * Describes an index for error messages. Only the catalog has the name of an index, and this
   * node's copy may be older than the index. The id then stands in for the name.
   */
  #described({ head: { id, definition } }: Slot): Omit<NewKeys, 'keys'> {
    const declared = [...(this.#catalog?.indexes.get(id)?.declared.values() ?? [])]
    return { id, name: declared.at(-1)?.name ?? id, fields: definition.key }
  }

  /**
   * Adds the changes of the indexes to the log entry that changes this object. An index whose
   * changes do not fit into the entry is built again.
   */
  update(changes: Change[], { key, before, after }: Draft): void {
    let size: EntrySize | undefined
    for (const slot of this.#slotsOf(key)) {
      if (isSame(slot, before, after)) continue
      const { className, state, cursor } = slot.head
      const id = bareKey(key).slice(className.length + 1)
      // The build has yet to reach this instance, and will index it then.
      if (state === 'building' && textKey(id) > cursor) continue
      const [was, is] = [indexedIn(slot, id, before), indexedIn(slot, id, after)]
      // The changes of this index begin here.
      const start = changes.length
      size ??= sizeOf(changes)
      const totals = difference(changes, slot, slot.totals, id, was, is)
      const [left, joined] = [kindOf(before, was.types), kindOf(after, is.types)]
      if (left !== joined && slot.census.covers(id)) {
        const hasOtherKinds = [
          slot.census.add(changes, left, -1),
          slot.census.add(changes, joined, 1)
        ]
        if (hasOtherKinds.includes(true)) this.#touch(slot)
      }
      if (changes.length === start) continue
      if (isWithin(sizeOf(changes.slice(start), size), ENTRY_ROOM))
        this.#commit(changes, slot, totals)
      else changes.splice(start, changes.length, this.#drop(slot))
      size = sizeOf(changes.slice(start), size)
    }
  }

  close(): void {
    this.#isOver = true
    this.claims.close()
    for (const id of this.#byId.keys()) this.#init.indexing.changed(id)
  }

  #slotsOf(key: Key): readonly Slot[] {
    if (this.#byClass.size === 0) return NO_SLOTS
    const bare = bareKey(key)
    return this.#byClass.get(bare.slice(0, Math.max(0, bare.indexOf('/')))) ?? NO_SLOTS
  }

  #add(name: string, head: Head, totals: IndexTotals): Slot {
    const indexer = new Indexer(head.definition)
    const census = new Census(name, head.term)
    const pages: Slot['pages'] = new LruMap(CACHED.pages)
    const slot: Slot = { name, head, totals, indexer, census, stamp: 0, recent: [], pages }
    this.#byId.set(head.id, slot)
    this.#byClass.set(head.className, [...(this.#byClass.get(head.className) ?? []), slot])
    this.#touch(slot)
    return slot
  }

  /** Drops the index in memory. Returns the change that the next entry has to make. */
  #drop(slot: Slot): Change {
    const { id, className } = slot.head
    const others = this.#byClass.get(className)?.filter((other) => other !== slot) ?? []
    if (others.length === 0) this.#byClass.delete(className)
    else this.#byClass.set(className, others)
    this.#byId.delete(id)
    this.#dropped.add(slot.name)
    this.#catalog = undefined
    slot.head = { ...slot.head, state: 'dropped' }
    this.#touch(slot)
    // The definition is replaced by a tiny one, because even a full entry must have room for this
    // change. Nobody reads it again.
    return headChange({ ...slot, head: { ...slot.head, definition: { key: ['-'] }, cursor: '' } })
  }

  /**
   * Gives the slot a new stamp, which ends the watches of its index and outdates its cached pages.
   */
  #touch(slot: Slot): void {
    slot.stamp = this.#init.log.last.index + 1
    this.#init.indexing.changed(slot.head.id)
  }

  /**
   * Gives the slot its new totals, and adds the change that stores them to `changes`.
   * @param totals undefined if the index stays as it is
   */
  #commit(changes: Change[], slot: Slot, totals: IndexTotals | undefined): void {
    if (totals === undefined) return
    const former = slot.totals
    this.#touch(slot)
    const isKept =
      totals.bytes === former.bytes &&
      totals.entries === former.entries &&
      totals.expiring === former.expiring &&
      totals.unindexed === former.unindexed
    if (isKept) return
    this.#init.store.count(totals.bytes - former.bytes)
    slot.totals = totals
    changes.push([INDEX_KEYS.content + slot.name + TOTALS, INDEX_TOTALS.encode(totals)])
  }

  /** The stored totals of a slot. Undefined if they are damaged. */
  #totalsOf(name: string): IndexTotals | undefined {
    const bytes = this.#init.store.view.read(INDEX_KEYS.content + name + TOTALS)
    return bytes === undefined ? NO_INDEX_TOTALS : INDEX_TOTALS.tryDecode(bytes)
  }

  // ── in the background ──

  get #building(): Slot | undefined {
    return this.#byId.values().find(({ census }) => !census.isComplete)
  }

  /** Starts the background job that sweeps dropped slots and builds new ones, if one is needed. */
  #work(): void {
    const { indexing, hasRoom, leader, store } = this.#init
    if (this.#isWorking || (this.#dropped.size === 0 && this.#building === undefined)) return
    this.#isWorking = true
    indexing.background.add((committed) => {
      // A step must see all changes that precede its own entry, so the open entry is appended
      // first.
      if (!this.#isOver) store.seal()
      const [[dropped], building] = [this.#dropped, this.#building]
      this.#isWorking = !this.#isOver && (dropped ?? building) !== undefined
      if (!this.#isWorking) return 'done'
      if (!hasRoom()) return 'later'
      if (dropped !== undefined) this.#sweep(dropped)
      else if (!this.#build(building as Slot)) return 'later'
      leader.afterCommit(committed)
      return 'appended'
    })
  }

  /**
   * Counts the next instances, and indexes those that the build has not passed. Returns false if
   * there is no room for their entries.
   */
  #build(slot: Slot): boolean {
    const { store } = this.#init
    const { head, census } = slot
    const codes = new Codes(store.view)
    const changes: Change[] = []
    const kinds = new Map<string | undefined, number>()
    let { totals } = slot
    let { cursor } = census
    let { scanned } = head
    let read = 0
    let bytes = 0
    // This step is the last, unless a limit ends it while instances are left.
    let isLast = true
    for (const [key, value] of store.view.scan(instancesAfter(head.className, cursor))) {
      const isStepFull =
        read >= STEP.instances || changes.length >= STEP.keys || bytes >= STEP.bytes
      if (isStepFull) {
        isLast = false
        break
      }
      read++
      cursor = key.slice(KEYS.object.length + head.className.length + 1)
      const [id, version] = [keyText(cursor), unlessDamaged(() => readVersion(codes, value))]
      const indexed = version === undefined ? DAMAGED : indexedIn(slot, id, version)
      const kind = kindOf(version, indexed.types)
      kinds.set(kind, (kinds.get(kind) ?? 0) + 1)
      // Indexing skips most of a large state, so only an eighth of its size counts.
      bytes += indexed.bytes + value.length / 8
      // An instance that has its entries already is only counted. That happens if the census has
      // begun again, and is behind the build.
      if (head.state === 'ready' || cursor <= head.cursor) continue
      totals = difference(changes, slot, totals, id, NOT_INDEXED, indexed) ?? totals
      scanned++
    }
    slot.stalled = store.growthFailure(changes, totals.bytes - slot.totals.bytes)?.message
    if (slot.stalled !== undefined) return false
    if (isLast) slot.head = { ...head, scanned, state: 'ready', cursor: '' }
    else if (scanned > head.scanned) slot.head = { ...head, scanned, cursor }
    for (const [kind, instances] of kinds) census.add(changes, kind, instances)
    this.#commit(changes, slot, totals)
    store.append([...changes, census.advance(isLast ? undefined : cursor), headChange(slot)])
    return true
  }

  /**
   * Removes the next keys of a dropped index. Its totals sort last, so its storage is released
   * together with its last keys.
   */
  #sweep(name: string): void {
    const { store } = this.#init
    const start = INDEX_KEYS.content + name
    const changes: Change[] = []
    const hasMore = addRemovals(
      changes,
      store.view.scan({ after: start, before: start + TOTALS }),
      STEP
    )
    if (hasMore) return store.append(changes)
    this.#dropped.delete(name)
    store.count(-(this.#totalsOf(name)?.bytes ?? 0))
    store.append([...changes, [start + TOTALS, null], [INDEX_KEYS.head + name, null]])
  }
}

/**
 * Whether no leader after this term has changed the state. A leader that maintains indexes first
 * writes its term into their heads. So any change in a later term than the head's has bypassed the
 * index, and left it out of date.
 */
function isUnchangedSince(log: Log, term: number): boolean {
  for (let { index } = log.last; (log.termAt(index) as number) > term; index--)
    if (index === log.base.index || unlessDamaged(() => log.entry(index))?.changes.length !== 0)
      return false
  return true
}

function headChange({ name, head }: Slot): Change {
  return [INDEX_KEYS.head + name, HEAD.encode(head)]
}

function instancesAfter(className: string, id: string): Span {
  const start = `${KEYS.object + className}/`
  return { after: start + id, before: under(start).before }
}

/** Whether two versions have the same entries. It is a quick test, which may wrongly say no. */
function isSame({ indexer }: Slot, a: Sibling | undefined, b: Sibling | undefined): boolean {
  if (a === undefined || b === undefined || a.expiresAt !== b.expiresAt) return false
  return a.code?.hash === b.code?.hash && indexer.fields.isSame(a.state, b.state)
}

function indexedIn({ indexer, recent }: Slot, id: string, version: Sibling | undefined): Indexed {
  if (version === undefined || parseStub(version.code?.source) === undefined) return NOT_INDEXED
  for (const [known, indexed] of recent) if (known === version) return indexed
  const indexed = indexer.of(id, version.state, version.expiresAt)
  if (recent.push([version, indexed]) > 2) recent.shift()
  return indexed
}

/** The unique keys that an instance has now, and had in none of its earlier states. */
function keysAdded({ head }: Slot, is: Indexed, earlier: readonly Indexed[]): string[] {
  return [...is.entries.keys()]
    .filter((position) => !earlier.some(({ entries }) => entries.has(position)))
    .flatMap((position) => uniqueKeyAt(head.definition, position) ?? [])
}

/** Why the entries of an instance in all its indexes together exceed the limits, if they do. */
function sumFailure(
  slots: readonly Slot[],
  id: string,
  version: Sibling | undefined
): string | undefined {
  const { allEntries, allEntriesBytes } = INDEX_LIMITS
  let [entries, bytes] = [0, 0]
  for (const indexed of slots.map((slot) => indexedIn(slot, id, version))) {
    entries += indexed.entries.size
    bytes += indexed.bytes
  }
  if (entries <= allEntries && bytes <= allEntriesBytes) return undefined
  return `it would have ${entries} entries with ${bytes} bytes in all indexes; at most ${allEntries} with ${allEntriesBytes} bytes are allowed`
}

/**
 * Why a new key has a wrong type, if it has. A field must have its declared type. A field without
 * one must keep the type that it had before.
 */
function typeFailure(
  { head }: Slot,
  was: Indexed,
  is: Indexed,
  declared: Head['definition']['types']
): string | undefined {
  for (const [at, field] of head.definition.key.entries()) {
    const [former, type] = [was.types[at], is.types[at]]
    const wanted = (declared && Object.hasOwn(declared, field) ? declared[field] : former) ?? type
    if (type !== undefined && type !== former && type !== wanted)
      return `${field} must be a ${wanted}, and is a ${type}; a key cannot have mixed types`
  }
  return undefined
}

/**
 * Adds to `changes` what turns an instance's entries `was` into `is`. Returns the totals after
 * that, or undefined if nothing changes.
 */
function difference(
  changes: Change[],
  { name }: Slot,
  totals: IndexTotals,
  id: string,
  was: Indexed,
  is: Indexed
): IndexTotals | undefined {
  const [start, first] = [INDEX_KEYS.content + name, changes.length]
  for (const position of was.entries.keys())
    if (!is.entries.has(position)) changes.push([start + ENTRIES + position, null])
  for (const [position, value] of is.entries) {
    const former = was.entries.get(position)
    if (former === undefined || Buffer.compare(former, value) !== 0)
      changes.push([start + ENTRIES + position, value])
  }
  if (was.failure !== is.failure) {
    const reason =
      is.failure === undefined ? null : Buffer.from(is.failure.slice(0, REASON_CHARACTERS))
    changes.push([start + FAILURES + textKey(id), reason])
  }
  if (changes.length === first) return undefined
  return {
    entries: totals.entries + is.entries.size - was.entries.size,
    expiring: totals.expiring + expiringIn(is) - expiringIn(was),
    unindexed:
      totals.unindexed + Number(is.failure !== undefined) - Number(was.failure !== undefined),
    bytes: totals.bytes + is.bytes - was.bytes
  }
}

function expiringIn({ entries, isExpiring }: Indexed): number {
  return isExpiring ? entries.size : 0
}
