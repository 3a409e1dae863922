// Test helpers: real nodes, and their console in a browser.
import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext } from 'node:test'
import type { Page } from 'playwright-core'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { NO_BROWSER, startBrowser } from '../../../interfaces/client/test/browser.ts'
import { running } from '../../cli/test/captured.ts'

export const { SCREENSHOTS } = process.env

const browser = NO_BROWSER ? undefined : await startBrowser({ after })

export function closePages(): Promise<unknown> {
  return Promise.all(browser!.contexts().map((context) => context.close()))
}

/** Returns what the node prints when it has started. */
export async function startNode(t: TestContext, ...words: string[]) {
  // Hooks run in this order. A page that outlived its node would complain of its broken connection.
  t.after(closePages)
  return JSON.parse(
    await running(t, ['start', '--json', '--workers', '1', ...words]).says('"started"')
  )
}

/** Starts nodes that know each other. @returns their HTTP addresses */
export async function startNodes(
  t: TestContext,
  count: number,
  ...options: string[]
): Promise<string[]> {
  const folder = temporaryFolder(t)
  const urls: string[] = []
  let bootstrap: string[] = []
  for (let at = 0; at < count; at++) {
    const words = [
      '--data',
      join(folder, `${at}`),
      ...(options.includes('--listen') ? [] : ['--listen', '/ip4/127.0.0.1/tcp/0']),
      '--http',
      '127.0.0.1:0'
    ]
    const { http, addresses } = await startNode(t, ...words, ...bootstrap, ...options)
    if (at === 0) bootstrap = ['--bootstrap', addresses[0]]
    urls.push(http)
  }
  const peersOf = async (url: string) =>
    JSON.parse(await (await fetch(`${url}/v1/status`)).text()).peers
  if (count > 1) for (const url of urls) await until(async () => (await peersOf(url)) === count - 1)
  return urls
}

/**
 * Opens the console of a node. Anything that the browser complains of counts as a fault, and so
 * does each request to another host.
 */
export async function openConsole(t: TestContext, node: string, hash = '#objects'): Promise<Page> {
  const page = await browser!.newPage({ viewport: { width: 1280, height: 800 } })
  const faults: string[] = []
  // The browser reports each answer that is an error. The page shows those itself.
  page.on('console', (message) => {
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
      faults.push(message.text())
  })
  page.on('pageerror', (error) => faults.push(String(error.stack)))
  page.on('dialog', (dialog) => {
    faults.push(`the page opened a dialog: ${dialog.message()}`)
    void dialog.dismiss()
  })
  page.on('request', (request) => {
    if (!request.url().startsWith(`${node}/`)) faults.push(`asked ${request.url()}`)
  })
  t.after(() => assert.deepEqual(faults, []))
  assert.equal((await page.goto(`${node}/console${hash}`))?.status(), 200, 'the console is built')
  return page
}

export async function send(
  node: string,
  method: string,
  path: string,
  value?: unknown,
  more = {}
): Promise<Response> {
  const headers = { 'content-type': 'application/json', ...more }
  return fetch(node + path, {
    method,
    ...(value !== undefined && { headers, body: JSON.stringify({ value }) })
  })
}

/** Pictures to look at after a change. The manual does not use them. */
export async function shoot(page: Page, name: string): Promise<void> {
  if (SCREENSHOTS !== undefined)
    await page.screenshot({ path: join(tmpdir(), `console-${name}.png`), fullPage: true })
}
