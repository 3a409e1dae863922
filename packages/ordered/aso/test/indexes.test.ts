// Tests what the compiler reads from `static indexes`, and what it refuses.
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { bundled, failed, instanceOf, run, succeeded } from './support.ts'

const IMPORT = "import { count, indexes, query } from 'halley-dht/object'\n"

/** The description that a class gives of itself when it is called without a method's name. */
async function described(t: TestContext, files: Record<string, string>) {
  const outcome = await run(await bundled(t, files), { caller: { id: 'alice', payload: [] } })
  return succeeded(outcome).reply as Record<string, unknown>
}

it('describes the indexes with the types of their keys, and the public static async methods', async (t) => {
  const { indexes, queries, methods } = await described(t, {
    'lot.ts': `${IMPORT}import { Base, type Bid } from './base.ts'
      export default class Lot extends Base {
        static indexes = indexes({
          ending: { where: 'open', key: ['endsAt', '#rank'], with: ['title'] },
          bids: { where: { open: true }, key: ['bids.user', 'bids.amount'] },
          other: { key: ['tags', 'anything', 'assigned'] }
        })
        open = true
        endsAt?: Date
        #rank = -1
        private bids: Bid[] = []
        tags = new Set<'a' | 'b'>()
        anything: unknown = 1
        bid() { Object.assign(this, {}); (this as any).other = 1; this.assigned = 1 }
        static async soon(limit: number) { return query(Lot, 'ending', { limit }) }
        static helper() {}
        private static async hidden() {}
        static async _alsoHidden() {}
      }`,
    'base.ts': `export interface Bid { user: string; amount: number | null }
      export class Base { title = ''; static async inherited() {} }`
  })
  assert.deepEqual(indexes, {
    ending: {
      key: ['endsAt', '#rank'],
      where: 'open',
      with: ['title'],
      types: { endsAt: 'date', '#rank': 'number' }
    },
    bids: {
      key: ['bids.user', 'bids.amount'],
      where: { open: true },
      types: { 'bids.user': 'string', 'bids.amount': 'number' }
    },
    other: { key: ['tags', 'anything', 'assigned'], types: { tags: 'string' } }
  })
  assert.deepEqual(queries, [
    { name: 'soon', parameters: ['limit: number'] },
    { name: 'inherited', parameters: [] }
  ])
  assert.deepEqual(methods, [{ name: 'bid', parameters: [] }])
})

it('takes a property that the source does not rule out, and a member of a union', async (t) => {
  const text = (fields: string) => `${IMPORT}export default class A {
    ${fields}; static indexes = indexes({ best: { key: ['home.town'], where: { state: 'done' } } })
  }`
  for (const files of [
    { 'a.js': text("home = { city: '' }; state = 'open'") },
    { 'a.ts': text("home = {}; state: 'open' | 'done' = 'open'") },
    { 'a.ts': text("home = { city: '', ...{ town: '' } }; state = 'open'") }
  ])
    assert.ok((await described(t, files)).indexes)
})

it('gives no meaning to static members without the import', async (t) => {
  const files = {
    'old.ts': `import { comet } from 'halley-dht/object'
      const indexes = (all: object) => all
      export default class Old {
        static indexes = indexes({ best: { key: ['missing'] } })
        static async secret() { return comet.getASOKey() }
      }`
  }
  assert.deepEqual(await described(t, files), { name: 'Old', ordered: true, methods: [] })
  assert.doesNotMatch(await bundled(t, files), /withQueries|QUERY_MISPLACED/)
})

const BEST = "static indexes = indexes({ best: { key: ['score'] } });"
const keyed = (key: string): string => `static indexes = indexes({ best: { key: [${key}] } })`

/**
 * Members that are added to a class with the fields `score`, `tags` and `home`, and the refusal.
 */
const REFUSED: readonly (readonly [members: string, says: RegExp])[] = [
  [keyed("'scroe'"), /names scroe, which is not a stored field; the class has score, /],
  [`get double() { return 2 } ${keyed("'double'")}`, /names double, which is not a stored field/],
  [keyed("'home.town'"), /names home.town, but home has no property town/],
  [
    `work = { city: '' }; ${keyed("'work.town'")}`,
    /names work.town, but work has no property town/
  ],
  [
    "state: 'open' | 'done' = 'open'; static indexes = indexes({ best: { key: ['score'], where: { state: 'opne' } } })",
    /compares state with "opne"/
  ],
  [keyed("'home'"), /home in its key, which holds an object/],
  [`seen = new Map(); ${keyed("'seen'")}`, /seen in its key, which holds a Map/],
  [`grid: number[][] = []; ${keyed("'grid'")}`, /holds nested lists/],
  [`code: string | number = 1; ${keyed("'code'")}`, /mixed types: string and number/],
  [`codes: (Date | number)[] = []; ${keyed("'codes'")}`, /mixed types: date and number/],
  [`more: string[] = []; ${keyed("'tags', 'more'")}`, /two lists in its key, tags and more/],
  [keyed(''), /needs a list of 1 to 8 fields in "key"/],
  [keyed('String(1)'), /write it with literals only/],
  ["static indexes = indexes({ best: { key: ['score'], with: ['nmae'] } })", /names nmae/],
  ["static indexes = indexes({ best: { key: ['score'], where: 'opne' } })", /names opne/],
  ["static indexes = indexes({ best: { key: ['score'], where: { score: '1' } } })", /cannot hold/],
  ["static indexes = indexes({ best: { key: ['score'], sparse: true } })", /has "sparse"/],
  [
    "static indexes = indexes({ best: { key: ['score'], unique: 'yes' } })",
    /only true or false in "unique"/
  ],
  ["static other = indexes({ best: { key: ['score'] } })", /indexes\(\) has no effect here/],
  [`${BEST} onMerge() {}`, /only an ordered class can have indexes/],
  [`${BEST} static ordered = false`, /only an ordered class can have indexes/],
  [
    `${BEST} static async top() { return query(this, 'bset') }`,
    /no index bset; the class has best/
  ],
  [
    `${BEST} static async top() { return count(A, 'best', { where: { tags: 'a' } }) }`,
    /tags is not in the key/
  ],
  [
    `${BEST} static top() { return query(A, 'best') }`,
    /is a "static async" method; write top as one/
  ],
  [`${BEST} async rank() { return count(A, 'best') }`, /a method cannot count.*"static async"/]
]

for (const [members, says] of REFUSED)
  it(`refuses, with file and line: ${members}`, async (t) => {
    const fields = "score = 0; tags: string[] = []; home: { city: string } = { city: '' }"
    const text = `${IMPORT}export default class A {\n${fields}\n${members}\n}`
    await assert.rejects(bundled(t, { 'a.ts': text }), {
      code: 'CODE_INVALID',
      file: 'a.ts',
      line: 4,
      message: says
    })
  })

it('fails a method that queries through a helper, and lets no call reach a query function', async (t) => {
  const text = `${IMPORT}export default class A {
    score = 0; ${BEST}
    static async top() { return query(A, 'best') }
    rank() { return A.top() }
  }`
  const instance = await instanceOf(await bundled(t, { 'a.ts': text }))
  assert.match(
    failed(await instance.attempt('rank')).message,
    /works only in a query function.*static async/
  )
  assert.match(failed(await instance.attempt('top')).message, /has no public method top/)
})
