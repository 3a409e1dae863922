// Runs handlers for experiments with whole simulated nodes (run.ts). An experiment may give its objects code, called its program. That code
// runs in the real sandbox, while virtual time is paused. The sandbox is loaded only if there is a program.
import { readFileSync } from 'node:fs'
import type { NodeId } from '@halley/model'
import type { Handle } from '@halley/simulator'

export interface Programs {
  /** The objects' source code. */
  readonly source: string
  /** The simulated nodes call this to run a handler. */
  readonly handle: Handle
  /** Whether any handler is waiting for `run`. */
  readonly isAsked: boolean
  /** Runs all pending handlers, and delivers their results in call order, so that runs are deterministic. */
  run(): Promise<void>
  close(): Promise<void>
}

/** Each simulated node has an address of its own. */
export function addressOf(node: NodeId): string {
  const number = Number(node.slice(1)) + 1
  return `10.${number >> 16}.${(number >> 8) & 255}.${number & 255}`
}

export async function startPrograms(path: string): Promise<Programs> {
  const source = readFileSync(path, 'utf8')
  const [{ createSandbox }, { evaluate }] = await Promise.all([import('@halley/sandbox'), import('halley')])
  const sandbox = await createSandbox({ workers: 0 })
  const asked: Parameters<Handle>[] = []
  return {
    source,
    handle: (...call) => {
      asked.push(call)
    },
    get isAsked() {
      return asked.length > 0
    },
    run: async () => {
      const running = asked.splice(0).map(async ([id, invocation, yielded]) => {
        // Drop the measured CPU time, which would make runs differ.
        const { micros: _, ...outcome } = await evaluate(sandbox, invocation, { id, address: addressOf(id) })
        return { yielded, outcome }
      })
      for (const { yielded, outcome } of await Promise.all(running)) yielded(outcome)
    },
    close: () => sandbox.close()
  }
}
