// Lists all swarms of the network for the operator, a page at a time. The order does not depend on
// the swarms' counts, so a swarm that exists throughout is listed once, however its peers change.
//
// The listing has two stages for each source (source.ts): first the swarms that have peers in the
// source's objects, and then the other swarms of its table. This node stores only some of the
// objects, so their keys come from an export of the whole network. A cursor names the stage and a
// place in it.
import { eachOf } from '@halley/clock'
import { compareBits64, type Key, parseKey, positionOf } from '@halley/model'
import type { HalleyNode } from 'halley'
import { invalid } from '../errors.ts'
import { MAX_CONCURRENT_GETS } from '../swarm/limits.ts'
import { sumCounts } from '../swarm/swarm.ts'
import { type Source, type SwarmView, sizeOf, swarmAt } from './source.ts'

export interface SwarmsPage {
  readonly swarms: readonly SwarmView[]
  readonly next?: string
  /** Swarms in objects may be missing. */
  readonly partial?: true
}

/** Where a stage continues. */
interface Place {
  /** The cursor of the export's page. */
  readonly page?: string | undefined
  /** The last key of an object, or the last info-hash of a table. */
  readonly after?: string | undefined
}

/** The result of one step, which reads a part of a stage. */
interface Step {
  readonly swarms: readonly SwarmView[]
  /** Absent at the end of the stage. */
  readonly next?: Place | undefined
  readonly isPartial?: boolean
}

/** The most swarms whose objects are read in one step, at two gets each. */
export const MAX_LOOKUPS = 250
/** A quarter of the gets that a gateway runs at once, so that clients keep the rest. */
const LOOKUPS_AT_ONCE = MAX_CONCURRENT_GETS / 4
/** A request ends after this many steps, even if they have found no swarm. */
const MAX_STEPS = 8

export async function listSwarms(
  node: Pick<HalleyNode, 'export'>,
  sources: readonly Source[],
  cursor: string | undefined,
  limit: number
): Promise<SwarmsPage> {
  const stages = sources.flatMap((source) => [
    (from: Place, room: number) => stepInObjects(node, source, from, room),
    (from: Place, room: number) => stepInTable(source, from, room)
  ])
  let { stage, place } = cursor === undefined ? { stage: 0, place: {} } : parseCursor(cursor)
  const swarms: SwarmView[] = []
  let isPartial = false
  for (
    let steps = 0;
    steps < MAX_STEPS && stage < stages.length && swarms.length < limit;
    steps++
  ) {
    const step = await stages[stage]!(place, limit - swarms.length)
    swarms.push(...step.swarms)
    isPartial ||= step.isPartial === true
    place = step.next ?? {}
    // A stage that has more ends the page, unless nothing was found yet.
    if (step.next === undefined) stage++
    else if (swarms.length > 0) break
  }
  const next = Buffer.from(JSON.stringify([stage, place.page ?? '', place.after ?? ''])).toString(
    'base64url'
  )
  return { swarms, ...(stage < stages.length && { next }), ...(isPartial && { partial: true }) }
}

async function stepInObjects(
  node: Pick<HalleyNode, 'export'>,
  source: Source,
  { page, after }: Place,
  room: number
): Promise<Step> {
  const { keeper } = source
  if (keeper === undefined) return { swarms: [] }
  const { objects, silent, unread, next } = await node.export(page)
  // An export is ordered by the keys' positions. A page is read again if its swarms did not fit
  // into one step, and it may then end at another key. So the step continues after the position of
  // the last key.
  const byPosition = (a: Key, b: Key) => compareBits64(positionOf(a), positionOf(b))
  const roots = objects
    .map(({ key }) => key as Key)
    .filter(
      (key) => keeper.rootAt(key) && (after === undefined || byPosition(key, parseKey(after)) > 0)
    )
    .sort(byPosition)
  const taken = roots.slice(0, Math.min(room, MAX_LOOKUPS))
  const swarms = await lookUp(taken, async (key) => {
    const { infoHash, family } = keeper.rootAt(key)!
    const counts = await keeper.readCounts(infoHash)
    // A swarm has a root object for each IP version. To be listed once, it is listed at the first
    // root that has peers.
    const listedAt = ([4, 6] as const).find((one) => sizeOf(counts[one]) > 0)
    return listedAt === family
      ? swarmAt(source, infoHash, sumCounts(Object.values(counts)))
      : undefined
  })
  const isPartial = silent.length > 0 || unread.some((key) => keeper.rootAt(key))
  const last = taken.at(-1) ?? after
  if (taken.length < roots.length) return { swarms, isPartial, next: { page, after: last } }
  return { swarms, isPartial, next: next === undefined ? undefined : { page: next, after: last } }
}

/** Lists swarms of the table, except those that `stepInObjects` has listed. */
async function stepInTable(source: Source, { after = '' }: Place, room: number): Promise<Step> {
  const { table, keeper } = source
  const count = keeper === undefined ? room : Math.min(room, MAX_LOOKUPS)
  const hashes = table?.index.hashesAfter(Buffer.from(after, 'hex'), count + 1) ?? []
  const swarms = await lookUp(hashes.slice(0, count), async (infoHash) => {
    const inObjects = keeper && sumCounts(Object.values(await keeper.readCounts(infoHash)))
    return inObjects && sizeOf(inObjects) > 0 ? undefined : swarmAt(source, infoHash, inObjects)
  })
  return {
    swarms,
    next: hashes.length > count ? { after: hashes[count - 1]!.toString('hex') } : undefined
  }
}

/** The swarms that `find` returns, in the order of the items. */
export async function lookUp<T>(
  items: readonly T[],
  find: (item: T) => Promise<SwarmView | undefined>
): Promise<SwarmView[]> {
  const found: (SwarmView | undefined)[] = []
  await eachOf(items.entries(), { atOnce: LOOKUPS_AT_ONCE }, async ([at, item]) => {
    found[at] = await find(item)
  })
  return found.filter((swarm) => swarm !== undefined)
}

function parseCursor(cursor: string): { stage: number; place: Place } {
  const text = Buffer.from(cursor, 'base64url').toString()
  // The text is the JSON `[stage, page, after]`. Two sources have four stages.
  const [, stage, page, after] = /^\[([0-3]),"([\w-]*)","([\w:/]*)"\]$/.exec(text) ?? []
  if (stage === undefined) throw invalid('"after" has to be the "next" of a page')
  return { stage: Number(stage), place: { page: page || undefined, after: after || undefined } }
}
