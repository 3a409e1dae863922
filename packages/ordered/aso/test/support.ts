// Writes a project into a temporary folder, bundles it, and runs its handlers in a sandbox.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { codeLimits, warningsIn } from '@halley/model'
import { createSandbox, type Outcome, type SandboxEvent, type Value } from '@halley/sandbox'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readObject } from '../src/index.ts'

type Files = Readonly<Record<string, string>>

/**
 * All test files of a process share this sandbox, so none of them closes it. Without workers, it
 * keeps nothing open.
 */
const sandbox = await createSandbox({ workers: 0 })

/** Writes the files, and returns the path of the first. */
export function write(folder: string, files: Files): string {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
  return join(folder, Object.keys(files)[0] ?? '')
}

/** The code for the first file, bundled if it needs that. */
export function bundled(t: TestContext, files: Files): Promise<string> {
  return readObject(write(temporaryFolder(t), files))
}

/** The warnings in a bundle, one on each line. */
export function warningsOf(code: string): string {
  return warningsIn(code).join('\n')
}

export function run(
  code: string,
  event: Partial<SandboxEvent>,
  state: Value = {},
  key?: string
): Promise<Outcome> {
  const limits = codeLimits(code)
  return sandbox.invoke({
    code,
    state,
    key,
    ...(limits && { limits }),
    event: { type: 'get', time: 0, seed: 'seed', caller: { id: 'alice' }, ...event }
  })
}

export function succeeded(outcome: Outcome) {
  if (!outcome.ok) throw new Error(`${outcome.error.code}: ${outcome.error.message}`)
  if (outcome.chain !== undefined) throw new Error('the handler waits')
  return outcome
}

export function failed(outcome: Outcome) {
  if (outcome.ok) throw new Error('the handler succeeded')
  return outcome.error
}

/** A new instance of a class, which keeps its state between calls. */
export async function instanceOf(code: string) {
  const instance = {
    state: succeeded(await run(code, { type: 'put' })).state,
    attempt: (...payload: Value[]) =>
      run(code, { caller: { id: 'alice', payload } }, instance.state),
    async call(...payload: Value[]): Promise<unknown> {
      const { state, reply } = succeeded(await instance.attempt(...payload))
      instance.state = state
      return reply
    }
  }
  return instance
}
