// One seed of the differential test of workflows: gives drawn programs the same signals and
// cancellations in a simulated network and in the reference, and compares what they do. The runs
// restart themselves, and the network makes them replay at random.
import assert from 'node:assert/strict'
import { createPrng } from '@halley/basics'
import { createTestNetwork, type TestNode } from '@halley/testing'
import { classCode } from '../../../support/class-code.ts'
import { ANSWER_MS, drawProgram, sourceOf, TICK_MS, TICKS } from './programs.ts'
import { expected } from './reference.ts'

const PROGRAMS = 5

const LOG = await classCode(`export default class Log {
  lines = []
  add(line) { this.lines.push(line) }
  all() { return this.lines }
}`)

/**
 * Runs one seed.
 * @param plant changes the compiled workflow, so that a test can plant a fault
 * @throws AssertionError with the program that differs
 */
export async function compareRuns(seed: number, plant = (code: string) => code): Promise<void> {
  const prng = createPrng(`differential/workflows/${seed}`)
  const programs = Array.from({ length: PROGRAMS }, () => drawProgram(prng))
  const requests = programs.map((): string[] => [])
  const unanswered: { speed: string; answer: () => void }[] = []
  const serve = async (request: Request) => {
    const [, speed = '', id] = new URL(request.url).pathname.split('/')
    requests[Number(id)]?.push(await request.text())
    await new Promise<void>((answer) => unanswered.push({ speed, answer }))
    return Response.json({})
  }
  const options = { nodes: 1, n: 1, story: false, seed: `${seed}`, cacheLoss: 0.3 }
  await using network = await createTestNetwork({
    ...options,
    servers: { 'https://out.test': serve }
  })
  const node = network.nodes[0] as TestNode
  await node.classes.deploy('log', { code: LOG })
  await node.classes.deploy('flow', { code: plant(await classCode(sourceOf(programs))) })
  const runs = programs.map((program, at) => ({ program, at, run: node.workflow('flow', `${at}`) }))

  const first = network.time + TICK_MS
  const reach = (ms: number) => network.advance(first + ms - network.time)
  for (const { program, at, run } of runs) await run.start(at, program.rounds)
  for (let tick = 0; tick < TICKS; tick++) {
    await reach(tick * TICK_MS)
    const inFlight = unanswered.splice(0)
    for (const { program, run } of runs)
      for (const [at, name] of (program.inputs[tick] ?? []).entries()) {
        await (name === 'cancel' ? run.cancel() : run.signal(name, `${name}${tick}.${at}`)).catch(
          unlessEnded
        )
      }
    for (const [due, ms] of Object.entries(ANSWER_MS)) {
      await reach(tick * TICK_MS + ms)
      for (const { speed, answer } of inFlight) if (speed === due) answer()
    }
  }
  await reach(TICKS * TICK_MS)

  for (const { program, at, run } of runs) {
    const { state, endedAt, cleanupError } = await run.status()
    const calls = await node.object<{ all(): string[] }>('log', `${at}`).all()
    const seen = {
      state: endedAt ? state : 'open',
      calls: calls.sort(),
      requests: requests[at]?.sort()
    }
    const [halley, reference] = [{ ...seen, cleanupError }, await expected(program)].map((one) =>
      JSON.stringify(one)
    )
    const story = `${sourceOf([program])}\nrounds: ${program.rounds}, inputs: ${JSON.stringify(program.inputs)}`
    if (halley !== reference)
      assert.fail(`seed ${seed}\nHalley:    ${halley}\nreference: ${reference}\nafter:\n${story}`)
  }
}

function unlessEnded(error: { readonly code?: string }): void {
  if (error.code !== 'RUN_ENDED') throw error
}
