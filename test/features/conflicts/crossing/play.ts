// For crossing.test.ts: plays many scripts at once in one network, each on an object of its own,
// and records what users observe. A script has up to three steps. Each is an operation on the near
// or the far side of a partition.
//
//   second   0        20          40, 70, 100   130           160      420      840
//            create   partition   the steps     look, heal    look     look     look
import { HalleyError } from 'halley'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../../packages/measuring/testing/src/index.ts'
import { FIRST_TIMERS, type Operation } from './operations.ts'
import {
  create,
  deployClass,
  type Observation,
  observe,
  START,
  type Subject,
  tickName,
  type Variant
} from './subjects.ts'

export const SIDES = ['near', 'far'] as const
export type Side = (typeof SIDES)[number]

export interface Step {
  readonly operation: Operation
  readonly tag: string
  readonly side: Side
}

export interface Script {
  readonly steps: readonly Step[]
  /**
   * Nobody reads the object between the healing and its timers, because a read may repair what a
   * timer would have got wrong.
   */
  readonly isUnread?: boolean
}

const PARTITION_AT = 20
/** The last home runs a tick 20 seconds late at most. */
const STEPS_AT = [40, 70, 100]
const HEALING_AT = 130
const LOOKS_AT = {
  'after the healing': 160,
  'after the timers': 420,
  'after the first lifetime': 840
}

export type Moment = keyof typeof LOOKS_AT
export const MOMENTS = Object.keys(LOOKS_AT) as Moment[]

export interface Played extends Script {
  readonly key: string
  /** The steps that were not acknowledged, with their error codes. */
  readonly refusals: string[]
  /** What each side showed before the healing, and what the whole network showed later. */
  readonly seen: Map<Side | Moment, Observation>
}

type Setting = 'one node' | 'partition'
type Sides = Readonly<Record<Side, readonly TestNode[]>>

/**
 * The first two nodes are the near side. Each side has a home of every key, and a class needs a
 * majority for its deploys.
 */
function sizeOf({ isClass }: Variant, setting: Setting): TestNetworkOptions {
  if (setting === 'one node') return { nodes: 1, n: 1, r: 1, w: 1 }
  return isClass ? { nodes: 3, r: 1, w: 1 } : { nodes: 4 }
}

export async function play(
  variant: Variant,
  setting: Setting,
  scripts: readonly Script[]
): Promise<Played[]> {
  await using network = await createTestNetwork({
    ...sizeOf(variant, setting),
    // An open network shows the names of timers only to the creator and to operators.
    ...(variant.isOpen ? { open: true, allowExport: ['*'] } : { secrets: ['ours'] }),
    time: START,
    story: false
  })
  const { nodes } = network
  const sides: Sides = {
    near: nodes.slice(0, 2),
    far: setting === 'partition' ? nodes.slice(2) : nodes
  }
  const all = scripts.map(
    (script, at): Played => ({
      ...script,
      key: `${classOf(script)}/${at}`,
      refusals: [],
      seen: new Map()
    })
  )
  const classes = new Map(variant.isClass ? scripts.map((script) => [classOf(script), script]) : [])
  const subjectOf = ({ key }: Played, side: Side): Subject => ({
    variant,
    node: sides[side][0]!,
    key
  })
  const advanceTo = (second: number) => network.advance(START + 1_000 * second - network.time)

  for (const name of classes.keys()) await deployClass(variant, nodes[0]!, name, 1)
  await inBatches(all, (one) =>
    create(subjectOf(one, 'near'), { mark: 'first', timers: timersOf(one, sides) })
  )
  await advanceTo(PARTITION_AT)
  if (setting === 'partition') network.partition(sides.far)

  for (const [at, second] of STEPS_AT.entries()) {
    await advanceTo(second)
    await inBatches(all, async (one) => {
      const step = one.steps[at]
      if (step !== undefined) one.refusals.push(...(await send(step, subjectOf(one, step.side))))
    })
    for (const [name, { steps }] of classes) {
      const operation = steps[at]?.operation
      if (operation?.kind === 'class deploy')
        await deployClass(variant, nodes[0]!, name, operation.release)
    }
  }

  await advanceTo(HEALING_AT)
  if (setting === 'partition') {
    for (const side of SIDES)
      await inBatches(all, async (one) => one.seen.set(side, await observe(subjectOf(one, side))))
    network.heal()
  }
  for (const moment of MOMENTS) {
    await advanceTo(LOOKS_AT[moment])
    const read = all.filter(({ isUnread }) => !(isUnread && moment === 'after the healing'))
    await inBatches(read, async (one) => one.seen.set(moment, await observe(subjectOf(one, 'far'))))
  }
  return all
}

/**
 * A deploy concerns all instances, so scripts share a class only if they deploy the same release at
 * the same time.
 */
function classOf({ steps }: Script): string {
  const deploys = steps.flatMap(({ operation }, at) =>
    operation.kind === 'class deploy' ? `${operation.name}-${at}` : []
  )
  return ['subjects', ...deploys].join('-')
}

/**
 * The timers with which the object is created. Each tick of the script has one, which is due at the
 * time of its step.
 */
function timersOf({ steps }: Script, sides: Sides): Record<string, number> {
  const timers: Record<string, number> = { ...FIRST_TIMERS }
  for (const [at, { operation, tag, side }] of steps.entries()) {
    if (operation.kind !== 'tick') continue
    const nodes = operation.isOnBothSides ? [...sides.near, ...sides.far] : sides[side]
    timers[tickName(tag, nodes, operation.next)] = STEPS_AT[at]!
  }
  return timers
}

/** Sends the step's request, if it has one, and returns its refusal, if there is one. */
async function send({ operation, tag }: Step, subject: Subject): Promise<string[]> {
  try {
    if ('send' in operation) await operation.send(subject, tag)
    return []
  } catch (error) {
    if (!(error instanceof HalleyError)) throw error
    return [`${tag} fails with ${error.code}`]
  }
}

/** Few enough requests that no node is busy. */
const BATCH = 50

async function inBatches(
  all: readonly Played[],
  act: (one: Played) => Promise<unknown>
): Promise<void> {
  for (let at = 0; at < all.length; at += BATCH)
    await Promise.all(all.slice(at, at + BATCH).map(act))
}
