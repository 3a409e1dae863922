// What the bytes on a swarm's socket cost, beside hyperswarm (../pair/bytes.ts).
import { cpSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { count, meaningOfSpread, showRounds, table } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
import { installProjects } from '../pair/projects.ts'

const COLUMNS = {
  mainline: 'halley, met in Mainline',
  network: 'halley, met in a network',
  hyperswarm: 'hyperswarm'
}

export type SystemName = keyof typeof COLUMNS

export interface Plan {
  readonly rounds: number
  readonly transfers: readonly { readonly writes: number; readonly size: number }[]
}

/** For each round, the seconds of each transfer. */
export type Samples = Record<SystemName, number[][]>

export interface BytesResult {
  readonly plan: Plan
  readonly samples: Samples
}

export async function bench(commit = 'HEAD', isShort = false): Promise<BytesResult> {
  const transfers = [
    { writes: 100_000, size: 10 },
    { writes: 20_000, size: 1_000 },
    { writes: 3_052, size: 65_536 }
  ]
  const plan = { rounds: isShort ? 1 : 3, transfers }
  await using folder = await mkdtempDisposable(join(tmpdir(), 'halley-bench-bytes-'))
  const programs = Object.values(await installProjects(folder.path, commit)).map((project) =>
    join(project, 'program.mjs')
  )
  for (const program of programs)
    cpSync(join(import.meta.dirname, '../pair/bytes-peer.mjs'), program)
  const words = [JSON.stringify(plan), join(folder.path, 'gateway'), ...programs]
  return { plan, samples: await runIsolated<Samples>('pair/bytes.ts', words) }
}

export function show({ plan, samples }: BytesResult): string {
  const rows = plan.transfers.map(({ writes, size }, at) => [
    `${Math.round((writes * size) / 1e6)} MB in writes of ${count(size)} bytes`,
    ...Object.keys(COLUMNS).map((system) =>
      showRounds(samples[system as SystemName].map((round) => round[at]))
    )
  ])
  return [
    `Seconds of CPU of the sender and the receiver together, with the kernel's work for their packets. They have a direct socket through two port-restricted NATs, without delay. Each round starts new processes from the installed packages, and the systems take turns. ${meaningOfSpread(plan.rounds)}`,
    table(['', ...Object.values(COLUMNS)], rows)
  ].join('\n\n')
}
