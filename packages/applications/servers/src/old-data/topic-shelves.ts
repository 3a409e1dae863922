// Migrates topics from the format of earlier versions of this application. Those had no rows: an
// always-writable object held a topic's latest messages, and older ones were in separate values,
// called shelves. The messages move into rows (../topics/topic.ts) when a machine first uses the
// topic. The old values expire by themselves.
import type { HalleyNode, Remote } from 'halley-dht'
import { retried, valueAt } from '../common/front-end.ts'
import type Topic from '../topics/topic.ts'
import type { Entry } from '../topics/topic.ts'

export type ShelfNode = Pick<HalleyNode, 'get' | 'put'>

interface Shelf {
  /** The text of a message that was scheduled is empty. */
  readonly entries: readonly Entry[]
  /** Keys of the shelves before it. */
  readonly shelves: readonly string[]
  /**
   * The scheduled messages, only in the topic's own object. An id is the time `at` as 8 digits of
   * base 36, followed by the random suffix `drawn`.
   */
  readonly later?: readonly { readonly at: number; readonly drawn: string; readonly name: string }[]
}

/**
 * Moves a topic into rows. Any number of machines may do this at once, and any may stop halfway.
 */
export async function moveShelves(node: ShelfNode, name: string, to: Remote<Topic>): Promise<void> {
  const key = `topics/topic/${name}`
  const old = await valueAt<Shelf>(node, key)
  if (old === undefined) return
  const adopt = async ({ id, text }: Entry, scheduledAs?: string) => {
    const found = text || (await valueAt<string>(node, `topics/later/${name}/${id.slice(8)}`))
    if (found !== undefined) await to.adopt({ id, text: found }, scheduledAs)
  }
  // A set visits what is added while it is iterated.
  const keys = new Set([key])
  for (const next of keys) {
    const shelf = next === key ? old : await valueAt<Shelf>(node, next)
    await Promise.all((shelf?.entries ?? []).map((entry) => adopt(entry)))
    for (const before of shelf?.shelves ?? []) keys.add(before)
  }
  for (const { at, drawn, name } of old.later ?? [])
    await adopt({ id: at.toString(36).padStart(8, '0') + drawn, text: '' }, name)
  // Without an entry, this marks the move as complete.
  await to.adopt()
  // Cancels the scheduled messages in the old object, which would otherwise publish them too, and
  // live for days.
  for (const { name: cancel } of old.later ?? [])
    await retried(() => node.put(key, { value: { cancel, later: [] }, update: true }))
}
