// The ordered objects of one Raft group, as its leader reads and writes them. The group's state is
// a sorted map of keys (format.ts), and a log entry is a list of changes to that map. This file
// turns the write of an object into such changes:
//
//   Draft ──► roomFailure ──► append              the write gets a log entry of its own
//                  └────────► join ──► seal       calls share the open entry (open-entry.ts),
//                                                 until `seal` appends it to the log
//
// `roomFailure` checks the storage limits ("room" is free space there). The position of the entry
// gives the object's revision (revisions.ts).
//
// Reads go through the `view`, which includes the changes of uncommitted entries. They throw
// Damaged if the stored data is corrupt.
//
// An object's "life" lasts from its creation to its deletion, and has the id `born`. Its
// "attachments" are the keyed values that are stored beside its state, such as its rows.

import type { Millis } from '@halley/basics'
import { hasConnections, hasExportedRows } from '@halley/class-model'
import {
  type Actor,
  type AttachmentChange,
  type Attachments,
  bareKey,
  CONNECTIONS_TABLE,
  CONTENT_FIELDS,
  type Content,
  entryOfRevision,
  type Failure,
  isKey,
  isOwnKey,
  justBefore,
  type Key,
  keyText,
  NO_ATTACHMENTS,
  type ObjectRecord,
  orderedKey,
  revisionAt,
  type Sibling,
  siblingBytes,
  textKey,
  under,
  type Visitor,
  versionOf
} from '@halley/model'
import { type Change, keyNumber, numberKey } from '../disk/journal.ts'
import { unlessDamaged } from '../disk/layout.ts'
import type { Listed, Listing, Page, ResultFields } from '../questions.ts'
import { type EntrySize, sizeOf } from '../raft/entry-size.ts'
import type { LeaderParts } from '../shared-parts.ts'
import {
  type Attaching,
  attach,
  attachedBytes,
  attachmentsIn,
  garbageMark,
  nextSweep
} from './attached.ts'
import { viewAt } from './consistent-snapshots.ts'
import { DecodedObjects } from './decoded-objects.ts'
import {
  BYTES,
  CLOCKS,
  countOf,
  HIDDEN,
  HIGHEST_SUM,
  KEYS,
  MARK,
  OBJECT,
  readVersion,
  roomKey
} from './format.ts'
import { GroupClock } from './group-clock.ts'
import { OpenEntry } from './open-entry.ts'
import { Positions } from './revisions.ts'
import { Codes, versionIn } from './sources.ts'
import { type Readable, View } from './view.ts'

export interface StoreInit extends LeaderParts {
  /** Why the members' disks cannot take these changes, if so. */
  readonly diskFailure: (changes: readonly Change[], shrinks: boolean) => Failure | undefined
  /** The changes that store the receipts (receipts.ts) of the requests since the last entry. */
  readonly recorded: () => Change[]
  /**
   * An entry is about to change these attachments: keyed values beside the object's state, such as
   * its rows.
   */
  readonly changing: (version: Sibling, changes: readonly AttachmentChange[]) => void
  /** The former values that an entry with these changes has to save for consistent snapshots. */
  readonly preserve: (changes: readonly Change[]) => readonly Change[]
  /** Adds the changes of indexes to those of an entry that changes the object. */
  readonly index: (changes: Change[], change: Draft) => void
  /**
   * An entry has deleted the object, or an import has replaced it. `before` and `after` are the ids
   * of the lives.
   */
  readonly replaced: (key: Key, before: string | undefined, after: string | undefined) => void
  /** An entry has changed the object. `dueAt`: when it has to be woken next. */
  readonly changed: (key: Key, dueAt: Millis | undefined) => void
}

/** A new version of an object, or its removal, that is not in the log yet. */
export interface Draft {
  readonly key: Key
  readonly before: Sibling | undefined
  readonly after: Sibling | undefined
  /** Changes of the attachments of `after`. */
  readonly attached?: readonly AttachmentChange[] | undefined
  /**
   * An import collects rows in a hidden object (imports.ts). The draft removes that object, and
   * `after` takes over its id and its rows.
   */
  readonly staged?: { readonly key: Key; readonly version: Sibling } | undefined
}

/**
 * A page of a listing ends at this size, so that it fits into a message even with its last object.
 */
const PAGE_BYTES = 2 * 1024 * 1024

export class Store {
  readonly view: View
  readonly clock: GroupClock
  readonly #init: StoreInit
  readonly #codes: Codes
  readonly #positions: Positions
  readonly #cache: DecodedObjects
  #open: OpenEntry | undefined
  #mayHaveGarbage = true
  /** Bytes from `count` that no entry has recorded yet. */
  #uncounted = 0
  /**
   * Cache of the changes to each draft's attachments. They are needed twice: to check the storage
   * limits, and to append the draft.
   */
  readonly #attaching = new WeakMap<Draft, Attaching>()

  constructor(init: StoreInit) {
    this.#init = init
    this.view = new View(init.log)
    this.#cache = new DecodedObjects(init.groups)
    init.leader.seal = () => this.seal()
    this.#codes = new Codes(this.view)
    this.#positions = new Positions(this.view, init.epoch, init.log.last.index)
    const stored = CLOCKS.tryDecode(this.view.read(KEYS.clocks))
    this.clock = new GroupClock(init, stored ?? { time: 0, age: this.#ageOfReceipts() })
  }

  /**
   * Estimates the group's age (how long it has had leaders, group-clock.ts) from the newest
   * receipt, if the stored age is damaged. Beginning at 0 again would hide all receipts, and
   * retries would run twice.
   */
  #ageOfReceipts(): Millis {
    let generation = 0
    for (const [key] of this.view.scan(under(KEYS.receipt)))
      generation = keyNumber(key, KEYS.receipt.length) || 0
    return Math.min(generation * this.#init.options.receiptMs, HIGHEST_SUM)
  }

  get time(): Millis {
    return this.clock.time
  }

  get age(): Millis {
    return this.clock.age
  }

  /**
   * The object as it is now. If its lifetime is over, it is removed by an entry, so that no later
   * leader can show it again.
   */
  load(key: Key): Sibling | undefined {
    const version = this.#stored(key)
    if (version?.expiresAt === undefined || version.expiresAt > this.time) return version
    this.append([], { key, before: version, after: undefined })
    return undefined
  }

  /** Like `load`, but removes nothing. */
  peek(key: Key): Sibling | undefined {
    return this.#open?.find(key)?.after ?? versionIn(this.view, textKey(bareKey(key)))
  }

  /** Whether the key still holds the object with the id `born`. */
  isAlive(key: Key, born: string): boolean {
    return unlessDamaged(() => this.#stored(key))?.born === born
  }

  attachmentsOf(version: Sibling | undefined): Attachments {
    return version === undefined ? NO_ATTACHMENTS : attachmentsIn(this.view, version.born)
  }

  /**
   * Collects garbage: removes some attachments of objects that are gone. Returns how many keys that
   * takes.
   */
  sweep(): number {
    const next = this.#mayHaveGarbage ? nextSweep(this.view) : undefined
    if (next !== undefined) this.append(next)
    this.#mayHaveGarbage = next !== undefined
    return next?.length ?? 0
  }

  /**
   * The object as the objects core expects it. An absent object has the revision of its group, so
   * that revisions only grow.
   */
  recordOf(version: Sibling | undefined): ObjectRecord {
    const context: Record<Actor, number> = {}
    context[version?.dot.actor ?? this.#init.actor] =
      version?.dot.counter ?? this.revisionOf(version).revision
    return { context, siblings: version === undefined ? [] : [version] }
  }

  revisionOf(version: Sibling | undefined): ResultFields<'watch'> {
    const revision = version?.dot.counter ?? revisionAt(this.#positions.of(this.#lastIndex), false)
    return { revision, exists: version !== undefined }
  }

  /** The index that a log must reach to contain the write with this revision. */
  indexOf(revision: number): number {
    return this.#positions.indexOf(entryOfRevision(revision))
  }

  /** Makes all later revisions exceed this one. Returns the group's revision. */
  raise(revision: number): number {
    if (revision > this.revisionOf(undefined).revision) {
      this.seal()
      // A revision is twice the position, plus 1 if the object is absent.
      this.#positions.raise(this.#init.log.last.index, Math.ceil(revision / 2))
      this.append([])
    }
    return this.revisionOf(undefined).revision
  }

  /**
   * The version that this content becomes in the next entry.
   * @param joining the key of the instance, if the version is going to `join` the open entry
   */
  next(content: Content, joining?: Key): Sibling {
    if (joining !== undefined && this.#open?.takes(joining) === false) this.seal()
    // An instance that is new to the open entry shares that entry's index. Any other write takes
    // the next index, also a further call of the open entry's instance (open-entry.ts).
    const isShared = joining !== undefined && this.#open !== undefined && !this.#open.find(joining)
    const position = this.#positions.of(this.#lastIndex + (isShared ? 0 : 1))
    const dot = { actor: this.#init.actor, counter: revisionAt(position, content.kind === 'value') }
    return versionOf(content, dot)
  }

  /** The index of the last entry, which may be the open one. */
  get #lastIndex(): number {
    return this.#init.log.last.index + (this.#open?.length ?? 0)
  }

  /**
   * Adds bytes that belong to no object to the group's storage usage. The next entry records them.
   */
  count(bytes: number): void {
    this.#uncounted += bytes
  }

  /** Appends an entry with these changes, and those of the draft. */
  append(changes: readonly Change[], draft?: Draft): void {
    this.seal()
    if (draft === undefined) return this.#append([...changes], [])
    const all = [...changes, this.#objectChange(draft.key, draft.after), ...this.#changes(draft)]
    if (draft.staged) this.#cache.delete(draft.staged.key)
    this.#append(all, [draft], draft)
    if (draft.staged || (draft.before && draft.before.born !== draft.after?.born))
      this.#init.replaced(draft.key, draft.before?.born, draft.after?.born)
  }

  /**
   * Appends one entry to the log.
   * @param changes the entry's changes. The clocks, and the changes of indexes and consistent
   *   snapshots, are added to this array
   * @param objects the objects that the entry changes
   * @param draft given if the view does not have its changes yet
   */
  #append(changes: Change[], objects: readonly Draft[], draft?: Draft): void {
    const { leader, log, index, preserve, changing } = this.#init
    changes.unshift([KEYS.clocks, CLOCKS.encode({ time: this.time, age: this.age })])
    // The anchor records the offset between log indexes and positions. Only some entries have to
    // store it (revisions.ts).
    const anchor = this.#positions.change(log.last.index + 1)
    if (anchor !== undefined) changes.splice(1, 0, anchor)
    for (let at = 0; at < objects.length; at++) index(changes, objects[at] as Draft)
    // The draft's changes may set the same counter. This change comes later and overrides theirs,
    // so it has to include the draft's growth.
    if (this.#uncounted !== 0) {
      const growth = this.#uncounted + ((draft && this.#growthOf(draft).get(KEYS.usage)) ?? 0)
      const bytes = countOf(this.view.read(KEYS.usage)) + growth
      changes.push([KEYS.usage, bytes > 0 ? BYTES.encode(bytes) : null])
      this.#uncounted = 0
    }
    const saved = preserve(changes)
    if (saved.length > 0) for (const change of saved) changes.push(change)
    if (draft?.after && draft.attached) changing(draft.after, draft.attached)
    this.view.add(leader.append(changes), changes)
    objects.forEach(this.#remember)
    objects.forEach(this.#announce)
  }

  readonly #remember = ({ key, after }: Draft): void => this.#cache.set(key, after)

  readonly #announce = ({ key, after }: Draft): void => this.#init.changed(key, wakeTime(after))

  /**
   * The size of an entry after the draft is added to it, without indexes and consistent snapshots.
   */
  sizeWith(draft: Draft | undefined, before: EntrySize): EntrySize {
    if (draft === undefined) return before
    return sizeOf([this.#objectChange(draft.key, draft.after), ...this.#changes(draft)], before)
  }

  /** Whether calls have joined an entry that is not in the log yet. */
  get isOpen(): boolean {
    return this.#open !== undefined
  }

  /**
   * Like `append`, but the call joins the open entry, or opens one. Not allowed while the group
   * keeps a consistent snapshot.
   *
   * @param draft has its version from `next`, and must neither delete the object nor change its
   *   code. Required for the entry's first call
   * @param committed is called when the entry is committed
   * @param recordedBytes what the call adds to `recorded`
   * @param indexed the most that the call changes in indexes
   */
  join(
    draft: Draft | undefined,
    committed: () => void,
    recordedBytes: number,
    indexed?: EntrySize
  ): void {
    this.#open ??= new OpenEntry()
    const open = this.#open
    if (draft?.after !== undefined) {
      const changes = this.#changes(draft)
      if (draft.attached) this.#init.changing(draft.after, draft.attached)
      open.write(draft.key, draft.before, draft.after, changes)
      this.view.add(this.#lastIndex, changes)
    }
    open.hold(committed, recordedBytes, indexed)
    if (open.isFull) this.seal()
  }

  /** Appends the open entry, if there is one. Until then, the view lacks its objects. */
  seal(): void {
    const open = this.#open
    if (open === undefined) return
    const { leader, recorded } = this.#init
    const { held } = open
    this.#open = undefined
    // Each call of one instance needs its own revision, and so its own log index. Empty entries
    // fill the earlier indexes (open-entry.ts).
    for (let empty = 1; empty < open.length; empty++) leader.append([])
    const changes = recorded()
    if (open.changes !== undefined) for (const change of open.changes) changes.push(change)
    const { instances } = open
    for (const { key, after } of instances) changes.push(this.#objectChange(key, after))
    this.#append(changes, instances)
    for (const release of held) leader.afterCommit(release)
  }

  /**
   * A failure if the draft exceeds a storage limit or the free disk space. Otherwise its growth is
   * charged, also to the `visitor`: the user or address behind a web page's request.
   * @param replaced an object that the draft is going to replace, and whose room it may use already
   * @param indexBytes by how much the draft grows indexes
   */
  roomFailure(
    draft: Draft,
    visitor?: Visitor,
    replaced?: Sibling,
    indexBytes = 0
  ): Failure | undefined {
    const own = this.#growthOf(draft)
    const growths =
      indexBytes === 0 ? own : new Map(own).set(KEYS.usage, (own.get(KEYS.usage) ?? 0) + indexBytes)
    const freed = replaced && this.#growthOf({ key: draft.key, before: replaced, after: undefined })
    if (draft.after !== undefined && !this.#init.leader.haveAllRoom) {
      const failure = this.#init.diskFailure(
        [['', draft.after.state], ...this.#attachingOf(draft).changes],
        (growths.get(KEYS.usage) ?? 0) < 0
      )
      if (failure !== undefined) return failure
    }
    return growths === NO_GROWTH && visitor === undefined
      ? undefined
      : this.#limitFailure(growths, visitor, freed, isOwnKey(draft.key))
  }

  /** Like `roomFailure`, for changes that belong to no object. */
  growthFailure(changes: readonly Change[], bytes: number): Failure | undefined {
    return (
      this.#init.diskFailure(changes, false) ?? this.#limitFailure(new Map([[KEYS.usage, bytes]]))
    )
  }

  /**
   * Checks the storage limits, and if they hold, charges the growth. A limit applies to a counter's
   * sum over this group and the node's others (`elsewhere`).
   * @param growths the added bytes by counter: `KEYS.usage` counts all objects, and the same key
   *   followed by a node's id counts the objects that are charged to that node (a version's
   *   `owner`)
   * @param freed the same, but negative, for an object that is about to be replaced
   * @param isOwn one of Halley's own objects, which may use its group's share at a full node, so
   *   that a class can still be removed
   */
  #limitFailure(
    growths: ReadonlyMap<string, number>,
    visitor?: Visitor,
    freed?: ReadonlyMap<string, number>,
    isOwn = false
  ): Failure | undefined {
    const { options, groups, elsewhere, usage, visitors, counts, now } = this.#init
    for (const [key, growth] of growths) {
      const isAll = key === KEYS.usage
      const allowed = isAll ? options.storageBytes : options.ownerStorageBytes
      // The cached bound (usage-bounds.ts) usually shows that there is room. Only otherwise are the
      // counters of all groups read.
      const free = allowed - usage.of(key, now())
      if (growth <= 0) continue
      if (growth <= free && (visitor === undefined || visitors.admits(visitor, growth, free)))
        continue
      const here = countOf(this.view.read(key))
      const before = elsewhere(key).reduce((sum, bytes) => sum + countOf(bytes), here)
      usage.read(key, before, now() + options.heartbeatMs)
      // `before` and `used` are the sums over the node's groups, before and after the write. `here`
      // and `usedByGroup` are the same for this group alone.
      const used = before + growth + (freed?.get(key) ?? 0)
      const usedByGroup = here + used - before
      const isExempt = isOwn && usedByGroup <= allowed / groups
      if (used > allowed && !isExempt) {
        counts.add(isAll ? 'storageFull' : 'ownersFull')
        const whose = isAll ? 'ordered objects' : 'the ordered objects of this owner'
        const message = `${whose} would take ${used} bytes at the leader's node; ${allowed} are allowed`
        return { code: 'STORAGE_EXCEEDED', message, details: { used, allowed } }
      }
      const failure =
        visitor === undefined
          ? undefined
          : visitors.refusal(visitor, growth, { used: used - growth, allowed })
      if (failure === undefined) continue
      counts.add('visitorsFull')
      return failure
    }
    for (const [key, growth] of growths) usage.admitted(key, growth)
    if (visitor !== undefined) visitors.add(visitor, growths.get(KEYS.usage) ?? 0)
    return undefined
  }

  /**
   * One page of the group's objects, from the current state or from the consistent snapshot
   * `listing.cut`.
   */
  list(listing: Listing): Page {
    const expired: Draft[] = []
    const earlier = viewAt(this.view, listing.cut)
    if (earlier !== undefined) return this.#page(earlier, new Codes(earlier), listing, [])
    const page = this.#page(this.view, this.#codes, listing, expired)
    // As in `load`: what a reader has seen expire must stay expired.
    for (const draft of expired) this.append([], draft)
    return page
  }

  #page(
    view: Readable,
    codes: Codes,
    { prefix, after, limit, withRecords }: Listing,
    expired: Draft[]
  ): Page {
    const start = KEYS.object + textKey(prefix)
    // Hidden objects sort first, so a listing of everything begins after them.
    const first = prefix === '' ? `${KEYS.object + HIDDEN}\xff` : justBefore(start)
    const from = KEYS.object + textKey(after)
    const span = { after: after === '' || from < first ? first : from, before: under(start).before }
    const [objects, unread]: [Listed[], string[]] = [[], []]
    let [seen, bytes, last] = [0, 0, after]
    for (const [name, value] of view.scan(span)) {
      const key = keyText(name.slice(1))
      // Only a malicious leader stores an invalid key, and no node could read a page that has it.
      if (!isKey(key)) continue
      if (seen++ === limit || bytes >= PAGE_BYTES) return { objects, unread, next: last }
      last = key
      const version = unlessDamaged(() => readVersion(codes, value))
      if (version === undefined) unread.push(last)
      else if ((version.expiresAt ?? Number.POSITIVE_INFINITY) <= this.time) {
        expired.push({ key: orderedKey(last), before: version, after: undefined })
        bytes += version.state.length
      } else {
        const { dot, state, writtenAt, code } = version
        const record = withRecords ? this.recordOf(version) : undefined
        const hasRows =
          withRecords &&
          unlessDamaged(() => hasExportedRows(attachmentsIn(view, version.born))) !== false
        objects.push({
          key: last,
          revision: dot.counter,
          stateBytes: state.length,
          writtenAt,
          codeHash: code?.hash,
          record,
          ...(hasRows && { hasRows })
        })
        bytes += withRecords ? siblingBytes(version) : state.length
      }
    }
    return { objects, unread }
  }

  #stored(key: Key): Sibling | undefined {
    const changed = this.#open?.find(key)
    if (changed !== undefined) return changed.after
    const cached = this.#cache.get(key)
    if (cached !== undefined) return cached.version
    const name = textKey(bareKey(key))
    const bytes = this.view.read(KEYS.object + name)
    const version = bytes === undefined ? undefined : readVersion(this.#codes, bytes)
    this.#cache.set(key, version)
    // Restores a missing key for the object's wake time. A recovery may have continued from a
    // partial Raft snapshot, which had only the object.
    const due = wakeTime(version)
    const wake = due === undefined ? undefined : KEYS.timer + numberKey(due) + name
    if (wake !== undefined && this.view.read(wake) === undefined) {
      this.append([[wake, MARK]])
      this.#init.changed(key, due)
    }
    return version
  }

  #objectChange(key: Key, after: Sibling | undefined): Change {
    const name = this.#cache.nameOf(key)
    if (after === undefined) return [name, null]
    return [
      name,
      OBJECT.encode({ codeId: after.code && this.#codes.idOf(after.code), version: after })
    ]
  }

  /** What the draft changes besides the object itself. */
  #changes(draft: Draft): readonly Change[] {
    const { key, before, after, staged } = draft
    // The usual call keeps the size, code, timers and lifetime, and so changes no other key.
    if (this.#growthOf(draft) === NO_GROWTH && before?.expiresAt === after?.expiresAt) return []
    const changes = [...this.#attachingOf(draft).changes]
    // An object that gets connections, by a join or an import, is marked as a room, so that the
    // next leader finds them.
    const joins = draft.attached?.some(
      ([name, value]) => value !== null && name[0] === CONNECTIONS_TABLE
    )
    const isHidden = joins && bareKey(key).startsWith(HIDDEN)
    if ((joins && !isHidden) || (staged && hasConnections(this.attachmentsOf(staged.version))))
      changes.push([roomKey(key), MARK])
    // The key for the staged object's wake time stays. timers.ts drops it when it finds no object.
    if (staged !== undefined) changes.push([KEYS.object + textKey(bareKey(staged.key)), null])
    if (
      before &&
      before.born !== after?.born &&
      attachedBytes(this.view, before.born) !== undefined
    ) {
      changes.push(garbageMark(before.born))
      this.#mayHaveGarbage = true
    }
    changes.push(...this.#codes.changes(before?.code, after?.code))
    const [wasDue, isDue] = [wakeTime(before), wakeTime(after)]
    if (wasDue !== isDue && wasDue !== undefined)
      changes.push([KEYS.timer + numberKey(wasDue) + textKey(bareKey(key)), null])
    if (wasDue !== isDue && isDue !== undefined)
      changes.push([KEYS.timer + numberKey(isDue) + textKey(bareKey(key)), MARK])
    for (const [counter, growth] of this.#growthOf(draft)) {
      const bytes = countOf(this.view.read(counter)) + growth
      changes.push([counter, bytes > 0 ? BYTES.encode(bytes) : null])
    }
    return changes
  }

  #attachingOf(draft: Draft): Attaching {
    const { after, attached } = draft
    if (after === undefined || attached === undefined) return NOTHING_ATTACHED
    const attaching = this.#attaching.get(draft) ?? attach(this.view, after.born, attached)
    this.#attaching.set(draft, attaching)
    return attaching
  }

  /** By how many bytes the draft changes each counter of usage. */
  #growthOf(draft: Draft): ReadonlyMap<string, number> {
    const { before, after, attached, staged } = draft
    const isSame =
      before && after && (attached ?? staged) === undefined && isSameSize(before, after)
    return isSame ? NO_GROWTH : this.#measure(draft)
  }

  #measure(draft: Draft): ReadonlyMap<string, number> {
    const { before, after } = draft
    const growth = new Map<string, number>()
    // If the life and the node that it is charged to stay the same, the attachments cancel out, and
    // need not be looked up.
    const isMoved = before?.born !== after?.born || before?.owner !== after?.owner
    const add = (version: Sibling | undefined, sign: 1 | -1, more: number): void => {
      if (version === undefined) return
      const attached = isMoved ? (attachedBytes(this.view, version.born) ?? 0) : 0
      for (const key of new Set([KEYS.usage, KEYS.usage + textKey(version.owner ?? '')]))
        growth.set(key, (growth.get(key) ?? 0) + sign * (siblingBytes(version) + attached) + more)
    }
    add(before, -1, 0)
    add(draft.staged?.version, -1, 0)
    add(after, 1, this.#attachingOf(draft).growth)
    // Most events keep the size, and then need not read any counter.
    for (const [key, bytes] of growth) if (bytes === 0) growth.delete(key)
    return growth
  }
}

/**
 * The growth of a draft that changes nothing but the state and the lifetime, and keeps their size.
 */
const NO_GROWTH: ReadonlyMap<string, number> = new Map()

/** Whether two versions have the same size. It is a quick test, which may wrongly say no. */
function isSameSize(a: Sibling, b: Sibling): boolean {
  return (
    a.state.length === b.state.length &&
    a.code === b.code &&
    a.timers === b.timers &&
    a.born === b.born &&
    a.owner === b.owner &&
    CONTENT_FIELDS.sizeOf(a) === CONTENT_FIELDS.sizeOf(b)
  )
}

const NOTHING_ATTACHED: Attaching = { changes: [], growth: 0 }

/** When a timer of the object is due or its lifetime ends, whichever comes first. */
export function wakeTime(version: Sibling | undefined): Millis | undefined {
  if ((version?.timers ?? version?.expiresAt) === undefined) return undefined
  const times = [
    ...(version?.timers ?? []).map(({ due }) => due),
    version?.expiresAt ?? Number.POSITIVE_INFINITY
  ]
  const first = Math.min(...times)
  return Number.isFinite(first) ? Math.min(first, LATEST_WAKE) : undefined
}

/** In the year 6429. Keys have six bytes for a time. */
const LATEST_WAKE = 2 ** 47
