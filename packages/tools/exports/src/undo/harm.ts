// The warnings that undo, restore, import and rollback share. If only a part of an application goes
// back to an earlier state, three kinds of harm are possible:
//
//   a transfer breaks     one end of a message goes back, and the other stays (books.ts). If the
//                         message moved money, for example, that is lost or moved twice
//   a run repeats steps   its journal goes back, and the outside world does not
//   instances misfit      code and state come from different times, so an instance fails to
//                         upgrade, or no longer fits an index, and queries miss it
import {
  CliError,
  classPath,
  grouped,
  LISTING_MS,
  plural,
  type Retries,
  type Target,
  withStall
} from '@halley/cli-kit'
import { bareKey } from '@halley/model'
import type { ClassStatus, ClassView } from 'halley'
import type { Books } from './books.ts'
import { classOf } from './classes.ts'

export const INTO_EMPTY =
  'a restore of a whole backup into an empty cluster keeps every transfer whole'

/** Counts keys by class: `2 of shop (such as shop/7)`. They may have the prefix of ordered keys. */
export function showByClass(keys: readonly string[]): string {
  const byClass = Map.groupBy(keys.map(bareKey), classOf)
  return Array.from(
    byClass,
    ([name, own]) => `${grouped(own.length)} of ${name} (such as ${own[0]})`
  ).join(', ')
}

export function brokenTransfers({ atRisk }: Books, advice: string): string[] {
  if (atRisk.length === 0) return []
  return [
    `a transfer may be lost or made twice, because instances that stay as they are may have exchanged messages with those that go back: ${showByClass(atRisk)}. ${advice}`
  ]
}

const NAMED_RUNS = 50

/**
 * The warnings that the outside world has moved on since these workflows were saved. They apply to
 * a restore into an empty cluster too, which cannot know what the runs have done since.
 * @param unfinished the keys of the runs that continue, or can be resumed
 */
export function movedOn(workflows: readonly string[], unfinished: readonly string[]): string[] {
  if (workflows.length === 0) return []
  const warning = `the outside world has moved on since the runs of ${workflows.join(', ')} were saved. A run that began later and is started again may repeat a payment, unless its code makes the Idempotency-Key from its own data`
  if (unfinished.length === 0) return [warning]
  const rest = unfinished.length - NAMED_RUNS
  const more = rest > 0 ? `, and ${grouped(rest)} more, which "halley run list" shows` : ''
  return [
    warning,
    `unfinished runs continue from their saved state, and may repeat a request or reuse the key of another; compare them with your outside services: ${unfinished.slice(0, NAMED_RUNS).join(', ')}${more}`
  ]
}

export function repeatedSteps({ rewound }: Books): string[] {
  if (rewound.length === 0) return []
  return [
    `runs that have changed since go back, and may repeat steps, including requests to outside services: ${showByClass(rewound)}`
  ]
}

/**
 * Returns warnings about instances that do not fit their class's code. It is called for classes of
 * which only the code, or only the instances, have gone back. It first waits briefly for the sweep
 * that upgrades the instances. The command has succeeded by now, so a failure of this check becomes
 * a warning too.
 */
export async function misfits(
  views: readonly ClassView[],
  advice: string,
  target: Target,
  retries: Retries
): Promise<string[]> {
  const check = async (view: ClassView): Promise<string[]> => {
    const later = `"halley class status ${view.name} --wait" shows whether all instances fit its code`
    try {
      await withStall(target, view)
      const { body } = await retries.askAtMostOnce<ClassStatus>({
        method: 'GET',
        path: classPath(view.name),
        silenceMs: LISTING_MS
      })
      return misfitsIn(body, advice, later)
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      return [`${view.name} could not be checked (${error.message}); ${later}`]
    }
  }
  return (await Promise.all(views.filter(({ isWorkflow }) => !isWorkflow).map(check))).flat()
}

function misfitsIn(
  { name, outdated, failures: [failure], indexes = [] }: ClassStatus,
  advice: string,
  later: string
): string[] {
  const some = `${plural(outdated, 'instance')} of ${name}`
  if (failure !== undefined) {
    const lists = indexes.length === 0 ? '' : ', so queries may be incomplete'
    return [
      `${some} cannot take its present code${lists} (${failure.id}: ${failure.message}); ${advice}`
    ]
  }
  if (outdated > 0) return [`its present code has yet to reach ${some}; ${later}`]
  return indexes
    .filter(({ state, unindexed }) => state !== 'replaced' && unindexed > 0)
    .map(
      (index) =>
        `queries of the index ${index.name} leave out ${plural(index.unindexed, 'instance')} of ${name}; ${later}`
    )
}
