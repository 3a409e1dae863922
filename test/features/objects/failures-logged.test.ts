// Whatever a handler fails at, its object's log says so.
import '../../support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'

const FAILING: readonly [what: string, body: string, line: RegExp][] = [
  ['throws', 'throw new Error("oh")', /^HANDLER_THREW: .*oh/],
  ['names no time', 'comet.setTimer("a", { after: "soon" })', /^DURATION_INVALID: "soon"/],
  [
    'names two times',
    'comet.setTimer("a", { after: 1, at: 1 })',
    /^TIMER_INVALID: the timer "a" has both/
  ],
  [
    'is too hasty',
    'comet.setTimer("a", { every: 1 })',
    /^TIMER_INVALID: the timer "a" is to run every 1 ms/
  ],
  [
    'has too many timers',
    'for (let at = 0; at < 40; at++) comet.setTimer("t" + at, { after: 9e6 })',
    /^TIMER_INVALID: the object would have 40 timers/
  ]
]

test('every failure of a handler leaves a line in its object’s log', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  for (const [what, body, line] of FAILING) {
    await node.put(what, { code: `export default { onGet () { ${body} } }` })
    await assert.rejects(node.get(what), what)
    const { lines } = node.logs(what)
    assert.deepEqual(
      lines.map(({ event, failed }) => [event, failed]),
      [['get', true]],
      what
    )
    assert.match(lines[0]?.text ?? '', line)
  }
})
