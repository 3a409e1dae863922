// What an announcement costs a tracker that gets few of them, so that they share neither a batch
// nor a wake-up. The suite `bittorrent` measures the same trackers at full load. Here all get their
// announcements at the same time.
import { setTimeout } from 'node:timers/promises'
import {
  count,
  figure,
  meaningOfSpread,
  median,
  showRounds,
  sum,
  tableOfRecords
} from '../figures.ts'
import { cpuMicrosOf } from '../network/usage.ts'
import { Client } from './bittorrent-client.ts'
import { IN_FLIGHT, joinAll, startTrackers, swarmsOf, type Trial } from './bittorrent-trackers.ts'

/**
 * After a flood, a gateway still writes and collects garbage. `settleSeconds` keeps that out of the
 * next round.
 */
const FULL = {
  rounds: 3,
  perSecond: 10,
  seconds: 8,
  restSeconds: 8,
  warmUpSeconds: 5,
  settleSeconds: 10
}
const SHORT = {
  ...FULL,
  rounds: 1,
  seconds: 1,
  restSeconds: 0.2,
  warmUpSeconds: 0.2,
  settleSeconds: 0
}
const [SWARMS, PEERS] = [4, 400]
/** The peers join in floods of this length, so that the trackers stay as cold as they can. */
const JOIN_SECONDS = 0.05

type Plan = typeof FULL

interface Round {
  /** Of all nodes for one announcement, beyond what they use at rest. */
  readonly cpuUs: number
  /** Of all nodes, in milliseconds a second. */
  readonly restMs: number
  readonly p50Ms: number
  readonly failed: number
}

export interface LightTrackerResult {
  readonly plan: Plan
  readonly trackers: readonly {
    readonly system: string
    readonly cold: Round
    readonly rounds: readonly Round[]
  }[]
}

/** A client serves one request at a time, so each tracker has its own. */
type Subject = Trial & { readonly client: Client }

export async function bench(_input?: string, isShort = false): Promise<LightTrackerResult> {
  const plan = isShort ? SHORT : FULL
  const swarms = swarmsOf(SWARMS, PEERS)
  await using stack = new AsyncDisposableStack()
  const subjects: Subject[] = []
  for (const contender of (await startTrackers(stack, [swarms])).contenders) {
    const client = stack.use(await Client.open())
    const { kind } = await joinAll(
      client,
      { ...contender, inFlight: IN_FLIGHT.others },
      swarms,
      JOIN_SECONDS
    )
    subjects.push({ ...contender, kind, client })
  }
  const together = () => Promise.all(subjects.map((subject) => runRound(subject, plan)))
  await setTimeout(1_000 * plan.settleSeconds)
  const cold = await together()
  for (const { client, kind, inFlight } of subjects)
    await client.flood(kind, inFlight, plan.warmUpSeconds, true)
  await setTimeout(1_000 * plan.settleSeconds)
  const warm = await Array.fromAsync({ length: plan.rounds }, together)
  const trackers = subjects.map(({ system }, at) => ({
    system,
    cold: cold[at]!,
    rounds: warm.map((round) => round[at]!)
  }))
  return { plan, trackers }
}

async function runRound({ client, kind, pids }: Subject, plan: Plan): Promise<Round> {
  const rest = await usageDuring(pids, () => setTimeout(1_000 * plan.restSeconds))
  const restUsPerMs = rest.cpuUs / rest.ms
  const latencies: number[] = []
  let failed = 0
  const load = await usageDuring(pids, async () => {
    while (latencies.length < plan.perSecond * plan.seconds) {
      const [begun, next] = [performance.now(), setTimeout(1_000 / plan.perSecond)]
      failed += await client.askInTurn(kind, 1, 0)
      latencies.push(performance.now() - begun)
      await next
    }
  })
  return {
    cpuUs: figure((load.cpuUs - restUsPerMs * load.ms) / latencies.length),
    restMs: figure(restUsPerMs),
    p50Ms: figure(median(latencies)),
    failed
  }
}

async function usageDuring(pids: readonly number[], act: () => Promise<void>) {
  const [before, begun] = [cpuMicrosOf(pids), performance.now()]
  await act()
  return { cpuUs: cpuMicrosOf(pids) - before, ms: performance.now() - begun }
}

export function show({ plan, trackers }: LightTrackerResult): string {
  return [
    `Each tracker has ${SWARMS} swarms of ${PEERS} peers, and gets ${plan.perSecond} announcements a second, one at a time. All run at the same time. In a round they rest for ${plan.restSeconds} s, and are then loaded for ${plan.seconds} s. The CPU time is that of all nodes for one announcement, beyond what they use at rest. The cold round follows the joining of the ${count(SWARMS * PEERS)} peers, and the others follow ${plan.warmUpSeconds} s of full load. ${meaningOfSpread(plan.rounds)}`,
    tableOfRecords(
      trackers.map(({ system, cold, rounds }) => ({
        tracker: system,
        'CPU µs': showRounds(rounds.map(({ cpuUs }) => cpuUs)),
        cold: cold.cpuUs,
        'p50 ms': showRounds(rounds.map(({ p50Ms }) => p50Ms)),
        'CPU at rest, ms a second': showRounds(rounds.map(({ restMs }) => restMs)),
        failed: sum([cold, ...rounds].map(({ failed }) => failed))
      }))
    )
  ].join('\n\n')
}
