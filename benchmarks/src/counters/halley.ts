// Halley as a contender: `halley start` with default flags, and a class of counters.
import { acquainted, Processes, type Started } from '../../../test/force/processes.ts'
import { counterCode, MERGING } from '../../../test/support/class-code.ts'
import { freePort } from '../../../test/support/program.ts'
import { eventually } from '../../../test/support/wait.ts'
import { type Contender, type Layout, PEER_HOST, portForPeers, raise } from './contender.ts'

const ALONE = ['--n', '1', '--r', '1', '--w', '1']

export async function startHalley(layout: Layout, kind: 'ordered' | 'always-writable'): Promise<Contender> {
  const processes = await Processes.create()
  const nodes: Started[] = []
  while (nodes.length < layout.nodes) {
    const port = await freePort(PEER_HOST)
    const announce = ['--announce', `/ip4/${PEER_HOST}/tcp/${await portForPeers(port, layout)}`]
    const flags = layout.nodes === 1 ? ALONE : announce
    const listen = `/ip4/${PEER_HOST}/tcp/${port}`
    nodes.push(await processes.start(`n${nodes.length}`, nodes[0]?.addresses, flags, { listen }))
  }
  await acquainted(nodes)
  const urls = nodes.map(({ http }) => http)
  const body = await counterCode(1, kind === 'ordered' ? '' : MERGING)
  await eventually(async () => {
    const headers = { 'content-type': 'text/javascript' }
    const answer = await fetch(`${urls[0]}/v1/classes/counter`, { method: 'PUT', headers, body })
    if (!answer.ok) throw new Error(await answer.text())
  })
  const change = { path: '/v1/classes/counter/%s/add', body: '[]' }
  const killLeader = async (counter: string): Promise<string> => {
    const { coordinator } = JSON.parse(await raise(urls[0] as string, change, counter))
    await processes.kill(...nodes.filter(({ id }) => id === coordinator))
    return nodes.find(({ id }) => id !== coordinator)?.http as string
  }
  return { urls, change, ...(layout.nodes > 1 ? { killLeader } : {}), stop: () => processes.close() }
}
