// An error in a function that the program has given to the node is printed, and ends no process.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classCode } from '../../../../test/support/class-code.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { createNode } from '../src/index.ts'

const HALL = `import { comet, Room } from 'halley-dht/object'
export default class Hall extends Room {
  waiting = ''
  wait() { this.waiting = comet.caller.capability }
  open() { comet.reply(this.waiting, 'open') }
}`

test('a node keeps serving after an error in onWaiting, or in the listener of a connection', async (t) => {
  const printed: string[] = []
  t.mock.method(console, 'error', (_: string, error?: Error) => printed.push(`${error?.message}`))
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  const code = await classCode(HALL)
  await eventually(() => node.classes.deploy('hall', { code }))
  await eventually(() => node.classes.call('hall', 'warm', 'wait', []))

  const options = { wait: '60s', onWaiting: async () => assert.fail('onWaiting') }
  const waiting = node.object<{ wait(): string }>('hall', 'h', options).wait()
  await until(() => printed.includes('onWaiting'))
  await node.classes.call('hall', 'h', 'open', [])
  assert.equal(await waiting, 'open')

  const connection = node.classes.join('hall', 'h', {}, ({ type }) => assert.fail(type))
  await until(() => printed.includes('joined'))
  connection.leave()
  await until(() => printed.includes('left'))
})
