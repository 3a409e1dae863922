// Tests conditional puts and deletes, from the command line to the node.
import assert from 'node:assert/strict'
import test from 'node:test'
import { startGateway } from '@halley/gateway'
import { encodeContext } from '@halley/model'
import { FakeNode } from '../../../interfaces/gateway/test/fake-node.ts'
import { captured, lastRequest } from './captured.ts'

const SEEN = encodeContext('k', { aaaaaaaaaaaaaaaa: 3 })

test('conditions reach the node, and invalid ones are refused before', async (t) => {
  const node = new FakeNode()
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const table: [words: string[], conditions: object][] = [
    [['put', 'k', '--value', '1', '--if-absent'], { value: 1, ifNoneMatch: '*' }],
    [['put', 'k', '--value', '1', '--if-match', SEEN], { value: 1, ifMatch: [SEEN] }],
    [['delete', 'k', '--if-match', SEEN], { ifMatch: [SEEN] }],
    [['delete', 'k', '--if-match', SEEN, '--payload', '"x"'], { payload: 'x', ifMatch: [SEEN] }]
  ]
  for (const [words, options] of table) {
    const { code, err } = await captured(...words, '--node', gateway.url)
    assert.equal(code, 0, err)
    const [op, key] = words
    assert.deepEqual(lastRequest(node), { op, key, options: { address: '127.0.0.1', ...options } })
  }
  const asked = node.asked.length
  for (const words of [
    ['--if-match', 'x'],
    ['--if-match', ''],
    ['--if-match', SEEN, '--if-absent']
  ]) {
    const { code, err } = await captured(
      'put',
      'k',
      '--value',
      '1',
      ...words,
      '--node',
      gateway.url
    )
    assert.equal(code, 2)
    assert.match(err, /--if-match <token>/)
  }
  assert.equal(node.asked.length, asked)
})
