// The disk space of receipts is bounded (objects/receipt-room.ts), and a request still takes effect
// once.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ClientResponse, encodeValue, NO_USAGE } from '@halley/model'
import { RESERVED_BYTES } from '../src/objects/receipt-room.ts'
import { altered, BORN, Cluster, run } from './cluster.ts'
import { PUT } from './odd-messages.ts'

const LARGE = encodeValue('soup '.repeat(18_000))
const MINUTE = 60_000

/**
 * A group whose gets stand for calls. Each answers with `answer`, and changes the object if
 * `writes` is set.
 */
function menu() {
  const cluster = new Cluster({ storageBytes: RESERVED_BYTES, receiptMs: MINUTE })
  const method = { answer: LARGE, writes: false }
  cluster.run = (event) => {
    const replies = [{ value: method.answer, dot: { actor: BORN, counter: 1 } }]
    const usage = { ...NO_USAGE, instructions: 1 }
    const end = (): void =>
      event.end({ ok: true, op: 'get', coordinator: 'a', usage, context: {}, replies })
    run(altered(event, { request: method.writes ? PUT : event.request, end }))
  }
  const call = (id: string, address = '10.0.0.1'): ClientResponse =>
    cluster.answer('b', (core, done) =>
      core.request(
        { op: 'get', key: PUT.key },
        { id: 'b', address, attempt: { id, scope: '' } },
        done
      )
    )
  const revision = (): unknown => {
    cluster.run = run
    const response = cluster.request('b', { op: 'get', key: PUT.key })
    return response.ok && response.op === 'get' && response.replies[0]?.dot.counter
  }
  const receiptBytes = (): number => {
    cluster.pass(2_000)
    const receipts = [...(cluster.disks.get('b')?.values ?? [])].filter(([key]) =>
      key.startsWith('G\0dr')
    )
    return receipts.reduce((sum, [, value]) => sum + value.length, 0)
  }
  return { cluster, method, call, revision, receiptBytes }
}

function reportedBytes(cluster: Cluster): number {
  let bytes = Number.NaN
  cluster.at('b', (core) => {
    bytes = core.condition.receiptBytes
  })
  return bytes
}

const codeOf = (response: ClientResponse): string => (response.ok ? 'ok' : response.failure.code)

test('large answers of calls that change nothing are all given, but few are stored', () => {
  const { method, call, revision, receiptBytes } = menu()
  const first = call('first')
  for (let count = 0; count < 40; count++) assert.equal(codeOf(call(`read-${count}`)), 'ok')
  const bytes = receiptBytes()
  assert.ok(bytes > LARGE.length && bytes < RESERVED_BYTES / 3, `${bytes}`)
  method.answer = encodeValue('fish')
  assert.deepEqual(call('first'), first)
  assert.equal(codeOf(call('read-39')), 'ok')
  // The client was told that this call changed nothing, so a late attempt must not change anything
  // either.
  method.writes = true
  assert.equal(codeOf(call('read-39')), 'TIMEOUT')
  assert.equal(revision(), undefined)
})

test('an address whose receipts fill its share is refused without an effect, until they expire', () => {
  const { cluster, method, call, receiptBytes } = menu()
  method.writes = true
  const first = call('first')
  const codes = Array.from({ length: 30 }, (_, count) => codeOf(call(`write-${count}`)))
  assert.deepEqual([...new Set(codes)], ['ok', 'BUSY'])
  assert.ok(receiptBytes() <= RESERVED_BYTES / 2)
  assert.ok(Math.abs(reportedBytes(cluster) - receiptBytes()) < LARGE.length)
  assert.equal(codeOf(call('other', '10.0.0.2')), 'ok')
  method.answer = encodeValue('small')
  assert.equal(codeOf(call('neighbour')), 'ok')
  assert.deepEqual(call('first'), first)
  cluster.pass(2.5 * MINUTE)
  assert.deepEqual([receiptBytes(), reportedBytes(cluster)], [0, 0])
  method.answer = LARGE
  assert.equal(codeOf(call('write-29')), 'ok')
})

test('many addresses together stay within the limit, also under a new leader, and a refused call changes nothing', () => {
  const { cluster, method, call, revision, receiptBytes } = menu()
  method.writes = true
  const fill = (name: string) =>
    Array.from({ length: 25 }, (_, count) => codeOf(call(`${name}-${count}`, `10.0.1.${count}`)))
  assert.equal(fill('before').at(-1), 'BUSY')
  const calls = cluster.run
  const before = revision()
  cluster.run = calls
  cluster.stop('a')
  assert.deepEqual([...new Set(fill('after'))], ['BUSY'])
  assert.ok(receiptBytes() <= RESERVED_BYTES)
  assert.equal(revision(), before)
})
