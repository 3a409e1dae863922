// One seeded run of counters that read each other under faults, and the checks of its history.
// faults.test.ts runs it, also with planted faults. For a wider search: node
// test/features/classes/reads/faults-worker.ts 1 500
import assert from 'node:assert/strict'
import { readObject } from '@halley/aso'
import { createPrng } from '@halley/basics'
import {
  createTestNetwork,
  type TestNode
} from '../../../../packages/measuring/testing/src/index.ts'
import type Cell from './cell.ts'
import type { Draw } from './cell.ts'

const code = await readObject(`${import.meta.dirname}/cell.ts`)

const CELLS = ['a', 'b', 'c']

/**
 * A counter had this value at some moment between `begun` and `ended`. These are positions in the
 * order of all beginnings and ends.
 */
interface Sighting {
  readonly cell: string
  readonly draw: Draw
  readonly begun: number
  readonly ended: number
}

/** Every fourth seed has no faults, so that each call has to succeed. @throws AssertionError */
export async function runReads(seed: number): Promise<void> {
  const prng = createPrng(`reads ${seed}`)
  const isCalm = seed % 4 === 0
  await using network = await createTestNetwork({
    nodes: prng.pick([3, 5]),
    seed: `${seed}`,
    latencyMs: prng.pick([1, 5, 20]),
    placement: seed % 5 === 0 ? 'ring' : 'xor',
    story: false
  })
  const [first] = network.nodes as [TestNode]
  await first.classes.deploy('cell', { code })
  const cellAt = (node: TestNode, id: string) => node.object<Cell>('cell', id)
  const sightings: Sighting[] = []
  const failures: string[] = []
  const calls: Promise<unknown>[] = []
  let position = 0

  const act = (node = prng.pick(network.nodes)): void => {
    const [own, other, begun] = [prng.pick(CELLS), prng.pick(CELLS), ++position]
    const saw = (cell: string, draw: Draw) =>
      sightings.push({ cell, draw, begun, ended: ++position })
    const draw = async (): Promise<void> => {
      const { drawn, seen } = await cellAt(node, own).draw(`call ${begun}`, other)
      saw(other, seen)
      saw(own, drawn)
    }
    const peek = async () => saw(other, await cellAt(node, own).peek(other))
    const look = async () => saw(other, await node.queries<typeof Cell>('cell').look(other))
    const call = prng.pick<() => Promise<unknown>>([draw, draw, peek, look])
    calls.push(call().catch((error) => failures.push(`${error.code}: ${error.message}`)))
  }
  const work = async (ms: number, actions: number): Promise<void> => {
    for (let done = 0; done < actions; done++) {
      act()
      await network.advance(prng.chance(0.5) ? 1 : Math.ceil((2 * ms) / actions))
    }
  }

  let watched: Draw | undefined
  const peeks = cellAt(first, 'idle').peek.watch('a')
  const watch = async (): Promise<void> => {
    for await (const { value } of peeks) watched = value
  }
  const watches = watch()

  for (let round = 0; round < 4; round++) {
    await work(500, 12)
    if (isCalm) continue
    const { coordinator } = await first.ordered
      .inspect(`cell/${prng.pick(CELLS)}`)
      .catch(() => ({ coordinator: '' }))
    const victim = network.nodes.find(({ id }) => id === coordinator) ?? prng.pick(network.nodes)
    // The first node never crashes, because it has to keep its watch.
    const fault = prng.pick([
      'partition',
      'pause',
      'loss',
      victim === first ? 'partition' : 'crash'
    ])
    const ms = prng.pick([1_000, 3_000, 6_000])
    for (let burst = 0; burst < 4; burst++) act()
    await network.advance(1 + prng.below(30))
    if (fault === 'crash') victim.crash()
    if (fault === 'partition') network.partition([victim])
    if (fault === 'pause') victim.pause(ms)
    if (fault === 'loss') network.drop(0.2)
    await work(ms, 16)
    act(victim)
    network.heal()
    if (fault === 'crash') victim.restart()
  }
  await Promise.all(calls)
  await network.advance('15s')
  await peeks.return()
  await watches

  if (isCalm) assert.deepEqual(failures, [], 'calls have failed without a fault')
  assert.ok(sightings.length > 20, 'few calls have succeeded')
  const dumps = new Map<string, Awaited<ReturnType<Cell['dump']>>>()
  for (const id of [...CELLS, 'tally']) dumps.set(id, await cellAt(first, id).dump())
  checkSightings(sightings, (cell) => dumps.get(cell)?.names ?? [])
  for (const [id, { last, names, echoes }] of dumps)
    assert.deepEqual(
      [names.length, echoes],
      [last.number, last.number],
      `a call of ${id} has taken effect in part`
    )
  const drawn = CELLS.flatMap((id) => dumps.get(id)?.names ?? [])
  assert.deepEqual(
    dumps.get('tally')?.received.toSorted(),
    drawn.toSorted(),
    'the messages differ from the calls'
  )
  assert.deepEqual(watched, dumps.get('a')?.last, 'the watch has missed the last change')
}

/**
 * A counter only grows, so its history is linearizable if each value was committed and none is
 * below one that had been answered.
 */
function checkSightings(
  sightings: readonly Sighting[],
  namesOf: (cell: string) => readonly string[]
): void {
  for (const { cell, draw, begun } of sightings) {
    const { number, name } = draw
    assert.equal(
      namesOf(cell)[number - 1] ?? '',
      name,
      `${cell} has shown ${number}, which was never committed`
    )
    const later = sightings.find(
      (one) => one.cell === cell && one.ended < begun && one.draw.number > number
    )
    assert.ok(
      !later,
      `a stale read of ${cell}: ${number}, although ${later?.draw.number} had been answered`
    )
  }
}
