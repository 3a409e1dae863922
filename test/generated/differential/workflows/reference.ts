// What the manual says about signals and cancelling (docs/build/workflows.md), as an interpreter of
// programs. It shares nothing with the engine: it has no journal and traces no promises, because
// the tree tells it what is a race and what is cleanup.
import { setImmediate } from 'node:timers/promises'
import { ANSWER_MS, type Block, type Program, type Statement, TICK_MS } from './programs.ts'

/** What a run has done. The lists are sorted, because branches have no order. */
export interface Seen {
  readonly state: string
  readonly calls: readonly string[]
  readonly requests: readonly string[]
}

interface Wait {
  /** For a race: the names of the signals that end it. */
  readonly names?: readonly string[]
  /** For a request: how soon it is answered. */
  readonly speed?: keyof typeof ANSWER_MS
  readonly isCleanup?: boolean
  /** A cancellation does not end a `setTimeout`. */
  readonly isTimer?: boolean
  due?: number | undefined
  readonly resolve: (value?: string) => void
  readonly reject: (error: unknown) => void
}

export async function expected(program: Program): Promise<Seen> {
  const [calls, requests]: [string[], string[]] = [[], []]
  const signals: { name: string; value: string }[] = []
  const waits = new Set<Wait>()
  let [now, round, state] = [-TICK_MS, 0, 'open']
  let cancelledAt: number | undefined
  let isThrown = false

  const waitFor = (wait: Omit<Wait, 'resolve' | 'reject'>) =>
    new Promise<string | undefined>((resolve, reject) => {
      if (isThrown && !wait.isCleanup && !wait.isTimer) reject('cancelled')
      else waits.add({ ...wait, resolve, reject })
    })
  const end = (wait: Wait, value?: string) => waits.delete(wait) && wait.resolve(value)

  /** After a cancellation, only cleanup begins steps. */
  const begin = async (list: string[], label: string, isCleanup: boolean) => {
    if (cancelledAt !== undefined && !isCleanup) await waitFor({})
    list.push(`${round} ${label}`)
  }
  const runAll = async (block: Block, isCleanup: boolean) => {
    for (const statement of block) await run(statement, isCleanup)
  }
  const run = async (statement: Statement, isCleanup: boolean): Promise<unknown> => {
    switch (statement.kind) {
      case 'call':
        return begin(calls, statement.label, isCleanup)
      case 'request':
        await begin(requests, statement.label, isCleanup)
        return waitFor({ speed: statement.speed, isCleanup })
      case 'sleep':
      case 'timer':
        return waitFor({ due: now + statement.ms, isTimer: statement.kind === 'timer' })
      case 'race': {
        const value = await waitFor({
          names: statement.names,
          due: statement.ms && now + statement.ms
        })
        return begin(calls, `${statement.label} ${value}`, isCleanup)
      }
      case 'all': {
        const branches = statement.branches.map((branch) => runAll(branch, isCleanup))
        await Promise.allSettled(branches)
        return Promise.all(branches)
      }
      case 'finally':
      case 'using':
        return runAll(statement.body, isCleanup).finally(() => runAll(statement.cleanup, true))
      default:
        return runAll(statement.body, isCleanup).catch(async (error) => {
          await runAll(statement.cleanup, true)
          throw error
        })
    }
  }

  /** Lets the program run until it waits for time or for an input. */
  const settle = async (): Promise<void> => {
    await setImmediate()
    const work = [...waits].filter(({ isCleanup, isTimer }) => !isCleanup && !isTimer)
    if (cancelledAt !== undefined) {
      // The cancellation is thrown when the requests in flight have answered.
      if (isThrown || work.some(({ speed }) => speed)) return
      isThrown = true
      for (const wait of work) if (waits.delete(wait)) wait.reject('cancelled')
      return settle()
    }
    const receiver = work.find(({ names }) => names)
    const at = signals.findIndex(({ name }) => receiver?.names?.includes(name))
    if (receiver === undefined || at < 0) return
    end(receiver, signals.splice(at, 1)[0]?.value)
    return settle()
  }

  const passTime = async (until: number) => {
    for (;;) {
      const running = [...waits].filter(
        ({ speed, isTimer }) => speed || isTimer || cancelledAt === undefined
      )
      now = Math.min(until, ...running.map(({ due = until }) => due))
      for (const wait of running) if (wait.due === now) end(wait)
      await settle()
      if (now === until) return
    }
  }

  const main = async () => {
    for (round = 1; ; round++) {
      await runAll(program.body, false)
      if (round === program.rounds) return 'completed'
      if (cancelledAt !== undefined) return 'cancelled'
    }
  }
  void main()
    .catch(() => 'cancelled')
    .then((ending) => (state = ending))
  await settle()
  for (const [tick, inputs] of program.inputs.entries()) {
    await passTime(tick * TICK_MS)
    for (const wait of waits) if (wait.speed) wait.due = now + ANSWER_MS[wait.speed]
    for (const [at, name] of inputs.entries()) {
      if (name === 'cancel') cancelledAt = now
      else signals.push({ name, value: `${name}${tick}.${at}` })
      await settle()
    }
  }
  await passTime(program.inputs.length * TICK_MS)
  return { state, calls: calls.sort(), requests: requests.sort() }
}
