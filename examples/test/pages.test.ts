// Tests the applications' web pages, each in two browser windows at once.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { readObject } from 'halley-dht/object'
import type { Page } from 'playwright-core'
import {
  NO_BROWSER,
  servePage,
  startBrowser
} from '../../packages/interfaces/client/test/browser.ts'
import { running } from '../../packages/tools/cli/test/captured.ts'
import { temporaryFolder } from '../../test/support/folder.ts'

/** A node with the tokens that the example's README names. Returns its URL. */
async function startNode(t: TestContext, example: string, origin: string): Promise<string> {
  const folder = temporaryFolder(t)
  const [data, tokens] = [join(folder, 'data'), join(folder, 'tokens')]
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
  const [visitor] =
    /(?:call:[\w-]+|(?<=')owned) [\w-]+/.exec(
      await readFile(new URL(`../${example}/README.md`, import.meta.url), 'utf8')
    ) ?? []
  await writeFile(tokens, `operate operator\n${visitor}\n`)
  if (visitor !== undefined) words.push('--tokens', tokens)
  return JSON.parse(
    await running(t, ['start', ...words, '--allow-origin', origin]).says('"started"')
  ).http
}

/** Two windows with the page of an example, whose code is at a node of its own. */
async function openTwice(
  t: TestContext,
  example: string,
  path = `classes/${example}`,
  source = `${example}.ts`,
  adapt = (html: string) => html
): Promise<[Page, Page]> {
  const file = (name: string) => new URL(`../${example}/${name}`, import.meta.url)
  const html = adapt(await readFile(file('index.html'), 'utf8'))
  let node = ''
  const origin = await servePage(t, () => html.replaceAll('http://127.0.0.1:7070', node))
  node = await startNode(t, example, origin)
  const put = {
    method: 'PUT',
    headers: { 'content-type': 'text/javascript', authorization: 'Bearer operator' }
  }
  const stored = await fetch(`${node}/v1/${path}`, {
    ...put,
    body: await readObject(file(source))
  })
  assert.equal(stored.status, 200)
  const browser = await startBrowser(t)
  const open = async () => {
    const page = await browser.newPage()
    // A script may still run after the page has loaded. Each of them listens to its form before it
    // watches.
    await Promise.all([page.waitForEvent('websocket'), page.goto(origin)])
    return page
  }
  return [await open(), await open()]
}

/** Waits until these elements of the page, and no others, have these texts. */
async function shows(page: Page, elements: string, ...texts: readonly string[]): Promise<void> {
  const shown = `[...document.querySelectorAll('${elements}')].map((one) => one.matches('input') ? one.value : one.textContent)`
  const isShown = `JSON.stringify(${shown}) === ${JSON.stringify(JSON.stringify(texts))}`
  await page
    .waitForFunction(isShown)
    .catch(async () =>
      assert.deepEqual(await page.evaluate(shown), texts, await page.innerText('body'))
    )
}

test('chat room: two people talk, and what looks like HTML is text', {
  skip: NO_BROWSER
}, async (t) => {
  const [ann, bob] = await openTwice(t, 'chat-room')
  const say = async (page: Page, name: string, text: string) => {
    await page.fill('[name=name]', name)
    await page.fill('[name=text]', text)
    await page.press('[name=text]', 'Enter')
  }
  await say(ann, 'Ann', '<img src=x onerror=alert(1)>')
  await shows(bob, 'li', 'Ann: <img src=x onerror=alert(1)>')
  await say(bob, '<b>Bob</b>', 'Hello Ann')
  // A new message clears the alert, so this one must arrive before the refusal.
  await bob.getByText('Hello Ann').waitFor()
  await say(bob, 'Ann', 'I am Ann')
  await bob.waitForFunction("document.body.innerText.includes('was not said')")
  for (const page of [ann, bob])
    await shows(page, 'li', 'Ann: <img src=x onerror=alert(1)>', '<b>Bob</b>: Hello Ann')
})

test('kanban: a board of 20,000 cards opens with 10 KB besides the client, and a move sends 1 KB', {
  skip: NO_BROWSER
}, async (t) => {
  const [ann, bob] = await openTwice(t, 'kanban')
  await bob.goto('about:blank')
  await ann.click('[name=fill]')
  await ann
    .getByText('todo (20,000)')
    .or(ann.locator('[role=alert]:not(:empty)'))
    .waitFor({ timeout: 0 })
  await shows(ann, 'h2', 'todo (20,000)', 'doing (0)', 'done (0)')
  let received = 0
  const bodies: Promise<Buffer>[] = []
  bob.on('response', (response) => {
    if (!response.url().endsWith('/client.js')) bodies.push(response.body())
  })
  const takeReceived = async () => {
    const { length } = Buffer.concat(await Promise.all(bodies.splice(0)))
    const bytes = length + received
    received = 0
    return bytes
  }
  bob.on('websocket', (socket) =>
    socket.on('framereceived', ({ payload }) => {
      // The client also pings an idle node.
      if (!payload.includes('"id":0,')) received += payload.length
    })
  )
  await bob.goto(ann.url())
  await shows(bob, '#todo li:first-child span', 'Card 20000')
  const opening = await takeReceived()
  await ann.click('#todo li:nth-child(2) [aria-label="move to doing"]')
  await shows(bob, '#doing span', 'Card 19999')
  const moving = await takeReceived()
  t.diagnostic(`opening takes ${opening} bytes, and a move ${moving}`)
  assert.ok(opening < 10_000 && moving > 0 && moving < 1_000)
  await bob.click('#todo [aria-label="older cards"]')
  await shows(bob, '#todo li:first-child span', 'Card 19969')
  await bob.click('#todo li:first-child [aria-label=remove]')
  await shows(ann, 'h2', 'todo (19,998)', 'doing (1)', 'done (0)')
})

test('job queue: one page adds jobs, and the other does them', { skip: NO_BROWSER }, async (t) => {
  // A job lasts until the test ends it. The other page could miss one that lasts a second.
  const held = (html: string) =>
    html.replace(/setTimeout\(resolve, \w+\)/, '(window.finish = resolve)')
  const [client, worker] = await openTwice(
    t,
    'job-queue',
    'ordered/queue',
    'job-queue.aso.ts',
    held
  )
  for (const job of ['resize a.png', 'resize b.png']) {
    await client.fill('[name=work]', job)
    await client.press('[name=work]', 'Enter')
    await shows(client, '[name=work]', '')
  }
  await shows(worker, 'li', 'resize a.png', 'resize b.png')
  await worker.check('[type=checkbox]')
  await shows(client, 'li', 'resize a.png (with another worker)', 'resize b.png')
  for (const job of ['resize a.png', 'resize b.png']) {
    await shows(worker, '[role=status]', `doing ${job}`)
    await worker.evaluate('finish()')
  }
  await shows(client, 'li')
  await shows(worker, '[role=status]', 'waiting for a job')
})

test('private note: its link shows it and takes replies, and the node sees neither', {
  skip: NO_BROWSER
}, async (t) => {
  const html = await readFile(new URL('../private-note/index.html', import.meta.url), 'utf8')
  let node = ''
  const origin = await servePage(t, () => html.replaceAll('http://127.0.0.1:7070', node))
  node = await startNode(t, 'private-note', origin)
  const client = await (await fetch(`${node}/client.js`)).text()
  const browser = await startBrowser(t)
  const open = async (url: string, alter = (frame: string) => frame) => {
    const page = await browser.newPage()
    await page.route('**/client.js', (route) =>
      route.fulfill({ body: client, contentType: 'text/javascript' })
    )
    await page.routeWebSocket(/socket/, (socket) =>
      socket.connectToServer().onMessage((frame) => socket.send(alter(String(frame))))
    )
    await page.goto(url)
    return page
  }
  const ann = await open(origin)
  await ann.fill('textarea', 'Meet at noon')
  const link = await ann.inputValue('[name=link]')
  const bob = await open(link)
  await bob.waitForFunction("document.querySelector('textarea').value === 'Meet at noon'")
  assert.match(await bob.innerText('[role=status]'), /verified/)
  await bob.fill('[name=reply]', '<b>Agreed</b>')
  await bob.press('[name=reply]', 'Enter')
  await shows(ann, 'li', '<b>Agreed</b>')

  const [key = ''] = new URL(link).hash.slice(1).split('~')
  const headers = { authorization: 'Bearer note-visitor' }
  const stored = await (
    await fetch(`${node}/v1/owned/${encodeURIComponent(key)}`, { headers })
  ).text()
  assert.deepEqual([/"encrypted"/.test(stored), /Meet at|Agreed/.test(stored)], [true, false])
  const deceived = await open(link, (frame) => frame.replaceAll('"seq":', '"seq":1'))
  await deceived.waitForFunction(
    "document.querySelector('[role=alert]').textContent.includes('has not signed')"
  )
  assert.equal(await deceived.inputValue('textarea'), '')
})
