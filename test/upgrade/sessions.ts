// Downgrades a killed node between a numbered call and its retry. The earlier version must not run the call again, even if it cannot
// see the session's answer.
import assert from 'node:assert/strict'
import { Numbering } from '@halley/model'
import type { Started } from '../force/processes.ts'
import { counterCode } from '../support/class-code.ts'
import { eventually } from '../support/wait.ts'
import type { Turns } from './folder.ts'
import { isModern } from './released.ts'

/** @param released the launcher of a version with classes */
export function sessionTurns(released: string): Turns {
  const session = new Numbering('1'.repeat(32))
  const [first, second] = [session.begin().id, session.begin().id]
  return [
    async (node) => {
      await ask(node, 'PUT', '', { 'content-type': 'text/javascript' }, await counterCode(1, ''))
      assert.equal(await add(node, first), 1)
    },
    async (node) => {
      const seen = [await retry(node, first), await add(node, second), await retry(node, second)]
      assert.deepEqual(seen, [isModern(released) ? 1 : 'unknown', 2, 2])
    },
    async (node) => {
      const seen = [await retry(node, first), await retry(node, second), await add(node, session.begin().id)]
      assert.deepEqual(seen, [1, 2, 3])
    }
  ]
}

function ask(node: Started, method: string, path: string, headers: Record<string, string>, body: string) {
  return eventually(async () => {
    const answer = await fetch(`${node.http}/v1/classes/counter${path}`, { method, headers, body })
    if (answer.status === 503) throw new Error(await answer.text())
    return (await answer.json()) as { value?: number; error?: { outcome?: string } }
  })
}

async function add(node: Started, id: string, elapsedMs = 0): Promise<unknown> {
  const headers = {
    'idempotency-key': id,
    'halley-elapsed': String(elapsedMs),
    'content-type': 'application/json'
  }
  const { value, error } = await ask(node, 'POST', '/a/add', headers, '[]')
  return value ?? error?.outcome ?? JSON.stringify(error)
}

/** The client of 0.3.0 adds this number to the elapsed time of a retry. */
const retry = (node: Started, id: string): Promise<unknown> => add(node, id, 1e14 + 1)
