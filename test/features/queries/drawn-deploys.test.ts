// A random test of queries during deploys. It picks deploys, shares and rollbacks that add, rename,
// convert and remove indexed fields, with calls, imports, crashes and partitions in between. In
// every edition of the class, `list` returns the prices of the public lots in euros. So each result
// of a query, called or watched, must be that list or an error.
//
// The last two tests inject a bug into the nodes, to prove that this test would notice it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@halley/basics'
import { createTestNetwork, type TestNode } from '@halley/testing'
import { HalleyError } from 'halley'
import { LISTING } from '../../../packages/ordered/classes/src/classes/computed-index.ts'
import { ShapeChecks } from '../../../packages/ordered/classes/src/classes/shape-checks.ts'
import { LARGE_CLASS } from '../../../packages/ordered/classes/src/classes/shapes.ts'
import { Census } from '../../../packages/ordered/order/src/indexes/census.ts'
import { classCode } from '../../support/class-code.ts'

interface Edition {
  /** The names of two fields. */
  readonly hidden: 'isPrivate' | 'isHidden'
  readonly price: 'price' | 'cost'
  /** The price is stored in euros times this. */
  readonly unit: number
  /** The part of the index that has the field `shelf`, if the edition has it. */
  readonly shelf?: 'key' | 'with'
}

const EDITIONS: readonly Edition[] = [
  { hidden: 'isPrivate', price: 'price', unit: 1 },
  { hidden: 'isHidden', price: 'price', unit: 1 },
  { hidden: 'isPrivate', price: 'price', unit: 100 },
  { hidden: 'isPrivate', price: 'price', unit: 1, shelf: 'with' },
  { hidden: 'isPrivate', price: 'price', unit: 1, shelf: 'key' },
  { hidden: 'isHidden', price: 'cost', unit: 100, shelf: 'with' }
]

/** Each edition can upgrade from every other, as a rollback needs. */
function sourceOf({ hidden, price, unit, shelf }: Edition): string {
  const index = { key: [price], with: [hidden] }
  if (shelf !== undefined) index[shelf].unshift('shelf' as never)
  const gone = ['isPrivate', 'isHidden', 'price', 'cost'].filter(
    (name) => name !== hidden && name !== price
  )
  return `import { indexes, query } from 'halley-dht/object'
  export default class Lot {
    static indexes = indexes({ all: ${JSON.stringify(index)} })
    ${hidden} = false
    ${price} = 0
    unit = ${unit}
    ${shelf ? "shelf = 'main'" : ''}
    static async list() {
      const { items } = await query(Lot, 'all', { limit: 1000, ${shelf === 'key' ? "where: { shelf: 'main' }" : ''} })
      const shown = items.filter(({ fields }) => !fields.${hidden} ${shelf ? "&& fields.shelf === 'main'" : ''})
      return shown.map(({ fields }) => fields.${price} / ${unit})
    }
    save(euros: number) { this.${price} = euros * ${unit}; this.${hidden} = euros % 2 === 1 }
    onUpgrade(previous: any) {
      this.${hidden} = previous.isPrivate ?? previous.isHidden
      this.${price} = ((previous.price ?? previous.cost) / previous.unit) * ${unit}
      this.unit = ${unit}
      ${gone.map((name) => `delete (this as any).${name}`).join('; ')}
    }
  }`
}

const CODES = await Promise.all(EDITIONS.map((edition) => classCode(sourceOf(edition))))

const [FIRST_LOTS, STEPS] = [24, 14]

/**
 * Runs one random history. The lot with the number n costs n euros, and is private if n is odd.
 * Returns the wrong results (`faults`), and the kinds of changes and errors that occurred (`seen`).
 * @param mayMiss whether a result may lack lots, as a provisional one does
 */
async function simulate(
  seed: number,
  mayMiss = false
): Promise<{ faults: string[]; seen: Set<string> }> {
  await using network = await createTestNetwork({ nodes: 3, story: false, seed: `deploys ${seed}` })
  const prng: Prng = createPrng(`deploys ${seed}`)
  const [operator, ...others] = network.nodes as [TestNode, ...TestNode[]]
  const [faults, seen] = [[] as string[], new Set<string>()]
  const saved: number[] = []
  let lots = 0

  /** Halley's own errors are allowed, and noted. */
  const noted = (error: unknown): undefined => {
    if (!(error instanceof HalleyError) || error.details.method !== undefined) throw error
    seen.add(error.code)
  }
  const save = async (node: TestNode): Promise<void> => {
    const euros = ++lots
    await node.classes
      .call('lot', `l${euros}`, 'save', [euros])
      .then(() => saved.push(euros), noted)
  }
  /**
   * A right list is ascending, has only public lots, and has all that were saved before the query.
   */
  const check = (list: number[], savedBefore: readonly number[]): void => {
    const isRight =
      list.every((euros, at) => euros % 2 === 0 && euros <= lots && euros > (list[at - 1] ?? 0)) &&
      (mayMiss || savedBefore.every((euros) => euros % 2 === 1 || list.includes(euros)))
    if (!isRight) faults.push(`seed ${seed}, at ${network.now} ms: ${list}`)
    seen.add('answered')
  }
  const ask = async (node: TestNode): Promise<boolean> => {
    const savedBefore = [...saved]
    const result = await node.classes.callQuery('lot', 'list').catch(noted)
    if (result !== undefined) check(result.value as number[], savedBefore)
    return result !== undefined
  }

  await operator.classes.deploy('lot', { code: CODES[0]! })
  await Promise.all(Array.from({ length: FIRST_LOTS }, () => save(operator)))
  const { versions: exported } = (await operator.ordered.exportOne('lot/l1')).objects[0]!
  const watch = operator.classes.watchQuery('lot', 'list')
  const watching = (async () => {
    for await (const { value, error } of watch)
      if (error === undefined) check(value as number[], saved.slice(0, FIRST_LOTS))
  })()

  const deploy = (percent: number) =>
    operator.classes.deploy('lot', { code: prng.pick(CODES), percent })
  const changes = {
    deploy: () => deploy(100),
    share: () => deploy(prng.pick([10, 50])),
    rollback: () => operator.classes.rollback('lot'),
    import: async () => {
      await operator.ordered.delete('lot/l1')
      await operator.ordered.import('lot/l1', exported)
    }
  }
  for (let step = 0; step < STEPS; step++) {
    const [victim, fault] = [prng.pick(others), prng.pick(['none', 'none', 'crash', 'partition'])]
    if (fault === 'crash') victim.crash()
    if (fault === 'partition') network.partition([victim])
    const name = prng.pick(['deploy', 'deploy', 'share', 'rollback', 'import'] as const)
    await changes[name]().then(() => seen.add(name), noted)
    // The node returns with the catalog that it had.
    if (fault === 'crash') victim.restart()
    network.heal()
    const traffic = network.nodes.flatMap((node) => [ask(node), save(node)])
    await network.advance(prng.pick([5, 50, 3_000]))
    await Promise.all([...traffic, ask(prng.pick(network.nodes))])
  }

  await deploy(100)
  for (const node of network.nodes) await network.until(() => ask(node), '2m')
  await watch.return()
  await watching
  return { faults, seen }
}

const SEEDS = [1, 2, 3]

async function assertRight(seeds: readonly number[], mayMiss = false): Promise<void> {
  const all = new Set<string>()
  for (const seed of seeds) {
    const { faults, seen } = await simulate(seed, mayMiss)
    assert.deepEqual(faults, [])
    for (const one of seen) all.add(one)
  }
  for (const one of ['deploy', 'share', 'rollback', 'import', 'answered'])
    assert.ok(all.has(one), one)
}

test('whatever is deployed, a query is right or fails, and answers again in the end', () =>
  assertRight([2]))

test('the same holds with further seeds [release]', () => assertRight(SEEDS))

test('provisional results may miss lots, but show no wrong one [release]', (t) => {
  t.mock.property(LARGE_CLASS, 'instances', 1)
  t.mock.property(LISTING, 'waitMs', 0)
  t.mock.property(LISTING, 'idleMs', 100)
  return assertRight(SEEDS, true)
})

async function assertCaught(): Promise<void> {
  for (const seed of SEEDS) if ((await simulate(seed)).faults.length > 0) return
  assert.fail('no seed has caught the fault')
}

test('it catches a node that reads instances of any shape [release]', async (t) => {
  t.mock.method(ShapeChecks.prototype, 'check', async () => ({ missing: {} }))
  await assertCaught()
})

test('it catches a group that reports only the latest version of its instances [release]', async (t) => {
  const { get } = Object.getOwnPropertyDescriptor(Census.prototype, 'versions')!
  t.mock.getter(Census.prototype, 'versions', function (this: Census) {
    const versions: Census['versions'] = get!.call(this)
    return versions.filter(({ version }) => versions.every((other) => other.version <= version))
  })
  await assertCaught()
})
