// The same small program for Halley and for hyperswarm (../pair), between two NATs. Each runs from
// its installed package.
import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { figure, meaningOfSpread, showRounds, table } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
import { installProjects } from '../pair/projects.ts'
import { ROUND_TRIP_MS } from './round-trips.ts'

export type SystemName = 'halley' | 'hyperswarm'

export interface Plan {
  readonly rounds: number
  readonly roundTripMs: number
  readonly offlineMs: number
}

/** The figure of a step that has failed is null. */
export type Sample = Readonly<
  Record<
    'cpuMs' | 'residentMb' | 'roundTrips' | 'firstByteSeconds' | 'recoverySeconds',
    number | null
  >
>

interface Project {
  readonly program: string
  readonly lines: number
  readonly installedMb: number
}

interface Column extends Omit<Project, 'program'> {
  readonly samples: readonly Sample[]
}

export interface PairResult {
  readonly plan: Plan
  readonly columns: Readonly<Record<SystemName, Column>>
}

export async function bench(commit = 'HEAD', isShort = false): Promise<PairResult> {
  const plan = {
    rounds: isShort ? 1 : 5,
    roundTripMs: ROUND_TRIP_MS,
    offlineMs: isShort ? 1_000 : 40_000
  }
  await using folder = await mkdtempDisposable(join(tmpdir(), 'halley-bench-pair-'))
  const projects = await installProjects(folder.path, commit)
  const { program: ours, ...halley } = addProgram(projects.halley, 'halley')
  const { program: theirs, ...hyperswarm } = addProgram(projects.hyperswarm, 'hyperswarm')
  const words = [plan, { halley: ours, hyperswarm: theirs }].map((word) => JSON.stringify(word))
  const samples = await runIsolated<Record<SystemName, Sample[]>>('pair/main.ts', words)
  return {
    plan,
    columns: {
      halley: { ...halley, samples: samples.halley },
      hyperswarm: { ...hyperswarm, samples: samples.hyperswarm }
    }
  }
}

function addProgram(project: string, system: SystemName): Project {
  const program = join(project, 'program.mjs')
  cpSync(join(import.meta.dirname, `../pair/${system}.mjs`), program)
  const lines = readFileSync(program, 'utf8').match(/^ *[^\s/]/gm)?.length ?? 0
  const bytes = Number.parseInt(execFileSync('du', ['-sb', project], { encoding: 'utf8' }), 10)
  return { program, lines, installedMb: figure(bytes / 1e6) }
}

export function show({ plan, columns }: PairResult): string {
  const row = (label: string, cell: (column: Column) => string | number) => [
    label,
    ...Object.values(columns).map(cell)
  ]
  const measured = (label: string, name: keyof Sample) =>
    row(label, ({ samples }) => showRounds(samples.map((sample) => sample[name])))
  const rows = [
    row('lines of the program', ({ lines }) => lines),
    row('installed, MB', ({ installedMb }) => installedMb),
    measured('CPU until announced, ms', 'cpuMs'),
    measured('memory when announced, MB', 'residentMb'),
    measured('round trips from the import to the first byte', 'roundTrips'),
    measured('seconds from the command to the first byte', 'firstByteSeconds'),
    measured(`seconds to recover from ${plan.offlineMs / 1_000} s offline`, 'recoverySeconds')
  ]
  return [
    `Two programs behind port-restricted NATs and three servers are ${plan.roundTripMs} ms apart. The programs join a topic, and send each other the time. CPU and memory are those of the first, with Node's own. The second starts when the first is announced, and waits for its first byte. The systems take turns at this. Then the line of the second drops all packets, for both systems at once. A pair has recovered when each side has a line that the other wrote after the gap. ${meaningOfSpread(plan.rounds)}`,
    table(['', ...Object.keys(columns)], rows)
  ].join('\n\n')
}
