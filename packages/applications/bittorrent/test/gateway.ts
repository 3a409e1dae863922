// A gateway on loopback, with a client for each way of finding peers. Peers are named by their
// ports.
import assert from 'node:assert/strict'
import type { HalleyNode } from 'halley'
import { type BittorrentOptions, startBittorrent } from '../src/start.ts'
import { rawClient } from './mainline/clients.ts'
import { announcePath, httpGet, textOf, UdpClient } from './tracker/client.ts'

export async function gatewayAt(node: HalleyNode, options: BittorrentOptions = {}) {
  const notices: string[] = []
  const onNotice = (line: string) => notices.push(line)
  const gateway = await startBittorrent(node, {
    mainline: ['127.0.0.1:0'],
    tracker: '127.0.0.1:0',
    onNotice,
    ...options
  })
  const tracker = gateway.tracker as string
  const [dht, udp] = [await rawClient(gateway.mainline[0]!), new UdpClient(tracker)]
  const ways = [
    wayOf('dht', async (info_hash, port, seed) => {
      const { token, values = [] } = (
        await dht.ask('get_peers', { info_hash, noseed: Number(seed) })
      ).r
      if (port > 0)
        assert.ifError(
          (await dht.ask('announce_peer', { info_hash, port, token, seed: Number(seed) })).e
        )
      return Buffer.concat(values)
    }),
    wayOf('udp', async (hash, port, seed) => {
      const { action, rest } = await udp.announce(await udp.connect(), hash, port, {
        left: Number(!seed),
        event: 2
      })
      assert.equal(action, 1, String(rest))
      return rest.subarray(12)
    }),
    wayOf('http', async (hash, port, seed) => {
      const { answer } = await httpGet(tracker, announcePath(hash, port, `&left=${Number(!seed)}`))
      return (
        (answer.get('peers') as Buffer | undefined) ?? assert.fail(textOf(answer, 'failure reason'))
      )
    })
  ] as const
  const close = async () => {
    dht.close()
    await Promise.all([udp[Symbol.asyncDispose](), gateway.stop()])
  }
  return {
    admin: gateway.admin,
    metrics: gateway.metrics,
    stop: gateway.stop,
    tracker,
    trackers: gateway.trackers,
    mainline: gateway.mainline[0]!,
    mainlines: gateway.mainline,
    dht,
    ways,
    notices,
    [Symbol.asyncDispose]: close
  }
}

function wayOf(
  name: string,
  request: (hash: Buffer, port: number, seed: boolean) => Promise<Buffer>
) {
  const announce = async (hash: Buffer, port: number, seed = false) => {
    const peers = await request(hash, port, seed)
    return Array.from({ length: peers.length / 6 }, (_, at) => peers.readUInt16BE(6 * at + 4))
  }
  return { name, announce, ask: (hash: Buffer, seed = false) => announce(hash, 0, seed) }
}
