// Checks, in a simulated run, that a get reports a conflict exactly if the concurrent versions
// (siblings) that it found do conflict. A get has one reply for each sibling. A reply with the flag
// `yields` says that it is no conflict, and that the last reply is the value. That is right in only
// two cases:
//
// - All siblings are plain values that were put without a context. Then the last is the latest.
// - The sibling is a rival: an object that was created independently under the same key, and has
//   lost against the other one.
//
// One put never conflicts with itself, even if two coordinators have carried it out.
import type { ClientRequest, Reply, Sibling } from '@halley/model'
import type { Checker } from './story.ts'
import { tagOf, tagsIn } from './tags.ts'
import { nameOf } from './versions.ts'

/** A reply, with the version that has given it. */
interface Shown {
  readonly reply: Reply
  readonly version: Sibling
  /** The put that has written the version, if that is a plain value. */
  readonly put: ClientRequest | undefined
}

export const conflicts: Checker = function* ({ only, byCall, operations, stores }) {
  const puts = new Map(
    operations.map(({ request }) => [`${request.key} ${tagOf(request)}`, request])
  )
  const versions = new Map<string, Sibling>()
  for (const { key, record } of stores)
    for (const version of record.siblings)
      if (version.kind === 'value') versions.set(nameOf(key, version.dot), version)

  for (const event of only('answered', 'shown')) {
    const { response, at } = event
    const key = event.type === 'shown' ? event.key : byCall.get(event.call)?.request.key
    if (key === undefined || !response.ok || response.op !== 'get' || response.replies.length < 2)
      continue
    const shown = response.replies.flatMap((reply): Shown[] => {
      const version = versions.get(nameOf(key, reply.dot))
      // A version may never have reached a disk, if a later put in the same quorum write has
      // superseded it. Such a get is not judged.
      if (version === undefined) return []
      const put =
        version.code === undefined ? puts.get(`${key} ${tagsIn(version.state)[0]}`) : undefined
      return [{ reply, version, put }]
    })
    const fault = shown.length === response.replies.length ? faultOf(shown) : undefined
    if (fault === undefined) continue
    const reader = event.type === 'shown' ? event.watcher : `call ${event.call}`
    yield { check: 'conflicts', message: `${reader}, a get of ${key}, ${fault}`, at }
  }
}

/** What is wrong with the replies of one get, or undefined if nothing is. */
function faultOf(shown: readonly Shown[]): string | undefined {
  const puts = shown.flatMap(({ put }) => put ?? [])
  if (new Set(puts).size < puts.length) return 'is shown one put as two siblings'
  const last = (shown.at(-1) as Shown).version
  const others = shown.slice(0, -1)
  if (shown.every(({ put }) => isWithoutContext(put))) {
    if (others.some(({ reply }) => !reply.yields))
      return 'has a conflict among values without a context'
    const hasLater = others.some(({ version }) => version.writtenAt > last.writtenAt)
    return hasLater ? 'is not shown the latest value last' : undefined
  }
  const isRival = ({ born }: Sibling): boolean => last.code !== undefined && born !== last.born
  const isHidden = others.some(({ reply, version }) => reply.yields && !isRival(version))
  return isHidden ? 'is told that conflicting writes have one value' : undefined
}

function isWithoutContext(put: ClientRequest | undefined): boolean {
  return put?.op === 'put' && put.context === undefined && put.conditions === undefined
}
