// The network of `halley dev`: three real nodes in this process, on loopback. So an application
// meets replication, quorums and forwarded calls as it will in production.
import { join } from 'node:path'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode,
  type Logged,
  type ObjectStore
} from 'halley'

const NAMES = ['node-1', 'node-2', 'node-3']

/** Fewer Raft groups are created faster. */
const TUNING = { orderedGroups: 2 }

/**
 * Starts the nodes, and returns a proxy of the first one. Its `logs` shows the lines of all nodes,
 * and its `stop` stops them all.
 * @param options the folder `data` gets a subfolder for each node
 */
export async function startLocalNetwork({
  data,
  ...options
}: CreateNodeOptions): Promise<HalleyNode> {
  const nodes: HalleyNode[] = []
  const stop = async (): Promise<void> => void (await Promise.all(nodes.map((node) => node.stop())))
  try {
    for (const name of NAMES) {
      const folder = data === undefined ? {} : { data: join(data, name) }
      const bootstrap = nodes.flatMap((node) => node.addresses())
      nodes.push(await createNode({ ...options, ...folder, bootstrap, tuning: TUNING }))
    }
  } catch (error) {
    await stop()
    throw error
  }
  const first = nodes[0] as HalleyNode
  const ordered = { ...first.ordered, logs: logsOf(nodes.map((node) => node.ordered)) }
  const replaced: Partial<HalleyNode> = { ordered, logs: logsOf(nodes), stop }
  return new Proxy(first, {
    get(node, name: keyof HalleyNode) {
      const member = replaced[name] ?? node[name]
      return typeof member === 'function' ? member.bind(node) : member
    }
  })
}

/**
 * Merges the nodes' logs. Lines are numbered by the clock, which these nodes share, so they can be
 * sorted.
 */
function logsOf(stores: readonly Pick<ObjectStore, 'logs'>[]): ObjectStore['logs'] {
  return (key, after): Logged => {
    const all = stores.map((store) => store.logs(key, after))
    return {
      lines: all.flatMap(({ lines }) => lines).sort((a, b) => a.seq - b.seq),
      lost: all.some(({ lost }) => lost)
    }
  }
}
