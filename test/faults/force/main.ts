// npm run force -- --minutes 10 [--seed S] [--placement xor|ring] [--faults kill,pause]
//
// Runs rounds of faults against real nodes until the time is up. Each round has every fault once.
// `npm run force -- operate` is in operate.ts, and `npm run force -- ordered` in ordered/run.ts.
import { parseArgs } from 'node:util'
import { createPrng } from '@halley/basics'
import { Cluster } from './cluster.ts'
import { drawFaults, FAULTS } from './faults.ts'
import { operate, type Row, tableOf } from './operate.ts'
import { runOrdered } from './ordered/run.ts'
import { detailsOf, summaryOf } from './report.ts'
import { playRound, type Round } from './round.ts'
import { slowDiskFaults } from './slow-disk-faults.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 1e6)) },
    placement: { type: 'string' },
    faults: { type: 'string' },
    json: { type: 'boolean', default: false }
  }
})
const [mode = 'random', ...more] = positionals
const run = new Map([
  ['random', runRounds],
  ['operate', runOperation],
  ['ordered', runOrderedObjects]
]).get(mode)
if (run === undefined || more.length > 0) throw new Error(`unknown words: ${positionals.join(' ')}`)
if (values.json && mode !== 'operate') throw new Error('--json needs operate')
const { seed } = values
const placement = placementOf(values.placement ?? (mode === 'operate' ? 'ring' : 'xor'))
const minutes = Number(values.minutes ?? (mode === 'operate' ? 60 : 10))
if (!(minutes > 0)) throw new Error(`no number of minutes: ${values.minutes}`)
const faults = values.faults?.split(',')

/** What Ctrl-C prints. */
let printResult = (): void => {}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => {
    printResult()
    process.exit(130)
  })

/** With --json, only the result is on standard output. */
const say = (line: string): void =>
  void (values.json ? process.stderr : process.stdout).write(`${line}\n`)
say(`seed ${seed}, placement ${placement}`)
const names = ['n0', 'n1', 'n2', 'n3', 'n4']
process.exitCode = (await run()) > 0 ? 1 : 0

async function runOrderedObjects(): Promise<number> {
  const cluster = await Cluster.start({
    names,
    placement,
    seed,
    hasClocks: true,
    hasSlowDisks: true
  })
  try {
    return (await runOrdered(cluster, { seed, forMs: minutes * 60_000, faults, say })).length
  } finally {
    await cluster.close()
  }
}

async function runOperation(): Promise<number> {
  const rows: Row[] = []
  printResult = () =>
    process.stdout.write(`${values.json ? JSON.stringify(rows) : tableOf(rows)}\n`)
  try {
    await operate({ minutes, seed, placement, faults, say }, (row) => rows.push(row))
  } finally {
    printResult()
  }
  return rows.flatMap((row) => row.violations).length
}

async function runRounds(): Promise<number> {
  const cluster = await Cluster.start({ names, placement, seed, hasSlowDisks: true })
  const until = performance.now() + minutes * 60_000
  const rounds: Round[] = []
  printResult = () => summaryOf(rounds).forEach(say)
  try {
    while (performance.now() < until) {
      const name = `${seed}.${rounds.length}`
      say(`round ${name}`)
      const round = await playRound(cluster, {
        seed: name,
        faults: drawFaults(createPrng(name), faults, [...FAULTS, ...slowDiskFaults('objects')]),
        forMs: Number.POSITIVE_INFINITY,
        keys: 6,
        clients: 6,
        thinkMs: 20,
        say
      })
      rounds.push(round)
      if (round.violations.length > 0) for (const line of detailsOf(round)) say(line)
    }
  } finally {
    await cluster.close()
  }
  printResult()
  return rounds.flatMap((round) => round.violations).length
}

function placementOf(word: string): 'xor' | 'ring' {
  if (word !== 'xor' && word !== 'ring') throw new Error(`no such placement: ${word}`)
  return word
}
