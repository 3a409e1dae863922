// halley leave: a node leaves only if it is named, or if nobody objects.
import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { startGateway } from '@halley/gateway'
import type { RingView } from 'halley'
import { FakeNode } from '../../../interfaces/gateway/test/fake-node.ts'
import { leave } from '../src/commands/leave.ts'
import { captured } from './captured.ts'

const MEMBER = { status: 'joined', weight: 1, addresses: [], up: true, first: 1, homes: 1 } as const
const RING: RingView = {
  ...{ partitions: 2, copies: 1, digest: 'abc', gossipRounds: 1 },
  members: [
    { ...MEMBER, id: 'nodeA', self: true },
    { ...MEMBER, id: 'nodeB', self: false }
  ]
}

async function ringOfTwo(t: TestContext): Promise<{ node: FakeNode; url: string }> {
  const node = new FakeNode()
  node.ringing = () => RING
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  return { node, url: gateway.url }
}

test('a member that is named leaves at once', async (t) => {
  const { node, url } = await ringOfTwo(t)
  assert.equal((await captured('leave', 'nodeB', '--node', url)).out, 'nodeB has left the ring')
  assert.deepEqual(node.last, { op: 'leave', member: 'nodeB' })
  assert.equal((await captured('leave', '--self', '--node', url)).out, 'nodeA has left the ring')
  assert.deepEqual(node.last, { op: 'leave', member: undefined })
})

test('without a name, the user is asked whether the node should leave', async (t) => {
  const { node, url } = await ringOfTwo(t)
  for (const answer of [false, true]) {
    const questions: string[] = []
    const confirm = async (question: string): Promise<boolean> => {
      assert.equal(node.last, undefined)
      questions.push(question)
      return answer
    }
    await leave(undefined, { node: url }, { out: () => {}, err: () => {}, colour: false, confirm })
    assert.deepEqual(questions, [`nodeA at ${url} will leave the ring for good. Continue?`])
    assert.deepEqual(node.last, answer ? { op: 'leave', member: undefined } : undefined)
  }
})

test('without a name and without a terminal, there is a warning and time to stop the command', async (t) => {
  const { node, url } = await ringOfTwo(t)
  const warnings: string[] = []
  const err = (text: string): void => {
    assert.equal(node.last, undefined)
    warnings.push(text)
  }
  await leave(undefined, { node: url }, { out: () => {}, err, colour: false }, 1)
  assert.match(
    warnings.join(),
    /^halley: no member is named, so nodeA at \S+ will leave the ring for good in /
  )
  assert.deepEqual(node.last, { op: 'leave', member: undefined })
})
