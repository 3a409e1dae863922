// Chooses the operations that crossing.test.ts runs on the two sides of a partition: every pair,
// and a sample of triples. It also lists their orders in time, and their assignments to the sides.
import type { Prng } from '@halley/basics'
import type { Operation } from './operations.ts'
import { type Script, SIDES, type Side, type Step } from './play.ts'

type Steps = readonly Step[]

const TRIPLES = 24
const CROSSINGS_OF_A_TRIPLE = 3

export function groupsOf(operations: readonly Operation[], prng: Prng): Steps[] {
  const pairs = operations.flatMap((one, at) => operations.slice(at).map((other) => [one, other]))
  const triples = Array.from({ length: TRIPLES }, () =>
    Array.from({ length: 3 }, () => prng.pick(operations))
  )
  // Two operations that only the near side can make never cross.
  const groups = [...pairs, ...triples].filter(
    (group) => group.filter(({ isNearOnly }) => isNearOnly).length < 2
  )
  return groups.map((group) =>
    group.map((operation, at) => {
      const earlier = group.slice(0, at).filter((other) => other === operation)
      return { operation, tag: operation.name + "'".repeat(earlier.length), side: 'near' }
    })
  )
}

/**
 * One side deploys and then deletes, while the other does something else. A sample of triples would
 * rarely have these.
 */
export function deletionsAfterDeploys(operations: readonly Operation[]): Script[] {
  const stepOf = (operation: Operation, side: Side): Step => ({
    operation,
    tag: operation.name,
    side
  })
  const deletion = operations.find(({ kind }) => kind === 'delete')!
  const others = operations.filter((one) => !one.isDeploy && one !== deletion)
  return operations
    .filter(({ isDeploy, kind }) => isDeploy && kind === 'write')
    .flatMap((deploy) =>
      others.map((other, at) => ({
        steps: [stepOf(other, 'far'), stepOf(deploy, 'near'), stepOf(deletion, 'near')],
        isUnread: at % 2 === 0
      }))
    )
}

export function ordersOf(steps: Steps): Steps[] {
  if (steps.length === 0) return [[]]
  return steps.flatMap((first, at) =>
    ordersOf(steps.toSpliced(at, 1)).map((rest) => [first, ...rest])
  )
}

function assignmentsOf([first, ...rest]: Steps): Steps[] {
  if (first === undefined) return [[]]
  const sides = first.operation.isNearOnly ? (['near'] as const) : SIDES
  return sides.flatMap((side) =>
    assignmentsOf(rest).map((others) => [{ ...first, side }, ...others])
  )
}

/**
 * All ways in which a pair can cross, or some of those of a triple. One further script leaves the
 * object unread.
 */
export function crossingsOf(group: Steps, prng: Prng): Script[] {
  const usesBothSides = (steps: Steps): boolean => new Set(steps.map(({ side }) => side)).size === 2
  const all = ordersOf(group).flatMap(assignmentsOf).filter(usesBothSides)
  const chosen =
    group.length === 2 ? all : Array.from({ length: CROSSINGS_OF_A_TRIPLE }, () => prng.pick(all))
  return [...chosen.map((steps) => ({ steps })), { steps: prng.pick(all), isUnread: true }]
}

/** The steps that one side sees during the partition. */
export function stepsAt(side: Side, steps: Steps): Steps {
  return steps.filter(
    (step) => step.side === side || (step.operation.kind === 'tick' && step.operation.isOnBothSides)
  )
}
