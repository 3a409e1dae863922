// Finds the keys of an import that are free, with one `probe-many` to each node.
//
// This is a shortcut for a quorum read that finds no object (../coordinate/read/absence.ts). It
// asks every node that such a read would ask, and all of them must confirm that they have no copy.
// So it calls no key free that the read would not, and leaves each doubtful one to that read.
import { type Key, type NodeId, REPLICAS } from '@halley/model'
import { nodesToMeetEveryWrite } from '../coordinate/read/former-homes.ts'
import type { Parts } from '../parts.ts'
import type { PreferenceList } from '../preference-lists.ts'
import { askBatch, inBatches, takesBatches } from './batches.ts'

export interface LocatedKey {
  readonly key: Key
  readonly list: PreferenceList
}

export interface FreeKeysInit extends Parts {
  /** Answers `probe-many` at this node. */
  readonly probeHere: (keys: readonly Key[], done: (flags: readonly boolean[]) => void) => void
}

/** This node is asked first, so the keys that it has cost the others nothing. */
export function findFreeKeys<Item extends LocatedKey>(
  init: FreeKeysInit,
  items: readonly Item[],
  done: (free: readonly Item[]) => void
): void {
  const { probeHere, standings } = init
  // While this node is joining, or others are handing over, a key may exist where no probe looks.
  if (standings.isJoining || standings.leaving.length > 0) return done([])
  probeHere(items.map(keyOf), (areAbsent) => {
    const absentHere = items.filter((_, at) => areAbsent[at])
    probeOthers(init, absentHere, done)
  })
}

function probeOthers<Item extends LocatedKey>(
  parts: Parts,
  items: readonly Item[],
  done: (free: readonly Item[]) => void
): void {
  const doubtful = new Set<Item>()
  const byNode = new Map<NodeId, Item[]>()
  for (const item of items) {
    const others = witnessesOf(parts, item.list)?.filter((node) => node !== parts.self)
    if (!others?.every((node) => takesBatches(parts, node))) doubtful.add(item)
    else for (const node of others) byNode.getOrInsert(node, []).push(item)
  }
  // The extra one is for the call at the end, which decides if there is nobody to ask.
  let pending = 1
  const answered = (): void => {
    if (--pending === 0) done(items.filter((item) => !doubtful.has(item)))
  }
  for (const [node, share] of byNode)
    for (const batch of inBatches(share)) {
      pending++
      askBatch(parts, node, { type: 'probe-many', keys: batch.map(keyOf) }, (areAbsent) => {
        for (const [at, item] of batch.entries()) if (!areAbsent[at]) doubtful.add(item)
        answered()
      })
    }
  answered()
}

/**
 * The nodes that have to lack the key: the homes, and enough fallbacks to meet every write. A new
 * node is asked too, but does not count, because it may not have its copies yet.
 *
 * Undefined if R homes or R former homes might not be among them, because too many nodes are down,
 * or because new nodes may have pushed the former homes off the list.
 */
export function witnessesOf(
  { options, standings, isDown }: Pick<Parts, 'options' | 'standings' | 'isDown'>,
  list: PreferenceList
): NodeId[] | undefined {
  const { n, r } = options.quorum
  const witnesses: NodeId[] = []
  let needed = n + nodesToMeetEveryWrite(options.quorum)
  let down = 0
  for (const node of list) {
    if (needed === 0) break
    if (isDown(node)) down++
    else {
      witnesses.push(node)
      if (!standings.isNew(node)) needed--
    }
  }
  const mayBeOffList = needed > 0 && list.length >= REPLICAS
  return mayBeOffList || down > n - r || witnesses.length < r ? undefined : witnesses
}

function keyOf({ key }: LocatedKey): Key {
  return key
}
