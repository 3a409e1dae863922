// All nodes but the coordinator answer after their timeout. The first late answer completes the
// quorum.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DEFAULT_QUORUM, EMPTY_RECORD, type Message, type NodeId } from '@halley/model'
import { record } from '../../model/test/words.ts'
import { Homes } from './homes.ts'

const HELD = record('{b1} b1=x')

/**
 * Begins an operation at A, and holds all answers back for 1.8 s. Then delivers B's answer of this
 * type twice. Returns what A has told the objects core.
 */
function endsOf(type: Message['type'], begin: (homes: Homes) => void, holders = 'ABC'): string[] {
  const homes = new Homes('ABCDEFG')
  for (const name of holders) homes.hold(name, 'k', HELD)
  homes.start()
  const [late, ends] = [[] as [NodeId, Message][], [] as string[]]
  homes.bend = (from, message) => (from === 'A' ? message : void late.push([from, message]))
  homes.heard = (_, name, { type }) => void (name === 'A' && type !== 'missed' && ends.push(type))
  begin(homes)
  homes.pass(1_800)
  const answer = late.find(([from, message]) => from === 'B' && message.type === type)
  for (let times = 2; times > 0; times--) homes.forge('B', 'A', answer![1])
  return ends
}

test('a late copy completes a read, once', () => {
  const read = (homes: Homes) =>
    homes.core('A').read(1, 'k', { everyone: false, maybeNew: false }, homes.now)
  assert.deepEqual(endsOf('same', read), ['reconciled'])
  assert.deepEqual(endsOf('record', read, 'BC'), ['reconciled'])
})

test('a late acknowledgement completes a write, once', () => {
  const { dot: _, ...content } = HELD.siblings[0]!
  const commit = {
    key: 'k',
    base: EMPTY_RECORD,
    edits: [{ supersedes: [], content }],
    quorum: DEFAULT_QUORUM
  }
  assert.deepEqual(
    endsOf('stored', (homes) => homes.core('A').write(1, { ...commit, at: homes.now }, homes.now)),
    ['committed']
  )
})
