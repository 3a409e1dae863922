// Halley as a contender: `halley start` with default flags, and deployed classes.
import { freePort, LAUNCHER } from '../../../test/support/program.ts'
import { sum } from '../figures.ts'
import { deploy, startNodes } from '../nodes.ts'
import { CLASSES, type ClassName } from './classes.ts'
import { type Contender, type Layout, PEER_HOST, portForPeers, raise } from './contender.ts'

/**
 * Starts the nodes.
 * @param classes those to deploy. The first one serves the loads that name none.
 */
export async function startHalley(
  layout: Layout,
  classes: readonly ClassName[],
  launcher = LAUNCHER
): Promise<Contender> {
  const placeNode = async () => {
    const port = await freePort(PEER_HOST)
    const announce = ['--announce', `/ip4/${PEER_HOST}/tcp/${await portForPeers(port, layout)}`]
    return {
      launcher,
      listen: `/ip4/${PEER_HOST}/tcp/${port}`,
      flags: layout.nodes === 1 ? [] : announce
    }
  }
  const { all: nodes, processes, pids } = await startNodes(layout.nodes, { placeNode })
  const urls = nodes.map(({ http }) => http)
  for (const name of classes) await deploy(urls[0] as string, name, await CLASSES[name].code())
  const change = (name = classes[0] as ClassName) => ({
    path: `/v1/classes/${name}/%s/add`,
    body: JSON.stringify(CLASSES[name].args)
  })
  const killLeader = async (counter: string): Promise<string> => {
    const { coordinator } = JSON.parse(await raise(urls[0] as string, change(), counter))
    await processes.kill(...nodes.filter(({ id }) => id === coordinator))
    return nodes.find(({ id }) => id !== coordinator)?.http as string
  }
  return {
    urls,
    pids,
    change,
    counts: () => countsOf(urls),
    ...(layout.nodes > 1 ? { killLeader } : {}),
    stop: () => processes.close()
  }
}

async function countsOf(urls: readonly string[]): ReturnType<NonNullable<Contender['counts']>> {
  const pages = await Promise.all(urls.map(async (url) => (await fetch(`${url}/metrics`)).text()))
  const metrics = pages.join('')
  const total = (name: string): number =>
    sum(
      Array.from(metrics.matchAll(new RegExp(`^${name}\\S* (\\S+)$`, 'gm')), ([, value]) =>
        Number(value)
      )
    )
  return {
    messages: total('halley_messages_sent_total'),
    commits: total('halley_part_duration_seconds_count\\{part="disk"')
  }
}
