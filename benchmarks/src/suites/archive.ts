// Compares `halley serve archive` on three machines with `rclone serve restic`: how long restic
// takes to back up and to restore the same files.

import { randomBytes } from 'node:crypto'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort, type Program, Programs } from '../../../test/support/program.ts'
import { startServed } from '../../../test/support/served.ts'
import { eventually } from '../../../test/support/wait.ts'
import { type Medians, mediansOf, ratio, showMedian, table } from '../figures.ts'
import { watch } from '../network/usage.ts'
import { temporaryFolder } from '../nodes.ts'
import { isInstalled } from '../systems/program.ts'

const MEGABYTES = 100
const ROUNDS = 3
const TASKS = ['backup', 'restore'] as const

interface Cost {
  readonly seconds: number
  /** Of all its servers together. */
  readonly cpuMsPerMegabyte: number
}

export type ArchiveResult = Record<
  (typeof TASKS)[number],
  Record<'halley' | 'rclone', Medians<keyof Cost>>
>

export async function bench(_input?: string, isShort = false): Promise<ArchiveResult> {
  if (!isInstalled('restic') || !isInstalled('rclone'))
    throw new RangeError(
      'This suite needs restic and rclone. Debian has them in packages of these names.'
    )
  const [rounds, megabytes] = isShort ? [1, 5] : [ROUNDS, MEGABYTES]
  await using temporary = await temporaryFolder()
  const folder = temporary.path
  await using programs = new Programs()
  const env = { ...process.env, RESTIC_PASSWORD: 'secret', RESTIC_CACHE_DIR: join(folder, 'cache') }
  const serverOf = (address: string, ...processes: readonly Program[]) => ({
    restic: (...args: readonly string[]) =>
      programs
        .start('restic', [...args, '-r', `rest:http://ann:password@${address}/backups/`], { env })
        .succeeds(),
    pids: processes.map(({ child }) => child.pid!),
    costs: { backup: [] as Cost[], restore: [] as Cost[] }
  })
  const start = async (name: string, bootstrap: readonly string[] = []) => {
    const address = `127.0.0.1:${await freePort()}`
    const data = ['--data', join(folder, name)]
    return { address, ...(await startServed(programs, 'archive', address, ...data, ...bootstrap)) }
  }
  const first = await start('a')
  const machines = [first, await start('b', first.bootstrap), await start('c', first.bootstrap)]
  const halley = serverOf(first.address, ...machines.map(({ program }) => program))
  const address = `127.0.0.1:${await freePort()}`
  const served = programs.start('rclone', [
    'serve',
    'restic',
    '--addr',
    address,
    join(folder, 'rclone')
  ])
  const rclone = serverOf(address, served)
  await eventually(() => fetch(`http://${address}`))
  for (const { restic } of [halley, rclone]) await restic('init')
  const [source, target] = [join(folder, 'source'), join(folder, 'target')]
  const words = { backup: [source], restore: ['latest', '--target', target] }
  for (let round = 0; round < rounds; round++) {
    await writeFile(source, randomBytes(megabytes * 1e6))
    for (const task of TASKS)
      for (const { restic, pids, costs } of [halley, rclone]) {
        await rm(target, { recursive: true, force: true })
        const { seconds, cpuSeconds } = await watch(pids, () => restic(task, ...words[task]))
        costs[task].push({ seconds, cpuMsPerMegabyte: (1_000 * cpuSeconds) / megabytes })
      }
  }
  const both = (task: (typeof TASKS)[number]) => ({
    halley: mediansOf(halley.costs[task], 'seconds', 'cpuMsPerMegabyte'),
    rclone: mediansOf(rclone.costs[task], 'seconds', 'cpuMsPerMegabyte')
  })
  return { backup: both('backup'), restore: both('restore') }
}

export function show(result: ArchiveResult): string {
  const rows = TASKS.map((task) => {
    const { halley, rclone } = result[task]
    const both = (name: keyof Cost) => [showMedian(halley, name), showMedian(rclone, name)]
    return [
      task,
      ...both('seconds'),
      ratio(halley.seconds, rclone.seconds),
      ...both('cpuMsPerMegabyte')
    ]
  })
  return [
    `restic backs up and restores ${MEGABYTES} MB of random bytes. Each figure is the median of ${ROUNDS} rounds. The [archive](../../examples/archive/README.md) keeps three copies, and its three nodes share the cores with restic. \`rclone serve restic\` keeps one.`,
    table(
      [
        '',
        'Halley, s',
        'rclone, s',
        'times as long',
        'Halley, ms of CPU per MB',
        'rclone, ms of CPU per MB'
      ],
      rows
    )
  ].join('\n\n')
}
