// Shows an event one version in place of several equal ones, such as two coordinators write for the
// same request (model/src/record/reconcile.ts says which count as one). `standsFor` remembers the
// stored versions behind each, because a write has to supersede them all.
import { combine, type Dot, groupByState, type Sibling, shareSettings } from '@halley/model'
import { dotsOf } from '../steps/edits.ts'
import type { EventFacts } from '../steps/step.ts'
import { hasSay, withInheritedIdentity } from './rivals.ts'

export function withDistinctVersions<Facts extends EventFacts>(facts: Facts): Facts {
  const made = new Map<Sibling, readonly Dot[]>()
  const standsFor = new Map<Dot, readonly Dot[]>()
  // In each group of equal versions (`members`), one (`host`) stands for all. It is combined with
  // those of the others that are no outranked rivals.
  const live = groupByState(facts.live).map(({ host, members }) => {
    const combined = combine({
      host,
      members: members.filter((one) => one === host || hasSay(facts, one))
    })
    const version = host.code === undefined ? host : withInheritedIdentity(combined, members, facts)
    const dots = [...new Set(members.flatMap((member) => dotsOf(facts, member)))]
    standsFor.set(version.dot, dots)
    if (members.some((member) => facts.made.has(member))) made.set(version, dots)
    return version
  })
  return { ...facts, live, made, standsFor }
}

/**
 * The facts after the event has upgraded some versions. With the same code, they may now count as
 * one with others.
 *
 * @param upgraded those among `versions`, each with the dots that it replaces
 */
export function afterUpgrades<Facts extends EventFacts>(
  facts: Facts,
  versions: readonly Sibling[],
  upgraded: EventFacts['made']
): Facts {
  // The siblings share their settings again, because an onUpgrade may have set a timer that a
  // client has moved since.
  const live = shareSettings(versions)
  const made = new Map<Sibling, readonly Dot[]>()
  for (const [at, version] of versions.entries()) {
    const dots = upgraded.get(version) ?? facts.made.get(version)
    if (dots !== undefined) made.set(live[at] as Sibling, dots)
  }
  return withDistinctVersions({ ...facts, live, made })
}
