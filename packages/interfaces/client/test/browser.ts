// A real browser for tests of web pages, and a server for the pages.
import { accessSync, constants } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { delimiter, join } from 'node:path'
import type { TestContext } from 'node:test'
import { type Browser, chromium } from 'playwright-core'
import { LIMIT_MS } from '../../../../test/support/wait.ts'

/** How long a test waits for a page. Both the browser and the nodes are slow on a busy machine. */
const PAGE_LIMIT_MS = 2 * LIMIT_MS

const BROWSER = (process.env.PATH ?? '')
  .split(delimiter)
  .flatMap((folder) =>
    ['chromium', 'chromium-browser', 'google-chrome'].map((name) => join(folder, name))
  )
  .find((path) => {
    try {
      accessSync(path, constants.X_OK)
      return true
    } catch {
      return false
    }
  })

/** Why pages cannot be tested on this machine, or false if they can. */
export const NO_BROWSER = !BROWSER && 'there is no chromium on the PATH'

/**
 * To the browser, this name is another machine, so a page there is no secure context. It leads to
 * 127.0.0.1.
 */
export const INSECURE_HOST = 'laptop.test'

/** A server for an application's page. */
export async function servePage(t: TestContext, html: () => string): Promise<string> {
  const server = createServer((_, response) => {
    response.setHeader('content-type', 'text/html; charset=utf-8').end(html())
  })
  t.after(() => server.close())
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return `http://localhost:${(server.address() as AddressInfo).port}`
}

/** @param t the test at whose end the browser closes, or `{ after }` for a whole file */
export async function startBrowser(t: {
  after(close: () => Promise<void>): void
}): Promise<Browser> {
  const args = [
    '--disable-quic',
    '--no-first-run',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    `--host-resolver-rules=MAP ${INSECURE_HOST} 127.0.0.1`
  ]
  const browser = await chromium.launch({
    executablePath: BROWSER as string,
    // Chromium cannot confine its processes if it runs as root.
    chromiumSandbox: process.getuid?.() !== 0,
    args
  })
  browser.on('context', (context) => context.setDefaultTimeout(PAGE_LIMIT_MS))
  t.after(() => browser.close())
  return browser
}
