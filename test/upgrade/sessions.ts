// Downgrades a killed node between a numbered call and its retry. The earlier version must not run the call again, even if it cannot
// see the session's answer.
import { Numbering } from '@halley/model'
import type { Processes } from '../force/processes.ts'
import { counterCode } from '../support/class-code.ts'
import { LAUNCHER } from '../support/program.ts'
import { eventually } from '../support/wait.ts'
import { isModern, prepareFolder } from './released.ts'

const ALONE = ['--n', '1', '--r', '1', '--w', '1']

/** Returns the faults. @param released the launcher of a version with classes */
export async function downgradeSession(
  processes: Processes,
  name: string,
  released: string
): Promise<string[]> {
  let node = await processes.start(name, [], ALONE)
  const replace = async (launcher: string): Promise<void> => {
    await processes.kill(node)
    await prepareFolder(processes, name, launcher)
    node = await processes.start(name, [], ALONE, { launcher })
  }
  const ask = (method: string, path: string, headers: Record<string, string>, body: string) =>
    eventually(async () => {
      const answer = await fetch(`${node.http}/v1/classes/counter${path}`, { method, headers, body })
      if (answer.status === 503) throw new Error(await answer.text())
      return (await answer.json()) as { value?: number; error?: { outcome?: string } }
    })
  const add = async (id: string, elapsedMs: number): Promise<unknown> => {
    const headers = { 'idempotency-key': id, 'halley-elapsed': String(elapsedMs) }
    const { value, error } = await ask(
      'POST',
      '/a/add',
      { ...headers, 'content-type': 'application/json' },
      '[]'
    )
    return value ?? error?.outcome ?? JSON.stringify(error)
  }
  // The client of 0.3.0 adds this to the elapsed time of a retry.
  const retry = (id: string): Promise<unknown> => add(id, 1e14 + 1)
  await ask('PUT', '', { 'content-type': 'text/javascript' }, await counterCode(1, ''))
  const session = new Numbering('1'.repeat(32))
  const [first, second] = [session.begin().id, session.begin().id]
  const seen = [await add(first, 0)]
  await replace(released)
  seen.push(await retry(first), await add(second, 0), await retry(second))
  await replace(LAUNCHER)
  seen.push(await retry(first), await retry(second), await add(session.begin().id, 0))
  await processes.stop(node)
  const wanted = `1,${isModern(released) ? 1 : 'unknown'},2,2,1,2,3`
  return seen.join() === wanted ? [] : [`across a downgrade, a session got ${seen} instead of ${wanted}`]
}
