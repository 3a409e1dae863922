// Two pages in Chromium, each at another gateway, exchange a file with the `webtorrent` package.
// They are given no STUN server.
//
// The package needs 177 others, some of them native, but its bundle for browsers needs none. So
// only that is fetched, and the variable WEBTORRENT names it.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import type { Internet } from '../../support/internet.ts'
import { until } from '../../support/wait.ts'
import type { Network } from './gateways.ts'
import { at } from './hosts.ts'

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
export async function runWebTorrent(
  { trackers, named, admin }: Network,
  internet: Internet
): Promise<void> {
  const bundle = readFileSync(process.env.WEBTORRENT as string)
  // WebRTC needs a default route to find its own address, so the browser has a machine.
  const folder = mkdtempSync(join(tmpdir(), 'halley-interop-'))
  const executablePath = join(folder, 'chromium')
  const command = at(await internet.server('browser', 40, [4, 6]), 'chromium', ['"$@"'])
  writeFileSync(executablePath, `#!/bin/sh\nexec ${command.flat().join(' ')}\n`, { mode: 0o755 })
  const args = [
    '--disable-features=WebRtcHideLocalIpsWithMdns,LocalNetworkAccessChecks',
    '--disable-background-networking'
  ]
  const browser = await chromium.launch({ executablePath, args })
  try {
    const open = async (query: Record<string, string>) => {
      const page = await browser.newPage()
      page.on('pageerror', (error) => console.log(`webtorrent: ${error}`))
      await page.route('http://localhost/**', (route) =>
        route.request().url().endsWith('/webtorrent.js')
          ? route.fulfill({ contentType: 'text/javascript', body: bundle })
          : route.fulfill({ contentType: 'text/html', body: PAGE })
      )
      await page.goto(`http://localhost/?${new URLSearchParams(query)}`)
      const result = await page.waitForFunction('window.result', undefined, {
        timeout: 90_000,
        polling: 100
      })
      return (await result.jsonValue()) as { infoHash: string; digest: string }
    }
    const seeded = await open({ tracker: `ws://${trackers[0]}` })
    const begun = Date.now()
    assert.deepEqual(
      await open({ tracker: `ws://${named[2]}/announce`, infoHash: seeded.infoHash }),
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
    rmSync(folder, { recursive: true })
  }
}
