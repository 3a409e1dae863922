// The bounds of a class's counts and logs, and what nodes accept from each other about them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Logs } from '@halley/local-client'
import { FRAME_BYTES, orderedKey } from '@halley/model'
import * as fc from 'fast-check'
import { ClassActivity } from '../src/activity/activity.ts'
import { encodeJson, readInquiry, readReport } from '../src/activity/reports.ts'
import { sumOf, Tally } from '../src/activity/tally.ts'
import type { Catalog } from '../src/classes/catalog.ts'

const thrown = (message: string, line: number) =>
  ({ code: 'HANDLER_THREW', message, details: { line } }) as const
const letters = (number: number) =>
  String(number).replace(/\d/g, (digit) => 'abcdefghij'[Number(digit)] as string)

test('a flood of different messages neither grows the counts nor hides a rare failure', () => {
  const tally = new Tally()
  tally.failed('a', 'rare', 'm', thrown('rare', 1), 0)
  for (let at = 0; at < 500; at++)
    tally.failed('a', 'x', 'm', thrown(letters(at).padEnd(2_000, '!'), 2), at)
  const { failures } = sumOf([tally.countsOf('a')])
  assert.deepEqual([failures.length, failures[0]?.count, failures[0]?.isMixed], [12, 490, true])
  assert.ok(failures.some(({ id }) => id === 'rare') && JSON.stringify(failures).length < 6_000)
  for (let line = 0; line < 300; line++) tally.failed('a', 'x', 'm', thrown('m', line), line)
  assert.equal(tally.countsOf('a').failures.length, 100)
})

test('percentiles lie in the buckets of the calls', () => {
  const tally = new Tally()
  for (let at = 0; at < 100; at++) tally.called('a', [{ name: 'm' }], 'm', at < 95 ? 2 : 400, false)
  const [{ calls, p50Ms, p99Ms, meanMs } = assert.fail()] = sumOf([
    tally.countsOf('a'),
    tally.countsOf('a')
  ]).methods
  assert.ok(
    calls === 200 && p50Ms > 1 && p50Ms <= 2.5 && p99Ms > 250 && p99Ms <= 500 && meanMs === 21.9
  )
})

/**
 * Three nodes: `a` asks, `b` answers if it trusts `a`, and `old` must not be asked.
 * @param isTrusted Whether `a` and `b` trust each other.
 * @param isAnswered Whether `b` trusts `a` even though `a` does not trust `b`.
 */
function cluster(isTrusted: boolean, isAnswered = false) {
  const catalog = {
    records: new Map([['c', { ordered: true }]]),
    nameOf: () => 'c'
  } as unknown as Catalog
  const logs = new Logs(() => 1)
  const nodes = new Map<string, ClassActivity>()
  for (const self of ['a', 'b'])
    nodes.set(
      self,
      new ClassActivity({
        ...{
          self,
          logs: self === 'b' ? logs : new Logs(() => 1),
          catalog: () => catalog,
          freeBytes: () => (self === 'b' ? 10 : 1_000),
          mayRead: (peer: string) => isTrusted || (peer === 'a' && isAnswered)
        },
        others: () =>
          new Map([
            ['b', true],
            ['old', false]
          ]),
        send: (to, message) => {
          assert.ok(message.body.length < FRAME_BYTES)
          ;(nodes.get(to) ?? assert.fail(`${to} was asked`)).received(self, message)
        }
      })
    )
  const fail = (id: string, message: string) =>
    logs.rejected({ key: orderedKey(`c/${id}`), event: 'timer', failure: thrown(message, 1) })
  return { activity: nodes.get('a') as ClassActivity, fail }
}

test('a node learns the free space of the nodes that it trusts', async () => {
  const [a, b] = [
    { node: 'a', freeBytes: 1_000 },
    { node: 'b', freeBytes: 10 }
  ]
  assert.deepEqual(await cluster(true).activity.disks(), { disks: [a, b], silent: ['old'] })
  assert.deepEqual(await cluster(false, true).activity.disks(), {
    disks: [a],
    silent: ['b', 'old']
  })
})

test('a node tells nothing to a peer that may not export, and an older one is not asked', async () => {
  const { activity, fail } = cluster(false)
  fail('x', 'private')
  const { lines, silent } = await activity.logs('c')
  assert.deepEqual([lines, silent, (await activity.summary('c')).failures], [[], ['b', 'old'], []])
})

test('pages have each line once, and say when lines were dropped in between', async () => {
  const { activity, fail } = cluster(true)
  for (let at = 0; at < 200; at++) fail(`i${at}`, '\0'.repeat(2_000))
  let page = await activity.logs('c')
  const ids = page.lines.map(({ id }) => id)
  while (page.hasMore) {
    page = await activity.logs('c', { next: page.next })
    ids.push(...page.lines.map(({ id }) => id))
  }
  assert.deepEqual([ids, page.lost], [Array.from({ length: 200 }, (_, at) => `i${at}`), false])
  for (let at = 0; at < 300; at++) fail('busy', 'm')
  page = await activity.logs('c', { next: page.next })
  assert.deepEqual([page.lines.length, page.lost], [256, true])
  await assert.rejects(activity.logs('c', { next: 'nonsense' }), { code: 'REQUEST_INVALID' })
})

test('whatever a peer sends is refused, or can be summed', async () => {
  const tally = new Tally()
  tally.failed('a', 'x', 'm', thrown('m', 1), 1)
  tally.called('a', [{ name: 'm' }], 'm', 1, true)
  const { methods, failures } = tally.countsOf('a')
  const fields = fc.constantFrom(...Object.keys({ ...methods[0], ...failures[0] }))
  let summed = 0
  const property = fc.property(fields, fc.jsonValue(), fc.uint8Array(), (field, value, bytes) => {
    assert.equal(readReport(bytes) ?? readInquiry(bytes), undefined)
    const changed = (list: readonly object[]) => list.map((one) => ({ ...one, [field]: value }))
    const report = readReport(
      encodeJson({
        lines: [],
        hasMore: false,
        lost: false,
        methods: changed(methods),
        failures: changed(failures)
      })
    )
    if (report === undefined) return
    summed++
    assert.ok(Number.isFinite(sumOf([report, report]).methods[0]?.p99Ms))
  })
  await fc.assert(property, { seed: 1 })
  assert.ok(summed > 0)
})
