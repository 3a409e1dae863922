// Which thread runs a job of deployed code, and that the choice changes no outcome.
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { deployedSandboxLimits, encodeValue, HIGHEST_OBJECT_LIMITS } from '@halley/model'
import { type Batch, createSandbox, type StoredOutcome, type Value } from '../src/index.ts'
import { DEFAULT_LIMITS } from '../src/limits.ts'
import { type PlannedJob, ThreadChoice } from '../src/pool/thread-choice.ts'
import { invocationOf, stepsOf } from './attacks/attack.ts'
import { readAttacks } from './attacks/catalogue.ts'
import { departures } from './stored.ts'
import { event, object } from './support.ts'

describe('a job of deployed code', async () => {
  const deployedLimits = deployedSandboxLimits(HIGHEST_OBJECT_LIMITS)
  const sandbox = await createSandbox({ attempts: true, workers: 1, deployedLimits })
  after(() => sandbox.close())

  const LOOP = object('onGet ({ payload })', 'for (let i = 0; i < payload; i++); this.n = 1')

  /** Runs one event with `rounds` as its payload, and says which thread it was given to. */
  async function threadOf(
    code: string,
    rounds: number,
    more: Partial<Batch> = {}
  ): Promise<string> {
    const events = [{ event: event('get', { caller: { id: 'alice', payload: rounds } }) }]
    const outcomes: StoredOutcome[] = []
    const take = (outcome: StoredOutcome) => outcomes.push(outcome) > 0
    const running = sandbox.run({ code, isDeployed: true, key: 'one', events, take, ...more })
    await running
    assert.deepEqual(
      outcomes.map(({ ok }) => ok),
      [true]
    )
    return running === undefined ? 'here' : 'worker'
  }

  it("runs here however long its code is, unlike a stranger's", async () => {
    const code = `${LOOP} // ${'x'.repeat(30_000)}`
    assert.equal(await threadOf(code, 1), 'here')
    assert.equal(await threadOf(code, 1, { isDeployed: false }), 'worker')
  })

  it('goes to a worker for a large state, without the other objects of its class', async () => {
    const stateOf = (length: number) => encodeValue({ text: 'x'.repeat(length) })
    assert.equal(await threadOf(LOOP, 1, { key: 'large', state: stateOf(90_000) }), 'worker')
    assert.equal(await threadOf(LOOP, 1, { key: 'middle', state: stateOf(10_000) }), 'here')
  })

  it('goes to a worker while its events are long, and comes back', async () => {
    assert.equal(await threadOf(LOOP, 100_000, { key: 'long' }), 'worker')
    assert.equal(await threadOf(LOOP, 1), 'here')
    const threads = []
    for (let count = 0; count < 20; count++) threads.push(await threadOf(LOOP, 1, { key: 'long' }))
    assert.deepEqual([threads[0], threads[19]], ['worker', 'here'])
  })

  it('stays on workers if its code takes long to load', async () => {
    const code = `for (let i = 0; i < 300000; i++); ${LOOP}`
    for (const key of ['a', 'b']) assert.equal(await threadOf(code, 1, { key }), 'worker')
  })

  it('has the outcome and the counts that a worker gives', async () => {
    const items: Value[] = Array.from({ length: 300 }, (_, id) => ({ id, title: `item ${id}` }))
    const library = 'const table = Array.from({ length: 5000 }, (_, id) => ({ id }))'
    for (const [index, body] of [
      'this.items.push({ id: table.length })',
      'this.items = this.items.filter(({ id }) => id % 2)',
      'for (let i = 0; i < 2000; i++) { const cycle = {}; cycle.self = cycle }',
      'return "x".repeat(100000)',
      'return comet.remaining()',
      'throw new Error("no")'
    ].entries()) {
      const code = object('onGet ()', body, library)
      const invocation = {
        code,
        isDeployed: true,
        key: `same ${index}`,
        state: { items },
        event: event('get')
      }
      assert.deepEqual(await departures(sandbox, invocation), [])
    }
  })
})

describe('attacks on the way of values', async () => {
  const [both, worker] = [
    await createSandbox({ attempts: true, workers: 1 }),
    await createSandbox({ workers: 1 })
  ]
  after(() => Promise.all([both.close(), worker.close()]))
  const attacks = await readAttacks()

  for (const group of ['smuggling', 'rollback', 'errors'])
    it(`of the group ${group} end in a batch of deployed code as they do alone`, async () => {
      const steps = attacks
        .filter((attack) => attack.group === group)
        .flatMap(({ attack }) => Object.values(attack.cases).flatMap(stepsOf))
      assert.ok(steps.length > 0)
      for (const [index, step] of steps.entries()) {
        // Each is an object of its own, so that no earlier attack sends it to a worker.
        const invocation = {
          ...invocationOf(step),
          isDeployed: true,
          fairness: `${group} ${index}`
        }
        assert.deepEqual(await departures(both, invocation, worker), [], invocation.code)
      }
    })
})

describe('the choice of the thread', () => {
  const jobOf = (object: string, events = 1): PlannedJob => ({
    hash: 'hash',
    code: '',
    object,
    limits: DEFAULT_LIMITS,
    events,
    stateBytes: 10
  })

  /** A `ThreadChoice` whose wall clock and CPU clock the test moves. */
  function played() {
    const clock = { ms: 0, cpuMicros: 0 }
    const choice = new ThreadChoice(
      () => clock.ms,
      () => clock.cpuMicros
    )
    /**
     * Asks for jobs of these objects in turn, while the thread gets this much of a core. Returns
     * the share of the last that workers get.
     */
    const busy = (core: number, objects: string, events: number, duration = 1_000): number => {
      const choices = Array.from({ length: duration }, (_, ms) => {
        clock.ms++
        clock.cpuMicros += 1_000 * core
        return choice.isHere(jobOf(objects[ms % objects.length]!, events))
      })
      return choices.slice(-9, -1).filter((isHere) => !isHere).length / 8
    }
    return { clock, choice, busy }
  }

  it('gives workers more batches while the thread is saturated, and fewer while it is not', () => {
    const { busy, clock, choice } = played()
    assert.equal(busy(0.6, 'ab', 32), 0)
    assert.equal(busy(1, 'ab', 32, 500), 0.5)
    assert.equal(busy(1, 'ab', 32), 1)
    assert.equal(busy(0.6, 'ab', 32, 300), 0.75)
    clock.ms += 1_000
    assert.equal(choice.isHere(jobOf('a', 32)), true)
  })

  it('gives them neither tiny jobs nor those of the only busy object', () => {
    assert.equal(played().busy(1, 'ab', 1), 0)
    assert.equal(played().busy(1, 'a', 32), 0)
  })

  it('gives a worker the batch whose events together are long', () => {
    const { choice } = played()
    choice.measured('a', 100_000)
    assert.deepEqual(
      [1, 16].map((events) => choice.isHere(jobOf('a', events))),
      [true, false]
    )
  })

  it('stops attempting a code whose attempts are discarded, for a while', () => {
    const { choice, clock } = played()
    let attempts = 0
    for (; attempts < 1_000 && choice.isHere(jobOf(`${attempts}`)); attempts++)
      choice.discarded('hash', `${attempts}`, 250_000, false)
    assert.equal(attempts, 50)
    assert.equal(choice.isHere({ ...jobOf('other'), hash: 'other' }), true)
    clock.ms += 100
    assert.equal(choice.isHere(jobOf('new')), true)
  })
})
