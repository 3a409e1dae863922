// Tests the `filter` of a query, and lists of values (`in`) in its `where`. Results are compared
// with the same selection in plain JavaScript. Invalid conditions must be refused.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import type { IndexFilter, IndexQuery } from '@halley/class-model'
import type { Value } from '@halley/model'
import { createTestNetwork, type TestNode } from '@halley/testing'
import { classCode } from '../../support/class-code.ts'

const SOURCE = `import { comet, count, indexes, query } from 'halley-dht/object'
export default class Issue {
  team = ''
  rank = 0
  labels: string[] = []
  owner?: string
  marks: string[] = []
  static indexes = indexes({
    ranked: { key: ['team', 'rank'], with: ['labels', 'owner'] },
    marked: { key: ['marks'], with: ['owner'] }
  })
  set(fields: any) { this.owner = undefined; Object.assign(this, fields) }
  static async mine(after?: string) {
    return query(Issue, 'marked', { filter: { owner: comet.caller.user }, limit: 2, after })
  }
  static async teams(teams: string[]) {
    const { items } = await query(Issue, 'ranked', { where: { team: { in: teams } }, filter: { labels: 'bug' } })
    return items.map(({ id }) => id)
  }
  static async careless(at: number) {
    const { user } = comet.caller
    const ranges: any[] = [
      { where: { team: { in: user } } },
      { where: { team: { in: [user] } } },
      { filter: { owner: user } },
      { filter: { or: [{ owner: { not: user } }] } },
      { filter: () => true }
    ]
    return count(Issue, 'ranked', ranges[at])
  }
}`

const REPORT = `import { comet } from 'halley-dht/object'
export default async function report() { return await comet.queries('issue').teams(['b', 'a']) }`

interface Issue {
  readonly team: string
  readonly rank: number
  readonly labels: string[]
  readonly owner?: string
}

/** In the order of the index. */
const TEAMS = ['a', 'ab', 'b', 'c', 'é']

/** Each filter, with a predicate that selects the same issues. */
const FILTERS: [IndexFilter | undefined, (issue: Issue) => boolean][] = [
  [undefined, () => true],
  [{}, () => true],
  [{ owner: 'ann' }, ({ owner }) => owner === 'ann'],
  [{ owner: null }, ({ owner }) => owner === undefined],
  [
    { owner: { not: 'ann' }, rank: { gt: -1, lte: 2 } },
    ({ owner, rank }) => owner !== 'ann' && rank > -1 && rank <= 2
  ],
  [{ owner: { prefix: 'an', not: 'ann' } }, ({ owner }) => owner === 'an'],
  [{ owner: { lt: 'b', gt: undefined } }, ({ owner }) => owner !== undefined && owner < 'b'],
  [{ owner: { in: ['bob', null] } }, ({ owner = 'bob' }) => owner === 'bob'],
  [{ labels: 'bug' }, ({ labels }) => labels.includes('bug')],
  [{ labels: { not: { in: ['bug', 'ui'] } } }, ({ labels }) => labels.length === 0],
  [
    { team: { not: 'a' }, or: [{ rank: 0 }, { labels: 'ui' }] },
    (one) => one.team !== 'a' && (one.rank === 0 || one.labels.includes('ui'))
  ],
  [{ or: [] }, () => false]
]

test('filters and lists', async (t) => {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const [a, b] = network.nodes as [TestNode, TestNode]
  await a.classes.deploy('issue', { code: await classCode(SOURCE) })
  const set = (id: string, fields: object) => a.classes.call('issue', id, 'set', [fields as Value])

  await t.test('pages are full, and together equal the model, as counts do', async () => {
    const prng = createPrng('filters')
    const model = new Map<string, Issue>()
    const some = <T>(all: readonly T[]) => all.filter(() => prng.chance(0.5))
    for (let round = 0; round < 48; round++) {
      const id = `i${prng.below(30)}`
      const owner = prng.pick(['an', 'ann', 'bob', undefined])
      model.set(id, {
        team: prng.pick(TEAMS),
        rank: prng.below(5) - 1,
        labels: some(['bug', 'ui']),
        ...(owner && { owner })
      })
      await set(id, model.get(id)!)

      const [teams, ranks] = [
        [...some(TEAMS).reverse(), 'none', ...some(TEAMS)],
        some([3, -1, 0, 2])
      ]
      const [where, isSelected] = prng.pick<[IndexQuery['where'], (issue: Issue) => boolean]>([
        [{}, () => true],
        [{ team: { in: teams } }, ({ team }) => teams.includes(team)],
        [
          { team: { in: teams }, rank: { gte: 1 } },
          ({ team, rank }) => teams.includes(team) && rank >= 1
        ],
        [
          { team: { in: teams }, rank: { in: ranks } },
          ({ team, rank }) => teams.includes(team) && ranks.includes(rank)
        ]
      ])
      const [filter, passes] = FILTERS[round % FILTERS.length]!
      const [reverse, limit] = [prng.chance(0.5), prng.pick([2, 5])]
      const expected = [...model]
        .filter(([, issue]) => isSelected(issue) && passes(issue))
        .sort(
          ([i, x], [j, y]) =>
            TEAMS.indexOf(x.team) - TEAMS.indexOf(y.team) || x.rank - y.rank || (i < j ? -1 : 1)
        )
        .map(([id]) => id)
      if (reverse) expected.reverse()
      assert.equal(await b.classes.count('issue', 'ranked', { where, filter }), expected.length)
      let after: string | undefined
      do {
        const page = await prng
          .pick(network.nodes)
          .classes.query('issue', 'ranked', { where, filter, reverse, limit, after })
        assert.deepEqual(
          page.items.map(({ id }) => id),
          expected.splice(0, limit),
          `round ${round}`
        )
        after = page.next
        assert.equal(after === undefined, expected.length === 0)
      } while (after !== undefined)
    }
  })

  await t.test('a watch and a workflow get the same', async () => {
    const results = b.classes.watchQuery('issue', 'teams', [['b', 'a']])
    const before = (await results.next()).value?.value as string[]
    await set('new', { team: 'b', rank: 9, labels: ['bug'] })
    assert.deepEqual((await results.next()).value, { value: [...before, 'new'] })
    await results.return()
    await a.classes.deploy('report', { code: await classCode(REPORT) })
    const run = a.workflow('report', 'one')
    await run.start()
    assert.deepEqual(await run.result(), [...before, 'new'])
  })

  await t.test(
    'ISO text selects the dates of a field of "with", and still selects text',
    async () => {
      const owners = [new Date('2026-01-30'), new Date('2026-01-31'), '2026-01-31', undefined]
      for (const [rank, owner] of owners.entries())
        await set(`d${rank}`, { team: 'dated', rank, ...(owner && { owner }) })
      for (const [owner, ids] of [
        ['2026-01-31', 'd1,d2'],
        [{ in: ['2026-01-30T01:00:00+01:00', null] }, 'd0,d3'],
        [{ gte: '2026-01-30', lt: '2026-01-31' }, 'd0'],
        [{ not: { gt: '2026-01-30' } }, 'd0,d3'],
        [{ prefix: '2026-01-31' }, 'd2'],
        [{ gte: '2026-01-30', lt: 'z' }, 'd2'],
        [owners[1], 'd1']
      ] as [IndexFilter[string], string][]) {
        const { items } = await b.classes.query('issue', 'ranked', {
          where: { team: 'dated' },
          filter: { owner }
        })
        assert.equal(items.map(({ id }) => id).join(), ids, JSON.stringify(owner))
      }
      for (const rank of owners.keys()) await a.ordered.delete(`issue/d${rank}`)
    }
  )

  await t.test('a wrong condition is refused, and never widens the query', async () => {
    const numbers = (length: number) => Array.from({ length }, (_, at) => at)
    for (const [range, message] of [
      [{ where: { team: { in: 'a' } } }, /must be an array/],
      [{ where: { team: { in: [{ prefix: '' }] } } }, /can be compared only with/],
      [{ where: { team: { in: ['a'], gt: '' } } }, /can have no bounds/],
      [{ where: { team: { in: [] }, rank: 'x' } }, /rank is a number/],
      [{ where: { team: 'a', rank: { in: numbers(101) } } }, /101 values; at most 100/],
      [{ where: { team: { in: TEAMS }, rank: { in: numbers(21) } } }, /more than 100 combinations/],
      [{ filter: [] }, /must be an object/],
      [{ filter: { marks: 'x' } }, /add it to "with"/],
      [{ filter: { rank: '1' } }, /rank is a number/],
      [{ filter: { owner: { ne: 'x' } } }, /has the bound "ne"/],
      [{ filter: { owner: { not: undefined } } }, /owner is undefined/],
      [{ filter: { or: numbers(33).map((rank) => ({ rank })) } }, /more than 64 conditions/]
    ] as const)
      await assert.rejects(b.classes.query('issue', 'ranked', range as IndexQuery), {
        code: 'REQUEST_INVALID',
        message
      })
    // The five ranges of `careless`. The caller has no user, so four of them contain `undefined`.
    for (const at of numbers(5))
      await assert.rejects(b.classes.callQuery('issue', 'careless', [at]), {
        code: 'REQUEST_INVALID',
        message: /is undefined in|no function/
      })
  })

  await t.test(
    'a scan ends at its limit, with a cursor that continues and shows nothing',
    async () => {
      await set('first', { owner: 'ann', marks: ['a'] })
      await set('last', { owner: 'ann', marks: ['x', 'y', 'z'] })
      // Bob's 10,000 entries sort between Ann's "a" and "x". One query may scan only that many.
      const marks = Array.from({ length: 1_000 }, (_, at) => `secret${at}`)
      for (let at = 0; at < 10; at++) await set(`hidden${at}`, { owner: 'bob', marks })
      const mine = async (node: TestNode, after?: string) => {
        const { value } = await node.classes.callQuery('issue', 'mine', [after], {
          actAs: { user: 'ann' }
        })
        const { items, ...rest } = value as {
          items: { fields: { marks: string } }[]
          next: string
          isPartial?: true
        }
        return { marks: items.map(({ fields }) => fields.marks).join(), ...rest }
      }
      const { next, ...first } = await mine(a)
      assert.deepEqual(first, { marks: 'a', isPartial: true })
      assert.doesNotMatch(
        Buffer.from(next.slice(1), 'base64url').toString('latin1'),
        /secret|hidden/
      )

      await a.classes.deploy('issue', {
        code: await classCode(SOURCE.replace('limit: 2', 'limit: 3'))
      })
      assert.deepEqual(await mine(b, next), { marks: 'x,y,z' })
      const { next: plain } = await b.classes.query('issue', 'marked', { limit: 5 })
      const altered = next.slice(0, 30) + (next[30] === 'A' ? 'B' : 'A') + next.slice(31)
      for (const forged of [plain, altered, next.slice(0, 40), `.${plain}`, 's', ''])
        await assert.rejects(mine(b, forged), { code: 'REQUEST_INVALID' })
      await assert.rejects(b.classes.count('issue', 'marked', { filter: { owner: 'ann' } }), {
        code: 'SCAN_EXCEEDED'
      })
    }
  )

  await t.test(
    'during a rollout to a share, a filter sees the initial value of a new field',
    async () => {
      const source = SOURCE.replace("team = ''", "team = ''; level = 3").replace(
        "['labels', 'owner']",
        "['labels', 'level']"
      )
      await a.classes.deploy('issue', { code: await classCode(source), percent: 50 })
      const all = await b.classes.count('issue', 'ranked')
      assert.equal(await b.classes.count('issue', 'ranked', { filter: { level: 3 } }), all)
      assert.equal(await b.classes.count('issue', 'ranked', { filter: { level: null } }), 0)
    }
  )
})
