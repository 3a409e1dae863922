// One system's process at a machine of the suites of round trips. It takes a call in each line of
// standard input, and answers with a line.
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { eventually } from '../../../test/support/wait.ts'
import { halleyLaptop, hyperswarmLaptop, type Laptop, type Steps } from './laptops.ts'
import { type Endpoint, SYSTEMS, type Visitor } from './systems.ts'

export type Verb = keyof Pick<Visitor, 'put' | 'putObject' | 'get' | 'announce' | 'find'>
export type Calls = typeof calls

/** A program usually does something else between its start and its first request. */
const IDLE_MS = 1_000
/** A laptop that has no direct connection by then has failed. */
const CALL_MS = 30_000

const [name, first, from] = JSON.parse(process.argv[2]!) as [keyof typeof SYSTEMS, Endpoint, string]
const system = await SYSTEMS[name](first, from)
const startLaptop = name === 'halley' ? halleyLaptop : hyperswarmLaptop
let laptop: Laptop | undefined

const calls = {
  serve: async (at: Endpoint, isFirst: boolean) => void (await system.serve(at, isFirst)),

  /**
   * Writes the keys that later requests read. The visiting node keeps running, so that its
   * announcements remain.
   */
  async write(requests: readonly (readonly [Verb, string])[]): Promise<void> {
    const visitor = await system.visit()
    await visitor.joined()
    // On a slow machine, a request may time out while a sandbox starts.
    for (const [verb, key] of requests) await eventually<unknown>(() => visitor[verb]!(key))
  },

  /** The milliseconds of a new visitor's first request, or null if that has failed. */
  async time(verb: Verb, key: string, withJoin: boolean): Promise<number | null> {
    const startedAt = performance.now()
    let visitor: Visitor | undefined
    try {
      visitor = await system.visit()
      if (!withJoin) await visitor.joined().then(() => setTimeout(IDLE_MS))
      const begunAt = withJoin ? startedAt : performance.now()
      return (await visitor[verb]!(key)) === false ? null : performance.now() - begunAt
    } catch (error) {
      process.stderr.write(`${name}: ${verb} has failed: ${(error as Error).message}\n`)
      return null
    } finally {
      await visitor?.stop()
    }
  },

  async offerEcho(topic: string): Promise<void> {
    laptop = await startLaptop(first, from)
    await laptop.offer(topic)
    await setTimeout(IDLE_MS)
  },

  /** Resolves to null if the call has failed. */
  async callEcho(topic: string): Promise<Steps | null> {
    const startedAt = performance.now()
    const steps: Steps = {}
    const reached = (step: keyof Steps): void => {
      steps[step] = Math.round(performance.now() - startedAt)
    }
    try {
      laptop = await startLaptop(first, from)
      await laptop.call(topic, reached, AbortSignal.timeout(CALL_MS))
      return steps
    } catch (error) {
      process.stderr.write(
        `${name} has failed after ${JSON.stringify(steps)}: ${(error as Error).message}\n`
      )
      return null
    }
  },

  closeLaptop: async () => laptop?.stop()
}

for await (const line of createInterface({ input: process.stdin })) {
  const [call, ...args] = JSON.parse(line) as [keyof Calls, ...unknown[]]
  console.log(JSON.stringify((await Reflect.apply(calls[call], calls, args)) ?? null))
}
