// Values of 1 MiB in a network of real nodes: small requests proceed alongside them, and what was
// acknowledged survives `kill -9` of all nodes.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { PLAIN_VALUE_BYTES } from '@halley/model'
import { acquainted, get, Processes, type Started } from '../../faults/force/processes.ts'

const MIB = 1024 * 1024

/** Bytes that do not repeat, so that a piece in a wrong place is noticed. */
function bytesOf(name: string): Buffer {
  return createHash('shake256', { outputLength: MIB }).update(name).digest()
}

function jsonOf(bytes: Buffer): { $bytes: string } {
  return { $bytes: bytes.toString('base64') }
}

/**
 * Sets the value, also on a machine that is too busy for the first attempts. Returns the code of
 * the error, if there is one.
 */
async function set({ http }: Started, key: string, value: unknown): Promise<string | undefined> {
  for (const end = steadyMs() + 120_000; ; await setTimeout(100)) {
    const answer = await fetch(`${http}/v1/objects/${encodeURIComponent(key)}?set=true`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ value })
    })
    const { error } = (await answer.json()) as { error?: { code: string; message: string } }
    if (answer.status < 500) return error?.code
    assert.ok(steadyMs() < end, `${key}: ${error?.message}`)
  }
}

test('small gets continue beside values of 1 MiB, and all nodes have these after kill -9, byte by byte', async (t) => {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const startAll = async (): Promise<readonly [Started, Started, Started]> => {
    const a = await processes.start('a')
    const [b, c] = await Promise.all([
      processes.start('b', a.addresses),
      processes.start('c', a.addresses)
    ])
    await acquainted([a, b, c])
    return [a, b, c]
  }
  const nodes = await startAll()
  const keys = Array.from({ length: 8 }, (_, at) => `large ${at}`)
  assert.equal(await set(nodes[0], 'small', 'x'), undefined)
  let [written, answered] = [0, 0]
  const writing = Promise.all(
    keys.map(async (key) => {
      assert.equal(await set(nodes[0], key, jsonOf(bytesOf(key))), undefined)
      written++
    })
  )
  while (written < keys.length) {
    const { value } = await get(nodes[1], 'small')
    if (value === 'x') answered++
    await Promise.race([writing, setTimeout(5)])
  }
  // How many are answered depends on the machine's load.
  assert.ok(answered > 0, 'no small get was answered meanwhile')
  await processes.kill(...nodes)

  const again = await startAll()
  for (const [at, key] of keys.entries()) {
    const { value } = await get(again[at % again.length] as Started, key)
    assert.ok(Buffer.from((value as { $bytes: string }).$bytes, 'base64').equals(bytesOf(key)), key)
  }

  // Text and bytes of this length have five more bytes when they are encoded.
  const sizes = [
    [100 * 1024 + 1, undefined],
    [PLAIN_VALUE_BYTES - 5, undefined],
    [PLAIN_VALUE_BYTES - 4, 'VALUE_TOO_LARGE']
  ] as const
  for (const [length, code] of sizes)
    assert.equal(await set(again[0], 'size', 'x'.repeat(length)), code)
})
