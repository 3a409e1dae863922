// Replaces a member of a large ordered object by an empty node while a client writes, and waits
// until that is a current member of all groups.

import { setTimeout } from 'node:timers/promises'
import type { GroupView } from 'halley'
import { count, figure, meaningOfSpread } from '../figures.ts'
import { usageOf } from '../network/usage.ts'
import { ask, NAMES } from '../nodes.ts'
import { across, most, type Runs, repeated } from '../runs.ts'
import { startShelves } from './shelves.ts'

const MB = 1_000_000

export interface ReplacementResult {
  readonly mb: number
  readonly seconds: number
  readonly writes: number
  /** The most that any node had, without the mapped database. */
  readonly memoryMb: { readonly before: number; readonly during: number }
}

export const bench = repeated(async (input, isShort): Promise<ReplacementResult> => {
  const mb = isShort ? 2 : Number(input ?? 1_000)
  if (!(mb >= 1 && mb <= 1_050)) throw new RangeError('An object holds 1 to 1050 MB of rows.')
  await using shelves = await startShelves(['a', 'b'])
  const { cluster, add, check } = shelves
  // A tenth in many small rows, and the rest in large ones, which fill the object faster.
  for (let kb = 0; kb < 100 * mb; kb += 200) await add('large', 200, 1_000, false)
  for (let filled = mb / 10; filled < mb; filled += 0.9) await add('large', 15, 60_000, false)
  const memory = (): number =>
    Math.max(...cluster.pids().map((pid) => usageOf([pid]).anonymousBytes / MB))
  const before = figure(memory())
  const gone = await cluster.lose('c')
  await cluster.up('c')
  const begun = performance.now()
  let [writes, during, isCopied] = [0, 0, false]
  const writing = async (): Promise<void> => {
    for (; !isCopied; writes++) await add('large', 1, 100, true)
  }
  const isWhole = ({ members, outgoing }: GroupView): boolean =>
    outgoing === undefined &&
    members.filter(({ node, state }) => node !== gone && state === 'current').length ===
      NAMES.length
  const waiting = async (): Promise<void> => {
    while (!isCopied) {
      await setTimeout(1_000)
      during = Math.max(during, memory())
      isCopied = (
        await ask<{ groups: GroupView[] }>(`${cluster.http('a')}/v1/groups`)
      ).groups.every(isWhole)
    }
  }
  await Promise.all([writing(), waiting()])
  const seconds = figure((performance.now() - begun) / 1_000)
  await check('large')
  return { mb, seconds, writes, memoryMb: { before, during: figure(during) } }
})

export function show(runs: Runs<ReplacementResult>): string {
  return `An empty node replaced a member of a Raft group that held an object of ${count(runs[0].mb)} MB. That took ${across(runs, (run) => run.seconds)} s, during which a client made ${across(runs, (run) => run.writes)} changes. The largest node had ${across(runs, (run) => run.memoryMb.before)} MB of memory before, and at most ${most(runs, (run) => run.memoryMb.during)} MB meanwhile, without its mapped database. ${meaningOfSpread(runs.length)}`
}
