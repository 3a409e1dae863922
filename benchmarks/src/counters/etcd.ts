// etcd as a contender, with default flags. It has no handlers, so a change is a plain put through
// its HTTP gateway.
import { join } from 'node:path'
import { freePort, Program } from '../../../test/support/program.ts'
import { type Contender, type Layout, PEER_HOST, portForPeers } from './contender.ts'

export const ETCD_READY = 'ready to serve client requests'

/** The URL for clients and the flags of each member of a new cluster. */
export async function etcdMembers(
  layout: Layout,
  folder: string
): Promise<{ url: string; flags: string[] }[]> {
  const at = (port: number): string => `http://${PEER_HOST}:${port}`
  const members = await Promise.all(
    Array.from({ length: layout.nodes }, async (_, number) => {
      const [port, clientPort] = [await freePort(PEER_HOST), await freePort(PEER_HOST)]
      const advertised = at(await portForPeers(port, layout))
      return { name: `n${number}`, listens: at(port), advertised, url: at(clientPort) }
    })
  )
  const cluster = members.map(({ name, advertised }) => `${name}=${advertised}`).join(',')
  return members.map(({ name, listens, advertised, url }) => ({
    url,
    flags: [
      ...['--name', name, '--data-dir', join(folder, name), '--initial-cluster', cluster],
      ...['--listen-peer-urls', listens, '--initial-advertise-peer-urls', advertised],
      ...['--listen-client-urls', url, '--advertise-client-urls', url]
    ]
  }))
}

export async function startEtcd(layout: Layout, folder: string): Promise<Contender> {
  const members = await etcdMembers(layout, folder)
  const programs = members.map(({ flags }) => new Program('etcd', flags))
  await Promise.all(programs.map((program) => program.prints(ETCD_READY)))
  const urls = members.map(({ url }) => url)
  return {
    urls,
    pids: programs.map(({ child }) => child.pid as number),
    // etcd wants keys and values in base64. A counter's name, which is four digits, is valid
    // base64.
    change: () => ({ path: '/v3/kv/put', body: '{"key":"%s","value":"MQ=="}' }),
    async killLeader() {
      const leader = (await Promise.all(urls.map(isLeader))).indexOf(true)
      if (leader === -1) throw new Error('etcd has no leader')
      await programs[leader]?.stop('SIGKILL')
      return urls[(leader + 1) % urls.length] as string
    },
    stop: async () => void (await Promise.all(programs.map((program) => program.stop('SIGKILL'))))
  }
}

/** Makes the first of these members the leader. */
export async function makeLeader(urls: readonly string[]): Promise<void> {
  const leader = urls[(await Promise.all(urls.map(isLeader))).indexOf(true)]
  if (leader === undefined) throw new Error('etcd has no leader')
  if (leader === urls[0]) return
  const { header } = await statusOf(urls[0] as string)
  const body = JSON.stringify({ targetID: header.member_id })
  const answer = await fetch(`${leader}/v3/maintenance/transfer-leadership`, {
    method: 'POST',
    body
  })
  if (!answer.ok) throw new Error(`etcd has kept its leader: ${await answer.text()}`)
}

async function isLeader(url: string): Promise<boolean> {
  const { leader, header } = await statusOf(url)
  return leader === header.member_id
}

interface Status {
  readonly leader: string
  readonly header: { readonly member_id: string }
}

async function statusOf(url: string): Promise<Status> {
  const answer = await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' })
  return (await answer.json()) as Status
}
