// Runs of workflows in a browser: the console operates them, and an application's page follows one
// with the client.
//
// To renew the picture of docs/build/runs.md:
//   SCREENSHOTS=docs/images node --test packages/tools/console/test/runs.test.ts
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createClient } from '@halley/client'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { freePort } from '../../../../test/support/program.ts'
import { until } from '../../../../test/support/wait.ts'
import { type Approve, approveText, LEDGER } from '../../../../test/support/workflow-code.ts'
import { NO_BROWSER, servePage, startBrowser } from '../../../interfaces/client/test/browser.ts'
import { captured, running } from '../../cli/test/captured.ts'

const { SCREENSHOTS } = process.env

const EVIL = '<img src=x onerror=alert(1)>'

test('runs in a browser', { skip: NO_BROWSER, timeout: 500_000 }, async (t) => {
  const folder = temporaryFolder(t)
  const url = `http://127.0.0.1:${await freePort()}`
  const origin = await servePage(
    t,
    () => `<output></output><script type="module">
      import { createClient } from '${url}/client.js'
      const show = (text) => document.querySelector('output').append(text + ';')
      const run = createClient().workflow('approve', 'page')
      run.run(9).then(({ by }) => show('approved by ' + by), (error) => show(error.code))
      for await (const { value } of run.watch()) if (value?.progress) show(value.state + ' ' + value.progress.asked)
    </script>`
  )
  const words = [
    '--data',
    join(folder, 'data'),
    '--http',
    new URL(url).host,
    '--allow-origin',
    origin
  ]
  const start = async () => {
    const program = running(t, [
      'start',
      '--json',
      '--workers',
      '1',
      '--n',
      '1',
      '--r',
      '1',
      '--w',
      '1',
      ...words
    ])
    await program.says('"started"')
    return program
  }
  const node = await start()
  const deploy = async (changes = {}) => {
    await writeFile(join(folder, 'approve.ts'), approveText(changes))
    assert.equal((await captured('deploy', folder, '--node', url)).err, '')
  }
  await writeFile(join(folder, 'ledger.ts'), LEDGER)
  await deploy()
  const client = createClient({ nodes: url, timeoutMs: 120_000 })
  t.after(() => client.close())
  const runOf = (id: string) => client.workflow<Approve>('approve', id)
  const page = await (await startBrowser(t)).newPage({ viewport: { width: 1280, height: 720 } })
  const faults: string[] = []
  page.on('pageerror', (error) => faults.push(String(error.stack)))
  page.on('dialog', (dialog) => faults.push(dialog.message()))

  await t.test('a page gets the progress and the result, although its node is killed', async () => {
    await page.goto(origin)
    await page.getByText('waiting 9;').waitFor()
    await node.stop('SIGKILL')
    await start()
    await runOf('page').signal('answer', { by: 'ann' })
    await page.getByText('completed 9;').waitFor()
    await page.getByText('approved by ANN;').waitFor()
  })

  await t.test(
    'the console lists runs by state, and signals, resumes and cancels them',
    async () => {
      const button = (name: string) => page.getByRole('button', { name, exact: true })
      const act = async (verb: string, fields: Record<string, string> = {}) => {
        await button(`${verb}…`).click()
        for (const [label, text] of Object.entries(fields))
          await page.getByLabel(label, { exact: true }).fill(text)
        await button(`${verb} the run`).click()
      }
      const shows = (state: string) => page.locator('h2 .badge').getByText(state).waitFor()
      for (const id of ['invoice-7', EVIL]) await runOf(id).start(120)
      await until(async () => (await runOf('invoice-7').status()).progress !== undefined)
      await page.goto(`${url}/console#objects.class/approve`)
      await button('1 completed').click()
      await page.getByRole('link', { name: 'page', exact: true }).waitFor()
      await button('2 waiting').click()
      await page.getByRole('link', { name: 'invoice-7', exact: true }).waitFor()
      if (SCREENSHOTS !== undefined)
        await page.screenshot({ path: join(tmpdir(), 'console-runs.png') })
      await page.getByRole('link', { name: 'invoice-7', exact: true }).click()
      await page.getByRole('row', { name: /3 receive answer pending ends in 3 days/ }).waitFor()

      await act('Signal', { Value: '{"name": "bob"}' })
      await shows('failed')
      await page.getByText(/toUpperCase.*at approve\.ts:9/).waitFor()
      await deploy({ first: "'other'" })
      await act('Resume')
      await page.getByRole('alert').getByText('REPLAY_DIFFERS').waitFor()
      await button('Close').click()
      await deploy({ by: 'answer.by ?? answer.name' })
      await act('Resume')
      await shows('completed')
      await page.getByRole('row', { name: /4 call ledger\/invoice-7 add 2 done/ }).waitFor()
      if (SCREENSHOTS !== undefined)
        await page.screenshot({ path: join(SCREENSHOTS, 'console-run.png'), fullPage: true })

      await page.locator('.lead a').click()
      await page.getByRole('link', { name: EVIL, exact: true }).click()
      await button('Cancel…').click()
      await page.getByLabel('Reason', { exact: true }).fill(EVIL)
      await page.getByLabel('End the run immediately').check()
      await button('Cancel the run').click()
      await shows('cancelled')
      await page.getByText('CLEANUP_ABANDONED').waitFor()
      await page.getByText(`the run was cancelled: ${EVIL}`).first().waitFor()
    }
  )

  await t.test('a page that a class serves has nothing of the console’s origin', async () => {
    const script = `const tried = async (act) => { try { await act(); return 'allowed' } catch { return 'refused' } }
      const acts = [() => localStorage.length, () => sessionStorage.length, () => document.cookie, () => fetch('/v1/classes'),
        () => navigator.serviceWorker.register('worker.js'), () => opener.document.title]
      document.querySelector('output').append([self.origin, ...(await Promise.all(acts.map(tried)))].join(' '))`
    const headers = {
      'content-type': 'text/html',
      'content-security-policy': 'sandbox allow-scripts allow-same-origin',
      'set-cookie': 'own=1; Path=/'
    }
    const html = `<output></output><script type="module">${script}</script>`
    await writeFile(
      join(folder, 'site.ts'),
      `import { http } from 'halley-dht/object'
      export default class Site {
        static http = http()
        onRequest() { return new Response(${JSON.stringify(html)}, ${JSON.stringify({ headers })}) }
      }`
    )
    await deploy()
    await page.goto(`${url}/console`)
    const [opened] = await Promise.all([
      page.waitForEvent('popup'),
      page.evaluate("void open('/v1/http/site/main')")
    ])
    const shown = await opened.locator('output:not(:empty)').textContent({ timeout: 120_000 })
    assert.equal(shown, `null${' refused'.repeat(6)}`)
    assert.deepEqual(await page.context().cookies(), [])
  })
  assert.deepEqual(faults, [])
})
