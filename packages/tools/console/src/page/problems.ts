// Words the health of the cluster for the Network section. A node's report is a set of sentences that each stand alone, in a log or an
// alert, so they repeat each other. On one page, each problem is stated once.
import type { HealthView } from 'halley'

export interface Problems {
  readonly isWell: boolean
  readonly headline: string
  /** What the headline does not say. */
  readonly warnings: readonly string[]
  /** Why no node may be stopped, if the headline is not the reason. */
  readonly againstStop: readonly string[]
}

const ABSENT = / \(down or behind: [^)]*\)/g
const NODE_ID = /12D3Koo\w+/g

export function problemsOf(health: HealthView): Problems {
  const { summary, copies, failing, remedy, warnings, beforeStop, groups = [] } = health
  const isServing = groups.every(
    ({ state, members }) => state === 'serving' && members.every((one) => one.state === 'current')
  )
  const isComplete = copies.short.every((count) => count === 0) && copies.unknown === 0 && isServing
  const isWorking = isComplete && failing === undefined
  const trouble = failing === undefined ? summary : `requests fail: ${failing.join('; ')}`
  // Good news is the headline only if there is no other.
  const [first = '', ...others] = namingNodesOnce(
    isWorking ? [...warnings, 'all copies are where they belong'] : [trouble, ...warnings]
  )
  // A warning may repeat the headline, and then add advice.
  const news = others.map((warning) =>
    warning
      .split('. ')
      .filter((sentence) => !first.includes(sentence))
      .join('. ')
  )
  return {
    isWell: isWorking && remedy === undefined && warnings.length === 0,
    headline: first,
    warnings: news.filter((warning) => warning !== ''),
    againstStop: isWorking ? beforeStop.filter((reason) => !warnings.includes(reason)) : []
  }
}

/** Drops each list of absent members whose nodes are all named elsewhere. */
function namingNodesOnce(texts: readonly string[]): string[] {
  const idsOf = (text: string) => text.match(NODE_ID) ?? []
  const named = new Set(texts.flatMap((text) => idsOf(text.replace(ABSENT, ''))))
  return texts.map((text) =>
    text.replace(ABSENT, (list) => {
      const unnamed = idsOf(list).filter((id) => !named.has(id))
      for (const id of unnamed) named.add(id)
      return unnamed.length > 0 ? list : ''
    })
  )
}
