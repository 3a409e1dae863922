// Tests the results of a single crawl: the state of each node, the warnings, the rows and the
// graph. The networks are in memory (crawled-network.ts), so their tables and faults are known.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { appendFileSync, cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { sharedPrefixBits } from '@halley/membership'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { takeCensus } from '../src/crawl/census.ts'
import { crawlNetwork, reportInterrupted } from '../src/crawl/study.ts'
import type { Link, Walker } from '../src/crawl/walker.ts'
import { mute, type Network, node, positionOf, walkerOf } from './crawled-network.ts'

/** Crawls the network into a temporary folder. Returns the results, and readers of its files. */
async function crawl(t: TestContext, network: Network, limit = 100, more: Partial<Walker> = {}) {
  const stop = new AbortController()
  const folder = temporaryFolder(t)
  const options = { rate: 1_000, limit, stopEarly: stop.signal, folder, progress: () => {} }
  const about = { bootstrap: 'a', protocol: 'asked' }
  const { study, ...crawled } = await crawlNetwork(
    { ...walkerOf(network, stop), ...more },
    about,
    options
  )
  const file = (name: string) => readFileSync(join(folder, name), 'utf8')
  const rows = (name: string) =>
    file(`${name}.jsonl`)
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
  return { ...study.variants[0]!.results[0]!, ...crawled, study, file, rows }
}

it('counts a node once that has restarted, moved, or missed a visit', async (t) => {
  const { outcomes, metrics, warnings } = await crawl(t, {
    a: [node('a', ['old@b', 'moved@before', 'late', 'restarting'])],
    b: [node('b')],
    late: [{ outcome: 'REFUSED' }, node('late', ['moved@after'])],
    after: [node('moved')],
    restarting: [mute('restarting'), node('restarted')]
  })
  assert.deepEqual(outcomes, { up: { READ: 5 }, unreachable: { OTHER_ID: 2 }, unknown: {} })
  assert.deepEqual([metrics.stale, warnings], [2 / 5, []])
})

it('takes what it could not read for neither empty nor dead', async (t) => {
  const { outcomes, metrics, warnings } = await crawl(t, {
    a: [node('a', ['mute', 'gone@gone@lan', 'both@tcp@quic', 'quic', 'lan', 'busy'])],
    mute: [mute('mute')],
    busy: [{ outcome: 'HANDSHAKE_FAILED' }]
  })
  assert.deepEqual(outcomes, {
    up: { READ: 1, TIMEOUT: 1 },
    unreachable: { TIMEOUT: 2 },
    unknown: { UNSUPPORTED_TRANSPORT: 1, OUT_OF_RANGE: 1, HANDSHAKE_FAILED: 1 }
  })
  assert.deepEqual([metrics['entries.mean'], metrics.stale], [6, 0.6666666667])
  assert.match(
    warnings.join(),
    /3 of the nodes.*1 of the routing tables.*between 33.33 % and 83.33 %/
  )
})

it('has no share of stale entries if it ends before it has checked any', async (t) => {
  for (const [limit, warning] of [
    [1, /its limit/],
    [9, /stopped after 1 of the 2/]
  ] as const) {
    const { metrics, warnings } = await crawl(t, { a: [node('a', ['ctrl-c'])] }, limit)
    assert.deepEqual([metrics.lookups, metrics['entries.mean'], metrics.stale], [1, 1, undefined])
    assert.match(warnings.join(), warning)
  }
})

it('saves each visit, and a graph in which a stranger’s text stays text', async (t) => {
  const { file, rows } = await crawl(t, { a: [{ ...node('a', ['b']), agent: '<x>\0' }] })
  const silent = { address: 'b', expected: 'b', outcome: 'TIMEOUT' }
  assert.partialDeepStrictEqual(rows('visits'), [
    { id: 'a', outcome: 'READ', neighbors: ['b'] },
    silent,
    silent
  ])
  const graph = file('graph.graphml')
  assert.deepEqual(graph.match(/<edge .*/g), ['<edge source="a" target="b"/>'])
  assert.match(graph, /"agent">&[^<]+\uFFFD</)
  assert.equal(JSON.parse(file('manifest.json')).results['graph.graphml'], hash('sha256', graph))
})

it('keeps whole tables in the graph of a crawl that ends at its limit', async (t) => {
  const { file } = await crawl(t, { a: [node('a', ['b', 'c'])] }, 1)
  const graph = file('graph.graphml')
  assert.deepEqual(
    [graph.match(/<edge /g)?.length, graph.match(/"state">unknown/g)?.length],
    [2, 2]
  )
})

it('judges a node without an answer by the most telling of its addresses', async (t) => {
  const { rows, outcomes } = await crawl(t, {
    a: [
      {
        ...node('a'),
        nearest: async (target) => ({
          target,
          contacts: [
            { id: 'nowhere', addresses: [] },
            { id: 'far', addresses: ['v6', 'lan'] },
            { id: 'closed', addresses: ['lan', 'v6', 'closed'] },
            { id: 'busy', addresses: ['closed', 'busy'] }
          ]
        })
      }
    ],
    v6: [{ outcome: 'NO_ROUTE' }],
    closed: [{ outcome: 'REFUSED' }, { outcome: 'REFUSED' }],
    busy: [{ outcome: 'DIAL_FAILED' }]
  })
  assert.deepEqual(outcomes, {
    up: { READ: 1 },
    unreachable: { REFUSED: 1 },
    unknown: { NO_ADDRESS: 1, NO_ROUTE: 1, DIAL_FAILED: 1 }
  })
  assert.deepEqual(
    rows('lookups').map(({ key, ok, error, hops, requests, timeouts }) => [
      key,
      ok,
      error,
      hops,
      requests,
      timeouts
    ]),
    [
      ['a', true, undefined, 0, 2, 1],
      ['nowhere', false, 'NO_ADDRESS', 1, 0, 0],
      ['far', false, 'NO_ROUTE', 1, 2, 1],
      ['closed', false, 'UNREACHABLE', 1, 6, 3],
      ['busy', false, 'DIAL_FAILED', 1, 8, 4]
    ]
  )
  const [, nowhere, , closed] = rows('lookups')
  const { at, ms } = rows('visits').findLast(({ address }) => address === 'closed')
  assert.deepEqual([nowhere.at, nowhere.ms, closed.at, closed.ms], [0, 0, at, ms])
})

/** A node that names its contacts, and then times out. */
function faltering(id: string, table: readonly string[], ms: number): Link {
  const { nearest } = node(id, table)
  return {
    id,
    ms,
    nearest: async (target, bits) => ({ ...(await nearest(target, bits)), outcome: 'TIMEOUT' })
  }
}

it('takes the visit that has shown most of a node, and says what the figures leave out', async (t) => {
  const { rows, warnings, file } = await crawl(t, {
    a: [node('a', ['whole', 'less', 'more', 'same', 'odd', 'gone'])],
    whole: [faltering('whole', ['a', 'less'], 2), { ...node('whole', ['a']), ms: 3 }],
    less: [faltering('less', ['a', 'whole', 'lan'], 4), faltering('less', ['a'], 5)],
    more: [faltering('more', [], 6), faltering('more', ['a'], 7)],
    same: [faltering('same', ['a'], 8), faltering('same', ['a'], 9)],
    odd: [{ ...node('odd'), nearest: async () => ({ outcome: 'NO_PROTOCOL' }) }]
  })
  const ms = Object.fromEntries(rows('lookups').map(({ key, ms }) => [key, ms]))
  assert.partialDeepStrictEqual(ms, { whole: 3, less: 4, more: 7, same: 8 })
  assert.equal(warnings.length, 2)
  assert.match(
    warnings.join('\n'),
    /^1 of the nodes .*: 1 OUT_OF_RANGE\n.* 4 of the .*: 3 TIMEOUT, 1 NO_PROTOCOL$/
  )
  assert.deepEqual(file('graph.graphml').match(/(?<="entries">)\d+/g), ['6', '1'])
})

it('prefers a failed reading of a table to a visit that left the table to it', () => {
  const visit = { at: 0, id: 'a', ms: 1, requests: 1, timeouts: 0 }
  const visits = [
    { ...visit, address: 'one', outcome: 'ANSWERED' },
    { ...visit, address: 'two', outcome: 'TIMEOUT', neighbors: [] }
  ] as const
  const nodes = new Map([['a', { id: 'a', hops: 0, addresses: ['one', 'two'] }]])
  assert.equal(takeCensus({ nodes, visits, isLimited: false }).get('a')?.outcome, 'TIMEOUT')
})

it('writes a row for each node that is up, with its table by bucket', async (t) => {
  const { rows, agents } = await crawl(t, {
    a: [{ ...node('a', ['b', 'c', 'd', 'lan']), agent: 'rare' }],
    b: [mute('b')],
    c: [node('c')]
  })
  const nodes = Object.fromEntries(rows('nodes').map((row) => [row.id, row]))
  const countOf = (...ids: string[]) => {
    const buckets = ids.map((id) => sharedPrefixBits(positionOf('a'), positionOf(id)))
    return nodes.a.entries.map(
      (_: number, at: number) => buckets.filter((bucket) => bucket === at).length
    )
  }
  assert.deepEqual(Object.keys(nodes).sort(), ['a', 'b', 'c'])
  const { entries, stale, unchecked, agent, addresses, served, isTableUnknown } = nodes.a
  assert.deepEqual(
    [entries, stale, unchecked],
    [countOf('b', 'c', 'd', 'lan'), countOf('d'), countOf('lan')]
  )
  assert.deepEqual([agent, addresses, served, isTableUnknown], ['rare', ['a'], null, undefined])
  assert.deepEqual([nodes.b.isTableUnknown, nodes.c.isTableUnknown], [true, undefined])
  assert.partialDeepStrictEqual(rows('lookups')[0], {
    kind: 'lookup',
    found: 0,
    addresses: ['a'],
    outcome: 'READ'
  })
  assert.deepEqual(agents, [
    ['unknown', 2],
    ['rare', 1]
  ])
})

it('reports the nodes that a stopped crawl has not come to as neither up nor down', async (t) => {
  const { outcomes, warnings, rows } = await crawl(t, { 'ctrl-c': [node('a', ['b'])] }, 100, {
    start: [{ address: 'ctrl-c' }]
  })
  assert.deepEqual(outcomes, { up: { READ: 1 }, unreachable: {}, unknown: { STOPPED: 1 } })
  assert.deepEqual([rows('lookups').length, warnings.length], [1, 2])
  // A node that has answered is up, although its visit was cut short.
  const cut = await crawl(t, { 'ctrl-c': [mute('a')] }, 100, { start: [{ address: 'ctrl-c' }] })
  assert.deepEqual([cut.outcomes.up, cut.rows('nodes').length], [{ STOPPED: 1 }, 1])
})

it('names the protocol that was spoken, and the outcome of the first visit', async (t) => {
  const refused = await crawl(t, { a: [{ outcome: 'REFUSED', detail: 'why' }] })
  const spoken = await crawl(t, { a: [node('a')] }, 100, { protocol: () => 'spoken' })
  const empty = await crawl(t, {}, 100, { start: [] })
  assert.deepEqual([refused.first, spoken.first, empty.first], ['REFUSED, why', 'READ', 'STOPPED'])
  assert.partialDeepStrictEqual(refused.study.variants[0]?.settings, {
    bootstrap: 'a',
    protocol: 'asked'
  })
  assert.partialDeepStrictEqual(spoken.study.variants[0]?.settings, { protocol: 'spoken' })
})

it('keeps the results of an earlier crawl in the same folder', async (t) => {
  const options = {
    rate: 1_000,
    limit: 9,
    stopEarly: t.signal,
    folder: temporaryFolder(t),
    progress: () => {}
  }
  const crawlOf = (bootstrap: string) =>
    crawlNetwork(walkerOf({ a: [node('a')] }), { bootstrap }, options)
  await crawlOf('one')
  await assert.rejects(crawlOf('other'), { code: 'RESULTS_TAKEN', message: /earlier results/ })
})

it('declares each attribute of the graph, and gives a node those that are known', async (t) => {
  const { file } = await crawl(t, { a: [{ ...node('a', ['b@one@two']), agent: 'x' }] })
  const graph = file('graph.graphml')
  const declared = [...graph.matchAll(/<key id="(\w+)" .* attr.type="(\w+)"/g)].map(
    ([, id, type]) => `${id} ${type}`
  )
  assert.deepEqual(declared, [
    'state string',
    'outcome string',
    'addresses string',
    'agent string',
    'ms double',
    'entries int'
  ])
  assert.deepEqual(
    graph
      .match(/<node .*/g)
      ?.map((line) => line.replace(/<data key="(\w+)">(.*?)<\/data>/g, ' $1=$2')),
    [
      '<node id="a"> state=up outcome=READ addresses=a agent=x ms=1 entries=1</node>',
      '<node id="b"> state=unreachable outcome=TIMEOUT addresses=one two</node>'
    ]
  )
  assert.match(graph, /<\/node>\n<edge source="a" target="b"\/>\n<\/graph>\n<\/graphml>\n$/)
})

it('says why it has found only one node', async (t) => {
  const why = async (first: Link, more: Partial<Walker> = {}) =>
    (await crawl(t, { a: [first] }, 100, more)).warnings[0]
  assert.equal(await why(node('a')), 'only one node answered: its routing table is empty')
  assert.match(
    `${await why(node('a', ['lan', 'b']))}`,
    /not reached \(.*1 OUT_OF_RANGE.*\); a crawl stays in/
  )
  assert.match(`${await why(node('a', ['b']))}`, /not reached \(1 TIMEOUT\)$/)
  assert.match(`${await why(mute('a'))}`, /could not be read \(TIMEOUT\)$/)
  const client: Link = { ...node('a'), nearest: async () => ({ outcome: 'NO_PROTOCOL' }) }
  const wrong = await why(client, { protocol: () => '/a', offered: () => ['/b', '/c'] })
  assert.match(
    `${wrong}`,
    /does not serve \/a, .*; it serves \/b and \/c, which --protocol selects$/
  )
})

it('calls no table empty, and no network small, if nodes may hold entries back', async (t) => {
  const hiding = { withholding: { fullAnswer: 2, example: 'some hide' } }
  const alone = await crawl(t, { a: [node('a'), node('a')] }, 100, hiding)
  assert.deepEqual([alone.outcomes.up, alone.rows('visits').length], [{ NO_ENTRIES: 1 }, 1])
  assert.equal(alone.rows('nodes')[0].isTableUnknown, true)
  assert.match(
    `${alone.warnings[0]}`,
    /it names no other node; no node named as many as 2 .*: some hide$/
  )
  const pair = await crawl(t, { a: [node('a', ['b'])], b: [node('b', ['a'])] }, 100, hiding)
  assert.match(`${pair.warnings}`, /^no node named as many as 2 others/)
  const three = { a: [node('a', ['b', 'c'])], b: [node('b', ['a'])], c: [node('c', ['a'])] }
  assert.deepEqual((await crawl(t, three, 100, hiding)).warnings, [])
  assert.deepEqual(
    (await crawl(t, { a: [mute('a')] }, 100, hiding)).warnings.join().match(/hide/),
    null
  )
})

it('has the number of nodes and their software in its report', async (t) => {
  const { file } = await crawl(t, {
    a: [{ ...node('a', ['b', 'c']), agent: '<x>' }],
    b: [node('b')]
  })
  assert.match(
    file('report.html'),
    /3 found, 2 up.*<td>unreachable<\/td><td>TIMEOUT<\/td><td>1<.*>&#60;x&#62;<\/span><\/td><td>1<\/td><td>50 %/s
  )
})

it('has each visit on disk at once, so that a killed crawl gives a report and is not overwritten', async (t) => {
  const [folder, killed, again] = [temporaryFolder(t), temporaryFolder(t), temporaryFolder(t)]
  const options = { rate: 1_000, limit: 9, stopEarly: t.signal, folder, progress: () => {} }
  const about = { bootstrap: 'a', protocol: 'mainline' }
  const walker = walkerOf({ a: [node('aa', ['bb', 'cc'])], bb: [node('bb', ['dd'])] })
  const open: Walker['open'] = async (address, ...rest) => {
    if (address !== 'dd') return walker.open(address, ...rest)
    await assert.rejects(crawlNetwork(walker, about, options), /is crawling into/)
    // A copy is what a kill at this moment would leave.
    for (const copy of [killed, again]) cpSync(folder, copy, { recursive: true })
    return node('dd')
  }
  await crawlNetwork({ ...walker, open }, about, options)
  appendFileSync(join(killed, 'visits.jsonl'), '{"at":')
  const { outcomes, study } = await reportInterrupted(killed)
  assert.deepEqual(outcomes, {
    up: { READ: 2 },
    unreachable: { TIMEOUT: 1 },
    unknown: { NO_ADDRESS: 1 }
  })
  assert.match(
    `${study.variants[0]?.results[0]?.warnings[0]}`,
    /was killed; these are the \d visits/
  )
  assert.match(readFileSync(join(killed, 'lookups.jsonl'), 'utf8'), /"key":"dd".*"hops":2/)
  await assert.rejects(reportInterrupted(killed), {
    code: 'RESULTS_INVALID',
    message: /its report already/
  })

  let aside = ''
  const moved = (to: string) => {
    aside = to
  }
  await crawlNetwork(walkerOf({ a: [node('ee')] }), about, { ...options, folder: again, moved })
  const idsIn = (one: string) =>
    readFileSync(join(one, 'nodes.jsonl'), 'utf8').match(/(?<="id":")\w+/g)
  assert.deepEqual([idsIn(again), idsIn(aside)], [['ee'], ['aa', 'bb']])
  assert.equal(readFileSync(join(again, 'visits.jsonl'), 'utf8').split('\n').length, 2)
})
