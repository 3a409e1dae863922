// Two people use the editor in two browsers, at two gateways of a cluster of three processes, while
// the document's leader is killed.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import type { Page } from 'playwright-core'
import { build, type Rolldown } from 'vite'
import {
  NO_BROWSER,
  servePage,
  startBrowser
} from '../../packages/interfaces/client/test/browser.ts'
import { startProxy } from '../../packages/interfaces/client/test/proxy.ts'
import { Processes, type Started } from '../../test/faults/force/processes.ts'
import { temporaryFolder } from '../../test/support/folder.ts'
import { eventually, until } from '../../test/support/wait.ts'

/** The page as vite builds it, with its script inline. */
async function builtPage(): Promise<string> {
  const options = { root: import.meta.dirname, configFile: false, logLevel: 'error' } as const
  const { output } = (await build({
    ...options,
    build: { write: false, minify: false }
  })) as Rolldown.RolldownOutput
  const html = String(output.find((file) => file.type === 'asset')?.source)
  return html.replace(
    /<script.*<\/script>/,
    () => `<script type="module">${output[0].code}</script>`
  )
}

/** Without the names that the editor shows beside the cursors. */
function textOf(page: Page): Promise<string> {
  return page.evaluate(`[...document.querySelectorAll('.cm-line')].map((line) => {
    const copy = line.cloneNode(true)
    for (const caret of copy.querySelectorAll('.cm-ySelectionCaret')) caret.remove()
    return copy.textContent
  }).join('\\n')`)
}

async function shows(pages: readonly Page[], text: string): Promise<void> {
  for (const page of pages) {
    await eventually(async () => assert.equal(await textOf(page), text))
    await page.getByRole('status').getByText('saved', { exact: true }).waitFor()
  }
}

test('shared document: two browsers keep all edits through the loss of the leader', {
  skip: NO_BROWSER
}, async (t) => {
  const [html, readme] = [
    await builtPage(),
    await readFile(new URL('README.md', import.meta.url), 'utf8')
  ]
  const tokens = join(temporaryFolder(t), 'tokens')
  await writeFile(tokens, `operate operator\n${/call:[\w-]+ [\w-]+/.exec(readme)}\n`)
  let served = ''
  const origin = await servePage(t, () => served)
  const processes = await Processes.create()
  t.after(() => processes.close())
  const nodes: Started[] = []
  const flags = ['--tokens', tokens, '--allow-origin', origin, '--groups', '1']
  for (const name of 'abc') nodes.push(await processes.start(name, nodes[0]?.addresses, flags))
  const ask = async ({ http }: Started, method: string, path: string, body?: string) => {
    const headers = {
      authorization: 'Bearer operator',
      ...(body && { 'content-type': 'text/javascript' })
    }
    const answer = await fetch(`${http}/v1/${path}`, { method, headers, body: body ?? null })
    // biome-ignore lint/suspicious/noExplicitAny: each route has its own answer
    const json: any = await answer.json()
    assert.ok(answer.ok, JSON.stringify(json))
    return json
  }
  const first = nodes[0] as Started
  await until(async () => (await ask(first, 'GET', 'status')).peers === 2)
  const code = await readObject(new URL('shared-document.ts', import.meta.url))
  await eventually(() => ask(first, 'PUT', 'classes/shared-document', code))
  const isCurrent = ({ state }: { state: string }) => state === 'current'
  const leaderId = await until(async () => {
    const [group] = (await ask(first, 'GET', 'groups')).groups
    return group.members.filter(isCurrent).length === 3 && group.leader
  })
  const leader = nodes.find(({ id }) => id === leaderId) as Started
  const [second, third] = nodes.filter((node) => node !== leader) as [Started, Started]

  // Each page has a browser context of its own, and so shares nothing with the other.
  const browser = await startBrowser(t)
  const open = async (name: string, ...gateways: string[]) => {
    served = html.replace(
      /["']http:\/\/127\.0\.0\.1:7070["'](?=\])/,
      gateways.map((url) => `"${url}"`).join()
    )
    const page = await browser.newPage()
    await page.goto(origin)
    await page.fill('[name=name]', name)
    await page.focus('.cm-content')
    return page
  }
  // Ann loses her gateway together with the leader. Her spare one opens only shortly before,
  // because a slow leader would send her there.
  const spare = await startProxy(t, third.http)
  spare.badGateways = Number.POSITIVE_INFINITY
  const [ann, bob] = [
    await open('Ann', leader.http, spare.url),
    await open('<b>Bob</b>', second.http)
  ]
  await ann.keyboard.type('milk\ntea')
  await shows([ann, bob], 'milk\ntea')
  const { connections } = await ask(second, 'GET', 'rooms/shared-document/notes')
  assert.deepEqual(
    connections.map(({ gateway }: { gateway: string }) => gateway).sort(),
    [leader.id, second.id].sort()
  )

  await bob.keyboard.press('Control+End')
  await ann.keyboard.press('ArrowUp')
  await ann.keyboard.press('End')
  const [hers, his] = [
    ', two eggs, butter and a loaf of bread',
    ', coffee, cocoa and some orange juice'
  ]
  const typing = Promise.all([
    ann.keyboard.type(hers, { delay: 60 }),
    bob.keyboard.type(his, { delay: 60 })
  ])
  await until(async () => (await textOf(bob)).includes('two'))
  spare.badGateways = 0
  await processes.kill(leader)
  await typing
  const text = `milk${hers}\ntea${his}`
  await shows([ann, bob], text)
  assert.equal((await ask(second, 'POST', 'classes/shared-document/notes/text')).value, text)

  const listed = (page: Page, elements: string, ...names: string[]) =>
    eventually(async () =>
      assert.deepEqual((await page.locator(elements).allTextContents()).sort(), names)
    )
  await listed(bob, 'li', '<b>Bob</b>', 'Ann')
  await listed(ann, '.cm-ySelectionInfo', '<b>Bob</b>')
  if (process.env.SCREENSHOTS)
    await ann.screenshot({ path: join(process.env.SCREENSHOTS, 'shared-document.png') })
  await bob.close()
  await listed(ann, 'li', 'Ann')
  await listed(ann, '.cm-ySelectionInfo')

  await ann.keyboard.press('Control+End')
  await ann.keyboard.insertText(`${'x'.repeat(999)}\n`.repeat(600))
  await ann.getByRole('status').getByText('unsaved edits').waitFor()
  await ann.keyboard.press('Control+z')
  await ann.keyboard.type('!')
  await ann.getByRole('status').getByText('saved', { exact: true }).waitFor()

  await ann.goto(`${origin}?view`)
  await ann.getByRole('status').getByText('read-only').waitFor()
  assert.equal(await ann.getAttribute('.cm-content', 'contenteditable'), 'false')
  assert.match(await textOf(ann), /^milk[^x]*!$/)
})
