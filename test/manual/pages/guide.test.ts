// Follows docs/start/guide.md word for word: runs its commands in order, changes the files as it
// says, and opens the page in Chromium.
//
// The servers use free ports. The commands get those ports from HALLEY_HTTP and HALLEY_NODE, so
// their text needs no change.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { Page } from 'playwright-core'
import { NO_BROWSER, startBrowser } from '../../../packages/interfaces/client/test/browser.ts'
import { commandsOf, pageOf, sectionWith } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

const guide = pageOf('docs/start/guide.md')
const SECTIONS = {
  start: sectionWith(guide, 'halley init'),
  change: sectionWith(guide, 'halley call'),
  test: sectionWith(guide, 'halley try'),
  production: sectionWith(guide, '--percent'),
  /** three-nodes.test.ts follows this one. */
  network: sectionWith(guide, '--bootstrap')
}

test('the tests follow every command of the guide, apart from the installation', () => {
  const followed = Object.values(SECTIONS).flat()
  const others = guide.blocks.filter((block) => block.language === '' && !followed.includes(block))
  assert.deepEqual(
    others.filter(({ text }) => !/^npm (?:install|ci)\b.*\n$/.test(text)),
    []
  )
})

test('the guide works word for word', { skip: NO_SHELL }, async (t) => {
  const env: Record<string, string> = { HALLEY_HTTP: '127.0.0.1:0', NO_COLOR: '1' }
  const checkout = await openCheckout(t, env)
  const fileOf = (name: string) => join(checkout.folder, 'notes', name)
  const run = async (command: string, folder = 'notes'): Promise<string> => {
    const { code, out, err } = await checkout.run(`cd ${folder} && ${command}`)
    assert.equal(code, 0, `${command}\n${out}\n${err}`)
    return out
  }
  const change = async (name: string, from: string, to: string) =>
    writeFile(fileOf(name), (await readFile(fileOf(name), 'utf8')).replace(from, to))

  const [init, develop] = commandsOf(SECTIONS.start)
  await run(init!, '.')
  const dev = checkout.start(`cd notes && exec ${develop} --port 0 --node-port 0`)
  const [, url, node] = await dev.matches(/page +(\S+)\n +node +(\S+)\n/)
  env.HALLEY_NODE = node!

  const browser = NO_BROWSER ? undefined : await startBrowser(t)
  const open = async (address: string): Promise<Page> => {
    const page = await browser!.newPage()
    await page.goto(address)
    return page
  }
  let pages: Page[] = []

  await t.test('two browsers see each other', { skip: NO_BROWSER }, async () => {
    const [one, other] = [await open(url!), await open(`${url}/?user=ben`)]
    pages = [one, other]
    await post(one, '<b>first</b>')
    await other.getByText('<b>first</b>').waitFor()
    await post(other, 'second')
    await one.getByText('second').waitFor()
    await other.getByRole('listitem').filter({ hasText: 'second' }).getByRole('button').click()
    await one.getByText('second').waitFor({ state: 'detached' })
    await post(one, ' ')
    await one.getByText('a note has 1 to 200 characters').waitFor()
  })

  await t.test('a saved class is deployed, and keeps its state', async () => {
    const [added] = SECTIONS.change
    await change('board.ts', '  list() {', `${added!.text}\n  list() {`)
    await dev.says('version 2')
    const [like, postAsAnn] = commandsOf(SECTIONS.change)
    assert.equal(await run(like!), '1\n')
    await run(postAsAnn!)
    await dev.matches(/board\/lobby .*posted Hello from the terminal/)
    for (const page of pages) {
      await page.getByText('Hello from the terminal').waitFor()
      assert.equal(await page.getByRole('listitem').count(), 2)
    }
  })

  await t.test('a saved page is reloaded', { skip: NO_BROWSER }, async () => {
    await appendFile(fileOf('page.ts'), '\n) // typo')
    await pages[0]!.getByText(/^page\.ts:\d+:1: Unexpected/).waitFor()
    await change('page.ts', '\n) // typo', '')
    await change('public/index.html', '<h1>Board', '<h1>Our notes')
    for (const page of pages) {
      await page.getByText('Our notes').waitFor()
      await page.getByText('Hello from the terminal').waitFor()
      await page.close()
    }
  })

  await t.test('test it', async () => {
    const [tried, tested, types] = commandsOf(SECTIONS.test)
    assert.match(await run(tried!), /"text":"hello","author":"ann"/)
    assert.match(await run(tested!), /pass 2/)
    await run(types!)
  })

  const site = await serveFolder(t, fileOf('public'))
  const [, tokens] = /^export HALLEY_TOKEN=@\$PWD\/(\S+)$/m.exec(guide.text)!

  await t.test('go to production', async () => {
    assert.equal(await dev.stop(), 0)
    env.HALLEY_TOKEN = `@${fileOf(tokens!)}`
    let output = ''
    for (const command of commandsOf(SECTIONS.production)) {
      if (command.includes('--percent')) await change('board.ts', 'slice(-50)', 'slice(-60)')
      if (command.startsWith('npx halley start')) {
        const start = `cd notes && exec ${command.replace('https://app.example', site)}`
        env.HALLEY_NODE = (await checkout.runOn(start, /HTTP +(http:\S+)\n/))[1]!
      } else output += await run(command)
    }
    assert.match(output, /version +2 for 10 % .*runs the code of version 1 again/s)
  })

  await t.test('the page works in production', { skip: NO_BROWSER }, async () => {
    const [, token] = /^call:board (\S+)$/m.exec(await readFile(fileOf(tokens!), 'utf8'))!
    await writeFile(
      fileOf('public/halley.json'),
      JSON.stringify({ nodes: [env.HALLEY_NODE], token })
    )
    const page = await open(`${site}/index.html`)
    await post(page, 'in production')
    await page.getByRole('listitem').getByText('in production').waitFor()
  })
})

async function post(page: Page, text: string): Promise<void> {
  await page.getByLabel('Note').fill(text)
  await page.getByRole('button', { name: 'Post' }).click()
}

/** Stands for the site to which the page is uploaded. */
async function serveFolder(t: TestContext, folder: string): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    const headers = { 'content-type': url.endsWith('.js') ? 'text/javascript' : 'text/html' }
    readFile(join(folder, url)).then(
      (content) => response.writeHead(200, headers).end(content),
      () => response.writeHead(404).end()
    )
  })
  t.after(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://localhost:${(server.address() as AddressInfo).port}`
}
