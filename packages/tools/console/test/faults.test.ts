// The console of a real cluster in which a disk hangs, a clock is wrong, and nodes stop.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster } from '../../../../test/faults/force/cluster.ts'
import { until } from '../../../../test/support/wait.ts'
import { NO_BROWSER } from '../../../interfaces/client/test/browser.ts'
import { closePages, openConsole, send, shoot } from './pages.ts'

test('the console shows what ails a cluster', {
  skip: NO_BROWSER || (process.platform !== 'linux' && 'this machine has no /proc'),
  timeout: 500_000
}, async (t) => {
  const names = ['here', 'other', 'odd']
  const cluster = await Cluster.start({
    names,
    placement: 'xor',
    seed: '1',
    hasClocks: true,
    hasSlowDisks: true
  })
  t.after(closePages)
  t.after(() => cluster.close())
  const [node, odd] = [cluster.http('here')!, cluster.http('odd')!]
  const { id } = JSON.parse(await (await fetch(`${odd}/v1/status`)).text())
  const page = await openConsole(t, node, '#network')
  const health = page.getByLabel('Health')
  /**
   * Waits for a state of the odd node. The page is made to ask at once, as when its tab is shown
   * again.
   */
  const shows = (state: string) =>
    until(async () => {
      await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
      const row = page.getByRole('row').filter({ has: page.getByTitle(id) })
      return (await row.getByRole('cell', { name: state, exact: true }).count()) === 1
    }, state)

  await t.test('a node whose disk hangs is sick until it recovers', async () => {
    let puts = 0
    await until(async () => {
      await send(odd, 'PUT', `/v1/objects/ballast-${puts++}`, 1)
      return existsSync(join(cluster.processes.folderOf('odd'), 'halley.log'))
    })
    cluster.setDiskDelay('odd', Number.POSITIVE_INFINITY)
    await send(node, 'PUT', '/v1/objects/late', 1)
    await shows('sick: disk hangs')
    await health
      .getByText(`disk of node ${id.slice(-5)} hangs`)
      .first()
      .waitFor()
    assert.doesNotMatch(await health.innerText(), /may be stopped/)
    assert.equal(await page.getByRole('cell', { name: 'up', exact: true }).count(), 2)
    assert.equal(
      await page.locator('.key-space text', { hasText: `${id.slice(-4)} (sick)` }).count(),
      1
    )
    await shoot(page, 'sick')
    cluster.setDiskDelay('odd', 0)
    await until(async () => {
      await send(odd, 'PUT', `/v1/objects/ballast-${puts++}`, 1)
      return !/disk-/.test(await (await fetch(`${node}/v1/health`)).text())
    })
    await shows('up')
  })

  await t.test('the wrong clock of another node is marked', async () => {
    cluster.setClock('odd', 3_600_000)
    await shows('sick: clock is off')
    await health.getByText(`The clock of node ${id.slice(-5)} is 60 min ahead`).waitFor()
  })

  await t.test('once a node is down, the banner no longer allows a stop', async () => {
    await health.getByText('One node may be stopped safely').waitFor()
    const released = Promise.withResolvers<void>()
    const held = Promise.withResolvers<void>()
    await page.route('**/v1/health', async (route) => {
      held.resolve()
      await released.promise
      await route.continue()
    })
    // From now on no report is in flight that could tell of the stop.
    await shows('sick: clock is off')
    await held.promise
    await cluster.kill('odd')
    await shows('down')
    assert.doesNotMatch(await health.innerText(), /may be stopped/)
    released.resolve()
    await health.getByText('Do not stop a node now').waitFor()
  })

  await t.test(
    'a put to a stopped node gets advice for this page, and keeps its draft',
    async () => {
      await page.getByRole('link', { name: 'Objects', exact: true }).click()
      await page.getByRole('button', { name: 'Put' }).click()
      const dialog = page.getByRole('dialog')
      await dialog.getByLabel('Key', { exact: true }).fill('colour')
      await dialog.getByLabel('Value, as JSON').fill('blue')
      await cluster.kill('here')
      await dialog.getByRole('button', { name: 'Put' }).click()
      await dialog.getByRole('alert').getByText('use the console of another node').waitFor()
      await page.locator('.out-of-date').waitFor()
      assert.doesNotMatch(await page.locator('body').innerText(), /--node/)
      assert.equal(await dialog.getByLabel('Value, as JSON').inputValue(), 'blue')
    }
  )
})
