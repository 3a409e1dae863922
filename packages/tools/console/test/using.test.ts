// What the console promises its user, in a browser against a real node: plain data, a page that
// follows each action, drafts and focus that stay, fitting advice, and the rules of objects.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually, until } from '../../../../test/support/wait.ts'
import { NO_BROWSER } from '../../../interfaces/client/test/browser.ts'
import { openConsole, send, shoot, startNodes } from './pages.ts'

const CART = `export default {
  title: crdt.latest('Cart'), tags: crdt.set(), items: crdt.map(crdt.counter()),
  best: crdt.max(0), first: crdt.min(), owner: { visits: crdt.counter() },
  onUpdate(item) {
    this.tags.add(item)
    this.items.set(item, 2)
    this.first ??= new Date(0)
  }
}`

const TICKETS = 'export default { next: 1, onUpdate() { comet.answer(this.next++) } }'

test('the console serves its user', { skip: NO_BROWSER, timeout: 500_000 }, async (t) => {
  const [node = ''] = await startNodes(t, 1, '--n', '1', '--r', '1', '--w', '1', '--groups', '1')
  const page = await openConsole(t, node)
  const dialog = page.getByRole('dialog')
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const inDialog = (name: string) => dialog.getByRole('button', { name, exact: true })
  const valueField = page.getByLabel('Value, as JSON')
  const editor = page.locator('.cm-content')
  const section = (name: string) => page.getByRole('navigation').getByRole('link', { name }).click()
  const open = async (hash: string) => {
    await page.goto('about:blank')
    await page.goto(`${node}/console#${hash}`)
  }
  const post = async (method: string, path: string, body: object) => {
    const headers = { 'content-type': 'application/json' }
    const answer = await fetch(`${node}/v1/${path}`, {
      method,
      headers,
      body: JSON.stringify(body)
    })
    assert.equal(answer.status, 200, await answer.text())
  }
  const stored = async (key: string) =>
    JSON.parse(await (await send(node, 'GET', `/v1/objects/${key}`)).text())
  const shownValue = async () =>
    (await page.locator('.card > pre.value').first().innerText()).replace(/\s/g, '')
  const typeCode = async (code: string) => {
    await editor.click()
    await page.keyboard.press('Control+A')
    await page.keyboard.press('Backspace')
    await page.keyboard.insertText(code)
  }
  const hasFocus = (selector: string) => page.locator(`${selector}:focus`).waitFor()
  /** A hidden page does not poll, so whatever it shows next follows from the user's action. */
  const stopPolling = () =>
    page.evaluate("Object.defineProperty(document, 'hidden', { value: true }), 0")

  await t.test('an internal object says so, and offers no change', async () => {
    await send(node, 'PUT', '/v1/objects/halley:tracker%2Fpolicy', { secret: 'x' })
    await open('objects/halley:tracker%2Fpolicy')
    await page.getByText('only operators can read it').waitFor()
    assert.equal(await button('Edit').or(button('Delete')).count(), 0)
    await send(node, 'DELETE', '/v1/objects/halley:tracker%2Fpolicy')
  })

  await t.test('each kind of value is shown as data', async () => {
    await send(node, 'PUT', '/v1/objects/typed', {
      map: { $object: ['Map', [[1, { $object: ['Date', '2026-01-31T12:00:00.000Z'] }]]] },
      others: [{ $bytes: 'aGk=' }, { $bigint: '5' }, { $number: 'NaN' }, { $number: '-0' }],
      alike: { $object: { $object: ['Set', []] } },
      '#halley:crdt': 'mine'
    })
    await open('objects/typed')
    assert.equal(
      await shownValue(),
      '{"map":Map{1=>Date("2026-01-31T12:00:00.000Z")},"others":[Bytes(6869),5n,NaN,-0],"alike":{"$object":["Set",[]]},"#halley:crdt":"mine"}'
    )
    const before = await stored('typed')
    await button('Edit').click()
    await dialog.getByText('Keep a form to keep the type').waitFor()
    await inDialog('Put').click()
    await dialog.waitFor({ state: 'detached' })
    assert.deepEqual((await stored('typed')).value, before.value)
  })

  await t.test('crdt fields are plain data in the state, its changes, and trials', async () => {
    await post('PUT', 'objects/cart', { code: CART })
    await open('objects/cart')
    await button('Update').click()
    await valueField.fill('figs')
    await inDialog('Update').click()
    await page.locator('.changes li').waitFor()
    assert.deepEqual(await page.locator('.path').allInnerTexts(), [
      'an element of tags',
      'items.get("figs")',
      'first'
    ])
    assert.equal(
      await shownValue(),
      '{"title":"Cart","tags":Set["figs"],"items":Map{"figs"=>2},"best":0,"first":Date("1970-01-01T00:00:00.000Z"),"owner":{"visits":0}}'
    )
    assert.doesNotMatch(await page.locator('main').innerText(), /#halley|\$object|\$bytes|onMerge/)
    await shoot(page, 'crdt')
    await page.getByRole('link', { name: 'Edit and try' }).click()
    await editor.getByText('crdt').first().waitFor()
    await page.getByRole('group', { name: 'Event' }).getByText('update').click()
    await page.getByLabel('Value to put').fill('"plums"')
    await button('Run onUpdate').click()
    await page.getByText('items.get("plums")').waitFor()
    assert.match(await page.locator('.result').innerText(), /Set \[\s*"figs",\s*"plums"\s*\]/)
    assert.doesNotMatch(await page.locator('.result').innerText(), /#halley|\$object|\$bytes/)
  })

  await t.test('a missing object appears when somebody stores it', async () => {
    await open('objects/awaited')
    await page.getByText('There is no object under').waitFor()
    await send(node, 'PUT', '/v1/objects/awaited', 'here')
    await page.getByText('"here"').waitFor()
  })

  await t.test(
    'the page follows a put, an edit and a delete by keyboard, and keeps the focus',
    async () => {
      await open('objects/note')
      await page.getByRole('link', { name: /^cart/ }).waitFor()
      await stopPolling()
      const listed = page.locator('.keys a', { hasText: /^note/ })
      await button('Create it').press('Enter')
      await valueField.fill('[urgent] buy milk')
      await inDialog('Put').press('Enter')
      await dialog.getByRole('alert').getByText('put it in double quotes').waitFor()
      await hasFocus('dialog [type=submit]')
      await valueField.fill('"[urgent] buy milk"')
      await inDialog('Put').press('Enter')
      await listed.waitFor()
      await button('Edit').waitFor()
      await page.keyboard.press('Tab')
      await hasFocus('button:text-is("Edit")')

      await page.keyboard.press('Enter')
      await valueField.fill('done')
      await inDialog('Put').press('Enter')
      await page.locator('.changes ins', { hasText: 'done' }).waitFor()
      await hasFocus('button:text-is("Edit")')

      await button('Delete').press('Enter')
      await inDialog('Delete').press('Enter')
      await listed.waitFor({ state: 'detached' })
      await hasFocus('.detail')
    }
  )

  await t.test('a deleted or expired key has no copies', async () => {
    await post('PUT', 'objects/brief', { value: 1, ttl: '1s' })
    await until(async () => (await stored('brief')).error)
    for (const key of ['note', 'brief']) {
      await open(`network/${key}`)
      await page.getByText('There is no object under').waitFor()
      assert.equal(await page.getByRole('cell', { name: 'yes' }).count(), 0)
    }
    await page.getByLabel('Key', { exact: true }).fill('cart')
    await page.keyboard.press('Enter')
    await page.getByText('has one copy').waitFor()
    await hasFocus('input')
  })

  await t.test('an edit survives Escape, a reload, and the changes of others', async () => {
    await open('objects/awaited')
    await button('Edit').click()
    await valueField.fill('mine')
    await page.keyboard.press('Escape')
    await send(node, 'PUT', '/v1/objects/awaited', 'theirs')
    await page.reload()
    await button('Edit').click()
    assert.equal(await valueField.inputValue(), 'mine')
    await inDialog('Put').click()
    await dialog.getByText('"theirs"').waitFor()
    assert.equal((await stored('awaited')).value, 'theirs')
    await shoot(page, 'changed')

    await send(node, 'DELETE', '/v1/objects/awaited')
    await page.getByText('There is no object under').waitFor()
    await inDialog('Replace it').click()
    await inDialog('Create it').click()
    await page.locator('.card > pre.value', { hasText: 'mine' }).waitFor()
    await button('Edit').click()
    await valueField.fill('discarded')
    await inDialog('Cancel').click()
    await button('Edit').click()
    assert.equal(await valueField.inputValue(), '"mine"')
  })

  await t.test('a put replaces a value only when asked again, and code never', async () => {
    await open('objects')
    await button('Put').click()
    await dialog.getByLabel('Key', { exact: true }).fill('cart')
    await valueField.fill('new')
    await inDialog('Put').click()
    await dialog.getByText('which a value never replaces').waitFor()
    await dialog.getByLabel('Key', { exact: true }).fill('awaited')
    await inDialog('Put').click()
    await inDialog('Replace it').click()
    await page.locator('.card > pre.value', { hasText: 'new' }).waitFor()
  })

  await t.test('an update shows the answer, and a double click sends it once', async () => {
    await until(() => post('PUT', 'ordered/tickets', { code: TICKETS }).then(() => true))
    await open('objects.ordered/tickets')
    await button('Update').click()
    const answer = (number: string) =>
      dialog.getByRole('status').getByText(number, { exact: true }).waitFor()
    await inDialog('Update').click()
    await answer('1')
    // The second click of a double click, which arrives after the answer.
    await inDialog('Update').dispatchEvent('click', { detail: 2 })
    await inDialog('Update').click()
    await answer('2')
    await inDialog('Close').click()
    await eventually(async () => assert.equal(await shownValue(), '{"next":3}'))
  })

  await t.test('an object with code decides about updates and its delete', async () => {
    const code = `export default { onGet() { throw new Error('no way') }, onDelete: ({ payload }) => payload === 'sesame' }`
    await post('PUT', 'objects/vault', { code })
    await open('objects/vault')
    await page.getByLabel('Payload, as JSON').fill('"kept"')
    await button('Get').press('Enter')
    assert.match(await page.getByRole('alert').innerText(), /no way.*correct the object’s code\.$/s)
    await hasFocus('button:text-is("Get")')
    assert.deepEqual(await page.locator('.title button').allInnerTexts(), ['Delete'])
    await page.reload()
    assert.equal(await page.getByLabel('Payload, as JSON').inputValue(), '"kept"')
    await button('Delete').click()
    await inDialog('Delete').click()
    await dialog.getByRole('alert').getByText('tick “Force”').waitFor()
    await dialog.getByLabel('Payload for onDelete').fill('"sesame"')
    await inDialog('Delete').click()
    await page.getByText('Choose an object').waitFor()
  })

  await t.test('other code replaces a draft only after a question', async () => {
    await open('code')
    await typeCode('export default { mine: 1 }')
    await page.getByLabel('Key', { exact: true }).fill('mine')
    await page.getByLabel('Start from').press('ArrowDown')
    await inDialog('Keep my draft').press('Enter')
    await hasFocus('select')
    await page.goto(`${node}/console#code/cart`)
    await inDialog('Keep my draft').click()
    await page.reload()
    assert.equal(await editor.innerText(), 'export default { mine: 1 }')
    assert.equal(await page.getByLabel('Key', { exact: true }).inputValue(), 'mine')
  })

  await t.test('a deploy says what it does, happens once, and keeps the focus', async () => {
    const deploys: string[] = []
    page.on('request', (request) => request.url().endsWith('/code') && deploys.push(request.url()))
    await button('Deploy').press('Enter')
    await dialog.getByText('This creates the object').waitFor()
    await send(node, 'PUT', '/v1/objects/mine', { mine: 2 })
    await inDialog('Deploy').press('Enter')
    await dialog.getByText('becomes the state of this code').waitFor()
    await inDialog('Deploy').dblclick()
    await inDialog('Keep editing').press('Enter')
    assert.equal(deploys.length, 2)
    await hasFocus('button:text-is("Deploy")')
    await page.keyboard.press('Enter')
    await dialog.getByText('has this code already').waitFor()
    await inDialog('Deploy').press('Enter')
    await page.getByRole('link', { name: 'Open the object' }).press('Enter')
    await hasFocus('.detail')
    assert.equal(await shownValue(), '{"mine":2}')

    // The deployed code is no draft any more.
    await section('Code')
    await page.getByLabel('Start from').selectOption('lease')
    await eventually(async () =>
      assert.equal(await page.getByLabel('Key', { exact: true }).inputValue(), 'lease')
    )
  })

  await t.test('a conflict of code is shown, and resolved by an update', async () => {
    await post('PUT', 'objects/split', { code: TICKETS })
    const { objects } = JSON.parse(await (await fetch(`${node}/v1/export?key=split`)).text())
    const { key, ...version } = objects[0]
    await post('POST', 'import', {
      key,
      versions: [5, 7].map((next) => ({ ...version, value: { next } }))
    })
    await open('code/split')
    await editor.getByText('onUpdate').waitFor()
    await typeCode(`${TICKETS} // changed`)
    await button('Deploy').click()
    await dialog.getByText('has 2 concurrent versions').waitFor()
    await open('objects/split')
    await button('Get').click()
    await page.getByRole('alert').getByText('no one value').waitFor()
    await button('Update').click()
    await inDialog('Update').click()
    await dialog.getByRole('alert').getByText('says how to resolve them').waitFor()
    await shoot(page, 'conflict')
    await inDialog('Close').click()
    await button('Resolve with an update').click()
    await inDialog('Resolve').click()
    await page.getByText('2 concurrent versions').waitFor({ state: 'detached' })
    await dialog
      .getByRole('status')
      .getByText(/^[57]$/)
      .waitFor()
  })

  await t.test('Play keeps its code, and says that it does not load', async () => {
    await open('play')
    await typeCode('export default { broken')
    await button('Start over with this code').click()
    await page.getByRole('alert').getByText('SyntaxError').waitFor()
    assert.equal(await page.locator('.health').count(), 0)
    await section('Objects')
    await section('Play')
    await page.getByRole('alert').getByText('The object was not created').waitFor()
    assert.match(await editor.innerText(), /^export default \{ broken/)
    await button('Restore the example').click()
    await inDialog('Replace it').click()
    await page.getByText('All copies are identical.').waitFor()
  })

  await t.test(
    'a narrow Play shows a refusal at its node, and not the refused change',
    async () => {
      await page.setViewportSize({ width: 360, height: 640 })
      await page.getByLabel('Ordered').press('Space')
      await page.getByText('served only where a majority').waitFor()
      await hasFocus('[name=ordered]')
      await button('Split the network').click()
      await button('Heal the network').waitFor()
      for (const name of ['n0', 'n1']) {
        const card = page.getByRole('region', { name, exact: true })
        await card.getByRole('button', { name: 'Put' }).click()
        const refusal = card
          .getByRole('alert')
          .filter({ hasText: /NO_MAJORITY.*Heal the network/s })
        await eventually(async () => {
          const { y, height } = (await refusal.boundingBox())!
          assert.ok(y >= 0 && y + height <= 641)
        })
        assert.doesNotMatch(await page.locator('.world').innerText(), /apples|pears/)
      }
      await shoot(page, 'refused')
      await page.getByText('has logged a change that it cannot commit').waitFor()
      await button('Heal the network').click()
      await button('Let a minute pass').click()
      await page
        .getByText('has logged a change that it cannot commit')
        .waitFor({ state: 'detached' })
      await page.setViewportSize({ width: 1280, height: 800 })
    }
  )

  await t.test('the axis of a rate has numbers', async () => {
    // The charts are drawn on canvases. This records each text that is drawn, and whether it is cut
    // off at the left edge.
    await page.addInitScript(`{
      const { fillText } = CanvasRenderingContext2D.prototype
      CanvasRenderingContext2D.prototype.fillText = function (text, ...place) {
        this.canvas.dataset.texts += '|' + text + (place[0] < this.measureText(text).width ? ' is cut' : '')
        fillText.call(this, text, ...place)
      }
    }`)
    await open('figures')
    const texts = await page
      .locator('.chart canvas[data-texts*="/s"]')
      .first()
      .getAttribute('data-texts')
    const rates = (texts as string).split('|').filter((text) => text.includes('/s'))
    assert.ok(new Set(rates).size > 1)
    for (const rate of rates) assert.match(rate, /^[\d.,]+\/s$/)
    await shoot(page, 'metrics')
  })
})
