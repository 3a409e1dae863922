// One seed of the differential test: makes the same calls and deploys in plain Node.js and in a
// simulated network, and compares the results, errors, states, logs, messages and webhooks.
import assert from 'node:assert/strict'
import { createPrng } from '@halley/basics'
import { fromJson, toPlainJson, type Value, WARNING_PREFIX } from '@halley/model'
import { createTestNetwork } from '@halley/testing'
import { HalleyError } from 'halley'
import { classCode } from '../../support/class-code.ts'
import { drawArguments, firstVersion, nextVersion, type Version } from './classes.ts'
import type { Difference } from './differences.ts'
import { Reference, type Seen, shown } from './reference.ts'

const STEPS = 60

/**
 * A state may grow exponentially. A run ends once it has this many characters, so that no call
 * comes near the limits.
 */
const STATE_CHARACTERS = 3_000
const LIMITS = { instructions: 5_000_000, memoryBytes: 8_000_000, stateBytes: 1_000_000 }

const SINK = await classCode(`export default class Sink {
  static senders = { take: ['made'] }
  taken = []
  take(a: unknown = 'none', b: unknown = 'none') { this.taken.push([a, b]) }
  drain() { return this.taken.splice(0) }
}`)

const sourceOf = ({ head, members }: Version) =>
  `import { comet, Refusal } from 'halley-dht/object'\n${head}export default class Generated extends Base {\n${members}\n}\n`

/**
 * @returns the documented differences (differences.ts) that occurred in this run
 * @throws AssertionError at any other difference, with the code and the calls up to it
 */
export async function compare(seed: number): Promise<ReadonlySet<Difference>> {
  const prng = createPrng(`differential/${seed}`)
  const webhooks: unknown[] = []
  const size = prng.chance(0.25)
    ? { nodes: 4, placement: prng.pick(['xor', 'ring'] as const) }
    : { nodes: 1, n: 1 }
  await using network = await createTestNetwork({
    ...size,
    story: false,
    limits: LIMITS,
    webhooks: { out: { receive: ({ body }) => void webhooks.push(fromJson(body)) } }
  })
  const classes = () => prng.pick(network.nodes).classes
  const call = async (name: string, method: string, args: readonly unknown[] = []) =>
    (await classes().call(name, 'one', method, args as Value[])).value

  let version = firstVersion(prng)
  const logs = () =>
    (version.isOrdered ? network.ordered : network)
      .logs('made/one')
      .filter(({ failed, text }) => !failed && !text.startsWith(WARNING_PREFIX))
  const reference = new Reference(version)
  const story = [sourceOf(version)]
  const agree = (actual: unknown, expected: unknown): void => {
    if (shown(actual) !== shown(expected))
      assert.fail(
        `seed ${seed}\nHalley:  ${shown(actual)}\nNode.js: ${shown(expected)}\nafter:\n${story.join('\n')}`
      )
  }
  await classes().deploy('sink', { code: SINK })
  await classes().deploy('made', { code: await classCode(sourceOf(version)) })
  /** What a rollback returns to. */
  const earlier: Version[] = []

  const deploy = async (step: number): Promise<void> => {
    if (earlier.length > 0 && prng.chance(0.3)) {
      version = earlier.splice(0).at(-1)!
      story.push('// a rollback')
      await classes().rollback('made')
    } else {
      earlier.push(version)
      version = nextVersion(prng, version, `g${step}`)
      story.push(sourceOf(version))
      await classes().deploy('made', { code: await classCode(sourceOf(version)) })
    }
    reference.deploy(version)
    await network.advance('1s')
  }

  const callBoth = async (): Promise<void> => {
    const at = prng.below(version.methods.length)
    const [method, parameters] = [`m${at}`, version.methods[at]!]
    const args = drawArguments(prng, parameters)
    story.push(`${method}(${args.map(shown).join(', ')})`)
    const expected = await reference.call(method, args, parameters)
    const since = network.time
    const outcome = await call('made', method, args).then(
      (value): Seen['outcome'] => ({ value }),
      (error): Seen['outcome'] => {
        if (!(error instanceof HalleyError)) throw error
        const isForeseen = 'code' in expected.outcome && expected.outcome.message === undefined
        return { code: error.code, ...(!isForeseen && { message: error.message }) }
      }
    )
    await network.advance(100)
    const messages = version.isOrdered ? await call('sink', 'drain') : []
    const lines = logs().flatMap(({ at, text }) => (at >= since ? text : []))
    // Webhooks arrive in any order.
    agree(
      { outcome, logs: lines, messages, webhooks: webhooks.splice(0).map(shown).sort() },
      {
        ...expected,
        webhooks: expected.webhooks
          .map((body) => shown(fromJson(toPlainJson(body as Value))))
          .sort()
      }
    )
  }

  for (let step = 0; step < STEPS && shown(reference.dump()).length < STATE_CHARACTERS; step++) {
    await (prng.chance(0.08) ? deploy(step) : callBoth())
    agree(await call('made', 'dump'), reference.dump())
  }
  return reference.excused
}
