// The process gets its memory back: after every attack has run again and again, nothing has grown.
//
// In a process of its own, because the garbage collector has to be called. The machine runs in that
// process's only thread, where its memory can be seen, and keeps few images, so that its cache is
// not mistaken for a leak.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { invocationOf, stepsOf } from './attack.ts'
import { readAttacks } from './catalogue.ts'
import { localSandbox } from './local.ts'

interface Memory {
  readonly heapUsed: number
  readonly external: number
  readonly arrayBuffers: number
}

const ROUNDS = 3
const IMAGE_BYTES = 1_000_000

/**
 * A low limit, which keeps this test fast. attacks.test.ts runs each attack with its full budget.
 */
const SHORT = { steps: 200_000 }

async function measure(): Promise<Memory[]> {
  const sandbox = await localSandbox(IMAGE_BYTES)
  const attacks = await readAttacks()
  const after: Memory[] = []
  for (let round = 0; round < ROUNDS; round++) {
    for (const { attack } of attacks) {
      for (const source of Object.values(attack.cases)) {
        for (const invocation of stepsOf(source).map(invocationOf))
          await sandbox.invoke({ ...invocation, limits: { ...invocation.limits, ...SHORT } })
      }
    }
    // Collects twice, because the finalizers of the first collection release more memory.
    for (let run = 0; run < 2; run++) {
      globalThis.gc?.()
      await new Promise((resolve) => setImmediate(resolve))
    }
    const { heapUsed, external, arrayBuffers } = process.memoryUsage()
    after.push({ heapUsed, external, arrayBuffers })
  }
  return after
}

if (process.argv.includes('--print')) {
  process.stdout.write(JSON.stringify(await measure()))
} else {
  test('memory returns', () => {
    const printed = execFileSync(
      process.execPath,
      ['--expose-gc', fileURLToPath(import.meta.url), '--print'],
      { encoding: 'utf8' }
    )
    const [, second, last] = JSON.parse(printed) as Memory[]
    // The first round is ignored, because it fills the bounded caches and makes V8 compile code.
    for (const [figure, max] of [
      ['heapUsed', 4_000_000],
      ['external', 2_000_000],
      ['arrayBuffers', 2_000_000]
    ] as const) {
      const grown = last![figure] - second![figure]
      assert.ok(grown <= max, `${figure} grew by ${grown} bytes: ${printed}`)
    }
  })
}
