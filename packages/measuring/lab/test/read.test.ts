// Tests the reader of experiment files: the settings that it finds, and what its errors say.
import assert from 'node:assert/strict'
import { truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { type Experiment, ExperimentError, readExperiment } from '../src/experiment/read.ts'
import { runExperiment } from '../src/library.ts'

const read = (text: string): Experiment => readExperiment(text, '/lab/one.yaml')

/** The errors of a file, without its path. */
function faults(text: string): string {
  try {
    read(text)
  } catch (error) {
    assert.ok(error instanceof ExperimentError)
    return error.message.replaceAll('/lab/one.yaml:', '')
  }
  return 'none'
}

const SMALL = `
nodes: 500
overlay: { k: 8, α: 5 }
`

describe('an experiment file', () => {
  it('takes defaults from the protocol, and from other fields', () => {
    const [run] = read(SMALL).runs
    assert.equal(run?.settings.overlay.k, 8)
    assert.equal(run?.settings.overlay.alpha, 5)
    assert.equal(run?.settings.overlay.replicas, 8)
    const { sessions, absences } = read('churn.sessions.mean: 1 h').runs[0]!.settings.churn
    assert.deepEqual([sessions.distribution, absences.distribution], ['exponential', 'none'])
    assert.equal(read('overlay: { protocol: pastry }').runs[0]?.settings.overlay.b, 4)
    assert.deepEqual(
      run?.settings.phases.map(({ name, measured }) => [name, measured]),
      [['measured', true]]
    )
  })

  it('reads quantities with their units', () => {
    const { settings } = read(`
warmup: 1000 s
duration: 0.5 h
loss: 5%
overlay.timeout: 3 rtt
churn.sessions: { distribution: weibull, shape: 0.5, mean: 10_000 s }
workload.rate: 30 /min`).runs[0]!
    assert.deepEqual(
      [settings.warmup, settings.duration, settings.loss],
      [1_000_000, 1_800_000, 0.05]
    )
    assert.deepEqual(settings.overlay.timeout, { roundTrips: 3 })
    assert.equal(settings.churn.sessions.mean, 10_000_000)
    assert.equal(settings.workload.rate, 0.5)
  })

  it('reads values as people write them', () => {
    const { settings } = read(`
nodes: 10k
warmup: 2 Hours
latency.model: World
overlay: { refresh: never, timeout: 500 msec }
churn.sessions: { distribution: Log-normal, shape: 1, median: 1 week }
workload.rate: 30 per minute`).runs[0]!
    assert.deepEqual(
      [settings.nodes, settings.warmup, settings.latency.model],
      [10_000, 7_200_000, 'world']
    )
    assert.deepEqual([settings.overlay.refresh, settings.overlay.timeout], [0, { ms: 500 }])
    assert.equal(settings.churn.sessions.distribution, 'lognormal')
    assert.equal(settings.churn.sessions.median, 604_800_000)
    assert.equal(settings.workload.rate, 0.5)
  })

  it('makes a run of each variant, value and seed', () => {
    const { runs } = read(`
seeds: 2
variants:
  plain:
  recursive: { overlay.routing: recursive }
sweep:
  overlay.k: [10, 20]`)
    assert.deepEqual(
      runs.map(({ variant, seed, settings }) => [
        variant,
        seed,
        settings.overlay.routing,
        settings.overlay.k
      ]),
      [
        ['plain k=10', 1, 'iterative', 10],
        ['plain k=10', 2, 'iterative', 10],
        ['plain k=20', 1, 'iterative', 20],
        ['plain k=20', 2, 'iterative', 20],
        ['recursive k=10', 1, 'recursive', 10],
        ['recursive k=10', 2, 'recursive', 10],
        ['recursive k=20', 1, 'recursive', 20],
        ['recursive k=20', 2, 'recursive', 20]
      ]
    )
  })

  it('names swept fields as shortly as is clear', () => {
    const { runs } = read('sweep: { overlay.paths: [2], nat.share: [10 %] }')
    assert.equal(runs[0]?.variant, 'paths=2 nat.share=10%')
  })

  it('lays a phase over what the file says of churn and workload', () => {
    const { phases } = read(`
workload.every: 10 s
churn.sessions: { distribution: exponential, median: 1 h }
phases:
  - { name: calm, duration: 10 min, measured: no }
  - { duration: 50 min, churn.sessions.mean: 23 min, workload.lookups: 100, failures: 10 % }`)
      .runs[0]!.settings
    assert.deepEqual(
      phases.map(({ name, duration, measured, failures, churn, workload }) => [
        ...[name, duration, measured, failures],
        ...[churn.sessions.median, churn.sessions.mean, workload.every, workload.lookups]
      ]),
      [
        ['calm', 600_000, false, 0, 3_600_000, undefined, 10_000, undefined],
        ['phase 2', 3_000_000, true, 0.1, undefined, 1_380_000, 60_000, 100]
      ]
    )
  })

  it('reads what is expected, of all variants or of some', () => {
    const { expect } = read(
      `
sweep: { overlay.k: [10, 20] }
expect:
  - hops.mean: 2
    within: 5 %
    variant: k=10
  - success: above 95 %
  - latency.p50: { }
  - latency.p50: between 0.5 s and 700 ms
  - hops.mean: 2 ± 5 %
  - hops.mean < 3
  - success above 95 %
`.replace('  - latency.p50: { }\n', '')
    )
    assert.deepEqual(
      expect.map(({ metric, variants, value, low, high, text }) => [
        metric,
        variants.length,
        value,
        low,
        high,
        text
      ]),
      [
        ['hops.mean', 1, 2, 1.9, 2.1, '2 within 5 %'],
        ['success', 2, undefined, 0.95, Number.POSITIVE_INFINITY, 'above 95 %'],
        ['latency.p50', 2, undefined, 500, 700, 'between 0.5 s and 700 ms'],
        ['hops.mean', 2, 2, 1.9, 2.1, '2 ± 5 %'],
        ['hops.mean', 2, undefined, Number.NEGATIVE_INFINITY, 3, '< 3'],
        ['success', 2, undefined, 0.95, Number.POSITIVE_INFINITY, 'above 95 %']
      ]
    )
  })
})

describe('errors of an experiment file', () => {
  const cases: readonly (readonly [what: string, text: string, says: string])[] = [
    [
      'a value out of bounds',
      'nodes: 2000000',
      "1: nodes is '2000000'; allowed: a whole number from 2 to 1000000"
    ],
    [
      'a missing unit',
      '\nwarmup: 1000',
      "2: warmup is '1000'; allowed: a time such as 500 ms, 1000 s, 30 min or 2 h (it has no unit: write 1000 ms, 1000 s, 1000 min, 1000 h or 1000 d)"
    ],
    [
      'a decimal comma',
      'loss: 0,5 %',
      "1: loss is '0,5 %'; allowed: a share such as 5 %, below 100 % (a comma is not allowed in a number: write 0.5 %)"
    ],
    [
      'a misspelled field',
      'overlay:\n  alhpa: 3',
      "2: there is no field 'overlay.alhpa'; did you mean overlay.alpha?"
    ],
    ['a field at the wrong place', 'k: 20', "1: there is no field 'k'; did you mean overlay.k?"],
    [
      'a field that stands there twice',
      'nodes: 5\nseeds: 1\nnodes: 6',
      "3: 'nodes' is repeated, after line 1"
    ],
    [
      'the same in two ways of writing',
      'overlay.k: 5\noverlay: { k: 6 }',
      "2: 'overlay.k' is repeated, after line 1"
    ],
    ['a tab', 'overlay:\n\tk: 20', '2: the line begins with a tab: YAML allows only blanks there'],
    [
      'a wrong choice',
      'overlay.protocol: can',
      "1: overlay.protocol is 'can'; allowed: kademlia, kad-dht, pastry, chord or ring"
    ],
    [
      'a value that is not allowed, and fields that may belong to it',
      'overlay: { protocol: one-hop, spread: 1 s }',
      "1: overlay.protocol is 'one-hop'; allowed: kademlia, kad-dht, pastry, chord or ring; or a .ts or .js file"
    ],
    [
      'a share as papers write it',
      'loss: 0.2',
      "1: loss is '0.2'; allowed: a share such as 5 %, below 100 % (it has no unit: write 20 %, or 0.2 % if that is meant)"
    ],
    [
      'thousands',
      'nodes: 50.000',
      "1: nodes is '50.000'; allowed: a whole number from 2 to 1000000 (write 50000 without separators)"
    ],
    [
      'a field of another protocol',
      'overlay: { protocol: chord, k: 20 }',
      '1: overlay.k has no meaning with overlay.protocol: chord; it belongs to kademlia, kad-dht or pastry'
    ],
    [
      'a distribution without a length',
      'churn.sessions.distribution: exponential',
      '1: churn.sessions needs churn.sessions.mean, churn.sessions.median or churn.sessions.scale'
    ],
    [
      'two lengths',
      'churn.sessions: { distribution: exponential, mean: 1 h, median: 1 h }',
      '1: only one of churn.sessions.mean or churn.sessions.median is allowed'
    ],
    [
      'a value for a group of fields',
      'latency: 50 ms',
      "1: latency is '50 ms', but it is a group of fields; did you mean latency.roundTrip: 50 ms?"
    ],
    [
      'an unknown variant',
      'expect: [{ success: above 9 %, variant: k=3 }]',
      "1: there is no variant 'k=3'; there are all"
    ],
    [
      'a value without bounds',
      'expect: { hops.mean: 2 }',
      "1: hops.mean is '2'; allowed: 1.9 within 3 %, above 95 %, below 2 s, between 1 s and 2 s (how close does it have to be?)"
    ],
    [
      'several values',
      'nodes: [100, 1000]',
      "1: nodes is a list; allowed: a whole number from 2 to 1000000 (several values belong below 'sweep', as nodes: [a, b])"
    ],
    [
      'variants as a list',
      'variants: [{ name: one }]',
      "1: variants is a list; write each name before its fields, without '-'"
    ],
    [
      'a field of a group within the group',
      'churn: { distribution: weibull }',
      "1: there is no field 'churn.distribution'; did you mean churn.sessions.distribution or churn.absences.distribution?"
    ],
    [
      'tables that stay as they are, and nodes that come',
      'overlay.static: yes\nchurn.rate: 1 /s',
      '1: with overlay.static, new nodes would never have a table'
    ],
    ['an empty file', '', '1: the file is empty; it needs fields: '],
    ['another format', '{', '1: this is not YAML: ']
  ]
  for (const [what, text, says] of cases)
    it(what, () =>
      assert.ok(faults(text).startsWith(says), `${faults(text)}\n\nrather than\n\n${says}`)
    )

  it('lists the fields of the group if no name is near', () => {
    assert.match(
      faults('overlay.bucketSize: 5'),
      /no field 'overlay.bucketSize'; there are protocol, .*\bk\b/
    )
  })

  it('(N, R, W) is written as in papers, and swept together', () => {
    const { runs } = read(
      'depth: nodes\nworkload.objects: 9\nsweep: { quorum: [3/2/2, "(3, 1, 3)", "N=5, R=1, W=1", { N: 2 }] }'
    )
    assert.deepEqual(
      runs.map(({ variant, settings: { quorum } }) => [variant, quorum.n, quorum.r, quorum.w]),
      [
        ['n=3,r=2,w=2', 3, 2, 2],
        ['n=3,r=1,w=3', 3, 1, 3],
        ['n=5,r=1,w=1', 5, 1, 1],
        ['n=2', 2, undefined, undefined]
      ]
    )
    assert.match(
      faults('depth: nodes\nworkload.objects: 9\nquorum: 2/3/1'),
      /^3: an object has n = 2 copies/
    )
  })

  it('reports all of them', () => {
    assert.equal(faults('nodes: many\nseeds: none\nloss: 5').split('\n').length, 3)
  })

  it('a byte-order mark and Windows line ends are no errors', () => {
    assert.equal(read('\uFEFFnodes: 5\r\nseeds: 2\r\n').runs.length, 2)
  })

  it('a field may belong to one variant only', () => {
    assert.equal(
      faults('overlay.successors: 8\nsweep: { overlay.protocol: [chord, kademlia] }'),
      'none'
    )
  })
})

describe('an experiment with too many runs', () => {
  const fields = ['k', 'alpha', 'paths', 'attempts', 'answers', 'returned', 'siblings']
  const sweep = `sweep:\n${fields.map((field) => `  overlay.${field}: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]\n`).join('')}`

  it('is refused before its variants are built', () => {
    assert.match(faults(`seeds: 11\n${sweep}`), /2: these are 110000000 runs; allowed are 10000/)
  })

  it('is refused even if a fault leaves it without seeds', () => {
    assert.match(faults(`seeds: none\n${sweep}`), /these are 10000000 runs/)
  })
})

it('refuses a file that is too long without reading all of it', async (t) => {
  const file = join(temporaryFolder(t), 'long.yaml')
  await writeFile(file, '')
  await truncate(file, 4_000_000)
  // Its NULs would give another error if it were decoded.
  await assert.rejects(runExperiment(file), /the file is longer than 1 MB/)
})

describe('a large experiment', () => {
  const lines = (count: number, line: (at: number) => string) =>
    Array.from({ length: count }, (_, at) => line(at)).join('\n')
  const variants = (count: number, fields = '') =>
    `variants:\n${lines(count, (at) => `  v${at}: ${fields}`)}\n`

  it('is refused before its YAML is parsed', () => {
    assert.match(faults(`seeds: [${'1,'.repeat(60_000)}`), /more than 150000 tokens/)
  })

  it('is refused if its aliases stand for too much', () => {
    assert.match(
      faults(`a: &a [${'1,'.repeat(1_000)}]\n${variants(200, '*a')}`),
      /more than 150000 tokens/
    )
    assert.equal(
      read('nodes: &a 20\nvariants: { a: &a { nodes: 30 }, b: *a }').runs[1]?.settings.nodes,
      30
    )
  })

  it('is refused before the phases of its variants are built', () => {
    const phases = `phases:\n${lines(200, () => '  - duration: 1 min')}`
    assert.match(faults(variants(200) + phases), /202: the variants have 40000 phases together/)
  })

  it('does not repeat its variants for each expectation', () => {
    const [one, other] = read(
      `${variants(60)}expect: [success above 1 %, success above 2 %]`
    ).expect
    assert.equal(one?.variants, other?.variants)
    assert.match(
      faults(`${variants(60)}expect: [{ success: above 1 %, variant: x }]`),
      /v49 or 10 more$/
    )
  })
})
