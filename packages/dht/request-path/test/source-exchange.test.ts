// Tests how nodes send the source code of objects as a hash, and fetch a source that they lack.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  decodeMessage,
  encodeMessage,
  type Message,
  restoreRequest,
  sha256,
  withoutSources
} from '@halley/model'
import { record } from '../../model/test/words.ts'
import { NO_SOURCES, SourceExchange } from '../src/source-exchange.ts'

const WHOLE = record('{a1} a1=x!get')
const BY_HASH = withoutSources(WHOLE, () => true)
const source = WHOLE.siblings[0]?.code?.source as string
const hash = sha256(source)

const write = (id: number, copy = BY_HASH): Message => ({
  type: 'write',
  id,
  key: 'k',
  record: copy
})

function exchangeWith(stored = NO_SOURCES) {
  const [sent, delivered]: [Message[], Message[]] = [[], []]
  const exchange = new SourceExchange({
    stored,
    send: (_, message) => sent.push(message),
    deliver: (_, message) => delivered.push(message)
  })
  const shown = (messages: Message[]): string =>
    messages.map(({ type, id }) => `${type} ${id}`).join(', ')
  return {
    exchange,
    sent,
    delivered,
    seen: () => [shown(sent.splice(0)), shown(delivered.splice(0))]
  }
}

test('only a stored source is omitted, and it can be fetched after it was freed', () => {
  assert.deepEqual(exchangeWith().exchange.outgoing(write(1, WHOLE)), write(1, WHOLE))
  const { exchange, sent } = exchangeWith({ has: () => true, read: () => undefined })
  assert.deepEqual(exchange.outgoing(write(1, WHOLE)), write(1))
  exchange.receive('B', { type: 'fetch', id: 0, hash }, 0)
  assert.deepEqual(sent, [{ type: 'source', id: 0, hash, source }])
})

test('messages wait for one fetch, and are then delivered whole and in order', () => {
  const { exchange, delivered, seen } = exchangeWith()
  for (const id of [1, 2]) exchange.receive('B', write(id), 0)
  exchange.receive('C', { type: 'source', id: 0, hash, source }, 1)
  assert.deepEqual(seen(), ['fetch 0', ''])
  exchange.receive('B', { type: 'source', id: 0, hash, source }, 1)
  exchange.receive('C', write(3), 2)
  assert.deepEqual(
    delivered,
    [1, 2, 3].map((id) => write(id, WHOLE))
  )
  assert.equal(exchange.deadline(), undefined)
})

test('without the right source in time, the RPCs fail', () => {
  const answers = [
    [{}, 1],
    [{ source: 'forged' }, 1],
    [{ source }, 60_000]
  ] as const
  for (const [answer, at] of answers) {
    const { exchange, seen } = exchangeWith()
    exchange.receive('B', write(1), 0)
    exchange.receive('B', { type: 'record', id: 2, record: BY_HASH }, 0)
    exchange.receive('B', { type: 'source', id: 0, hash, ...answer }, at)
    assert.deepEqual(seen(), ['fetch 0, failed 1', 'failed 2'])
  }
})

test('a peer that never answers holds a bounded number of messages, and does not block others', () => {
  const { exchange, sent, delivered } = exchangeWith()
  for (let id = 1; id <= 5_000; id++) exchange.receive('silent', write(id), 0)
  assert.ok(sent.filter(({ type }) => type === 'failed').length > 2_500)
  exchange.receive('B', write(1), 1)
  exchange.receive('B', { type: 'source', id: 0, hash, source }, 1)
  assert.deepEqual(delivered, [write(1, WHOLE)])
  exchange.tick(exchange.deadline()?.at as number)
  assert.equal(exchange.deadline(), undefined)
})

test('a notification whose code is unknown is delivered at once, without its copy', () => {
  const { exchange, delivered } = exchangeWith()
  const summary = { type: 'present', id: 1, key: 'k', context: WHOLE.context, versions: 1 } as const
  exchange.receive('B', { ...summary, record: BY_HASH }, 0)
  assert.deepEqual(delivered, [summary])
})

test('a record without its source cannot enter by an import', () => {
  const bytes = encodeMessage({
    type: 'request',
    id: 1,
    request: restoreRequest('k', BY_HASH),
    caller: { id: 'a' }
  })
  assert.throws(() => decodeMessage(bytes), { code: 'MESSAGE_INVALID' })
})
