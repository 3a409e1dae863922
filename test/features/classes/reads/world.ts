// A simulated network with the classes of org.ts and project.ts, in which Ann is a member of Acme.
import { readObject } from '@halley/aso'
import type { Watched } from '@halley/aso/remote'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../../packages/measuring/testing/src/index.ts'
import type Org from './org.ts'
import type Project from './project.ts'

export const CODE = {
  org: await readObject(`${import.meta.dirname}/org.ts`),
  project: await readObject(`${import.meta.dirname}/project.ts`)
}

export async function start(options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 3, story: false, ...options })
  const [a, b] = network.nodes as [TestNode, TestNode]
  for (const [name, code] of Object.entries(CODE)) await a.classes.deploy(name, { code })
  const org = (id = 'acme') => a.object<Org>('org', id)
  const project = (user = 'ann', id = 'p') => b.as(user).object<Project>('project', id)
  const queries = (user = 'ann') => b.as(user).queries<typeof Project>('project')
  await org().add('ann')

  /** The next result of a watch, or its error beside the value. It must come within a second. */
  const next = async <T>(watch: AsyncGenerator<Watched<T>, void, void>) => {
    const since = network.now
    const { value, error } = (await watch.next()).value as Watched<T>
    if (network.now - since > 1_000) throw new Error(`the result took ${network.now - since} ms`)
    return error === undefined ? value : [error.code, value]
  }
  return { network, a, b, org, project, queries, next, [Symbol.asyncDispose]: network.close }
}

/** With one copy of each group, a crash takes some instances away and leaves the others. */
export async function startWithLoneOrg() {
  const world = await start({ n: 1, nodes: 5 })
  const { a, b, network } = world
  const leaderOf = async (key: string) => (await a.ordered.inspect(key)).coordinator
  const needed = [a.id, b.id, await leaderOf('project/p'), await leaderOf('project/log')]
  for (let at = 0; ; at++) {
    const [id, leader] = [`org${at}`, await leaderOf(`org/org${at}`)]
    if (needed.includes(leader)) continue
    await world.org(id).add('ann')
    await world.project().move(id)
    return { ...world, id, home: network.nodes.find((node) => node.id === leader) as TestNode }
  }
}
