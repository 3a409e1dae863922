// If operations give the same result in every order on one node, they give that result when they
// "cross", that is, run on different sides of a partition that then heals. This also holds after
// all timers have run. The test has no model of how versions merge: every result that it expects is
// one that a single node has given. There are two exceptions.
//
//   1. Without an onMerge, two changed states get the longer lifetime. Unless they have crdt
//      fields, they are siblings. An upgrade is no change.
//   2. A client's write survives a concurrent deletion. The object is then exactly what the
//      writer's side has made of it, with the deploys of both sides.
//
// To run one variant: node --test --test-name-pattern 'an object with onMerge, with an owner, open,
// in one way' FILE
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { createPrng } from '@halley/basics'
import { operationsOf } from './operations.ts'
import { MOMENTS, type Moment, type Played, play, SIDES, type Step } from './play.ts'
import { crossingsOf, deletionsAfterDeploys, groupsOf, ordersOf, stepsAt } from './scripts.ts'
import { hasOnMerge, type Observation, UNANSWERED, type Variant } from './subjects.ts'

/**
 * A fault in the test's objects could make all orders disagree, so each extent has to compare a
 * minimum of crossings.
 */
const EXTENTS = [
  { title: 'in one way', isSample: true, leastPairs: 90, leastTriples: 8 },
  { title: 'in all ways [release]', isSample: false, leastPairs: 450, leastTriples: 30 }
]

for (const extent of EXTENTS)
  for (const hasMerge of [true, false])
    for (const isOpen of [true, false]) {
      testVariant(extent, { isClass: false, hasMerge, isOpen, hasOwner: true })
      testVariant(extent, { isClass: false, hasMerge, isOpen, hasOwner: false })
      // Classes have owners only on open networks.
      testVariant(extent, { isClass: true, hasMerge, isOpen, hasOwner: isOpen })
    }

for (const extent of EXTENTS) {
  testVariant(extent, {
    isClass: false,
    hasMerge: true,
    isOpen: true,
    hasOwner: true,
    hasJobs: true
  })
  testVariant(extent, {
    isClass: true,
    hasMerge: true,
    isOpen: false,
    hasOwner: false,
    hasJobs: true
  })
  testVariant(extent, {
    isClass: false,
    hasMerge: true,
    isOpen: true,
    hasOwner: true,
    hasCrdt: true
  })
  testVariant(extent, {
    isClass: true,
    hasMerge: true,
    isOpen: false,
    hasOwner: false,
    hasCrdt: true
  })
  testVariant(extent, {
    isClass: false,
    hasMerge: true,
    isOpen: false,
    hasOwner: false,
    hasJobs: true,
    hasCrdt: true
  })
}

function testVariant(extent: (typeof EXTENTS)[number], variant: Variant): void {
  const name = nameOf(variant)
  test(`operations that commute also cross: ${name}, ${extent.title}`, async (t) => {
    const prng = createPrng(name)
    const groups = groupsOf(operationsOf(variant), prng)
    const scripts = groups.flatMap((group) => {
      const crossings = crossingsOf(group, prng)
      return extent.isSample ? prng.pick(crossings) : crossings
    })
    const deletions = deletionsAfterDeploys(operationsOf(variant))
    scripts.push(...deletions)
    groups.push(...deletions.map(({ steps }) => steps))
    const survivors = scripts.flatMap(({ steps }) => ordersOf(survivorsOf(steps) ?? []))
    const halves = scripts.flatMap(({ steps }) => SIDES.map((side) => stepsAt(side, steps)))
    const shared = scripts.map(({ steps }) => sharedSteps(steps))
    const alone = await onOneNode(variant, [
      [],
      ...groups.flatMap(ordersOf),
      ...halves,
      ...shared,
      ...survivors
    ])
    const comparable = scripts.filter(
      ({ steps }) =>
        commute(steps, alone) && areAccepted(steps, alone) && !mayBeInexact(variant, steps, alone)
    )
    const crossed = await play(variant, 'partition', comparable)

    const failures = crossed.flatMap((played) => {
      const fault = faultWhileApart(played, alone) ?? faultAfterwards(variant, played, alone)
      return fault === undefined ? [] : `${show(played)}: ${fault}`
    })
    const pairs = crossed.filter(({ steps }) => steps.length === 2).length
    const triples = crossed.length - pairs
    const summary = `${failures.length} of ${crossed.length} crossings fail (${pairs} of pairs and ${triples} of triples were compared)`
    t.diagnostic(summary)
    assert.ok(failures.length === 0, [summary, ...failures].join('\n'))
    // Jobs have fewer operations, and more of them do not commute.
    const leastPairs = extent.leastPairs * (variant.hasJobs ? 2 / 3 : 1)
    assert.ok(pairs >= leastPairs && triples >= extent.leastTriples, summary)
  })
}

/** What these steps have given on one node. */
type Alone = (steps: readonly Step[]) => Played

async function onOneNode(
  variant: Variant,
  sequences: readonly (readonly Step[])[]
): Promise<Alone> {
  const tagsOf = (steps: readonly Step[]): string => steps.map(({ tag }) => tag).join()
  const scripts = new Map(sequences.map((steps) => [tagsOf(steps), { steps }]))
  const all = await play(variant, 'one node', [...scripts.values()])
  const byTags = new Map(all.map((played) => [tagsOf(played.steps), played]))
  return (steps) => byTags.get(tagsOf(steps))!
}

function commute(steps: readonly Step[], alone: Alone): boolean {
  // The former owner's deploy succeeds before the object changes hands, and is refused after it.
  // Those are different results, even if the object ends up the same.
  const names = steps.map(({ operation }) => operation.name)
  const changesHands = names.includes('transfer') || names.includes('give-up')
  if (changesHands && (names.includes('deploy') || names.includes('reshape'))) return false
  const agree = (some: readonly Step[]): boolean =>
    ordersOf(some).every((order) => isDeepStrictEqual(alone(order).seen, alone(some).seen))
  // On one node, a deletion hides that the order of the other steps matters.
  const survivors = survivorsOf(steps) ?? []
  const crosses = new Set(survivors.map(({ side }) => side)).size > 1
  return agree(steps) && (!crosses || agree(survivors))
}

/**
 * False if a side would refuse a step because of its own earlier one, such as an update after a
 * deletion.
 */
function areAccepted(steps: readonly Step[], alone: Alone): boolean {
  return SIDES.every((side) => alone(stepsAt(side, steps)).refusals.length === 0)
}

/**
 * The upgrade moves a crdt field, so the sides may conflict. ../crdt/exactness.test.ts tests when
 * they do.
 */
function mayBeInexact(variant: Variant, steps: readonly Step[], alone: Alone): boolean {
  const reshapes = steps.some(({ operation }) => operation.name === 'reshape')
  return (
    reshapes && variant.hasCrdt === true && !hasOnMerge(variant) && haveBothChanged(steps, alone)
  )
}

/**
 * The steps were concurrent if each side has acknowledged its own, and shows their result and
 * nothing else.
 */
function faultWhileApart({ steps, refusals, seen }: Played, alone: Alone): string | undefined {
  if (refusals.length > 0) return refusals.join(', ')
  for (const side of SIDES) {
    const difference = differenceOf(
      seen.get(side)!,
      alone(stepsAt(side, steps)).seen.get('after the healing')!
    )
    if (difference !== undefined) return `on the ${side} side of the partition, ${difference}`
  }
  return undefined
}

function faultAfterwards(
  variant: Variant,
  { steps, seen }: Played,
  alone: Alone
): string | undefined {
  const moments = MOMENTS.filter((moment) => seen.has(moment))
  const effective = survivorsOf(steps) ?? steps
  const isUnmerged = effective === steps && !hasOnMerge(variant) && haveBothChanged(steps, alone)
  const expectedAt = (moment: Moment): Observation => {
    const serial = alone(effective).seen.get(moment)!
    return exists(serial) && isUnmerged
      ? withoutOnMerge(variant, serial, sidesOf(steps, alone))
      : serial
  }
  for (const moment of moments) {
    const difference = differenceOf(seen.get(moment)!, expectedAt(moment))
    if (difference !== undefined) return `${moment}, ${difference}`
  }
  return undefined
}

/** What each side shows alone. */
function sidesOf(steps: readonly Step[], alone: Alone): Observation[] {
  return SIDES.map((side) => alone(stepsAt(side, steps)).seen.get('after the healing')!)
}

/** The ticks that run on both sides. */
function sharedSteps(steps: readonly Step[]): readonly Step[] {
  return stepsAt('near', stepsAt('far', steps))
}

/** Equal states are two changes, unless the same ticks have made them. */
function haveBothChanged(steps: readonly Step[], alone: Alone): boolean {
  const differsFrom = (some: readonly Step[]) => (side: Observation) =>
    !isDeepStrictEqual(side.state, alone(some).seen.get('after the healing')!.state)
  const sides = sidesOf(steps, alone)
  return (
    sides.every(exists) &&
    sides.every(differsFrom([])) &&
    sides.some(differsFrom(sharedSteps(steps)))
  )
}

/** The first exception. */
function withoutOnMerge(
  variant: Variant,
  serial: Observation,
  sides: readonly Observation[]
): Observation {
  const minutesOf = ({ expiry }: Observation): number => Number.parseInt(expiry[0]!, 10)
  const { expiry, state } = sides.reduce((a, b) => (minutesOf(a) > minutesOf(b) ? a : b))
  if (variant.hasCrdt) {
    const lifetime = /"\d+m"/
    return {
      ...serial,
      expiry,
      state: [serial.state[0]!.replace(lifetime, state[0]!.match(lifetime)![0])]
    }
  }
  const siblings = variant.isClass
    ? UNANSWERED
    : { state: sides.flatMap((side) => side.state).sort() }
  return { ...serial, expiry, ...siblings }
}

/**
 * The second exception: the steps of the side on which a client wrote, while only the other side
 * deleted.
 */
function survivorsOf(steps: readonly Step[]): readonly Step[] | undefined {
  const has = (some: readonly Step[], kind: string): boolean =>
    some.some(({ operation }) => operation.kind === kind)
  if (!has(steps, 'delete')) return undefined
  const writer = SIDES.find(
    (side) => has(stepsAt(side, steps), 'write') && !has(stepsAt(side, steps), 'delete')
  )
  if (writer === undefined) return undefined
  // A deletion does not take back a deploy.
  return steps.filter((step) => stepsAt(writer, steps).includes(step) || step.operation.isDeploy)
}

function exists({ state }: Observation): boolean {
  return state.length > 0
}

function differenceOf(seen: Observation, expected: Observation): string | undefined {
  if (exists(seen) !== exists(expected))
    return exists(seen) ? 'the object still exists' : 'the object is gone'
  const parts = Object.keys(expected) as (keyof Observation)[]
  const wrong = parts.filter((part) => !isDeepStrictEqual(seen[part], expected[part]))
  if (wrong.length === 0) return undefined
  return wrong
    .map((part) => `${part} [${seen[part].join(' | ')}] should be [${expected[part].join(' | ')}]`)
    .join('; ')
}

function show({ steps, isUnread }: Played): string {
  return steps.map(({ side, tag }) => `${side} ${tag}`).join(', ') + (isUnread ? ', unread' : '')
}

function nameOf({ isClass, hasMerge, hasOwner, isOpen, hasJobs, hasCrdt }: Variant): string {
  const having = (has: boolean): string => (has ? 'with' : 'without')
  return `${isClass ? 'a class' : 'an object'} ${having(hasMerge)} ${hasCrdt ? 'crdt fields' : 'onMerge'}${hasJobs ? ' and jobs' : ''}, ${having(hasOwner)} an owner, ${isOpen ? 'open' : 'private'}`
}
