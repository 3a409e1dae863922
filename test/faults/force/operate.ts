// npm run force -- operate [--minutes 5] [--seed S] [--placement xor|ring] [--faults restart,kill]
// [--json]
//
// Operates a cluster under load: injects one fault at a time, and waits until `halley health`
// allows stopping another node. The result is a table with a row for each fault.
import { columns } from '../../../packages/tools/cli-kit/src/output/print.ts'
import type { Violation } from './check.ts'
import { Cluster } from './cluster.ts'
import { type Fault, faultsCalled, OPERATION } from './faults.ts'
import { count, detailsOf, failureOf, isServed } from './report.ts'
import { checkAgain, playRound, type Round } from './round.ts'

export interface OperateSettings {
  readonly minutes: number
  readonly seed: string
  readonly placement: 'xor' | 'ring'
  readonly faults?: readonly string[] | undefined
  readonly say: (line: string) => void
}

/**
 * What one kind of fault did to the clients, from its beginning until the cluster was healthy
 * again.
 */
export interface Row {
  readonly fault: string
  readonly requests: number
  readonly failed: number
  /**
   * Failed requests to nodes that clients could reach. A node that cannot write to its disk is one
   * of them.
   */
  readonly failedAtReachable: number
  /** How requests failed, and how many. */
  readonly failures: Readonly<Record<string, number>>
  /** Acknowledged or observed writes, from this fault or earlier, that were lost. */
  readonly writesLost: number
  /**
   * From the end of the fault until all copies were there. Of several restarts, the longest time.
   */
  readonly secondsUntilHealthy: number
  /** All that the checkers found, lost writes included. */
  readonly violations: readonly Violation[]
}

/** The share of `--minutes` during which faults last. The rest is for recovery and checks. */
const SHARE_OF_FAULTS = 0.5

/** Calls `onRow` after each kind of fault. */
export async function operate(settings: OperateSettings, onRow: (row: Row) => void): Promise<void> {
  const { minutes, seed, placement, faults = OPERATION, say } = settings
  const names = ['n0', 'n1', 'n2', 'n3', 'n4']
  const plan = faults.map((name) => faultsCalled(name, names))
  const lastingMs = (SHARE_OF_FAULTS * minutes * 60_000) / plan.length
  const cluster = await Cluster.start({ names, placement, seed })
  const rounds: Round[] = []
  /** The violations of earlier rounds, so that each is counted only once. */
  const known = new Set<string>()
  try {
    for (const [at, kind] of plan.entries()) {
      const round = await playRound(cluster, {
        seed: `${seed}.${at}`,
        faults: kind.map((fault) => untilHealthy(fault, lastingMs)),
        forMs: Number.POSITIVE_INFINITY,
        keys: 15,
        clients: 6,
        thinkMs: 150,
        say
      })
      const found = [round]
      for (const earlier of rounds) {
        const violations = await checkAgain(cluster, earlier)
        found.push({ ...earlier, violations: violations.filter((one) => !known.has(nameOf(one))) })
      }
      rounds.push(round)
      for (const one of found)
        if (one.violations.length > 0) for (const line of detailsOf(one)) say(line)
      const violations = found.flatMap((one) => one.violations)
      for (const one of violations) known.add(nameOf(one))
      onRow(rowOf(round, violations))
    }
  } finally {
    await cluster.close()
  }
}

function nameOf({ check, key, message }: Violation): string {
  return `${check} ${key} ${message}`
}

/**
 * Wraps a fault so that it ends only when all copies are restored. A fault with a duration lasts
 * `lastingMs`.
 */
function untilHealthy(fault: Fault, lastingMs: number): Fault {
  const ms = fault.max === 0 ? 0 : lastingMs
  return {
    name: fault.name,
    min: ms,
    max: ms,
    async strike(cluster, prng) {
      const struck = await fault.strike(cluster, prng)
      const heal = async (): Promise<unknown> => {
        const how = await struck.heal()
        await cluster.healthy()
        return how
      }
      return { ...struck, heal }
    }
  }
}

/** @param violations those of this round, and losses that it caused among earlier writes */
export function rowOf({ history, episodes }: Round, violations: readonly Violation[]): Row {
  const asked = episodes.flatMap((episode) =>
    history.calls
      .filter(({ startedAt }) => startedAt >= episode.from && startedAt < episode.to)
      .map((call) => ({ call, isReachable: !episode.out.includes(call.node) }))
  )
  const failed = asked.filter(({ call }) => !isServed(call))
  const failures = new Map<string, number>()
  for (const { call } of failed) count(failures, failureOf(call))
  const longest = Math.max(...episodes.map(({ endedAt, to }) => to - endedAt))
  return {
    fault: episodes[0]?.fault as string,
    requests: asked.length,
    failed: failed.length,
    failedAtReachable: failed.filter(({ isReachable }) => isReachable).length,
    failures: Object.fromEntries(failures),
    writesLost: violations.filter(({ check }) => check === 'kept').length,
    secondsUntilHealthy: Math.round(longest / 100) / 10,
    violations
  }
}

export function tableOf(rows: readonly Row[]): string {
  const head = [
    'fault',
    'requests',
    'failed',
    'at reachable nodes',
    'writes lost',
    's until healthy',
    'failures'
  ]
  const lines = rows.map((row) => [
    row.fault,
    ...[
      row.requests,
      row.failed,
      row.failedAtReachable,
      row.writesLost,
      row.secondsUntilHealthy
    ].map(String),
    Object.entries(row.failures)
      .map(([code, many]) => `${many} ${code}`)
      .join(', ')
  ])
  return columns([head, ...lines])
}
