// Surveys the handler API by running code in the sandbox: the host functions and the globals.
import assert from 'node:assert/strict'
import { createSandbox } from '@halley/sandbox'

const CODE = `export default {
  onGet() {
    const names = (path, of) => Object.getOwnPropertyNames(of).map((name) => path + name + ': ' + typeof of[name])
    return [...names('comet.', comet), ...names('', globalThis)]
  }
}`

export async function objectLines(): Promise<string[]> {
  const sandbox = await createSandbox({ workers: 1 })
  try {
    const event = { type: 'get', time: 0, seed: 'interfaces', caller: { id: 'caller' } } as const
    const outcome = await sandbox.invoke({ code: CODE, event })
    assert.ok(outcome.ok, JSON.stringify(outcome))
    return (outcome.reply as string[]).map((line) => `object ${line}`)
  } finally {
    await sandbox.close()
  }
}
