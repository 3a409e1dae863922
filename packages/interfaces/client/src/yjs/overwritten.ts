// Drops the history of `Y.Map` keys that are overwritten again and again, as the position of a
// shape is. The document's class does that in a snapshot (log.ts). The provider in a web page
// (provider.ts) uses the other half of this file, to keep the page's edits.
//
// Each value of a key is an "item", which names the item that it has overwritten as its "origin".
// An item without an origin is a "root". Yjs keeps a tombstone for each value that a key has had,
// because a late edit may name any of them as its origin. They form a tree, whose rightmost item is
// the current value. Of two siblings, the one with the higher client id stands on the right.
//
// A snapshot therefore *copies* the current value into a new root, under a client id above all
// others. In every replica the copy wins against the old tree, and against whatever is added to
// that later. So the old tree no longer matters, and becomes a range of garbage:
//
//   before    a ← b ← c ← d
//   after     d (a tombstone, now a root)    bridge    copy of d
//
// The copy wins against the edits of any client, so all replicas agree. But an edit that was in
// flight loses against the copy: it is "displaced". The tombstone tells a provider which item was
// copied, and the provider makes such an edit again (`applyStored`, `displacedIn` and `reinstate`).
// The bridge is an empty root that leads an UndoManager to the copy (`linkForUndo`). A snapshot
// writes bridges under one new client id (the "bridger"), and copies under the next id (the
// "copier").
//
// A value that is itself a shared type is never copied, because edits inside it name it as their
// parent.
import * as Y from 'yjs'

/** The ids of Yjs's own clients are random, and below this. Yrs reads no larger one. */
const SHORT_IDS = 2 ** 32

/**
 * The lowest client id of a bridger or a copier. So consecutive ids that an application has chosen
 * itself are not mistaken for such a pair.
 */
const FIRST_COPIER = 2 ** 31

/**
 * The name of a map whose keys are the ids of deleted values (`markDeletions`). All its entries are
 * deleted too.
 */
const MARKS = 'halley:deleted'

/**
 * A history is long if it has at least `items` items. Values are copied once the long histories
 * have `total` items together. Most documents never get there.
 */
const LONG = { items: 8, total: 5_000 }

type Struct = Y.Item | Y.GC

/** The items that one key of a map has had. */
interface History {
  /** Names the map and the key. */
  readonly name: string
  readonly current: Y.Item
  /** From right to left, so the current one comes first. */
  readonly items: readonly Y.Item[]
}

/**
 * Copies the values of keys with a long history. Afterwards `doc` is good for nothing but being
 * encoded.
 * @param shortened keys that have to be copied, because `shortenHistories` has changed them
 * @param now the time. It varies the client id, so that a document that was restored from a backup
 *   does not reuse the id of a lost snapshot
 * @param isShort whether all providers recognize a copy whose client id has 32 bits
 * @returns whether it has copied any
 */
export function copyValues(
  doc: Y.Doc,
  shortened: ReadonlySet<string>,
  now: number,
  isShort = true
): boolean {
  const histories = historiesOf(doc)
  const copied = new Set([
    ...longOnes(histories),
    ...histories.filter(({ name }) => shortened.has(name))
  ])
  if (copied.size === 0) return false
  const free = [...doc.store.clients.keys()].reduce(
    (most, id) => Math.max(most, id + 1),
    FIRST_COPIER
  )
  // The bridger's id lies above all ids in the document. It is picked from the lowest 256th of the
  // 32-bit ids that are left, so each snapshot uses up few of them. If too few are left, or
  // `isShort` is false, it gets a longer id.
  const choices = isShort ? Math.floor((SHORT_IDS - free) / 256) : 0
  const bridger = choices >= 256 ? free + (now % choices) : Math.max(free, SHORT_IDS + now)
  const copier = bridger + 1
  // The bridge and the copy of one key have the same clock, by which `displacedBy` pairs them.
  const bridges = [...copied].map(({ current }, clock) =>
    rootLike(current, Y.createID(bridger, clock), true)
  )
  const replacements = new Map<Struct, Struct[]>()
  const copies = [...copied].map(({ current, items }, clock) => {
    for (const item of items) replacements.set(item, [new Y.GC(item.id, item.length)])
    // Yjs joins consecutive tombstones of one client into one item. Only the last id of such an
    // item is the current value, so the ids before it become garbage too.
    const earlier = current.length > 1 ? [new Y.GC(current.id, current.length - 1)] : []
    replacements.set(current, [...earlier, rootLike(current, current.lastId, true)])
    return rootLike(current, Y.createID(copier, clock), current.deleted)
  })
  // The marks of `markDeletions` are dropped as well.
  for (const { current, items } of histories)
    if (current.parent === doc.share.get(MARKS))
      for (const item of items) replacements.set(item, [new Y.GC(item.id, item.length)])
  replace(doc, replacements)
  doc.store.clients.set(bridger, bridges).set(copier, copies)
  return true
}

/** The keys among `names` whose value cannot be copied. */
export function uncopyable(doc: Y.Doc, names: ReadonlySet<string>): string[] {
  return historiesOf(doc).flatMap((history) =>
    names.has(history.name) && !isPlain(history.current) ? history.name : []
  )
}

/**
 * Shortens long histories in the middle of a rebuild (rebuild.ts): drops the items that the rest of
 * the log does not need to arrive at the same values. No client may see the result before
 * `copyValues`.
 *
 * A branch that has lost never wins again, so only the path from a root to the current item
 * matters. An item on that path stays if an item in the rest of the log names it as its origin. Its
 * child on the path stays too, because the later item competes with that child. Afterwards `doc` is
 * good for nothing but being encoded.
 *
 * @param named the items that the rest of the log names as origins
 * @param spared keys that must keep their history
 * @returns the keys that it has changed
 */
export function shortenHistories(
  doc: Y.Doc,
  named: ReadonlySet<Struct>,
  spared: readonly string[]
): string[] {
  const histories = longOnes(historiesOf(doc).filter(({ name }) => !spared.includes(name)))
  const replacements = new Map<Struct, Struct[]>()
  for (const { items } of histories) {
    for (const item of items) replacements.set(item, [new Y.GC(item.id, item.length)])
    // All items are now marked as garbage. The loop takes that back for those that stay, and links
    // each to the one that stayed before it (`origin`). `competes` says that the previous item
    // needs this one as its child; it begins as true, so the root stays. The current item, which
    // has no child, always stays.
    const path = pathOf(items)
    let origin: Y.ID | null = null
    let competes = true
    for (const [at, item] of path.entries()) {
      const child = path[at + 1]
      if (!competes && !named.has(item) && child !== undefined) continue
      replacements.delete(item)
      item.origin = origin
      origin = child?.origin ?? null
      // A child of the middle of an item competes with the rest of that item.
      competes = named.has(item) || !Y.compareIDs(origin, item.lastId)
    }
  }
  replace(doc, replacements)
  return histories.map(({ name }) => name)
}

/** A value of a page that a copy is about to replace. */
export interface Displaced {
  readonly item: Y.Item
  readonly copy: Y.ID
  /**
   * What the page has made of the key since the item that was copied: a new value, a deletion, or a
   * value that cannot be recovered (`lost`). Undefined if the page has left the key alone.
   */
  readonly edit: { readonly value: unknown } | 'deleted' | 'lost' | undefined
}

/**
 * Applies an update of the log, and returns the page's values that its copies displace. To be
 * called in a transaction, because at the end of one Yjs may join the displaced items with their
 * neighbours.
 */
export function applyStored(doc: Y.Doc, update: Uint8Array): Displaced[] {
  const displaced = displacedBy(doc, update)
  Y.applyUpdate(doc, update)
  for (const one of displaced) linkForUndo(doc, one)
  return displaced
}

/** The values of `doc` that the copies in this update will displace, once it is applied. */
function displacedBy(doc: Y.Doc, update: Uint8Array): Displaced[] {
  if (doc.store.clients.size === 0) return []
  // In an update, only roots name their key. The highest client comes first.
  const roots = Y.decodeUpdate(update).structs.filter(
    (struct): struct is Y.Item => struct instanceof Y.Item && struct.parentSub !== null
  )
  const placeOf = ({ parent, parentSub }: Y.Item) => JSON.stringify([parent, parentSub])
  const places = new Map(roots.map((root) => [`${root.id.client} ${root.id.clock}`, placeOf(root)]))
  // A copy is recognized by its bridge: a root of the same key, with the same clock, whose client
  // id is one lower. `fresh` are the copies that the page does not have yet.
  const hasBridge = (root: Y.Item) =>
    places.get(`${root.id.client - 1} ${root.id.clock}`) === placeOf(root)
  const fresh = roots.filter(
    (root) => root.id.client > FIRST_COPIER && hasBridge(root) && !has(doc, root.id)
  )
  // If a key has several copies, the map keeps that of the highest client.
  const copies = new Map(fresh.reverse().map((copy) => [placeOf(copy), copy.id]))
  // The item that was copied is among the roots too, as a tombstone. If the page's current item of
  // that key is another one, or is deleted, the page has edited the key since.
  return roots.flatMap((root) => {
    const copy = copies.get(placeOf(root))
    // A page that lacks the copied item is behind. Its own edits are concurrent with that item, so
    // they may lose.
    const copied =
      copy !== undefined && has(doc, root.id) ? Y.getItem(doc.store, root.id) : undefined
    if (copy === undefined || !(copied instanceof Y.Item)) return []
    const item = currentOf(copied)
    if (item.deleted) return { item, copy, edit: 'deleted' as const }
    if (Y.compareIDs(item.id, root.id)) return { item, copy, edit: undefined }
    const value = item.content.getContent().at(-1)
    return { item, copy, edit: { value: value instanceof Y.AbstractType ? value.clone() : value } }
  })
}

/**
 * Points the bridge and the displaced item at the copy, through Yjs's field `redone`. An
 * UndoManager follows these links. Without them, it would take the copy for another user's edit,
 * and undo nothing before it.
 */
function linkForUndo(doc: Y.Doc, { item, copy, edit }: Displaced): void {
  const copied = has(doc, copy) ? Y.getItem(doc.store, copy) : undefined
  const bridge = copied instanceof Y.Item ? copied.left : null
  // The item is the user's own if this page has written it, or if it is an earlier copy whose
  // bridge was linked here.
  const isOwn = item.id.client === doc.clientID || Y.compareIDs(item.left?.redone ?? null, item.id)
  if (bridge === null || !(isOwn || edit === 'deleted')) return
  bridge.redone = copy
  // An item with a link counts as restored already.
  if (edit !== 'deleted') item.redone = copy
}

/**
 * Records the user's deletions in the map MARKS. A copy deletes the item before it, so a browser's
 * database that holds both could not otherwise show that the user has deleted that item too. To be
 * called after a local transaction.
 */
export function markDeletions({ doc, changed }: Y.Transaction): void {
  const items = [...changed].flatMap(([map, keys]) =>
    [...keys].flatMap((key) => map._map.get(key as string) ?? [])
  )
  // A key without a history is not copied.
  const deleted = items.filter((item) => item.deleted && item.left !== null && isPlain(item))
  const marks = doc.share.get(MARKS)
  if (deleted.length === 0 || (marks !== undefined && changed.has(marks))) return
  doc.transact(() => {
    for (const item of deleted) {
      doc.getMap(MARKS).set(markOf(item), null)
      doc.getMap(MARKS).delete(markOf(item))
    }
  }, MARKS)
}

function markOf({ lastId }: Y.Item): string {
  return `${lastId.client} ${lastId.clock}`
}

/**
 * The edits that were loaded from another source than the cluster, such as y-indexeddb, and have
 * lost against a copy on arrival. Their values can be read until Yjs collects the garbage of their
 * transaction. Some may be old values that the cluster has seen long ago, so an edit is made again
 * only if `isMissing` confirms it.
 * @param before the document's state vector before they were loaded
 */
export function displacedIn(
  { store, share }: Y.Doc,
  before: ReadonlyMap<number, number>
): Displaced[] {
  // A copier is a high client id whose predecessor, the bridger, is in the document too. The items
  // of a key stand in the order: displaced item, bridge, copy.
  const copies = [...store.clients].flatMap(([client, structs]) =>
    client > FIRST_COPIER && store.clients.has(client - 1) ? structs : []
  )
  return copies.flatMap((copy): Displaced | [] => {
    const bridge =
      copy instanceof Y.Item && !copy.deleted && copy.parentSub !== null ? copy.left : null
    const item = bridge?.id.client === copy.id.client - 1 ? bridge.left : null
    if (item === null) return []
    const mark = share.get(MARKS)?._map.get(markOf(item))
    const { client, clock } = (mark ?? item).lastId
    // The edit (the item, or the mark of its deletion) was there before the load, so it is not new.
    if (clock < (before.get(client) ?? 0)) return []
    if (mark !== undefined) return { item, copy: copy.id, edit: 'deleted' }
    const hasValue = isPlain(item) && !(item.content instanceof Y.ContentDeleted)
    return {
      item,
      copy: copy.id,
      edit: hasValue ? { value: item.content.getContent().at(-1) } : 'lost'
    }
  })
}

/**
 * Whether the copy hides the edit in the cluster too, and the user has not deleted its key since.
 * @param stored the cluster's document
 */
export function isMissing(stored: Y.Doc, { item, copy, edit }: Displaced): boolean {
  if (!has(stored, copy) || currentOf(item).deleted) return false
  if (!has(stored, item.lastId)) return true
  // History has become garbage, and the item that was copied has become a root. Any other item has
  // arrived after the copy.
  const known = Y.getItem(stored.store, item.lastId)
  return (
    known instanceof Y.Item && (edit === 'deleted' || (edit !== 'lost' && known.origin !== null))
  )
}

/**
 * Makes a displaced edit again, unless somebody has written the key since the copy. To be called in
 * a local transaction, after the update.
 */
export function reinstate({ item, copy, edit }: Displaced, onLost: (key: string) => void): void {
  const current = currentOf(item)
  if (edit === undefined || !Y.compareIDs(current.id, copy)) return
  // The parent may be a root type that the page has not asked for yet, and so lacks the methods of
  // a map.
  const [map, key] = [item.parent as Y.Map<unknown>, item.parentSub as string]
  if (edit === 'lost') return onLost(key)
  if (edit === 'deleted') return Y.Map.prototype.delete.call(map, key)
  Y.Map.prototype.set.call(map, key, edit.value)
  current.redone = currentOf(item).id
}

/** Whether the document has received the item with this id. */
function has({ store }: Y.Doc, { client, clock }: Y.ID): boolean {
  return clock < Y.getState(store, client)
}

function currentOf(item: Y.Item): Y.Item {
  return (item.parent as Y.Map<unknown>)._map.get(item.parentSub as string) ?? item
}

/** The history of each key of each map. */
function historiesOf(doc: Y.Doc): History[] {
  const histories: History[] = []
  for (const structs of doc.store.clients.values())
    for (const current of structs) {
      if (!(current instanceof Y.Item) || current.parentSub === null || current.right !== null)
        continue
      const items: Y.Item[] = []
      for (let item: Y.Item | null = current; item !== null; item = item.left) items.push(item)
      const map = current.parent as Y.Map<unknown>
      const name = JSON.stringify([map._item?.id ?? Y.findRootTypeKey(map), current.parentSub])
      histories.push({ name, current, items })
    }
  return histories
}

/** The long histories whose values can be copied, or none while they are too few (`LONG`). */
function longOnes(histories: readonly History[]): History[] {
  const long = histories.filter(
    ({ items, current }) => items.length >= LONG.items && isPlain(current)
  )
  return long.reduce((sum, { items }) => sum + items.length, 0) >= LONG.total ? long : []
}

/** Whether the value is neither a shared type nor a subdocument, and so can be copied. */
function isPlain({ content }: Y.Item): boolean {
  // Yjs exports the class of a subdocument's content only from 13.6.9 on.
  return !(content instanceof Y.ContentType || 'doc' in content)
}

/** From a root to the current item. Each origin stands somewhere to the left of its child. */
function pathOf(items: readonly Y.Item[]): Y.Item[] {
  const path: Y.Item[] = []
  for (const item of items) {
    const origin = path.length === 0 ? item.id : path.at(-1)?.origin
    const { client, clock } = item.id
    if (origin?.client === client && origin.clock >= clock && origin.clock < clock + item.length)
      path.push(item)
  }
  return path.reverse()
}

/** A new root for the same key as the item: with the item's value, or as a tombstone. */
function rootLike({ parent, parentSub, content }: Y.Item, id: Y.ID, isDeleted: boolean): Y.Item {
  const root = new Y.Item(
    id,
    null,
    null,
    null,
    null,
    parent,
    parentSub,
    isDeleted ? new Y.ContentDeleted(1) : content
  )
  root.deleted = isDeleted
  return root
}

/**
 * Replaces structs in the document. Adjacent garbage becomes one struct, which is what makes the
 * document small.
 */
function replace({ store }: Y.Doc, replacements: ReadonlyMap<Struct, Struct[]>): void {
  for (const [client, structs] of store.clients) {
    const kept: Struct[] = []
    for (const struct of structs.flatMap((old) => replacements.get(old) ?? old)) {
      const last = kept.at(-1)
      if (last instanceof Y.GC && struct instanceof Y.GC) last.mergeWith(struct)
      else kept.push(struct)
    }
    store.clients.set(client, kept)
  }
}
