// The client in web pages: two pages in a real browser, and a node that allows their origin.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { running } from '../../../tools/cli/test/captured.ts'
import type { Client } from '../src/index.ts'
import { NO_BROWSER, servePage, startBrowser } from './browser.ts'
import { startProxy } from './proxy.ts'

/** What the pages of the test have. */
declare const client: Client

test('two pages change an object together', { skip: NO_BROWSER }, async (t) => {
  let node = ''
  const origin = await servePage(
    t,
    () => `<script type="module">
      import { createClient } from '${node}/client.js'
      window.client = createClient()
    </script>`
  )
  const data = join(temporaryFolder(t), 'data')
  const words = [
    '--data',
    data,
    '--http',
    '127.0.0.1:0',
    '--n',
    '1',
    '--r',
    '1',
    '--w',
    '1',
    '--json'
  ]
  const started = running(t, ['start', ...words, '--allow-origin', origin])
  node = JSON.parse(await started.says('"started"')).http
  const browser = await startBrowser(t)
  // Each page has a browser context of its own, as if they were of two people.
  const [one, other] = [await browser.newPage(), await browser.newPage()]
  const pages = [one, other]
  for (const page of pages) {
    await page.goto(origin)
    await page.waitForFunction('window.client')
  }
  const watched = one.evaluate(async () => {
    for await (const { value } of client.watch('count')) if ((value as number) >= 20) return value
    return undefined
  })
  const updates = pages.map((page) =>
    page.evaluate(async () => {
      for (let at = 0; at < 10; at++) await client.update<number>('count', (count = 0) => count + 1)
    })
  )
  const [count] = await Promise.all([watched, ...updates])
  assert.equal(count, 20)

  // A client that was loaded from under the path prefix of a proxy uses that prefix.
  const proxy = await startProxy(t, node, '/apps/halley')
  const behind = await one.evaluate(async (script) => {
    const { createClient } = (await import(script)) as typeof import('../src/index.ts')
    return (await createClient().get('count')).value
  }, `${proxy.url}/client.js`)
  assert.equal(behind, 20)

  // A page of another origin can load the client, and learns why it is refused.
  await other.goto(await servePage(t, () => '<p>foreign</p>'))
  const refusal = await other.evaluate(async (script) => {
    const { createClient } = (await import(script)) as typeof import('../src/index.ts')
    return createClient()
      .get('count')
      .catch(({ code, message }) => `${code}: ${message}`)
  }, `${node}/client.js`)
  assert.match(String(refusal), /^ORIGIN_FOREIGN: .*unless it is started with --allow-origin/)
})
