// The console in a browser, used as people use it, against three real nodes.
//
// To renew the picture of docs/operate/operating.md:
//   SCREENSHOTS=docs/images node --test packages/tools/console/test/console.test.ts
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { createClient, createUser } from '@halley/client'
import { classCode } from '../../../../test/support/class-code.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { NO_BROWSER } from '../../../interfaces/client/test/browser.ts'
import { captured } from '../../cli/test/captured.ts'
import { startProxy } from '../../cli/test/proxy.ts'
import { openConsole, SCREENSHOTS, send, shoot, startNode, startNodes } from './pages.ts'

const SEATS_METHODS = `
  book(seat: number, name: string) {
    if (seat in this.taken) throw new Error('seat ' + seat + ' is taken')
    this.taken[seat] = name
  }
  cancel(seat: number) { delete this.taken[seat] }`

const EVIL = '<img src=x onerror=alert(1)><script>alert(2)</script>\u202e'

test('the console of a tracker shows its swarms', {
  skip: NO_BROWSER,
  timeout: 500_000
}, async (t) => {
  const words = ['--data', temporaryFolder(t), '--http', '127.0.0.1:0', '--tracker', '127.0.0.1:0']
  const { http, bittorrent } = await startNode(t, '--n', '1', '--r', '1', '--w', '1', ...words)
  const page = await openConsole(t, http, '')
  await page.getByRole('heading', { name: 'Key space' }).waitFor()
  await shoot(page, 'opening')
  await page.getByRole('link', { name: 'Tracker', exact: true }).click()
  await page.getByText('No swarm has peers.').waitFor()
  // Swarm 'a' gets a seed, and swarm 'b' two leechers. The page shows the info-hashes in hex: 61…
  // and 62….
  for (const [at, hash] of [...'abb'].entries())
    await fetch(
      `http://${bittorrent.tracker}/announce?info_hash=${hash.repeat(20)}&peer_id=${'p'.repeat(20)}&port=${7001 + at}&left=${at}`
    )
  await page.getByRole('row', { name: 'Leechers 2' }).waitFor()
  await page.getByRole('row', { name: `${'62'.repeat(20)} 0 2 0` }).waitFor()
  assert.deepEqual(await page.locator('tbody code').allInnerTexts(), [
    '62'.repeat(20),
    '61'.repeat(20)
  ])
  await page.getByRole('row', { name: 'http 3' }).waitFor()
  await page.getByRole('group', { name: 'Announcements' }).getByText('IPv4').click()
  await page.locator('.chart .u-legend', { hasText: 'IPv4' }).waitFor({ timeout: 120_000 })
  await shoot(page, 'tracker')

  const announce = (hash: string, port: number) =>
    fetch(
      `http://${bittorrent.tracker}/announce?info_hash=${hash}&peer_id=-TR4000-${'p'.repeat(12)}&port=${port}&left=0`
    )
  // This adds 50 swarms, and 50 peers to swarm 'a', so both lists need a second page. The hashes of
  // the new swarms end with the digits of `at`: 3537 is the hex of '57'.
  for (let at = 10; at < 60; at++)
    await Promise.all([announce(`${'c'.repeat(18)}${at}`, 1), announce('a'.repeat(20), at)])
  await page.getByRole('group', { name: 'Swarms' }).getByText('All').click()
  await page.getByRole('row', { name: `${'63'.repeat(18)}3537` }).waitFor()
  await page.getByRole('button', { name: 'Next' }).click()
  await page.getByRole('row', { name: `${'63'.repeat(18)}3539` }).waitFor()
  assert.equal(await page.locator('tbody code').count(), 2)
  await page.getByLabel('Info-hash').fill(` ${'61'.repeat(20)} `)
  await page.getByLabel('Info-hash').press('Enter')
  await page.getByRole('row', { name: `${'61'.repeat(20)} 51 0 0 trackers` }).waitFor()
  await page.getByRole('row', { name: '127.0.0.1:10 seed trackers Transmission' }).waitFor()
  await shoot(page, 'tracker-peers')
  await page.getByRole('button', { name: 'Next' }).click()
  await page.getByRole('row', { name: '127.0.0.1:7001 seed trackers other' }).waitFor()
  await page.goto(`${http}/console#tracker/typo`)
  await page.getByText('an info-hash has 40 hex digits').waitFor()
})

test('the console shows, changes and tries objects', {
  skip: NO_BROWSER,
  timeout: 500_000
}, async (t) => {
  const [node = '', other = ''] = await startNodes(t, 3)
  const page = await openConsole(t, node)
  const button = (name: string | RegExp) => page.getByRole('button', { name, exact: true })

  await t.test('an empty store says how to begin', async () => {
    await page.getByText('No objects yet.').waitFor()
    assert.match(
      await page.locator('.empty pre').innerText(),
      /^npx halley set colour blue --node http/
    )
  })

  await t.test('what users write stays text', async () => {
    await button('Put').click()
    await page.getByRole('dialog').getByLabel('Key', { exact: true }).fill(EVIL)
    await page
      .getByLabel('Value, as JSON')
      .fill(JSON.stringify({ [EVIL]: EVIL, big: { $bigint: `${2n ** 64n}` } }))
    await page.getByRole('dialog').getByRole('button', { name: 'Put' }).click()
    const shown = page.locator('article pre.value')
    await shown.waitFor()
    const text = await shown.innerText()
    assert.deepEqual(JSON.parse(text.replace('18446744073709551616n', '0')), {
      [EVIL]: EVIL,
      big: 0
    })
    assert.ok(!text.includes('\u202e'))
    assert.equal(await page.locator('main img').count(), 0)
    await send(node, 'DELETE', `/v1/objects/${encodeURIComponent(EVIL)}`)
  })

  await t.test('changes appear, and concurrent versions are merged', async () => {
    const ofNothing = (await send(other, 'GET', '/v1/objects/cart')).headers.get('halley-context')
    await send(node, 'PUT', '/v1/objects/cart', ['apples'])
    await page.goto(`${node}/console#objects/cart`)
    await page.getByText('"apples"').waitFor()
    await send(other, 'PUT', '/v1/objects/cart?set=true', ['apples', 'pears'])
    await page.locator('.changes ins', { hasText: 'pears' }).waitFor()
    await send(other, 'PUT', '/v1/objects/cart', ['plums'], { 'halley-context': ofNothing })
    await page.getByText('2 concurrent versions').waitFor()
    // Siblings are in the order of their writers' ids, which are random.
    const cells = await page.locator('.comparison tbody tr > *').allInnerTexts()
    const column = (at: number) => cells.filter((_, cell) => cell % 3 === at)
    assert.deepEqual(column(0), ['[0]', '[1]'])
    assert.deepEqual([column(1), column(2)].sort(), [
      ['"apples"', '"pears"'],
      ['"plums"', 'absent']
    ])
    await shoot(page, 'siblings')
    await button('Start from this version').first().click()
    await page.getByLabel('Value, as JSON').fill('["apples", "pears", "plums"]')
    await page.getByRole('dialog').getByRole('button', { name: 'Merge' }).click()
    await page.getByText('2 concurrent versions').waitFor({ state: 'detached' })
    const { value } = (await (await send(other, 'GET', '/v1/objects/cart')).json()) as {
      value: unknown
    }
    assert.deepEqual(value, ['apples', 'pears', 'plums'])
  })

  await t.test('an edit changes the value and nothing else', async () => {
    const url = `${node}/v1/objects/session`
    const terms = async () => {
      const { versions, quorum } = JSON.parse(await (await fetch(`${url}/inspect`)).text())
      return [versions.length, versions[0].expiresAt, quorum]
    }
    const body = JSON.stringify({ value: 'before', ttl: '1h', n: 2, r: 1, w: 2 })
    await fetch(url, { method: 'PUT', headers: { 'content-type': 'application/json' }, body })
    const before = await terms()
    await page.goto(`${node}/console#objects/session`)
    await page.getByText('"before"').waitFor()
    await button('Edit').click()
    await page.getByLabel('Value, as JSON').fill('after')
    await page.getByRole('dialog').getByRole('button', { name: 'Put' }).click()
    await page.locator('.card > pre.value', { hasText: 'after' }).waitFor()
    assert.deepEqual(await terms(), before)
    await send(node, 'DELETE', '/v1/objects/session')
  })

  await t.test('code is tried in the page, and deployed', async () => {
    await page.getByRole('link', { name: 'Code', exact: true }).click()
    await page.getByLabel('Start from').selectOption('greeting')
    await page.getByText('The code loads without errors.').waitFor()
    await button('Run onGet').click()
    await button('Start over').waitFor()
    await button('Run onGet').click()
    await page.getByText('"gets": 2').first().waitFor()
    await page.getByText(/^\d+ of 200,000,000$/).waitFor()
    assert.equal((await send(node, 'GET', '/v1/objects/greeting')).status, 404)

    await page.getByRole('textbox', { name: 'Code of the object' }).click()
    await page.keyboard.press('Control+End')
    await page.keyboard.type('}')
    await page.getByText(/the code is invalid: SyntaxError.*line 9/).waitFor()
    assert.equal(await button('Deploy').isDisabled(), true)
    await page.keyboard.press('Backspace')
    await page.getByText('The code loads without errors.').waitFor()
    await page.keyboard.type('comet.setT')
    await page.getByRole('option', { name: /^setTimer/ }).waitFor()
    await page.getByText('Sets a timer, which runs').waitFor()
    await page.keyboard.press('Escape')
    for (const _ of 'comet.setT') await page.keyboard.press('Backspace')
    await page.getByText('The code loads without errors.').waitFor()

    await button('Deploy').click()
    await page.getByText('This creates the object').waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Deploy' }).click()
    await page.getByRole('link', { name: 'Open the object' }).click()
    await page.getByText('An active object').waitFor()
    await button('Get').click()
    await page.getByText(/The onGet handler ran on node/).waitFor()
    if (SCREENSHOTS !== undefined) await page.screenshot({ path: join(SCREENSHOTS, 'console.png') })
  })

  await t.test('the network shows its health, and the way of a get', async () => {
    await page.getByRole('link', { name: 'Network', exact: true }).click()
    await page.getByText('All copies are where they belong.').waitFor()
    await button('Send a get').click()
    await page.getByText(/^The request took/).waitFor()
    await eventually(async () => {
      assert.equal(await page.locator('.key-space > circle').count(), 4)
      assert.equal(await page.locator('summary', { hasText: '/ip4/127.0.0.1/tcp/' }).count(), 3)
    })
  })

  await t.test('the metrics of the last hour are drawn', async () => {
    await page.getByRole('link', { name: 'Metrics', exact: true }).click()
    await page.locator('.chart canvas').nth(5).waitFor()
    await page.getByRole('heading', { name: 'Request rate' }).waitFor()
  })

  await t.test('a simulated network splits and heals in the page', async () => {
    await page.getByRole('link', { name: 'Play', exact: true }).click()
    const node = (name: string) => page.getByRole('region', { name, exact: true })
    await node('n0').getByRole('button', { name: 'Put' }).click()
    await node('n1').getByText('"apples"').waitFor()
    await button('Split the network').click()
    await button('Heal the network').waitFor()
    await node('n1').getByRole('button', { name: 'Put' }).click()
    await node('n3').getByRole('button', { name: 'Put' }).click()
    await page.getByText('The copies differ.').waitFor()
    await button('Heal the network').click()
    await button('Let an hour pass').click()
    await page.getByText('All copies are identical.').waitFor()
    await node('n1').getByRole('button', { name: 'Get' }).click()
    await page.locator('.log code').waitFor()
    assert.deepEqual(JSON.parse(await page.locator('.log code').innerText()), {
      words: ['apples', 'pears', 'plums']
    })
  })

  await t.test(
    'an ordered object is played: the majority serves, and the minority says why not',
    async () => {
      await page.getByLabel('Ordered').click()
      await page.getByText('served only where a majority').waitFor()
      const node = (name: string) => page.getByRole('region', { name, exact: true })
      await button('Split the network').click()
      await button('Heal the network').waitFor()
      await page.getByLabel('Value to put').fill('{"add": "served"}')
      await node('n3').getByRole('button', { name: 'Put' }).click()
      await page.locator('.side:last-child').getByText('"served"').first().waitFor()
      await page.getByLabel('Value to put').fill('{"add": "refused"}')
      await node('n1').getByRole('button', { name: 'Put' }).click()
      await page.getByRole('alert').getByText('NO_MAJORITY').waitFor()
      await shoot(page, 'play')
      await button('Heal the network').click()
      await node('n1').getByRole('button', { name: 'Get' }).click()
      assert.deepEqual(JSON.parse(await page.locator('.log code').innerText()), {
        words: ['served']
      })
    }
  )

  await t.test('looking at the console creates no groups', async () => {
    await page.goto(`${node}/console#objects.ordered/cart`)
    await page.getByText('There is no object under').waitFor()
    assert.deepEqual(await (await send(node, 'GET', '/v1/groups')).json(), { groups: [] })
  })

  await t.test('an ordered object is put, listed, watched, edited and deleted', async () => {
    const dialog = page.getByRole('dialog')
    await page.goto(`${node}/console#objects`)
    await button('Put').click()
    await dialog.getByLabel('Key', { exact: true }).fill('cart')
    await dialog.getByLabel('Ordered').check()
    await page.getByLabel('Value, as JSON').fill('first')
    await dialog.getByRole('button', { name: 'Put' }).click()
    await page.locator('.keys a', { hasText: /^cart\s*ordered/ }).waitFor()
    await page.getByRole('cell', { name: 'leader' }).waitFor()
    const put = await send(other, 'PUT', '/v1/ordered/cart', 'second')
    await page.locator('.changes ins', { hasText: 'second' }).waitFor()
    await page
      .locator('dt:text("Revision") + dd', { hasText: `${put.headers.get('halley-revision')}` })
      .waitFor()
    await button('Edit').click()
    await page.getByLabel('Value, as JSON').fill('third')
    await dialog.getByRole('button', { name: 'Put' }).click()
    await page.locator('.card > pre.value', { hasText: 'third' }).waitFor()
    await button('Delete').click()
    await dialog.getByRole('button', { name: 'Delete' }).click()
    await page.getByText('Choose an object').waitFor()
    assert.equal((await send(other, 'GET', '/v1/ordered/cart')).status, 404)
    assert.equal((await send(other, 'GET', '/v1/objects/cart')).status, 200)
  })

  await t.test('ordered code is tried and deployed, and the network shows the groups', async () => {
    await page.getByRole('link', { name: 'Code', exact: true }).click()
    await page.getByLabel('Ordered').check()
    await button('Run onGet').click()
    await page.getByRole('alert').getByText('ORDERED_UNSUPPORTED').waitFor()
    await page.getByRole('alert').getByText('The message names the alternative').waitFor()
    await page.getByLabel('Start from').selectOption('lease')
    await button('Deploy').click()
    await page.getByText('This creates the object').waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Deploy' }).click()
    await page.getByRole('link', { name: 'Open the object' }).click()
    await page.getByLabel('Payload, as JSON').fill('{"who": "ann", "forMs": 60000}')
    await button('Get').click()
    await page.locator('.changes ins', { hasText: 'ann' }).waitFor()
    await shoot(page, 'object')
    await page.getByRole('link', { name: 'Show in the network' }).click()
    await page.getByText('16 of 16 serving').waitFor()
    await button('Send a get').click()
    await page.getByText('confirmed with a majority').waitFor()
    await shoot(page, 'network')
  })

  await t.test('keys are grouped by prefix, and a large value folds', async () => {
    const rows = Array.from({ length: 20_000 }, (_, id) => ({
      id,
      name: `row ${id}`.padEnd(30, '.')
    }))
    await send(node, 'PUT', '/v1/objects/user:ann', { rows, note: 'long '.repeat(10_000) })
    await send(node, 'PUT', '/v1/objects/user:bo', 1)
    await page.goto(`${node}/console#objects`)
    await button(/^user:… 2 objects/).click()
    await page
      .getByRole('link', { name: /^user:ann/ })
      .last()
      .click()
    await button('… 19,900 more').waitFor()
    await shoot(page, 'large')
    assert.ok((await page.locator('.value *').count()) < 2_000)
    await button('rows').click()
    await button('… 20,000 items').waitFor()
    await button('… 49,500 more characters').waitFor()
    await button('Up').click()
  })

  await t.test('methods are called, and a rollout is followed and taken back', async () => {
    const file = join(temporaryFolder(t), 'seats.ts')
    const deploy = async (more: string, query = '') => {
      await writeFile(
        file,
        `export default class Seats { taken: Record<number, string> = {}; ${SEATS_METHODS}; ${more} }`
      )
      const put = {
        method: 'PUT',
        headers: { 'content-type': 'text/javascript' },
        body: await readObject(file)
      }
      assert.equal((await fetch(`${node}/v1/classes/seats${query}`, put)).status, 200)
    }
    await deploy('')
    for (let at = 1; at <= 8; at++) {
      const post = {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: '[1, "Bo"]'
      }
      await fetch(`${other}/v1/classes/seats/concert-${at}/book`, post)
    }
    await page.getByRole('link', { name: /^seats\s*class/ }).click()
    await page.getByText('Version 1 is on 8 of 8 instances.').waitFor()
    await page.getByLabel('Id', { exact: true }).fill(EVIL)
    await button('Open').click()
    await page.getByText('It does not exist until a method changes it.').waitFor()
    await page.getByLabel('seat: number').fill('12')
    await page.getByLabel('name: string').fill('007')
    await button('Call').click()
    await page.getByText('"12": "007"').waitFor()
    await page.getByText('of the class seats, version 1.').waitFor()
    await button('Call').click()
    await page.getByRole('alert').getByText('seat 12 is taken').waitFor()
    await shoot(page, 'instance')
    const instance = page.url()
    await page.goto(`${node}/console#objects.class/seats`)
    const failure = page.getByRole('row', {
      name: /^1 seat 12 is taken .* in book, at seats\.ts:3/
    })
    // `book` was called ten times, eight by the loop and two from the page, and has failed once.
    await page.getByRole('row', { name: /^book 10 1 / }).waitFor()
    await shoot(page, 'failures')
    await failure.getByRole('link').click()
    await page.waitForURL((url) => url.href === instance)

    await deploy(`onUpgrade() { if (12 in this.taken) throw new Error(${JSON.stringify(EVIL)}) }`)
    await page.getByRole('link', { name: 'seats', exact: true }).click()
    await page.getByText('Version 2 is on 8 of 9 instances, with 1 to upgrade.').waitFor()
    await page.getByText('These instances failed to upgrade').waitFor()
    assert.equal(await page.locator('main img').count(), 0)
    await page.getByLabel('Show only outdated instances').check()
    await page.locator('.instances:not(:has(li + li))', { hasText: 'version 1' }).waitFor()
    await shoot(page, 'failed')
    await button('Roll back…').click()
    await button('Roll back').click()
    await page.getByText('Version 3 is on 9 of 9 instances.').waitFor()
    assert.ok(
      await page.getByLabel('Show only outdated instances').isChecked(),
      'a rollout keeps the choice'
    )

    await deploy('count() { return Object.keys(this.taken).length }', '?percent=50')
    await page
      .getByText(/^Version 4 is on \d of 9 instances. The rollout covers 50 % of them/)
      .waitFor()
  })

  await t.test('a failed message, and an answer that waits, are shown', async () => {
    const code = `export default {
      onPut() { comet.send(${JSON.stringify(EVIL)}).hello() },
      onAnswer() { throw new Error('not yet') }
    }`
    const put = { method: 'PUT', headers: { 'content-type': 'text/javascript' }, body: code }
    assert.ok((await fetch(`${node}/v1/ordered/sender`, put)).ok)
    await page.goto(`${node}/console#objects.ordered/sender`)
    await page.getByText('Outbox: 1 waiting').waitFor()
    await page
      .locator('.card p', { hasText: /onAnswer of the message hello to .*not yet/ })
      .waitFor()
    await page.getByText('Failed messages and webhooks').waitFor()
    // The editor surrounds the control character in the code with images of its own.
    assert.equal(await page.locator('main img:not(.cm-widgetBuffer)').count(), 0)
    await shoot(page, 'outbox')
    await send(node, 'DELETE', '/v1/ordered/sender')
  })

  await t.test('a timer that fails is shown', async () => {
    const code = await classCode(`import { comet } from 'halley-dht/object'
      export default class Alarm {
        set() { comet.setTimer('ring', { after: '1s' }) }
        onTimer() { throw new Error('no bell') }
      }`)
    const post = (method: string, path: string, body: unknown) =>
      fetch(`${node}/v1/classes/${path}`, {
        method,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body)
      })
    assert.ok((await post('PUT', 'alarm', { code })).ok)
    assert.ok((await post('POST', 'alarm/early/set', [])).ok)
    const inspected = async () => (await fetch(`${node}/v1/ordered/alarm%2Fearly/inspect`)).text()
    await until(async () => (await inspected()).includes('"failures"'))
    await page.goto(`${node}/console#objects.ordered/alarm%2Fearly`)
    await page.getByText(/Failed attempts: \d/).waitFor()
  })

  await t.test('an object is deleted', async () => {
    await page.goto(`${node}/console#objects/cart`)
    // The object that was shown before has such a button too.
    await page.getByText('"plums"').first().waitFor()
    await button('Delete').click()
    await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
    await page.getByText('Choose an object').waitFor()
    assert.equal((await send(other, 'GET', '/v1/objects/cart')).status, 404)
  })

  await t.test('it fits on a telephone', async () => {
    await page.setViewportSize({ width: 390, height: 800 })
    for (const section of [
      'objects',
      'objects/greeting',
      'objects.class/seats',
      'objects.ordered/seats%2Fconcert-1',
      'network',
      'code',
      'figures',
      'play'
    ]) {
      // Otherwise the heading could still be that of the section before.
      await page.goto('about:blank')
      await page.goto(`${node}/console#${section}`)
      await page.locator('main :is(h1, h2):visible').first().waitFor()
      const width = await page.evaluate('document.documentElement.scrollWidth')
      assert.equal(width, 390, section)
    }
  })
})

test('with tokens, the console shows what the token allows', {
  skip: NO_BROWSER,
  timeout: 300_000
}, async (t) => {
  const file = join(temporaryFolder(t), 'tokens')
  await writeFile(file, 'read reader\noperate operator\ncall:seats visitor\n')
  const [node = ''] = await startNodes(t, 1, '--n', '1', '--r', '1', '--w', '1', '--tokens', file)
  const page = await openConsole(t, node)
  const enter = async (token: string) => {
    await page.getByLabel('This node requires an access token').fill(token)
    await page.getByRole('button', { name: 'Continue' }).click()
  }
  await enter('guessed')
  await page.getByText('does not recognize this token').waitFor()
  await enter('reader')
  await page.getByText('Listing keys needs').waitFor()
  assert.equal(await page.getByRole('button', { name: 'Put' }).count(), 0)
  await page.getByRole('button', { name: 'Forget the token' }).click()
  await enter('visitor')
  await page.getByText('The code loads without errors.').waitFor()
  assert.deepEqual(await page.getByRole('navigation').getByRole('link').allInnerTexts(), [
    'Code',
    'Play'
  ])
  await page.getByRole('button', { name: 'Forget the token' }).click()
  await enter('operator')
  await page.getByText('No objects yet.').waitFor()
})

test('at an address that serves only objects, the console has no sections for operators [release]', {
  skip: NO_BROWSER,
  timeout: 300_000
}, async (t) => {
  const file = join(temporaryFolder(t), 'tokens')
  await writeFile(file, 'read reader\n')
  const [node = ''] = await startNodes(t, 1, '--tokens', file, '--http-admin', '127.0.0.1:0')
  const page = await openConsole(t, node)
  await page.getByLabel('This node requires an access token').fill('reader')
  await page.getByRole('button', { name: 'Continue' }).click()
  await page.getByText('Keys are listed only at').waitFor()
  const sections = await page.getByRole('navigation').getByRole('link').allInnerTexts()
  assert.deepEqual(sections, ['Objects', 'Code', 'Play'])
})

test('the console works under the path prefix of a proxy [release]', {
  skip: NO_BROWSER,
  timeout: 300_000
}, async (t) => {
  const [node = ''] = await startNodes(t, 1, '--n', '1', '--r', '1', '--w', '1')
  await send(node, 'PUT', '/v1/objects/colour', 'blue')
  const page = await openConsole(t, (await startProxy(t, node)).url.slice(0, -1))
  await page.getByRole('link', { name: 'colour' }).click()
  await page.getByText('"blue"').first().waitFor()
  await send(node, 'PUT', '/v1/objects/colour?set=true', 'green')
  await page.getByText('"green"').first().waitFor()
})

test('the console shows the limits of the node that apply, and warns of mistakes [release]', {
  skip: NO_BROWSER,
  timeout: 300_000
}, async (t) => {
  const [node] = (await startNodes(t, 1, '--n', '1', '--max-instructions', '250000')) as [string]
  await send(node, 'PUT', '/v1/objects/large', 'word '.repeat(30_000))
  const page = await openConsole(t, node)
  await page.goto(`${node}/console#objects/large`)
  await page.getByText(/^1\d\d KB of 1(\.0)? MB$/).waitFor()

  await page.getByRole('link', { name: 'Code', exact: true }).click()
  await page.getByRole('textbox', { name: 'Code of the object' }).click()
  await page.keyboard.press('Control+A')
  await page.keyboard.press('Backspace')
  await page.keyboard.insertText('export default { onGet() { globalThis.n = 1 } }')
  await page.getByText(/^Line 1: a handler changes globalThis, which is forgotten/).waitFor()
  await page.getByRole('button', { name: 'Run onGet' }).click()
  await page.getByText(/^\d+ of 250,000$/).waitFor()

  // An ordered object never merges.
  await page.getByRole('textbox', { name: 'Code of the object' }).click()
  await page.keyboard.press('Control+A')
  await page.keyboard.press('Backspace')
  await page.keyboard.insertText('export default { n: 0, onMerge() { this.n = Math.random() } }')
  const aboutMerges = page.getByText(/^Line 1: .*onMerge/)
  await aboutMerges.waitFor()
  await page.getByLabel('Ordered').check()
  await aboutMerges.waitFor({ state: 'detached' })
})

test('the console acts as a user', { skip: NO_BROWSER, timeout: 500_000 }, async (t) => {
  const [node = ''] = await startNodes(t, 1, '--n', '1')
  const code = 'export default { onGet: ({ user, claims }) => user + " is " + claims.role }'
  await fetch(`${node}/v1/objects/who`, {
    method: 'PUT',
    headers: { 'content-type': 'text/javascript' },
    body: code
  })
  const page = await openConsole(t, node)
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  await button('Act as…').click()
  await page.getByLabel('User', { exact: true }).fill('ann')
  await page.getByLabel('Claims, as JSON').fill('{role: admin}')
  await button('Apply').click()
  await page.getByText('Claims must be a JSON object.').waitFor()
  await page.getByLabel('Claims, as JSON').fill('{"role": "admin"}')
  await button('Apply').click()
  await button('Acting as ann').waitFor()
  for (const [section, action] of [
    ['objects', 'Get'],
    ['code', 'Run onGet']
  ] as const) {
    await page.goto(`${node}/console#${section}/who`)
    if (section === 'code') await page.locator('.cm-content', { hasText: 'claims.role' }).waitFor()
    await button(action).click()
    await page.getByText('"ann is admin"').waitFor()
  }
})

test('the console and `halley inspect` show who has joined [release]', {
  skip: NO_BROWSER,
  timeout: 500_000
}, async (t) => {
  const [node = ''] = await startNodes(t, 1, '--n', '1', '--r', '1', '--w', '1')
  const body = await readObject(
    new URL('../../../interfaces/client/test/rooms/board.ts', import.meta.url)
  )
  await fetch(`${node}/v1/classes/board`, {
    method: 'PUT',
    headers: { 'content-type': 'text/javascript' },
    body
  })
  const client = createClient({ nodes: node, user: await createUser() })
  t.after(() => client.close())
  const ann = client.room('board', 'plans', { args: ['Ann'], presence: { x: 1, y: 2 } })
  const eve = client.room('board', 'plans', { args: [EVIL], presence: '\u001b[2J\u009b' })
  await Promise.all([ann.ready, eve.ready])
  const page = await openConsole(t, node)
  await page.goto(`${node}/console#objects.ordered/board%2Fplans`)
  const card = page.locator('.card', { has: page.getByRole('heading', { name: 'Connections' }) })
  await card.getByText('<img src=x').waitFor()
  ann.setPresence({ x: 31_337, y: 2 })
  await card.getByText('31337').waitFor()
  await shoot(page, 'connections')

  const { out: printed } = await captured('inspect', 'board/plans', '--ordered', '--node', node)
  assert.match(printed, /^connections: 2$/m)
  assert.match(printed, new RegExp(`${ann.id} .* 127.0.0.1 .* "Ann" +{"x":31337,"y":2}`))
  assert.doesNotMatch(printed, /[\u009b\u202e]/)
  await eve.leave()
  await card.getByText('<img src=x').waitFor({ state: 'detached' })
})

test('the console queries the indexes of a class [release]', {
  skip: NO_BROWSER,
  timeout: 500_000
}, async (t) => {
  const [node = ''] = await startNodes(t, 1, '--n', '1', '--r', '1', '--w', '1')
  const code = await readObject(new URL('../../../../examples/auction/lot.ts', import.meta.url))
  await fetch(`${node}/v1/classes/lot`, {
    method: 'PUT',
    body: code,
    headers: { 'content-type': 'text/javascript' }
  })
  const call = async (path: string, ...args: unknown[]) => {
    const headers = { 'content-type': 'application/json' }
    const answer = await fetch(`${node}/v1/classes/lot/${path}`, {
      method: 'POST',
      body: JSON.stringify(args),
      headers
    })
    assert.equal(answer.status, 200, await answer.text())
  }
  const start = Date.now()
  const endOf = (hours: number) => new Date(start + hours * 3_600_000).toISOString()
  for (let at = 1; at <= 22; at++)
    await call(`lot-${at}/offer?user=sam`, at === 2 ? EVIL : `Vase ${at}`, 1, endOf(at))
  for (const [at, user] of ['ann', 'anton', '12'].entries())
    await call(`lot-${at + 1}/bid?user=${user}`, 5)
  const page = await openConsole(t, node)
  await page.goto(`${node}/console#objects.class/lot`)
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const instances = page.getByRole('table', { name: 'Entries' }).getByRole('rowheader')
  const shows = (...lots: number[]) =>
    until(
      async () => String(await instances.allInnerTexts()) === String(lots.map((at) => `lot-${at}`))
    )
  const ask = async (field: string, text: string) => {
    await page.getByLabel(field).fill(text)
    await button('Query').click()
  }
  await page.getByRole('row', { name: /ending endsAt ready 22/ }).waitFor()
  await shows(...Array.from({ length: 20 }, (_, at) => at + 1))
  await button('Next').click()
  await shows(21, 22)
  await page.getByLabel('Highest first').check()
  await ask('endsAt', `>= ${endOf(2)} < ${endOf(5)}`)
  await shows(4, 3, 2)
  await shoot(page, 'indexes')
  await ask('endsAt', 'soon')
  await page.getByText('"soon" is not a date').waitFor()
  await page.getByRole('group', { name: 'Index' }).getByText('bids').click()
  await ask('bids.user', 'an*')
  await shows(1, 2)
  await ask('bids.user', '12')
  await shows(3)
})

test('on an open network, the console marks what its node cannot see, and shows no error [release]', {
  skip: NO_BROWSER,
  timeout: 500_000
}, async (t) => {
  // A node that listens on a name counts as reachable by strangers.
  const open = ['--listen', '/dns4/localhost/tcp/0', '--n', '1', '--r', '1', '--w', '1']
  const [node = ''] = await startNodes(t, 2, ...open)
  const code = await classCode(`import { comet, indexes } from 'halley-dht/object'
    export default class Player {
      score = 0
      static indexes = indexes({ best: { key: ['score'] } })
      win() { comet.rows.put('last', ++this.score) }
    }`)
  const headers = { 'content-type': 'text/javascript' }
  await until(
    async () =>
      (await fetch(`${node}/v1/classes/player`, { method: 'PUT', body: code, headers })).ok
  )
  // With N = 1, only one of the two nodes stores each instance. This creates players until one
  // lands at the other node, which refuses to show its rows to the console's node.
  let id = 0
  await until(async () => {
    await send(node, 'POST', `/v1/classes/player/${++id}/win`)
    return (await send(node, 'GET', `/v1/ordered/player%2F${id}/rows`)).status === 403
  })
  const page = await openConsole(t, node)
  const marks = async (hash: string, ...parts: string[]) => {
    await page.goto(`${node}/console#${hash}`)
    for (const part of parts) await page.getByText(`This node cannot see ${part}`).first().waitFor()
    assert.deepEqual(await page.locator('.problem').allInnerTexts(), [])
  }
  await marks('objects.class/player', 'all instances', 'the entries of', 'all ordered objects')
  await shoot(page, 'open-class')
  await marks(`objects.ordered/player%2F${id}`, 'the state', 'this data.')
  await shoot(page, 'open-instance')
})

test('the console pages through the rows of an object, and follows them [release]', {
  skip: NO_BROWSER,
  timeout: 500_000
}, async (t) => {
  const [node = ''] = await startNodes(t, 1, '--n', '1')
  const code =
    'export default { onUpdate(keys) { for (const key of keys) comet.rows.put(key, { of: key }) } }'
  await fetch(`${node}/v1/ordered/shelf`, {
    method: 'PUT',
    headers: { 'content-type': 'text/javascript' },
    body: code
  })
  const keys = Array.from({ length: 25 }, (_, at) => `row/${10 + at}`)
  await send(node, 'PUT', '/v1/ordered/shelf', keys, { 'halley-update': 'true' })
  const page = await openConsole(t, node)
  await page.goto(`${node}/console#objects.ordered/shelf`)
  const row = (key: string) => page.locator('figcaption', { hasText: key })
  await row('row/29').waitFor()
  await shoot(page, 'rows')
  await page.getByRole('button', { name: 'Next' }).click()
  await row('row/34').waitFor()
  assert.equal(await row('row/').count(), 5)
  await page.getByLabel('Rows whose keys begin with').fill('<img')
  await page.getByText('No rows match.').waitFor()
  await page.getByRole('article').getByRole('button', { name: 'Update' }).click()
  await page.getByLabel('Value, as JSON').fill(JSON.stringify([EVIL]))
  await page.getByRole('dialog').getByRole('button', { name: 'Update' }).click()
  await row('<img src=x').waitFor()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await page.getByText('26 rows').waitFor()
})

test('the console looks stale while its node hangs, and recovers', {
  skip: NO_BROWSER,
  timeout: 500_000
}, async (t) => {
  const [node] = await startNodes(t, 1, '--n', '1', '--r', '1', '--w', '1')
  const proxy = await startProxy(t, node!)
  const page = await openConsole(t, proxy.url.slice(0, -1), '#network')
  const [health, notice] = [page.getByLabel('Health'), page.locator('.out-of-date')]
  await page.locator('.health.good').waitFor()
  const held: (() => void)[] = []
  proxy.handle = (_path, _response, pass) => held.push(pass)
  await notice.getByText('The node is not responding').waitFor()
  await health.getByText('unknown').waitFor()
  assert.doesNotMatch(await health.innerText(), /may be stopped/)
  assert.equal(await page.locator('main.stale').count(), 1)
  await shoot(page, 'hung')
  proxy.handle = (_path, _response, pass) => pass()
  for (const pass of held) pass()
  await notice.waitFor({ state: 'detached' })
  await page.locator('.health.good').waitFor()

  const reported = {
    summary: '',
    copies: { short: [], unknown: 0 },
    beforeStop: [],
    warnings: [],
    problems: [
      {
        kind: 'disk-full',
        level: 'error',
        nodes: [],
        message: 'no room',
        remedy: 'Add some.',
        effects: ['failing']
      }
    ]
  }
  proxy.handle = (path, response, pass) =>
    path === '/v1/health' ? response.end(JSON.stringify(reported)) : pass()
  await page.reload()
  await page.locator('.health:not(.good)').getByText('Requests fail: no room').waitFor()
})
