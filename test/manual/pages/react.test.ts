// Follows docs/build/pages.md and the README of its project in Chromium: from an empty folder to
// Vite, and on to nodes that serve the page.
import assert from 'node:assert/strict'
import { readFile, rename, rm, truncate, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Page } from 'playwright-core'
import {
  INSECURE_HOST,
  NO_BROWSER,
  startBrowser
} from '../../../packages/interfaces/client/test/browser.ts'
import { freePorts } from '../../support/program.ts'
import { commandsOf, pageOf } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

test('a React application, from the first line to production and back', {
  skip: NO_SHELL || NO_BROWSER
}, async (t) => {
  const checkout = await openCheckout(t, { NO_COLOR: '1' })
  const fileOf = (name: string) => join(checkout.folder, 'shop', name)
  const attempt = (command: string) => checkout.run(`cd shop && ${command}`)
  const run = async (command: string): Promise<string> => {
    const { code, out, err } = await attempt(command)
    assert.equal(code, 0, `${command}\n${out}\n${err}`)
    return out
  }
  const change = async (name: string, from: string, to: string) => {
    const text = await readFile(fileOf(name), 'utf8')
    assert.ok(text.includes(from), `${name} has ${from}`)
    await writeFile(fileOf(name), text.replace(from, to))
  }
  const browser = await startBrowser(t)
  const open = async (address: string): Promise<Page> => {
    const page = await browser.newPage({ ignoreHTTPSErrors: true })
    await page.goto(address)
    return page
  }
  const post = async (page: Page, text: string) => {
    await page.getByLabel('Note').fill(text)
    await page.getByRole('button', { name: 'Post' }).click()
  }
  const port = await freePorts(10)

  const [init = ''] = commandsOf(pageOf('docs/build/pages.md').blocks)
  assert.equal((await checkout.run(init)).code, 0)
  await run('npx tsc')

  await t.test('Vite starts the nodes', async () => {
    await change('vite.config.ts', 'halley()', "halley({ flags: ['--node-port', '0'] })")
    // Its cache would otherwise land in the checkout.
    await change(
      'vite.config.ts',
      'plugins:',
      `cacheDir: '.vite', server: { allowedHosts: ['${INSECURE_HOST}'] }, plugins:`
    )
    const vite = checkout.start(`cd shop && exec npx vite --host 127.0.0.1 --port ${port + 9}`)
    const [, url] = await vite.matches(/Local: +(\S+)/)
    const [one, other] = [await open(url!), await open(`${url}?user=ben`)]
    await post(one, '<b>first</b>')
    await other.getByText('<b>first</b>').waitFor()
    const phone = await open(url!.replace('127.0.0.1', INSECURE_HOST))
    assert.equal(await phone.evaluate('crypto.subtle'), undefined)
    await post(phone, 'on plain HTTP')
    await other.getByText('on plain HTTP').waitFor()
    await phone.reload()
    await phone.getByRole('button', { name: 'Remove' }).click()
    await other.getByText('on plain HTTP').waitFor({ state: 'detached' })
    await phone.close()
    const overlay = other.locator('vite-error-overlay')

    await change('board.ts', '  list() {', '  list() { +')
    await overlay
      .getByText(/board\.ts:15/)
      .first()
      .waitFor()
    await (await open(url!))
      .locator('vite-error-overlay')
      .getByText(/board\.ts:15/)
      .first()
      .waitFor()
    await change('board.ts', '  list() { +', '  list() {')
    await overlay.waitFor({ state: 'detached' })

    await writeFile(fileOf('draft.ts'), 'export default class { one() { + } }')
    await overlay
      .getByText(/draft\.ts:1/)
      .first()
      .waitFor()
    await rm(fileOf('draft.ts'))
    await overlay.waitFor({ state: 'detached' })
    await writeFile(fileOf('moved.js'), 'export default class { one() { return 1 } }')
    await vite.says('deployed moved.js as moved')
    await rename(fileOf('moved.js'), fileOf('moved.ts'))
    await vite.says('deployed moved.ts as moved')
    await rm(fileOf('moved.ts'))
    await vite.says('moved.ts is gone')

    await post(other, ' ')
    await other.getByText('a note has 1 to 200 characters').waitFor()
    assert.equal(await overlay.count(), 0, 'a refusal is no bug')
    await change('board.ts', '      text,', '      text: (text as any).no.such,')
    await overlay.getByText(/list threw TypeError/).waitFor()
    await change('board.ts', '(text as any).no.such', 'text.toUpperCase()')
    await overlay.waitFor({ state: 'detached' })
    await other.getByText('<B>FIRST</B>', { exact: true }).waitFor()

    await change('vite.config.ts', 'plugins:', 'clearScreen: false, plugins:')
    await vite.says('server restarted')
    await (await open(url!)).getByText('<B>FIRST</B>', { exact: true }).waitFor()
    const statusOf = (host: string, origin = `http://${host}`) =>
      new Promise((resolve, reject) => {
        get(`${url}.halley/v1/classes`, { headers: { host, origin } }, (answer) =>
          resolve(answer.resume().statusCode)
        ).on('error', reject)
      })
    assert.equal(await statusOf('192.0.2.1:5173'), 200, 'a phone')
    for (const origin of ['https://evil.example', 'http://localhost:5174'])
      assert.equal(await statusOf('localhost:5173', origin), 403, origin)
    assert.equal(await statusOf('evil.example:5173'), 403)
    await vite.stop('SIGTERM')
  })

  await t.test('five commands deploy it with its page, and one takes a deploy back', async () => {
    const commands = (await readFile(fileOf('README.md'), 'utf8')).match(
      /(?<=^ {4})npx .*\bcluster\b.*/gm
    )!
    assert.equal(commands.length, 5)
    await run(`${commands[0]} --port ${port} --peer-port ${port + 3} --page-port ${port + 6}`)
    const nodes = commands
      .slice(1, 4)
      .map((command) => checkout.start(`cd shop && exec ${command}`))
    for (const node of nodes) await node.says('is up')
    const [deploy, config] = [commands[4]!, '--config cluster/client.json']
    assert.match(await run(deploy), /the nodes serve the new page/)
    const [first, last] = [
      `https://localhost:${port + 6}/`,
      `https://127.0.0.1:${port + 8}/any/route`
    ]
    const [one, other] = [await open(first), await open(last)]
    await post(one, 'live')
    await other.getByText('LIVE', { exact: true }).waitFor()
    assert.match(await run(deploy), /nothing has changed: board, the page/)

    await change('board.ts', 'toUpperCase()', 'repeat(2)')
    await change('src/app.tsx', '<h1>Board', '<h1>Second')
    await writeFile(fileOf('film.mp4'), '')
    await truncate(fileOf('film.mp4'), 500_000_000)
    await change('package.json', '"vite build"', '"vite build && mv film.mp4 dist"')
    const refused = await attempt(deploy)
    assert.match(refused.err, /may have 100 MiB; its largest file "film.mp4" has 476.9 MiB/)
    await rm(fileOf('dist/film.mp4'))
    assert.match((await attempt(deploy)).err, /nothing was deployed \(BUILD_FAILED\)/)
    assert.match(await run(`npx halley call board lobby list ${config}`), /LIVE/)
    await change('package.json', ' && mv film.mp4 dist', '')
    await run(deploy)
    await other.getByText('livelive').waitFor()
    await (await open(last)).getByRole('heading', { name: 'Second' }).waitFor()

    assert.match(
      await run(`npx halley rollback ${config}`),
      /board has its earlier code.*\n.*earlier page/
    )
    await other.getByText('LIVE', { exact: true }).waitFor()
    await (await open(first)).getByRole('heading', { name: 'Board' }).waitFor()
    assert.match(
      await run(`npx halley rollback --list ${config}`),
      /1 .* current\n.*2 .*board, the page +rolled back/
    )
  })
})
