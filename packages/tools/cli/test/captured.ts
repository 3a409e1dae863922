// Test helpers: run a command in the test's process and capture its output, or start a real process
// and wait for its output.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { LAUNCHER, Program } from '../../../../test/support/program.ts'
import type { FakeNode } from '../../../interfaces/gateway/test/fake-node.ts'
import { run } from '../src/run.ts'

export const GREETING = fileURLToPath(
  new URL('../../../../examples/greeting/greeting.aso.js', import.meta.url)
)

export interface Captured {
  readonly code: number
  readonly out: string
  readonly err: string
}

export async function captured(...args: string[]): Promise<Captured> {
  const out: string[] = []
  const err: string[] = []
  const code = await run(args, {
    out: (text) => out.push(text),
    err: (text) => err.push(text),
    colour: false
  })
  return { code, out: out.join('\n'), err: err.join('\n') }
}

/** The node's latest request, without the random id that each command has to give it. */
export function lastRequest(node: FakeNode): unknown {
  const { options, ...request } = node.asked.at(-1) as { options: Record<string, unknown> }
  const { idempotencyKey, idempotencyScope: _, ...others } = options
  assert.match(String(idempotencyKey), /^[\da-f-]{36}$/)
  return { ...request, options: others }
}

/** Runs `halley` in a process of its own, which is killed at the end of the test. */
export function running(
  t: TestContext,
  args: readonly string[],
  node = process.execPath,
  launcher = LAUNCHER
): Program {
  const program = new Program(node, [launcher, ...args])
  t.after(async () => {
    await program.stop('SIGKILL')
    await program.ended
  })
  return program
}
