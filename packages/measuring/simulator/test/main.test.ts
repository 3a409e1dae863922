// The command line of the simulator: its output, its exit codes and its errors.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { readCommand } from '../src/cli/arguments.ts'
import { Tally } from '../src/cli/report.ts'
import { measure } from '../src/measure/measure.ts'

const MAIN = fileURLToPath(new URL('../src/main.ts', import.meta.url))

function run(...args: string[]): { status: number | null; lines: string[]; errors: string[] } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...args], {
    encoding: 'utf8',
    maxBuffer: 2 ** 24
  })
  return { status, lines: stdout.trimEnd().split('\n'), errors: stderr.trimEnd().split('\n') }
}

test('many seeds print one line if all pass', () => {
  const { status, lines } = run('--seeds', '1..3')
  assert.equal(status, 0)
  assert.equal(lines.length, 1)
  assert.match(lines[0] ?? '', /^--seeds 1\.\.3: \d+ requests, \d+ writes acknowledged, 0 failed$/)
})

test('--digest prints a hash for each seed, which depends on nothing but the seed', () => {
  const [one, two] = run('--seeds', '1..2', '--digest').lines
  assert.match(one ?? '', /^1 [0-9a-f]{16}$/)
  assert.notEqual(one?.slice(2), two?.slice(2))
  assert.equal(run('--seeds', '2..2', '--digest').lines[0], two)
})

const PASSED = { failed: [], first: '', requests: 1, writes: 1, ways: [] }

test('300 seeds fail if some way was never taken', (t) => {
  const log = t.mock.method(console, 'log', () => {})
  const tally = new Tally({ fair: false, family: '', from: 1 })
  const ways = ['local', 'with-copy', 'forwarded', 'one-replica'] as const
  for (let seed = 1; seed <= 300; seed++) tally.note({ ...PASSED, seed: String(seed), ways })
  assert.equal(tally.conclude(), 1)
  assert.deepEqual(log.mock.calls.at(-2)?.arguments, ['no request took these ways: short'])
  tally.note({ ...PASSED, seed: '301', ways: ['short'] })
  assert.equal(tally.conclude(), 0)
})

test('a long search reports its progress only for a range whose seeds have all ended', (t) => {
  const log = t.mock.method(console, 'log', () => {})
  const tally = new Tally({ fair: false, family: 'o', from: 101 })
  for (let seed = 102; seed <= 700; seed++) tally.note({ ...PASSED, seed: `o${seed}` })
  assert.equal(log.mock.callCount(), 0)
  tally.note({ ...PASSED, seed: 'o101' })
  assert.deepEqual(
    log.mock.calls.map((call) => call.arguments),
    [['so far --ordered --seeds 101..600: 500 requests, 500 writes acknowledged, 0 failed']]
  )
})

test('one seed prints a summary, and with --trace all events before it', () => {
  const { status, lines } = run('--seed', '1', '--trace')
  assert.equal(status, 0)
  const summary = lines.findIndex((line) => /^seed 1: \d nodes/.test(line))
  assert.ok(summary > 1_000, `${summary} events`)
  assert.match(lines.slice(summary).join('\n'), /trace [0-9a-f]{16}[\s\S]*all checks hold$/)
  assert.deepEqual(readCommand(['--seed', '1'], 2), {
    what: 'seed',
    seed: '1',
    trace: false,
    fair: false
  })
})

test('a measurement prints JSON', () => {
  const { status, lines } = run('--measure', 'partition', 'keys=50', 'written=10')
  assert.equal(status, 0)
  const figures = JSON.parse(lines.join('\n'))
  assert.equal(figures.measure, 'partition')
  assert.equal(figures.leftInTheEnd, 0)
})

test('an unknown measurement or setting is refused by name', () => {
  assert.throws(() => measure('weather', []), {
    message: /no measurement "weather"; there are cart, churn/
  })
  assert.throws(() => measure('cart', ['sun=1']), {
    message: /^cart takes runs, shared, not "sun"/
  })
  const { status, errors } = run('--measure', 'cart', 'sun=1')
  assert.equal(status, 2)
  assert.match(errors.join('\n'), /^cart takes [^\n]*$/)
})

test('wrong arguments are refused with one line', () => {
  const { status, lines, errors } = run('--what')
  assert.equal(status, 2)
  assert.deepEqual(lines, [''])
  assert.equal(errors.length, 1)
  for (const args of [
    [],
    ['--seed', 'x'],
    ['--seeds', '5'],
    ['--seeds', '9..3'],
    ['--minutes', '-1'],
    ['--seed', '1', '--seeds', '1..2'],
    ['--plan', 'x', '--seed', '1'],
    ['--seed', '1', '--digest'],
    ['--measure']
  ])
    assert.throws(() => readCommand(args, 2), Error, args.join(' '))
})
