// One broadcast to many listeners: what it costs the leader in messages, and how soon the last listener has it.
import type { Started } from '../../../test/force/processes.ts'
import { until } from '../../../test/support/wait.ts'
import { figure, median, quantile } from '../figures.ts'
import { watch } from '../network/usage.ts'
import type { Cluster } from './cluster.ts'

const SOCKETS = 30
const ROUNDS = 20

export interface Broadcast {
  readonly listeners: number
  /** Besides the leader. */
  readonly gateways: number
  readonly messages: number
  readonly lastMs: number
  readonly cpuMs: number
  readonly joinsPerSecond: number
}

export async function measureBroadcast(cluster: Cluster, isShort: boolean): Promise<Broadcast> {
  const listeners = isShort ? 300 : 10_000
  const goal = (node: Started) => cluster.ask(node, 'POST', '/v1/classes/stadium/final/goal')
  const { coordinator } = JSON.parse(await goal(cluster.nodes[0] as Started))
  const leader = cluster.nodes.find(({ id }) => id === coordinator) as Started
  const sent = async () =>
    Number(/^halley_messages_sent_total (\d+)/m.exec(await cluster.ask(leader, 'GET', '/metrics'))?.[1])
  let heard = 0
  /** The lower quartile leaves out the heartbeats, which fall into many rounds. */
  const rounds = async (expected: number) => {
    const [messages, delays]: [number[], number[]] = [[], []]
    while (messages.length < ROUNDS) {
      const [before, begunMs] = [await sent(), performance.now()]
      heard = 0
      await goal(leader)
      await until(
        () => heard === expected,
        () => `all listeners; ${heard} have the event`
      )
      delays.push(performance.now() - begunMs)
      messages.push((await sent()) - before)
    }
    return { messages: quantile(messages, 0.25), lastMs: median(delays) }
  }
  const empty = await rounds(0)
  const clients = Array.from({ length: SOCKETS }, (_, at) => cluster.connect(at, 'operator'))
  const joining = await watch([], () =>
    Promise.all(
      Array.from({ length: listeners }, (_, at) => {
        const room = (clients[at % SOCKETS] as (typeof clients)[number]).room('stadium', 'final')
        room.on('score', () => heard++)
        return room.ready
      })
    )
  )
  const { result, cpuSeconds } = await watch(cluster.pids, () => rounds(listeners))
  return {
    listeners,
    gateways: cluster.nodes.length - 1,
    messages: result.messages - empty.messages,
    lastMs: figure(result.lastMs),
    cpuMs: figure((1_000 * cpuSeconds) / ROUNDS),
    joinsPerSecond: figure(listeners / joining.seconds)
  }
}
