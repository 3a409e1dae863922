// Runs handlers for experiments with whole simulated nodes (run.ts). An experiment may give its
// objects code, called its program. That code runs in the real sandbox, while virtual time is
// paused. The sandbox is loaded only if there is a program.
import { addressOf, type Handle } from '@halley/simulator'
import type { Collector } from '../objects/collector.ts'
import { readProgram } from '../objects/program.ts'

export type Programs = Awaited<ReturnType<typeof startPrograms>>

export async function startPrograms(path: string, collector: Collector) {
  const source = await readProgram(path)
  const [{ createSandbox }, { evaluate }, { Logs }] = await Promise.all([
    import('@halley/sandbox'),
    import('halley/internal'),
    import('@halley/local-client')
  ])
  const sandbox = await createSandbox({ workers: 0 })
  const logs = new Logs(() => 0)
  logs.onFailure = (key, event, { code, message }) =>
    collector.failed({ key, event, text: `${code}: ${message}` })
  const asked: Parameters<Handle>[] = []
  return {
    /** The objects' source code. */
    source,
    /** The simulated nodes call this to run a handler. */
    handle: (...call: Parameters<Handle>): void => {
      asked.push(call)
    },
    /** The simulated nodes call this when they refuse a handler's outcome. */
    rejecting: (_node: string, rejected: Parameters<typeof logs.rejected>[0]) =>
      logs.rejected(rejected),
    /** Whether any handler is waiting for `run`. */
    get isAsked() {
      return asked.length > 0
    },
    /**
     * Runs all pending handlers, and delivers their results in call order, so that runs are
     * deterministic.
     */
    run: async () => {
      const running = asked.splice(0).map(async ([id, invocation, yielded]) => {
        const node = { id, address: addressOf(Number(id.slice(1))), logs }
        // Drop the measured CPU time, which would make runs differ.
        const { micros: _, ...outcome } = await evaluate(sandbox, invocation, node)
        return { yielded, outcome }
      })
      for (const { yielded, outcome } of await Promise.all(running)) yielded(outcome)
    },
    close: () => sandbox.close()
  }
}
