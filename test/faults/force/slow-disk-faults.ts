// The faults by which one disk hangs or crawls. They need a cluster with `hasSlowDisks`, and check
// that the other nodes keep serving meanwhile.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { LIMIT_MS } from '../../support/wait.ts'
import type { Cluster } from './cluster.ts'
import type { Fault } from './faults.ts'

type Space = 'objects' | 'ordered'

/** Enough keys that the slow node almost certainly coordinates or leads some of them. */
const KEYS = 24

/** Only its coordinator can update an object with a handler. */
const COUNTER = 'export default { count: 0, onUpdate() { this.count++ } }'

/** @param spaces the kinds of object that the other nodes have to serve */
export function slowDiskFaults(...spaces: Space[]): [hung: Fault, crawling: Fault] {
  return [faultOf('hung-disk', Number.POSITIVE_INFINITY, spaces), faultOf('slow-disk', 400, spaces)]
}

function faultOf(name: string, delayMs: number, spaces: readonly Space[]): Fault {
  return {
    name,
    min: 10_000,
    max: 12_000,
    async strike(cluster, prng) {
      const sick = prng.pick(cluster.names)
      const healthy = cluster.names.filter((other) => other !== sick)
      const paths = spaces.flatMap((space) =>
        Array.from({ length: KEYS }, (_, at) => `${space}/${name}-${at}`)
      )
      const putAll = async (body: object, headers = {}): Promise<boolean> => {
        const puts = paths.map((path) => put(cluster, prng.pick(healthy), path, body, headers))
        return (await Promise.all(puts)).every(Boolean)
      }
      const hasLog = async (): Promise<boolean> => {
        await put(cluster, sick, `objects/${name}-ballast-${prng.below(1_000)}`, { value: 1 })
        return existsSync(join(cluster.processes.folderOf(sick), 'halley.log'))
      }
      await repeat(cluster, 'the counters are created', () => putAll({ code: COUNTER }))
      await repeat(cluster, `${sick} begins its write-ahead log`, hasLog)
      cluster.setDiskDelay(sick, delayMs)
      const heal = async (): Promise<string> => {
        const attempts = await repeat(
          cluster,
          `all keys are served beside the ${name} of ${sick}`,
          () => putAll({ value: 1 }, { 'halley-update': 'true' })
        )
        cluster.setDiskDelay(sick, 0)
        return `the others served all keys at attempt ${attempts}`
      }
      return { what: `each write of ${sick} takes ${delayMs} ms`, out: [sick], heal }
    }
  }
}

/**
 * Repeats `attempt` until it succeeds, because a busy machine fails some requests. If none succeeds
 * in time, `goal` is added to `cluster.faults`. Returns the number of attempts.
 */
async function repeat(
  cluster: Cluster,
  goal: string,
  attempt: () => Promise<boolean>
): Promise<number> {
  const deadline = performance.now() + LIMIT_MS
  for (let attempts = 1; ; attempts++) {
    if (await attempt()) return attempts
    if (performance.now() < deadline) continue
    cluster.faults.push(`not true within ${LIMIT_MS / 1_000} s: ${goal}`)
    return attempts
  }
}

/** Returns whether the put has succeeded. */
export async function put(
  cluster: Cluster,
  node: string,
  path: string,
  body: object,
  headers = {}
): Promise<boolean> {
  const response = await fetch(`${cluster.http(node)}/v1/${path}`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(LIMIT_MS)
  })
  await response.arrayBuffer()
  return response.ok
}
