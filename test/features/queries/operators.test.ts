// An operator of a query, such as `{ gte: 'b' }`, works only if it is written in the class's
// source. So a caller's argument cannot turn a comparison for equality into a range.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Value } from '@halley/model'
import { createTestNetwork } from '@halley/testing'
import { classCode, codeWithPackages } from '../../support/class-code.ts'

const SOURCE = `import { count, indexes } from 'halley-dht/object'
const LATE = { gte: 'b' }
const between = (from, to) => ({ ...(from && { gte: from }), ...(to && { lte: to }) })
export default class Ticket {
  code = ''
  static indexes = indexes({ byCode: { key: ['code'] } })
  write(code) { this.code = code }
  static async equal(code) { return count(Ticket, 'byCode', { where: { code } }) }
  static async spread(range) { return count(Ticket, 'byCode', { where: { code: { lt: 'z', ...range } } }) }
  static async other(code) { return count(Ticket, 'byCode', { filter: { code: { not: code } } }) }
  static async filtered(filter) { return count(Ticket, 'byCode', { filter }) }
  static async parsed(text) { return Ticket.equal(JSON.parse(text)) }
  static async spelled() {
    const assigned = {}
    assigned.lte = 'a'
    const unused = {}
    if (false) unused.gt = 'a'
    const ranges = [LATE, { ...LATE, lt: 'c' }, between('c'), between(), assigned, unused, { in: ['a'] }, { gte: undefined }]
    ranges.push({ ...assigned }, Object.assign({}, LATE, { lt: 'c' }), { ...{ ...LATE }})
    let replaced = {}
    if (false) replaced = { gt: 'a' }
    ranges.push(replaced, false ? { gt: 'a' } : {}, Object.assign({}, false && { gt: 'a' }), { [false ? 'lt' : 'gt']: 'a' })
    const options = { where: { code: {} } }
    if (false) options.where.code.gt = 'a'
    ranges.push(options.where.code)
    return Promise.all(ranges.map((range) => Ticket.equal(range)))
  }
}`

test('operators', async (t) => {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const node = network.nodes[0]!
  await node.classes.deploy('ticket', { code: await classCode(SOURCE) })
  for (const code of ['a', 'b', 'c'])
    await node.object<{ write(code: string): void }>('ticket', code).write(code)
  const tickets = node.queries<Record<string, (argument?: Value) => Promise<unknown>>>('ticket')

  await t.test('count where the source spells them', async () => {
    // How many of the codes a, b and c each range in `spelled` selects. One without bounds has
    // all 3.
    assert.deepEqual(await tickets.spelled!(), [2, 1, 1, 3, 1, 3, 1, 3, 1, 1, 2, 3, 3, 3, 2, 3])
    assert.deepEqual([await tickets.equal!('a'), await tickets.other!('a')], [1, 2])
    assert.equal(await tickets.filtered!({ code: 'a' }), 1)
  })

  await t.test('leave no trace in the objects that have their names', async () => {
    const code = await codeWithPackages(`import { count, indexes } from 'halley-dht/object'
      import { z } from 'zod'
      const Search = z.object({ prefix: z.string() })
      const DOOR = { in: 0 }
      export default class Word {
        text = ''
        static indexes = indexes({ byText: { key: ['text'] } })
        static async find(given) {
          return count(Word, 'byText', { where: { text: { prefix: Search.parse(given).prefix } } })
        }
        static async keys() {
          const assigned = {}
          assigned.in = 1
          const objects = [DOOR, { ...DOOR }, Object.assign({}, DOOR), assigned]
          return objects.flatMap((object) => Reflect.ownKeys(object).map(String))
        }
      }`)
    await node.classes.deploy('word', { code })
    const words = node.queries<Record<string, (argument?: Value) => Promise<unknown>>>('word')
    assert.equal(await words.find!({ prefix: 'a' }), 0)
    assert.deepEqual(await words.keys!(), ['in', 'in', 'in', 'in'])
  })

  await t.test('are refused in data', async () => {
    const attempts: [string, Value, RegExp][] = [
      ['equal', { prefix: '' }, /the operator "prefix" from data/],
      ['equal', { in: ['a', 'b'] }, /the operator "in" from data/],
      ['equal', {}, /an object without any of/],
      ['spread', { gte: '' }, /the operator "gte" from data/],
      ['other', { not: 'a' }, /the operator "not" from data/],
      ['filtered', { or: [{}] }, /"or" comes from data/],
      ['parsed', '{"prefix":""}', /the operator "prefix" from data/]
    ]
    for (const [name, argument, message] of attempts)
      await assert.rejects(tickets[name]!(argument), { code: 'REQUEST_INVALID', message })
  })
})
