// Loads a contender for some seconds, and measures what a call costs meanwhile.
import { createClient } from '@halley/client'
import type { Counter } from '../../../test/support/class-code.ts'
import { latencyOf } from '../figures.ts'
import { usageOf } from '../network/usage.ts'
import type { Figures } from '../suites/counters.ts'
import type { Contender } from './contender.ts'
import type { Load, Rate } from './loads.ts'
import { callOverHttp } from './wrk.ts'

/**
 * Runs one load, and returns its rate, latencies and costs per call.
 * @param script where wrk's script may be written
 */
export async function measure(
  { contender, load }: { readonly contender: Contender; readonly load: Load },
  seconds: number,
  script: string
): Promise<Figures> {
  const { urls, pids, change } = contender
  const counted = await contender.counts?.()
  const before = usageOf(pids)
  const { succeeded, ...rate } = load.isSocket
    ? await callOverSockets(urls, load, seconds)
    : await callOverHttp(urls, change(load.className), load, seconds, script)
  const after = usageOf(pids)
  const { messages = 0, commits = 0 } = (await contender.counts?.()) ?? {}
  const work = counted && {
    messages: (messages - counted.messages) / succeeded,
    commits: (commits - counted.commits) / succeeded,
    writtenKb: (after.writtenBytes - before.writtenBytes) / 1_000 / succeeded
  }
  return { ...rate, cpuUs: (1e6 * (after.cpuSeconds - before.cpuSeconds)) / succeeded, ...work }
}

/** Loads Halley with its own client library, which has one WebSocket to each node. */
async function callOverSockets(
  urls: readonly string[],
  load: Load,
  seconds: number
): Promise<Rate> {
  const clients = urls.map((nodes) => createClient({ nodes }))
  const counters = clients.map((client) => client.object<Counter>('counter', '0000'))
  const latencies: number[] = []
  let failed = 0
  const begun = performance.now()
  const keepCalling = async (_: unknown, at: number): Promise<void> => {
    for (let now = begun; now < begun + 1_000 * seconds; now = performance.now())
      await counters[at % counters.length]?.add().then(
        () => latencies.push(performance.now() - now),
        () => failed++
      )
  }
  await Promise.all(Array.from({ length: load.clients }, keepCalling))
  const perSecond = (1_000 * latencies.length) / (performance.now() - begun)
  for (const client of clients) client.close()
  const { p50Ms, p99Ms } = latencyOf(latencies)
  return { perSecond, succeeded: latencies.length, failed, medianMs: p50Ms, p99Ms }
}
