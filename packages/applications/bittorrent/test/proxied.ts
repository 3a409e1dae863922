// A gateway of one node behind a trusted proxy, so that its clients can have any address without a
// packet leaving loopback.
import '../../../../test/support/warm-sandbox.ts'
import type { TestContext } from 'node:test'
import { COMPACT_BYTES, decode, type Family, readCompact, showEndpoint } from '@halley/mainline'
import { createNode } from 'halley'
import { eventually } from '../../../../test/support/wait.ts'
import type { BittorrentOptions } from '../src/start.ts'
import { gatewayAt } from './gateway.ts'
import { plain } from './mainline/wired.ts'
import { announcePath, percent } from './tracker/client.ts'

export async function loneNode(t: TestContext) {
  const node = await createNode({ workers: 1, n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  // On a busy machine, the first put times out while the node's sandbox starts.
  await eventually(() => node.put('warm', { code: 'export default { onPut() {} }' }))
  return node
}

export async function proxiedGateway(
  node: Parameters<typeof gatewayAt>[0],
  options: BittorrentOptions = {}
) {
  const gateway = await gatewayAt(node, { trackerProxies: ['127.0.0.1'], ...options })
  const ask = async (path: string, ip: string) => {
    const response = await fetch(`http://${gateway.tracker}${path}`, {
      headers: { 'x-forwarded-for': ip }
    })
    // biome-ignore lint/suspicious/noExplicitAny: what a test expects to find there
    return plain(decode(Buffer.from(await response.arrayBuffer()))) as any
  }
  return {
    ...gateway,
    ask,
    /** `offered` lists the peers of the answer, and `failure` is its failure reason. */
    async announce(hash: Buffer, ip: string, port: number, more = '&left=1') {
      const answer = await ask(announcePath(hash, port, more), ip)
      const offered = [...listOf(answer.peers, 4), ...listOf(answer.peers6, 6)]
      return { ...answer, offered, failure: answer['failure reason']?.toString() }
    },
    async scrape(hash: Buffer) {
      const { files } = await ask(`/scrape?info_hash=${percent(hash)}`, '192.0.2.250')
      return files[hash.toString('latin1')]
    }
  }
}

function listOf(bytes: Buffer = Buffer.alloc(0), family: Family): string[] {
  const length = Math.ceil(bytes.length / COMPACT_BYTES[family])
  return Array.from({ length }, (_, at) =>
    showEndpoint(readCompact(bytes, at * COMPACT_BYTES[family], family))
  )
}
