// Lets one event happen to a cluster under load, and watches until the cluster has recovered.
import { setTimeout } from 'node:timers/promises'
import { until } from '../../../test/support/wait.ts'
import { memoryOf } from '../network/usage.ts'
import type { Cluster, Member } from './cluster.ts'
import { type Cores, pin } from './cores.ts'
import type { EventName, Plan, Row } from './plan.ts'
import { type Figures, figuresOf, isHealthy, isSettled, percentOf } from './seconds.ts'
import type { Traffic } from './traffic.ts'

export interface Scene {
  readonly row: Row
  readonly plan: Plan
  readonly cluster: Cluster
  readonly cores: Cores | undefined
  readonly traffic: Traffic
  readonly peak: number
}

export interface EventResult extends Figures {
  readonly event: EventName
  readonly recoverySeconds: number | 'unrecovered'
  /** The resident memory of the largest node, at the end of the event or of the recovery. */
  readonly largestMb: number
  /** The percentage of timely responses in each second, separated by spaces. */
  readonly trace: string
}

const EVENTS: Readonly<Record<EventName, (scene: Scene, ms: number) => Promise<void>>> = {
  async pause({ row, cluster }, ms) {
    const victims = cluster.members.slice(row.nodes - row.victims, row.nodes)
    for (const { program } of victims) program.child.kill('SIGSTOP')
    await setTimeout(ms)
    for (const { program } of victims) program.child.kill('SIGCONT')
  },
  async restart(scene, ms) {
    const last = scene.row.nodes - 1
    await scene.cluster.members[last]!.program.stop('SIGKILL')
    await setTimeout(ms)
    await startNode(scene, last)
  },
  async surge({ traffic, peak }, ms) {
    const usual = traffic.rate
    traffic.rate = 2 * peak
    await setTimeout(ms)
    traffic.rate = usual
  },
  async join(scene, ms) {
    await startNode(scene, scene.row.nodes)
    await setTimeout(ms)
  }
}

export const pidOf = ({ program }: Member): number => program.child.pid as number

/**
 * In production, a starting node has a machine of its own. So here it loads its code on the
 * clients' core, and only then moves to the nodes' core.
 */
async function startNode({ cluster, cores }: Scene, at: number): Promise<void> {
  await cluster.start(at)
  await pin(pidOf(cluster.members[at]!), cores?.nodes)
}

export async function measureEvent(event: EventName, scene: Scene): Promise<EventResult> {
  const { traffic, plan, cluster } = scene
  const began = Math.floor(traffic.now())
  await EVENTS[event](scene, 1_000 * plan.eventSeconds)
  const ended = Math.floor(traffic.now())
  const mbAtEnd = largestMbOf(cluster)
  const recoverySeconds = await recoveryAfter(ended, traffic, plan)
  const waited = recoverySeconds === 'unrecovered' ? plan.maxRecoverySeconds : recoverySeconds
  const seconds = await traffic.between(began, ended + waited + plan.healthySeconds)
  await until(() => seconds.every(isSettled), 'the last requests to end')
  return {
    event,
    recoverySeconds,
    ...figuresOf(seconds),
    largestMb: Math.max(mbAtEnd, largestMbOf(cluster)),
    trace: seconds.map(percentOf).join(' ')
  }
}

/** The seconds from `ended` until a run of healthy seconds begins. */
export async function recoveryAfter(
  ended: number,
  traffic: Pick<Traffic, 'between'>,
  plan: Plan
): Promise<EventResult['recoverySeconds']> {
  for (let waited = 0; waited <= plan.maxRecoverySeconds; waited++) {
    const seconds = await traffic.between(ended + waited, ended + waited + plan.healthySeconds)
    if (seconds.every(isHealthy)) return waited
  }
  return 'unrecovered'
}

function largestMbOf({ members }: Cluster): number {
  return Math.max(...members.map((member) => memoryOf([pidOf(member)]).residentMb))
}
