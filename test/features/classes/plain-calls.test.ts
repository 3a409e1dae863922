// A node sends a small call and its result to another node without reading its bytes back first
// (ordered/order/src/wire/group-messages.ts). The receiver drops a packet that it cannot read, so
// no caller may be able to make one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IDEMPOTENCY_KEY_CHARACTERS, KEY_BYTES, PAYLOAD_BYTES, WAIT_MS } from '@halley/model'
import type { CallOptions } from '../../../packages/interfaces/library/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually } from '../../support/wait.ts'

const ECHO = await classCode(
  'export default class { n = 0; echo(value) { this.n++; return value } }'
)

const longest = (character: string): string => character.repeat(IDEMPOTENCY_KEY_CHARACTERS)

test('a call with each of its parts at the limit is answered through every node, and one beyond it is refused', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  await eventually(() => nodes.at('a').classes.deploy('echo', { code: ECHO }))
  const room = KEY_BYTES - 'echo/'.length
  for (const [at, { classes }] of nodes.all.entries()) {
    await eventually(() => classes.call('echo', 'one', 'echo', ['']))
    const echo = async (id: string, value: string, options?: CallOptions) =>
      assert.equal((await classes.call('echo', id, 'echo', [value], options)).value, value)
    for (const id of ['x'.repeat(room), '€'.repeat(room / 3), '😀'.repeat(room / 4)])
      await echo(id, '')
    await echo('one', 'x'.repeat(PAYLOAD_BYTES - 16))
    for (const address of ['', '€'.repeat(5_000), `x${'😀'.repeat(5_000)}`])
      await echo('one', '', { address })
    const first = { idempotencyKey: longest(`${at}`), idempotencyScope: longest('~'), elapsedMs: 0 }
    await echo('one', '', first)
    await echo('one', '', {
      ...first,
      idempotencyKey: longest('abc'[at]!),
      after: first.idempotencyKey
    })
    await echo('one', 'prompt', { wait: WAIT_MS })
    const late = echo('one', '', {
      idempotencyKey: `late ${at}`,
      elapsedMs: Number.MAX_SAFE_INTEGER
    })
    await assert.rejects(late, { code: 'TIMEOUT', details: { outcome: 'unknown' } })
    await assert.rejects(echo('x'.repeat(room + 1), ''), { code: 'KEY_INVALID' })
    for (const beyond of [
      { idempotencyKey: `${longest('x')}x` },
      { idempotencyKey: 'é' },
      { idempotencyKey: 'x', idempotencyScope: `${longest('x')}x` },
      { idempotencyKey: 'x', after: `${longest('x')}x` },
      { idempotencyKey: 'x', elapsedMs: 0.5 },
      { idempotencyKey: 'x', elapsedMs: -1 }
    ])
      await assert.rejects(echo('one', '', beyond), { code: 'REQUEST_INVALID' })
  }
  for (const node of nodes.all) {
    const { malformedNotes, malformedMessages } = node.status().counters
    assert.deepEqual([malformedNotes, malformedMessages], [0, 0])
  }
})
