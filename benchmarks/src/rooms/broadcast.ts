// One broadcast to many listeners: what it costs the leader in messages, and how soon the last
// listener has it.
import type { Status } from 'halley'
import { until } from '../../../test/support/wait.ts'
import { figure, median, quantile } from '../figures.ts'
import { watch } from '../network/usage.ts'
import { ask, type Nodes } from '../nodes.ts'

const SOCKETS = 30
const ROUNDS = 20

export interface Broadcast {
  readonly listeners: number
  /** The nodes besides the leader. */
  readonly gateways: number
  readonly messages: number
  readonly lastMs: number
  readonly cpuMs: number
  readonly joinsPerSecond: number
}

export async function measureBroadcast(nodes: Nodes, isShort: boolean): Promise<Broadcast> {
  const listeners = isShort ? 300 : 10_000
  const goal = (url: string) =>
    ask<{ coordinator: string }>(`${url}/v1/classes/stadium/final/goal`, 'POST')
  const { coordinator } = await goal(nodes.url())
  const leader = nodes.url(nodes.all.findIndex(({ id }) => id === coordinator))
  const sent = async () => (await ask<Status>(`${leader}/v1/status`)).counters.messagesSent ?? 0
  let heard = 0
  /**
   * Broadcasts `ROUNDS` times. It reports the lower quartile of the messages, because many rounds
   * also count Raft's heartbeats.
   */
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
  const clients = Array.from({ length: SOCKETS }, (_, at) => nodes.connect(at))
  const joining = await watch([], () =>
    Promise.all(
      Array.from({ length: listeners }, (_, at) => {
        const room = (clients[at % SOCKETS] as (typeof clients)[number]).room('stadium', 'final')
        room.on('score', () => heard++)
        return room.ready
      })
    )
  )
  const { result, cpuSeconds } = await watch(nodes.pids, () => rounds(listeners))
  return {
    listeners,
    gateways: nodes.all.length - 1,
    messages: result.messages - empty.messages,
    lastMs: figure(result.lastMs),
    cpuMs: figure((1_000 * cpuSeconds) / ROUNDS),
    joinsPerSecond: figure(listeners / joining.seconds)
  }
}
