// Tests users' protocols: that the interface can express the variants from papers, and that each
// kind of mistake gets its message.

import assert from 'node:assert/strict'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { pageOf, ROOT } from '../../../../test/manual/pages/blocks.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import { readExperiment } from '../src/experiment/read.ts'
import * as lab from '../src/library.ts'
import { runOverlay } from '../src/overlay/run.ts'
import { findProtocol } from '../src/protocols/load.ts'
import { metricFault, shown } from '../src/results/metrics.ts'
import { traceOf } from '../src/results/why.ts'
import type { LookupRow, NodeRow, StepRow } from '../src/rows.ts'

const TEMPLATE = join(ROOT, 'packages/tools/cli/template/lab')
const IMPORT =
  "import { Chord, clockwise, Kademlia, Peer, parameters, SPACE } from 'halley-dht/lab'\n"
const CHURN = 'duration: 5 min\nchurn.sessions.mean: 10 min'
const manual = pageOf('docs/more/lab-protocols.md')

function example(name: string): string {
  const block = manual.blocks.find(({ text }) => text.includes(`export default class ${name} `))
  assert.ok(block, `the manual has no class ${name}`)
  return block.text
}

function write(t: TestContext, source: string): string {
  const file = join(temporaryFolder(t), 'mine.ts')
  writeFileSync(file, source)
  return file
}

async function rowsOf(settings: lab.Settings) {
  const [lookups, nodes, warnings]: [LookupRow[], NodeRow[], string[]] = [[], [], []]
  const steps: StepRow[] = []
  const recorder = {
    step: (row: StepRow) => void steps.push(row),
    lookup: (row: LookupRow) => void lookups.push(row),
    node: (row: NodeRow) => void nodes.push(row),
    warn: (text: string) => void warnings.push(text),
    progress: () => {}
  }
  await runOverlay(settings, 1, recorder, new AbortController().signal)
  return { lookups, nodes, steps, warnings }
}

function run(protocol: string, more = '', nodes = 150) {
  const text = `nodes: ${nodes}\nworkload.lookups: 300\noverlay.protocol: ${protocol}\n${more}`
  return rowsOf(readExperiment(text, '/one.yaml', metricFault).runs[0]!.settings)
}

function mean<Row>(rows: readonly Row[], of: (row: Row) => number | boolean | undefined): number {
  const values = rows.flatMap((row) => of(row) ?? []).map(Number)
  assert.ok(values.length > 0)
  return values.reduce((sum, one) => sum + one, 0) / values.length
}

async function all<Row>(rows: AsyncIterable<Row>): Promise<Row[]> {
  const found: Row[] = []
  for await (const row of rows) found.push(row)
  return found
}

const success = ({ lookups }: { lookups: LookupRow[] }) => mean(lookups, ({ ok }) => ok)
const latency = ({ lookups }: { lookups: LookupRow[] }) => mean(lookups, ({ ms }) => ms)

describe('a protocol from a file', () => {
  it('that changes nothing gives the rows of the built-in one, run after run', async (t) => {
    const source = `${IMPORT}let made = 0\nexport default class extends Chord { number = made++
      start(isFirst) { if (made > 400) throw new Error('the variable has survived a run'); super.start(isFirst) } }`
    const [file, builtIn] = [write(t, source), await run('chord', CHURN)]
    assert.deepEqual(await run(file, CHURN), builtIn)
    assert.deepEqual(await run(file, CHURN), builtIn)
  })

  it('can be Symphony, whose paths are shorter with more links', async (t) => {
    const file = write(t, example('Symphony'))
    const still = 'duration: 1 min\nparameters.links:'
    const [few, many] = [await run(file, `${still} 1`), await run(file, `${still} 8`)]
    assert.deepEqual([success(few), success(many)], [1, 1])
    assert.ok(latency(many) < 0.6 * latency(few))
    assert.ok(success(await run(file, CHURN)) > 0.9)
    assert.equal(success(await run(file, 'duration: 1 min\nworkload.objects: 20')), 1)
  })

  it('can be Koorde, whose requests carry an imaginary node', async (t) => {
    const source = `${IMPORT}export default class extends Peer {
      static space = 'predecessor'
      fill(all) {
        this.successors = [all.successor(this.id + 1)]
        this.double = all.predecessor(2 * this.id)
        this.contacts.replace([this.double, ...this.successors])
      }
      onLookupStart(lookup) { lookup.state = { at: this.id + 1, rest: lookup.key } }
      nextHop(lookup) {
        const { at, rest } = lookup.state
        if (clockwise(this.id + 1, at) >= clockwise(this.id, this.successors[0])) return this.successors[0]
        lookup.state = { at: (2 * at + (rest >= SPACE / 2)) % SPACE, rest: (2 * rest) % SPACE }
        return this.double === this.id ? this.nextHop(lookup) : this.double
      }
    }`
    const rows = await run(write(t, source))
    assert.equal(success(rows), 1)
    assert.ok(rows.nodes.every(({ entries: [count = 0] }) => count <= 2))
  })

  it('can have a distance of its own, with ties', async (t) => {
    const source = `${IMPORT}export default class extends Peer {
      static space = (key, id) => Math.abs((key >> 24) - (id >> 24))
      fill(all) { this.contacts.replace(all) }
    }`
    assert.equal(
      success(await run(write(t, source), 'overlay: { routing: iterative, answers: 3 }')),
      1
    )
  })

  it('can take several routes, which get around adversaries', async (t) => {
    const file = write(t, example('Redundant'))
    const hostile =
      'adversaries.share: 30 %\noverlay: { k: 4, replicas: 1, routing: recursive, end: reached }'
    const [one, four] = [
      await run(file, `${hostile}\nparameters.routes: 1`),
      await run(file, `${hostile}\nparameters.routes: 4`)
    ]
    assert.ok(success(four) > success(one) + 0.1, `${success(one)} and ${success(four)}`)
    assert.ok(
      mean(four.lookups, ({ requests }) => requests) >
        2 * mean(one.lookups, ({ requests }) => requests)
    )
  })

  it('can send its own messages, which count as hops and take their time', async (t) => {
    const file = write(t, example('SourceRouted'))
    const { lookups } = await run(file, 'latency.model: constant\noverlay: { k: 4, replicas: 1 }')
    assert.ok(lookups.some(({ hops }) => hops > 2))
    for (const { ok, hops, requests, ms } of lookups)
      assert.deepEqual([ok, requests, ms], [true, 2 * hops, 100 * hops])
    assert.ok(success(await run(file, `${CHURN}\noverlay: { k: 4, replicas: 1 }`)) > 0.9)
  })

  it('cannot declare its own success', async (t) => {
    const source = `${IMPORT}export default class extends Kademlia { route(lookup) { lookup.end([this.id]) } }`
    assert.ok(
      success(await run(write(t, source), 'overlay: { replicas: 1, refresh: never }')) < 0.05
    )
  })

  it('can choose whom to ask, be slow, and wait longer', async (t) => {
    const source = `${IMPORT}const { wait, near } = parameters({ wait: 0, near: false })
    export default class extends Kademlia {
      prefer(_, ids) { return near ? ids.toSorted((a, b) => this.roundTrip(a) - this.roundTrip(b))[0] : ids[0] }
      delay() { return wait }
      timeoutFor(_, usual) { return usual + wait }
    }`
    const [file, more] = [write(t, source), 'overlay: { k: 4, refresh: never }']
    const [usual, slow] = [await run(file, more), await run(file, `${more}\nparameters.wait: 2 s`)]
    assert.deepEqual(usual, await run('kademlia', more))
    assert.notDeepEqual(usual, await run(file, `${more}\nparameters.near: yes`))
    assert.ok(nonEmpty(slow.lookups).every(({ ms, timeouts }) => ms >= 2_000 && timeouts === 0))
  })

  it('can be an attack, and have metrics', async (t) => {
    const more = 'duration: 5 min\nadversaries.share: 10 %\noverlay.k: 4\nworkload.objects: 2'
    const { lookups } = await run(write(t, example('Eclipse')), more)
    const byKey = [...Map.groupBy(lookups, ({ key }) => key).values()].map((rows) =>
      success({ lookups: rows })
    )
    assert.ok(Math.min(...byKey) < 0.1 && Math.max(...byKey) === 1, String(byKey))
    const watched = await run(write(t, example('Watched')), more)
    assert.ok(Math.abs(mean(watched.nodes, ({ own }) => own?.poisonedShare) - 0.1) < 0.06)
    assert.ok(mean(watched.lookups, ({ own }) => own?.firstHopMs) > 0)
    assert.deepEqual(
      [shown('own.poisonedShare.mean', 0.5), shown('own.firstHopMs.p99', 5)],
      ['50 %', '5 ms']
    )
  })

  it('can forge nodes, which never answer', async (t) => {
    const source = `${IMPORT}export default class extends Kademlia {
      answer(lookup) { return this.isAdversary ? [this.network.forge(lookup.key ^ 1)] : super.answer(lookup) }
    }`
    const { lookups } = await run(write(t, source), 'adversaries.share: 20 %')
    assert.ok(mean(lookups, ({ timeouts }) => timeouts) > 0.5)
  })
})

describe('nodes that leave gracefully', () => {
  for (const protocol of ['kademlia', 'pastry', 'chord', 'ring'])
    it(`cause fewer timeouts in ${protocol}, and keep objects alive`, async () => {
      const rows = (graceful: number, more = '') =>
        run(protocol, `overlay.replicas: 2\n${CHURN}\nchurn.graceful: ${graceful} %\n${more}`, 80)
      const timeouts = async (graceful: number) =>
        mean(
          (await rows(graceful, protocol === 'ring' ? 'overlay.spread: 1 min' : '')).lookups,
          (row) => row.timeouts
        )
      assert.ok((await timeouts(100)) < 0.9 * (await timeouts(0)))
      const held = async (graceful: number) =>
        mean(
          (await rows(graceful, 'workload.objects: 50')).nodes.filter(
            ({ keys }) => keys !== undefined
          ),
          ({ stored }) => stored
        )
      assert.ok((await held(100)) > 1.2 * (await held(0)))
    })

  it('do not include those that fail', async () => {
    const failed = 'overlay.k: 4\nduration: 1 min\nfailures: 20 %'
    assert.deepEqual(
      await run('kademlia', `${failed}\nchurn.graceful: 100 %`),
      await run('kademlia', failed)
    )
  })
})

describe('objects', () => {
  for (const protocol of ['kademlia', 'pastry', 'chord', 'ring']) {
    it(`that are lost in ${protocol} have no holders, and nothing to find`, async () => {
      const text = 'duration: 1 min\nfailures: 50 %\nworkload.objects: 50\noverlay.replicas: 1'
      for (const rule of ['any', 'all']) {
        const { lookups } = await run(protocol, `${text}\nworkload.success: ${rule}`, 40)
        const lost = lookups.filter(({ wanted, holders = wanted }) => holders === 0)
        assert.ok(lost.length > 75 && lost.length < 225, `${lost.length} of 300`)
        assert.ok(nonEmpty(lost).every(({ ok, wanted }) => !ok && wanted === 0))
      }
    })

    it(`have all their holders counted in ${protocol}, and a node that joins gets none`, async () => {
      const text =
        'workload.objects: 20\noverlay.replicas: 3\nphases: [{ duration: 2 min, joins: 50 % }]'
      const { lookups, nodes } = await run(protocol, text, 40)
      assert.ok(nonEmpty(lookups).every(({ wanted, holders = wanted }) => holders === 3))
      assert.deepEqual(
        nodes.slice(40).map(({ stored }) => stored),
        Array(20).fill(0)
      )
    })
  }
})

describe('a mistake in a protocol', () => {
  const IN_RUN: readonly (readonly [body: string, message: RegExp, more?: string])[] = [
    [
      'answer() {\n\nreturn this.nothing.there }',
      /^mine\.ts:4: Cannot read .*'there'.* \(at \d+\.\d s of simulated time\)$/
    ],
    ["start() { throw 'text' }", /^mine\.ts: 'text' was thrown/],
    [
      'evict() { return Math.random() }',
      /^mine\.ts:2: a protocol cannot use Math\.random\(\).*this\.random/
    ],
    ['start() { new Date() }', /cannot use Date.*this\.now/],
    ['start() { setTimeout(() => {}) }', /cannot use setTimeout.*this\.after/],
    ["start() { require('node:crypto').randomInt(5) }", /cannot use randomInt/],
    [
      'delay() { return Number(process.hrtime.bigint() % 50n) }',
      /cannot use process\.hrtime.*this\.now/
    ],
    ["start() { require('node:process').uptime() }", /cannot use process\.uptime/],
    ["space = 'circle'", /write `static space`/],
    [
      'onLookupStart(lookup) { lookup.key = this.id }',
      /^mine\.ts:2: lookup\.key cannot be changed/
    ],
    ['start() { this.network.members.delete(this.id) }', /^mine\.ts:2: these ids are read-only/],
    ['fill(all) { all.delete(this.id) }', /these ids are read-only/],
    ['fill(all) { all.between(0, SPACE).delete(this.id) }', /these ids are read-only/],
    ['answer() {}', /answer\(\) returned undefined, not an array of ids/],
    ['answer() { return [1.5] }', /1\.5 is not an id, but an answer names it/],
    ['answer(lookup) { return [lookup.key] }', /no node has this id/],
    ['nextHop() { return this }', /nextHop\(\) returned .*not an id/, 'overlay.routing: recursive'],
    ['evict() { return 0 }', /evict\(\) returned 0, which is neither a contact/],
    ['admits() {}', /admits\(\) returned undefined, not true or false/],
    [
      'closest() {}',
      /closest\(\) returned undefined/,
      'overlay: { routing: recursive, refresh: never }'
    ],
    ['capacity() { return 2.5 }', /capacity\(\) returned 2\.5/],
    ['route() {}', /never ended: route\(\) has to lead to/],
    ['contacts = new Set()', /`contacts` belong to Peer/],
    ['stop = this.every(5, () => {})', /offline in its constructor/],
    [
      'start() { this.ask(this.id, { onReply() {} }) }',
      /no option 'onReply'; there are run, reply/
    ],
    ['start() { this.after(() => {}, 5) }', /milliseconds first/],
    ['start() { this.after(0, () => this.start()) }', /the clock has stood still/],
    ['static nodeMetrics = { ratio: () => 0 / 0 }', /the metric ratio is NaN/]
  ]
  for (const [body, message, more = ''] of IN_RUN)
    it(`ends the run: ${body.replaceAll('\n', ' ')}`, async (t) => {
      const { settings } = readExperiment(
        `nodes: 50\noverlay.k: 2\nworkload.lookups: 20\n${more}`,
        '/one.yaml'
      ).runs[0]!
      const protocol = write(t, `${IMPORT}export default class extends Kademlia { ${body} }`)
      await assert.rejects(rowsOf({ ...settings, overlay: { ...settings.overlay, protocol } }), {
        message
      })
    })

  it('ends the run: an endless loop', (t) => {
    const { protocol, guard } = findProtocol(
      write(t, `${IMPORT}export default class extends Peer { fill() { for (;;); } }`)
    )
    const fill = protocol.prototype.fill as () => void
    assert.throws(() => guard(fill, () => 0, 50), {
      message: /^mine\.ts: it has not returned for 0\.05 s/
    })
  })

  it('fails a lookup that goes in circles', async (t) => {
    const source = `${IMPORT}export default class extends Kademlia { nextHop() { return this.contacts.at(0) } }`
    const { lookups } = await run(
      write(t, source),
      'overlay.routing: recursive\nworkload.timeout: 5 s'
    )
    assert.ok(lookups.length === 300 && lookups.every(({ error }) => error === 'TIMEOUT'))
  })

  it('fails a lookup that it loses, and no other', async (t) => {
    const source = `${IMPORT}export default class extends Peer {
      route(lookup) { if (lookup.startedAt < 30_000 || lookup.key % 2 === 0) this.after(4_000, () => lookup.end()) }
    }`
    const { lookups } = await run(write(t, source), 'duration: 1 min\nworkload.timeout: 5 s')
    assert.equal(lookups.length, 300)
    assert.deepEqual(
      new Set(lookups.map(({ ms }) => ms).filter((ms) => ms > 0)),
      new Set([4_000, 5_001])
    )
  })

  it('is reported if no node completes its join', async (t) => {
    const { warnings } = await run(
      write(t, `${IMPORT}export default class extends Kademlia { join() {} }`),
      CHURN
    )
    assert.match(warnings.join(), /has to call joined\(\)/)
  })

  it('is reported if it changes only the rules of the other kind of routing', async (t) => {
    const warned = async (body: string, routing: string) => {
      const file = write(t, `${IMPORT}export default class extends Kademlia { ${body} }`)
      return (await run(file, `duration: 1 min\noverlay.routing: ${routing}`, 30)).warnings.join()
    }
    const [hop, prefer] = ['nextHop() {}\n', 'prefer(_, ids) { return ids.at(-1) }']
    assert.match(
      await warned(hop, 'iterative'),
      /overrides nextHop\(\).*set overlay\.routing: recursive/
    )
    assert.match(
      await warned(prefer, 'recursive'),
      /overrides prefer\(\).*set overlay\.routing: iterative/
    )
    assert.equal(await warned(hop, 'recursive'), '')
    assert.equal(await warned(hop + prefer, 'recursive'), '')
  })

  it('is reported if a metric never has a value', async (t) => {
    const source = `${IMPORT}import data from './data.json' with { type: 'json' }
      export default class extends Kademlia { static nodeMetrics = { x: (node) => node.swapz, y: () => data.y } }`
    const protocol = write(t, source)
    writeFileSync(join(protocol, '../data.json'), '{ "y": 5 }')
    const experiment = {
      nodes: 30,
      duration: '1 min',
      overlay: { protocol },
      measure: ['own.x.mean', 'own.y.mean']
    }
    const { warnings, variants } = await lab.runExperiment(experiment, {
      out: temporaryFolder(t),
      threads: 1
    })
    assert.match(warnings.map(({ text }) => text).join(), /own\.x\.mean has no value in any run/)
    assert.equal(variants[0]?.estimate('own.x.mean'), undefined)
    assert.equal(variants[0]?.estimate('own.y.mean')?.mean, 5)
    assert.throws(() => variants[0]?.estimate('nonsense'), /there is no metric nonsense/)
  })

  const PLAIN = `${IMPORT}parameters({ gain: 1, fast: true })\nexport default class extends Kademlia { static nodeMetrics = { one: () => 1 } }`
  const IN_FILE: readonly (readonly [source: string, more: string, message: RegExp])[] = [
    ['\nconst = 1', '', /^\/one\.yaml:3: mine\.ts:2: Expected identifier/],
    [
      "import { readFileSync } from 'node:fs'\nreadFileSync('d.txt')",
      '',
      /mine\.ts:1: .*cannot use node:fs.*import it as JSON/
    ],
    [
      `${IMPORT}export default class extends Peer { static nextHop() {} }`,
      '',
      /leave out `static`/
    ],
    ['export default {}', '', /its default export is \{\}; write: export default class/],
    [
      "import { Kad } from 'halley-dht/lab'\nexport default class extends Kad {}",
      '',
      /mine\.ts:2: halley-dht\/lab has no Kad/
    ],
    [`${IMPORT}export default class extends Peer { async route() {} }`, '', /route\(\) is async/],
    [`${IMPORT}export default class extends Peer { nexthop() {} }`, '', /did you mean nextHop\(\)/],
    [
      `${IMPORT}export default class extends Peer { static space = 'ring' }`,
      '',
      /space is 'ring'; allowed: xor/
    ],
    [
      PLAIN,
      'parameters.gian: 2',
      /:4: no protocol of this experiment has the parameter gian; there are gain or fast$/
    ],
    [PLAIN, 'sweep: { parameters.fast: [yes, 2] }', /parameters\.fast is '2'; allowed: yes or no$/],
    [PLAIN, 'measure: [own.two.mean]', /has the metric own\.two; there are own\.one$/],
    [PLAIN, 'measure: [own.one]', /own\.one needs a statistic/],
    [PLAIN, 'overlay.successors: 3', /has no meaning with overlay\.protocol: kademlia/],
    [PLAIN, 'depth: nodes\nworkload.objects: 1', /is not possible with depth: nodes/]
  ]
  for (const [source, more, message] of IN_FILE)
    it(`is refused before the run: ${message.source}`, async (t) => {
      await assert.rejects(async () => run(write(t, source), more), {
        name: 'ExperimentError',
        message
      })
    })
})

describe('Coral', () => {
  /** The shipped experiment, with fewer nodes. */
  async function variantsOf(name: string) {
    const file = join(TEMPLATE, 'coral', name)
    const text = readFileSync(file, 'utf8').replace('nodes: 1000', 'nodes: 150')
    const runs = readExperiment(text, file, metricFault).runs.filter(({ seed }) => seed === 1)
    const [without, withIt] = await Promise.all(runs.map(({ settings }) => rowsOf(settings)))
    assert.deepEqual([success(without!), success(withIt!)], [1, 1])
    assert.ok(
      without!.steps.some(({ named, nearer }) => named === 3 && nearer === 3),
      '`why` shows what was named'
    )
    return [without!, withIt!] as const
  }

  it('takes the load of a flash crowd off the node nearest to the key', async () => {
    const [strict, sloppy] = (await variantsOf('crowd.yaml')).map(({ nodes }) =>
      mean(nodes, ({ own }) => own?.nearestLoad)
    )
    assert.ok(sloppy! < strict! / 10, `${sloppy} and ${strict}`)
  })

  it('finds pages faster with levels', async () => {
    const [flat, levels] = (await variantsOf('levels.yaml')).map(latency)
    assert.ok(levels! < 0.7 * flat!, `${levels} and ${flat}`)
  })
})

it('the manual shows the files of `halley lab init`', () => {
  for (const name of ['protocol.ts', 'experiment.yaml', 'run.ts'])
    assert.ok(manual.text.includes(readFileSync(join(TEMPLATE, name), 'utf8')), name)
})

it('a program runs a protocol of several files in threads, and its results run again without them', async (t) => {
  const [source, folder] = [temporaryFolder(t), temporaryFolder(t)]
  const [out, again, protocol] = [
    join(folder, 'first'),
    join(folder, 'again'),
    join(source, 'mine.js')
  ]
  writeFileSync(join(source, 'nearby.ts'), example('Nearby'))
  writeFileSync(protocol, "export { default } from './nearby.ts'")
  const experiment = {
    ...{ nodes: 60, 'workload.lookups': 100, overlay: { k: 2, protocol }, seeds: 2 },
    sweep: { 'parameters.gain': ['0 %', '100 %'] },
    expect: [{ 'own.swaps.mean': 'above 1' }]
  }
  // The runs use the files as they were at the start.
  const onProgress = (share: number) =>
    share > 0 && rmSync(source, { recursive: true, force: true })
  const results = await lab.runExperiment(experiment, { out, threads: 1, onProgress })
  assert.deepEqual(
    results.verdicts.map(({ variant, isMet }) => [variant, isMet]),
    [
      ['gain=0%', true],
      ['gain=100%', false]
    ]
  )
  assert.equal(results.variants[1]?.estimate('own.swaps.mean')?.mean, 0)
  assert.equal((await all(results.lookups())).length, 400)
  await lab.runExperiment(join(out, 'experiment.yaml'), { out: again, threads: 1 })
  const nodesOf = async (path: string) => all((await lab.readResults(path)).nodes())
  assert.deepEqual(await nodesOf(again), await nodesOf(out))
  assert.ok((await traceOf(out, 1, () => {}))?.steps.length)
})

it('a program is told of its mistakes before anything is written', async (t) => {
  const out = join(temporaryFolder(t), 'results')
  const start = (nodes: number, options: object) =>
    lab.runExperiment({ nodes }, { out, ...options })
  await assert.rejects(start(30, { thread: 1 }), {
    name: 'TypeError',
    message: /no option "thread".*"threads"/
  })
  await assert.rejects(start(30, { threads: 0 }), RangeError)
  await assert.rejects(start(30, { signal: AbortSignal.abort() }), { name: 'AbortError' })
  await assert.rejects(start(1, {}), {
    name: 'ExperimentError',
    message: /^the experiment: nodes is/
  })
  assert.equal(existsSync(out), false)
})
