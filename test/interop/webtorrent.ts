// Two pages in Chromium, each at another gateway, exchange a file with the `webtorrent` package. They are given no STUN server.
//
// The package needs 177 others, some of them native, but its bundle for browsers needs none. So only that is fetched, and the
// variable WEBTORRENT names it.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { chromium } from 'playwright-core'
import { until } from '../support/wait.ts'
import type { Network } from './gateways.ts'

const FILE_BYTES = 1_000_000

const PAGE = `<!doctype html><script type="module">
  import WebTorrent from '/webtorrent.js'
  const { tracker, infoHash } = Object.fromEntries(new URLSearchParams(location.search))
  const client = new WebTorrent({ dht: false, lsd: false, tracker: { rtcConfig: { iceServers: [] } } })
  const digest = async (bytes) => new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)).join()
  if (infoHash === undefined) {
    const bytes = Uint8Array.from({ length: ${FILE_BYTES} }, () => Math.random() * 256)
    const torrent = client.seed(new File([bytes], 'file'), { announceList: [[tracker]] })
    torrent.once('trackerAnnounce', async () => (window.result = { infoHash: torrent.infoHash, digest: await digest(bytes) }))
  } else {
    const torrent = client.add(infoHash, { announce: [tracker] })
    torrent.on('done', async () => (window.result = { infoHash, digest: await digest(await torrent.files[0].arrayBuffer()) }))
  }
</script>`

/** @throws Error if the file does not arrive */
export async function runWebTorrent({ trackers, admin }: Network): Promise<void> {
  // WebRTC ignores loopback. Both ends of this link are in the namespace, so it leads nowhere.
  const ip = (words: string) => execFileSync('ip', words.split(' '))
  ip('link add rtc0 type veth peer name rtc1')
  for (const words of [
    'addr add 10.8.0.1/24 dev rtc0',
    'link set rtc0 up',
    'link set rtc1 up',
    'route add default dev rtc0'
  ])
    ip(words)
  const bundle = readFileSync(process.env.WEBTORRENT as string)
  const server = createServer(({ url }, response) => {
    const isScript = url === '/webtorrent.js'
    response
      .setHeader('content-type', isScript ? 'text/javascript' : 'text/html')
      .end(isScript ? bundle : PAGE)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const args = [
    '--disable-features=WebRtcHideLocalIpsWithMdns,LocalNetworkAccessChecks',
    '--disable-background-networking'
  ]
  const browser = await chromium.launch({ executablePath: chromiumPath(), args })
  try {
    const open = async (query: Record<string, string>) => {
      const page = await browser.newPage()
      page.on('pageerror', (error) => console.log(`webtorrent: ${error}`))
      await page.goto(
        `http://localhost:${(server.address() as AddressInfo).port}/?${new URLSearchParams(query)}`
      )
      const result = await page.waitForFunction('window.result', undefined, { timeout: 90_000, polling: 100 })
      return (await result.jsonValue()) as { infoHash: string; digest: string }
    }
    const seeded = await open({ tracker: `ws://${trackers[0]}` })
    const begun = Date.now()
    assert.deepEqual(
      await open({ tracker: `ws://${trackers[2]}/announce`, infoHash: seeded.infoHash }),
      seeded
    )
    console.log(
      `webtorrent in Chromium, between two gateways: ${((Date.now() - begun) / 1_000).toFixed(1)} s`
    )
    await browser.close()
    const isListed = async () =>
      (await admin.busiest(100)).swarms.some(({ infoHash }) => infoHash === seeded.infoHash)
    await until(async () => !(await isListed()), 'the closed pages to leave their swarm')
  } finally {
    await browser.close()
    server.close()
  }
}

function chromiumPath(): string {
  return spawnSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).stdout.trim()
}
