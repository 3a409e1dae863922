// Tests `PagedList`, the list behind `usePaginatedQuery`. It must show each item exactly once while
// items are added, removed, and moved from one page to another.
//
// The pages and cursors come from the node's real `readPage`. The index behind it is a fake in
// memory, and the test decides when each page's watch reports. The first test is random: set SEEDS
// (default 12) for a wider search.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { createPrng } from '@halley/basics'
import { Indexer, type IndexItem, type IndexQuery, isInSpan } from '@halley/class-model'
import { encodeValue } from '@halley/model'
import { HalleyError } from '../../../packages/interfaces/client/src/errors.ts'
import {
  type LivePages,
  type Page,
  PagedList,
  type PageSource
} from '../../../packages/interfaces/client/src/react/pages.ts'
import {
  type IndexSource,
  readPage
} from '../../../packages/ordered/classes/src/classes/index-pages.ts'
import { EMPTY_ANSWER } from '../../../packages/ordered/order/src/indexes/format.ts'

const definition = { key: ['team', 'rank'], with: ['open'] }
const indexer = new Indexer(definition)

type Fields = { team: string; rank: number; open: boolean }

/**
 * Starts a list of the results of `query`, over an empty index. Returns the `world`, through which
 * a test changes the index and sees the list. A change reaches the list only when a watch reports.
 */
function start(t: TestContext, query: IndexQuery) {
  // The items by id: their fields, and their index entries as [position, value].
  const model = new Map<string, Fields>()
  const entries = new Map<string, [string, Uint8Array]>()
  // Stands in for the Raft groups: answers with the sorted entries of the requested ranges.
  const index: IndexSource = {
    ...{ className: 'issue', index: 'ranked', secret: async () => 'secret' },
    async read(questionFor) {
      const question = questionFor({ id: 'id', definition } as never)
      assert.ok(question.op === 'page')
      const { span, spans = [span], limit } = question
      const found = [...entries.values()]
        .filter(
          ([position]) => isInSpan(position, span) && spans.some((one) => isInSpan(position, one))
        )
        .sort(([a], [b]) => (a < b === span.reverse ? 1 : -1))
      const answer = {
        ...EMPTY_ANSWER,
        all: 1,
        entries: found.slice(0, limit),
        hasMore: found.length > limit
      }
      return { definition, answer, missing: {} }
    }
  }
  // One function for each open watch. It reads the watch's page, and reports it if it has changed.
  const watches = new Set<() => Promise<void>>()
  const source: PageSource<IndexItem> = (after, show) => {
    let last: string | undefined
    let value: Page<IndexItem> | undefined
    const report = async () => {
      let error = world.refusal
      try {
        if (error === undefined) value = await readPage(index, { ...world.query, after })
      } catch (thrown) {
        error = thrown as Error
      }
      const state = {
        ...(value && { value }),
        ...(error && { error }),
        ...world.marks,
        isLoading: false
      }
      if (last === JSON.stringify(state)) return
      last = JSON.stringify(state)
      show(state)
    }
    watches.add(report)
    world.signOut = () => show({ isLoading: true })
    return { retry() {}, stop: () => watches.delete(report) }
  }
  const world = {
    ...{
      query,
      model,
      watches,
      /** While a test sets this, every watch reports it in place of a new page. */
      refusal: undefined as Error | undefined,
      /** A test may replace this. It is called with the ids each time that the list is shown. */
      check: (_: string[]) => {}
    },
    /** What the list has shown last. */
    state: undefined as unknown as LivePages<IndexItem>,
    /** Flags that a test wants added to every report. */
    marks: {} as { isProvisional?: true },
    /** Makes the latest watch drop its value, as a change of user does. `source` replaces it. */
    signOut() {},
    ids: () => world.state.items.map(({ id }) => id),
    /** Adds or changes an item. Without `fields`, deletes it. */
    set(id: string, fields?: Fields) {
      model.delete(id)
      entries.delete(id)
      if (fields === undefined) return
      model.set(id, fields)
      entries.set(id, [...indexer.of(id, encodeValue(fields), undefined).entries][0]!)
    },
    fill(from: number, to: number) {
      for (let rank = from; rank < to; rank++)
        world.set(`i${rank}`, { team: 'a', rank, open: true })
    },
    /** Lets 100 ms pass. After that time, the list rereads its pages to confirm a move. */
    async tick() {
      t.mock.timers.tick(100)
      await settled()
    },
    /** Lets all watches report, in several rounds, because a report may start new watches. */
    async settle() {
      for (let round = 0; round < 5; round++) {
        for (const report of watches) await report()
        await world.tick()
      }
    },
    async loadMore() {
      world.state.loadMore()
      await world.settle()
    }
  }
  const list = new PagedList(source, (state) => {
    world.state = state
    world.check(world.ids())
  })
  t.after(() => {
    list.stop()
    assert.equal(watches.size, 0)
  })
  return world
}

test('the pages have every item exactly once, while items are added, removed and moved', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  for (let seed = 0; seed < Number(process.env.SEEDS ?? 12); seed++) {
    const prng = createPrng(`live pages ${seed}`)
    const [reverse, hasList, hasFilter] = [seed % 2 === 1, seed % 3 === 1, seed % 4 > 1]
    const world = start(t, {
      ...{ reverse, limit: prng.pick([1, 3, 6]) },
      ...(hasList && { where: { team: { in: ['c', 'a'] } } }),
      ...(hasFilter && { filter: { open: true } })
    })
    const draw = () => ({
      team: prng.pick(['a', 'b', 'c']),
      rank: prng.below(10),
      open: prng.chance(0.8)
    })
    // The ids that the query selects, sorted by team, rank and id.
    const expected = () => {
      const ids = [...world.model]
        .filter(([, { team, open }]) => !(hasList && team === 'b') && !(hasFilter && !open))
        .map(([id, { team, rank }]) => `${team}${rank}${id}`)
        .sort()
        .map((key) => key.slice(2))
      return reverse ? ids.reverse() : ids
    }
    for (let at = 0; at < 16; at++) world.set(`i${at}`, draw())
    await world.settle()
    for (let step = 0; step < 20; step++) {
      // What was shown must stay, unless it has left the query or the loaded part of it.
      const before = world.ids()
      const changed = Array.from({ length: 1 + prng.below(3) }, () => `i${prng.below(24)}`)
      for (const id of changed) world.set(id, prng.chance(0.2) ? undefined : draw())
      const renders: string[][] = []
      world.check = (ids) => renders.push(ids)
      // The watches report in a random order, so a moving item may be on two pages or on none.
      for (let turn = 0; turn < 6; turn++) {
        await prng.pick([...world.watches])()
        if (prng.chance(0.3)) await world.tick()
      }
      await world.settle()
      const shown = world.ids()
      const label = `seed ${seed}, step ${step}`
      assert.deepEqual(
        shown,
        expected().slice(0, world.state.hasMore ? shown.length : undefined),
        label
      )
      for (const id of before) assert.ok(changed.includes(id) || shown.includes(id), label)
      for (const ids of renders) {
        assert.equal(new Set(ids).size, ids.length, label)
        for (const id of before) assert.ok(ids.includes(id) || !shown.includes(id), label)
      }
      if (prng.chance(0.3)) await world.loadMore()
    }
  }
})

test('a list stays bounded: empty pages are joined, and a flood of items is not loaded', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const world = start(t, { limit: 4 })
  await world.settle()
  world.fill(0, 100)
  await world.settle()
  // A live page that outgrows its limit of 4 is halved. The rest is left for `loadMore`.
  assert.deepEqual([world.ids(), world.state.hasMore], [['i0', 'i1'], true])
  await world.loadMore()
  await world.loadMore()
  assert.equal(world.watches.size, 3)
  // The pages are i0 to i1, i2 to i5, and i6 to i9. This empties the first two.
  for (let rank = 0; rank < 6; rank++) world.set(`i${rank}`)
  await world.settle()
  assert.deepEqual([world.ids(), world.watches.size], [['i6', 'i7', 'i8', 'i9'], 1])
  // 100 items arrive in front. The page is split again and again, into pages of 2 items, until the
  // list ends after MAX_SPLITS (20). That leaves 21 pages, with the 42 items from i-100 to i-59.
  world.fill(-100, 0)
  await world.settle()
  assert.deepEqual(
    [world.ids().length, world.ids().at(-1), world.state.hasMore],
    [42, 'i-59', true]
  )
})

test('the last item of a page stays while it moves to the only other page', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const world = start(t, { limit: 2 })
  world.fill(0, 3)
  await world.settle()
  await world.loadMore()
  world.set('i2', { team: 'a', rank: -1, open: true })
  world.check = (ids) => assert.deepEqual(ids.toSorted(), ['i0', 'i1', 'i2'])
  // The second page reports first, so for a moment no page has i2.
  await [...world.watches][1]!()
  await world.settle()
  assert.deepEqual(world.ids(), ['i2', 'i0', 'i1'])
})

test('a list is provisional for as long as one of its pages is', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const world = start(t, { limit: 2 })
  world.fill(0, 6)
  world.marks = { isProvisional: true }
  world.check = () => assert.equal(world.state.isProvisional, true)
  await world.settle()
  await world.loadMore()
  world.marks = {}
  const [first] = world.watches
  await first?.()
  world.check = () => {}
  await world.settle()
  assert.deepEqual([world.state.isProvisional, world.ids().length], [undefined, 4])
})

test('a refusal hides the items, an outage keeps them, and outdated cursors begin the list again', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const world = start(t, { where: { team: 'a' }, limit: 2 })
  world.fill(0, 6)
  world.set('other', { team: 'b', rank: 0, open: true })
  await world.settle()
  await world.loadMore()
  for (const [refusal, length] of [
    [new HalleyError('NO_MAJORITY', 'a group is down'), 4],
    [new HalleyError('NOT_A_MEMBER', 'ask for an invitation', { method: 'list' }), 0],
    [undefined, 4]
  ] as const) {
    world.refusal = refusal
    await world.settle()
    assert.deepEqual([world.state.error, world.ids().length], [refusal, length])
  }
  // The list's cursors lie outside this query, so `readPage` refuses them.
  world.query = { where: { team: 'b' } }
  world.check = () => assert.equal(world.state.error, undefined)
  await world.settle()
  assert.deepEqual([world.ids(), world.state.hasMore], [['other'], false])
  world.signOut()
  assert.deepEqual([world.ids(), world.state.isLoading], [[], true])
})
