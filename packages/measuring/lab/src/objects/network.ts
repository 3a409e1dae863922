// Runs measuring objects in a network that is already running: puts them under new keys, collects their rows, and deletes them. Each node
// logs only the handlers that it has run, so the failures are complete only if the user has named every node.
import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { defined, type Quorum, type Value } from '@halley/model'
import type { Logged } from 'halley'
import type { Runner } from '../rows.ts'
import { payloadOf } from '../users.ts'
import { AT_ONCE, Collector, collectionsOf, type Reading } from './collector.ts'
import { eachOf } from './each.ts'
import { readProgram } from './program.ts'

export interface RunningNetwork {
  /** The addresses of the nodes that the user has named. */
  readonly nodes: readonly string[]
  put(
    key: string,
    object: Partial<Quorum> & { readonly code: string; readonly ttl: number }
  ): Promise<unknown>
  get(key: string, payload: Value | undefined): Promise<Reading>
  /** Resolves to whether the object is gone. */
  delete(key: string): Promise<boolean>
  /** Undefined if the node does not tell. */
  logs(node: string, key: string, after: number): Promise<Logged | undefined>
  /** Whether the named nodes know of no others. */
  isWhole(): Promise<boolean>
}

/** The objects expire this long after the planned end, in case the lab is killed. */
const SPARE_MS = 3_600_000
const PROGRESS_MS = 1_000

export function runnerIn(network: RunningNetwork): Runner {
  return async (settings, _seed, recorder, signal) => {
    const { objects, payload } = settings.workload
    const collections = [...collectionsOf(settings)]
    const lasts = collections.at(-1)?.at ?? 0
    const code = await readProgram(settings.program as string)
    const prefix = `lab-${randomBytes(6).toString('hex')}-`
    const read = (object: number) =>
      network.get(prefix + object, payload === undefined ? undefined : payloadOf(payload))
    const collector = new Collector(objects)
    const stored: string[] = []
    try {
      await eachOf(Array(objects).keys(), AT_ONCE, signal, async (object) => {
        await network.put(prefix + object, {
          code,
          ttl: Math.ceil(lasts) + SPARE_MS,
          ...defined(settings.quorum)
        })
        stored.push(prefix + object)
      })
      const began = steadyMs()
      const logs = stored.flatMap((key) => network.nodes.map((node) => ({ node, key, after: 0 })))
      let hasAllFailures = true
      for (const collection of collections) {
        for (let at = steadyMs() - began; at < collection.at; at = steadyMs() - began) {
          recorder.progress(at / lasts)
          await setTimeout(Math.min(PROGRESS_MS, collection.at - at), undefined, { signal })
        }
        await collector.collect(collection, read, signal)
        const isComplete = await readLogs(network, logs, collector, signal)
        hasAllFailures &&= isComplete && (await network.isWhole())
      }
      recorder.objects?.(collector.results(hasAllFailures))
    } finally {
      let left = 0
      await eachOf(stored, AT_ONCE, undefined, async (key) => (await network.delete(key)) || left++)
      if (left > 0)
        recorder.warn?.(`${left} of the objects ${prefix}* could not be deleted. They expire within an hour.`)
    }
  }
}

/** Passes the new failures to the collector, and advances each log's `after`. Returns whether no line was missed. */
async function readLogs(
  network: RunningNetwork,
  logs: readonly { readonly node: string; readonly key: string; after: number }[],
  collector: Collector,
  signal: AbortSignal
): Promise<boolean> {
  const silent = new Set<string>()
  let isLost = false
  await eachOf(logs, AT_ONCE, signal, async (log) => {
    const { node, key, after } = log
    const logged = silent.has(node) ? undefined : await network.logs(node, key, after)
    if (logged === undefined) return void silent.add(node)
    isLost ||= logged.lost
    for (const { seq, event, text, failed } of logged.lines) {
      log.after = seq
      if (failed) collector.failed({ key, event, text })
    }
  })
  return silent.size === 0 && !isLost
}
