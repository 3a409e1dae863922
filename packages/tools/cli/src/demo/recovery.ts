// The last step of `halley demo`: the killed node returns and catches up, so that the user is left
// with a healthy network.
import type { HealthView } from 'halley'
import type { Child } from './child.ts'
import type { Cluster } from './cluster.ts'
import type { Narrator } from './narrator.ts'
import { request, waitFor } from './requests.ts'

const RECOVERY_MS = 60_000

export async function bringBack(
  killed: Child,
  cluster: Cluster,
  narrator: Narrator
): Promise<void> {
  narrator.chapter(`Start ${killed.name} again, on its folder`)
  const { name, id, http, pid } = await cluster.restart(killed)
  narrator.event('restarted', { node: name, id, http, pid })
  narrator.rows([[name, http, `process ${pid}`, id]])
  let problem: string | undefined
  await waitFor(async () => {
    problem = await firstProblem(cluster.children)
    return problem === undefined
  }, RECOVERY_MS)
  narrator.event('health', { healthy: problem === undefined, problem })
  narrator.say(
    problem === undefined
      ? 'It has caught up with the writes that it missed. All copies are in place again.'
      : `The network is still recovering: ${problem}.`
  )
}

/**
 * The first problem that any node reports. All are asked, because each has its own view, and the
 * user may open the console of any.
 */
async function firstProblem(nodes: readonly Child[]): Promise<string | undefined> {
  for (const node of nodes) {
    const health = (await request(node, {
      method: 'GET',
      path: '/v1/health'
    })) as unknown as HealthView
    const problem = health.warnings[0] ?? health.beforeStop[0] ?? health.remedy
    if (problem !== undefined) return problem
  }
  return undefined
}
