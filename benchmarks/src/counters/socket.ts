// Loads Halley with its own client library, which has one WebSocket to each node.
import { createClient } from '../../../packages/interfaces/client/src/index.ts'
import type { Counter } from '../../../test/support/class-code.ts'
import { quantile } from '../figures.ts'
import type { Load, Rate } from './loads.ts'

export async function callOverSockets(urls: readonly string[], load: Load, seconds: number): Promise<Rate> {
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
  return {
    perSecond,
    succeeded: latencies.length,
    failed,
    medianMs: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99)
  }
}
