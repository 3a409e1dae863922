// `halley deploy` for a project with a page, and what `rollback`, `undo` and an import do to that
// page.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { readObject } from '@halley/aso'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'

const LOOPBACK = { host: '127.0.0.1', port: 0 }

/**
 * A class whose `add` returns `[edition, count]`, so a call shows which code runs, and on which
 * state.
 */
const counter = (edition: number, more = '') =>
  `export default class { count = 0; add() { return [${edition}, ++this.count] } ${more} }`

async function cluster(t: TestContext, tuning = {}) {
  const node = await createNode({
    n: 1,
    r: 1,
    w: 1,
    workers: 1,
    tuning: { orderedGroups: 2, ...tuning }
  })
  const gateway = await startGateway(node, { ...LOOPBACK, page: LOOPBACK })
  t.after(() => gateway.stop().then(() => node.stop()))
  const attempt = (...words: string[]) => captured(...words, '--node', gateway.url)
  const halley = async (...words: string[]): Promise<string> => {
    const { code, out, err } = await attempt(...words)
    assert.equal(code, 0, err)
    return `${out}\n${err}`
  }
  const page = async (path = '/') => (await fetch(gateway.pageUrl + path)).text()
  return { node, attempt, halley, page, add: () => node.object('counter', 'a').add!() }
}

test('the page of a project', async (t) => {
  const folder = temporaryFolder(t)
  const saves = ['--saves', join(folder, 'saves')]
  const write = (files: Record<string, string | Uint8Array>) => {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true })
      writeFileSync(join(folder, name), content)
    }
  }
  const settings = (page: string) => ({
    'package.json': `\uFEFF${JSON.stringify({ halley: { page } })}\r\n`
  })
  const { node, attempt, halley, page, add } = await cluster(t)
  const deploy = (...flags: string[]) => halley('deploy', folder, ...saves, ...flags)

  await t.test('leaves hidden files behind', async () => {
    write({ ...settings('out\\site'), 'counter.ts': counter(1), 'out/site/index.html': 'one' })
    write({ 'out/site/.env.txt': 'secret', 'out/site/.well-known/security.txt': 'contact' })
    assert.match(await deploy('--dry-run'), /the page would be replaced: 2 files/)
    assert.match(await page(), /No page/)
    await deploy()
    assert.deepEqual(
      [await page(), await page('/.env.txt'), await page('/.well-known/security.txt')],
      ['one', 'Not found.\n', 'contact']
    )
  })

  await t.test('stops the whole deploy if its folder would publish more', async () => {
    const refused = async (why: RegExp) =>
      assert.match((await attempt('deploy', folder, ...saves)).err, why)
    write({ 'counter.ts': counter(2), ...settings('.') })
    await refused(/sources and secrets would be published/)
    write(settings('dist'))
    await refused(/does not exist/)
    write(settings('out/site'))
    symlinkSync(join(folder, 'counter.ts'), join(folder, 'out/site/link.txt'))
    await refused(/has link.txt, which is neither/)
    rmSync(join(folder, 'out/site/link.txt'))
    assert.deepEqual(await add(), [1, 1])
  })

  await t.test(
    'waits for the end of a rollout, and a rollback takes one deploy at a time',
    async () => {
      write({ 'out/site/index.html': 'two' })
      assert.match(await deploy('--percent', '1'), /the page stays/)
      assert.equal(await page(), 'one')
      await deploy()
      write({ 'counter.ts': counter(3) })
      await halley('deploy', join(folder, 'counter.ts'), ...saves)
      await halley('rollback')
      assert.deepEqual([await add(), await page()], [[2, 2], 'two'])
    }
  )

  await t.test('returns with an undo', async () => {
    write({
      'counter.ts': counter(4, 'onUpgrade() { this.count = 0 }'),
      'out/site/index.html': 'four'
    })
    await deploy()
    assert.deepEqual([await add(), await page()], [[4, 1], 'four'])
    assert.match(await halley('undo', '--dry-run', ...saves), /the earlier page is served again/)
    assert.equal(await page(), 'four')
    await halley('undo', '--yes', ...saves)
    assert.deepEqual([await add(), await page()], [[2, 3], 'two'])
  })

  await t.test(
    'returns with an undo although another class was deployed since, which stays',
    async () => {
      write({ 'other.ts': counter(1), 'counter.ts': counter(2), 'out/site/index.html': 'two' })
      await deploy()
      write({
        'counter.ts': counter(5, 'onUpgrade() { this.count = 0 }'),
        'out/site/index.html': 'five'
      })
      await deploy()
      write({ 'other.ts': counter(6) })
      await halley('deploy', join(folder, 'other.ts'), ...saves)
      const undone = await halley('undo', '--yes', ...saves)
      const editions = async () => [
        await add(),
        await node.object('other', 'a').add!(),
        await page()
      ]
      assert.deepEqual(await editions(), [[2, 4], [6, 1], 'two'])
      await halley(
        'undo',
        /"halley undo (\S+)"/.exec(undone)?.[1] ?? assert.fail(undone),
        '--yes',
        ...saves
      )
      assert.deepEqual(await editions(), [[5, 1], [6, 2], 'five'])
      await halley('rollback')
      assert.equal(await page(), 'two')
    }
  )

  await t.test('moves to another cluster with an export', async (t) => {
    await halley('export', join(folder, 'all.jsonl'))
    const other = await cluster(t)
    await other.halley('import', join(folder, 'all.jsonl'), ...saves)
    assert.equal(await other.page(), 'two')
  })

  await t.test('deploys nothing if the cluster has no room for it', async (t) => {
    const small = await cluster(t, { storageBytes: 2 ** 20 })
    write({ 'out/site/film.mp4': Uint8Array.from({ length: 3_000_000 }, (_, at) => at / 20_000) })
    assert.match(
      (await small.attempt('deploy', folder, ...saves)).err,
      /nothing was deployed.*STORAGE_EXCEEDED/
    )
    assert.deepEqual(await small.node.classes.list(), [])
  })
})

test('a rollback takes back a share, and spares one that an earlier deploy began', async (t) => {
  const folder = temporaryFolder(t)
  const { node, halley, add } = await cluster(t)
  const deploy = (name: string, code: string, ...flags: string[]) => {
    writeFileSync(join(folder, `${name}.ts`), code)
    return halley('deploy', name === 'other' ? join(folder, 'other.ts') : folder, ...flags)
  }
  const share = async () => (await node.classes.status('counter')).percent
  writeFileSync(join(folder, 'other.ts'), counter(1))
  await deploy('counter', counter(1))
  await deploy('counter', counter(2))
  assert.match(
    await deploy('counter', counter(3, 'more() {}'), '--percent', '10'),
    /outside the share lack more/
  )
  await deploy('other', counter(2))
  await halley('rollback')
  assert.deepEqual([await node.object('other', 'a').add!(), await share()], [[1, 1], 10])
  await halley('rollback')
  assert.deepEqual([await add(), await share()], [[2, 1], 100])

  await deploy('counter', counter(4), '--percent', '10')
  await deploy('counter', counter(5))
  await halley('class', 'rollback', 'counter')
  assert.deepEqual(await add(), [2, 2])
})

test('a rollback takes back one deploy, whatever came before it', async (t) => {
  const folder = temporaryFolder(t)
  const { node, halley } = await cluster(t)
  const deploy = (name: string, edition: number, ...flags: string[]) => {
    writeFileSync(join(folder, `${name}.ts`), counter(edition))
    return halley('deploy', join(folder, `${name}.ts`), ...flags)
  }
  const editionOf = async (name: string) => ((await node.object(name, 'a').add!()) as number[])[0]
  const shares = async () => (await node.classes.list()).map(({ percent }) => percent)
  const ids = Array.from({ length: 20 }, (_, id) => String(id))
  const editions = () =>
    Promise.all(ids.map(async (id) => ((await node.object('counter', id).add!()) as number[])[0]))
  await deploy('alone', 1)
  rmSync(join(folder, 'alone.ts'))
  for (const edition of [1, 2]) {
    writeFileSync(join(folder, 'counter.ts'), counter(edition))
    await halley('deploy', folder)
  }

  await t.test('of a class that is in no release', async () => {
    await deploy('alone', 2)
    await halley('rollback')
    assert.deepEqual([await editionOf('alone'), await editionOf('counter')], [1, 2])
  })

  await t.test('without returning to code that was rolled back', async () => {
    await deploy('counter', 3)
    await halley('class', 'rollback', 'counter')
    await deploy('alone', 3)
    await halley('rollback')
    assert.deepEqual([await editionOf('alone'), await editionOf('counter')], [1, 2])
  })

  await t.test('of several shares', async () => {
    await deploy('counter', 4, '--percent', '10')
    await deploy('alone', 4, '--percent', '20')
    await deploy('alone', 4, '--percent', '30')
    await halley('rollback')
    assert.deepEqual(await shares(), [100, 10])
    await halley('rollback')
    assert.deepEqual([await shares(), await editionOf('counter')], [[100, 100], 2])
  })

  await t.test('of a share that has grown after the deploy of another class', async () => {
    for (const percent of ['80', '100']) {
      await deploy('counter', 5, '--percent', '40')
      await deploy('alone', 5)
      await deploy('counter', 5, '--percent', percent)
      assert.match(
        await halley('rollback'),
        /again\n {2}counter has its earlier code for all instances/
      )
      assert.deepEqual([new Set(await editions()), await editionOf('alone')], [new Set([2]), 5])
      await halley('rollback')
      assert.deepEqual([await editionOf('alone'), await editionOf('counter')], [1, 2])
    }
  })

  await t.test('of a share that was replaced after the deploy of another class', async () => {
    await deploy('counter', 5, '--percent', '40')
    await deploy('alone', 5)
    const before = await editions()
    assert.deepEqual(new Set(before), new Set([2, 5]))
    for (const [edition, percent] of [
      [6, '10'],
      [6, '60'],
      [6, '100'],
      [2, '100']
    ] as const) {
      await deploy('counter', edition, '--percent', percent)
      assert.notDeepEqual(await editions(), before)
      assert.match(
        await halley('rollback'),
        /again\n {2}counter has its earlier share again: .* 40 %/
      )
      assert.deepEqual([await editions(), await editionOf('alone')], [before, 5])
    }
    await halley('rollback')
    assert.deepEqual([await editions(), await editionOf('alone')], [before, 1])
    await halley('rollback')
    assert.deepEqual(new Set(await editions()), new Set([2]))
  })

  await t.test('without spreading a share that was paused or rolled back', async () => {
    for (const command of ['pause', 'rollback']) {
      await deploy('counter', 5, '--percent', '40')
      await halley('class', command, 'counter')
      await deploy('counter', 6)
      await halley('rollback')
      assert.deepEqual(new Set(await editions()), new Set([2]))
    }
  })

  await t.test('of a share that the library has grown', async () => {
    await deploy('counter', 7, '--percent', '40')
    await deploy('alone', 7)
    await node.classes.deploy('counter', {
      code: await readObject(join(folder, 'counter.ts')),
      percent: 80
    })
    assert.match(await halley('rollback'), /counter .* its share has ended/)
    assert.deepEqual([await shares(), await editionOf('alone')], [[100, 100], 7])
  })

  await t.test('and says what each has changed', async () => {
    await halley('rollback')
    await halley('rollback')
    assert.match(
      await halley('rollback', '--list'),
      /Z +a share of counter +rolled back\n.*Z +alone +rolled back\s*$/
    )
    await deploy('extra', 1)
    assert.match(await halley('rollback'), /no code has changed/)
  })

  await t.test('and neither lists nor undoes the rollback of a class with it', async () => {
    await deploy('counter', 8)
    await deploy('alone', 8)
    await halley('class', 'rollback', 'counter')
    await deploy('alone', 9)
    assert.match(
      await halley('rollback', '--list'),
      /Z +counter *\n.*Z +alone *\n.*Z +alone +current\s*$/
    )
    await halley('rollback')
    await halley('rollback')
    assert.deepEqual([await editionOf('alone'), await editionOf('counter')], [1, 2])
  })
})

test('a query finds every instance after a rollback has restored a share with another index', async (t) => {
  const folder = temporaryFolder(t)
  const { node, halley } = await cluster(t)
  const deploy = (key: string, percent: string) => {
    const code = `import { indexes } from 'halley-dht/object'
      export default class { static indexes = indexes({ all: { key: ['${key}'] } }); a = 1; b = 2; c = 3; key() { this.a++; return '${key}' } }`
    writeFileSync(join(folder, 'item.ts'), code)
    return halley('deploy', folder, '--percent', percent)
  }
  const keys = () => Promise.all([...'0123456789'].map((id) => node.object('item', id).key!()))
  await deploy('a', '100')
  await deploy('b', '40')
  const before = await keys()
  await deploy('c', '60')
  assert.notDeepEqual(await keys(), before)
  await halley('rollback')
  assert.deepEqual(await keys(), before)
  assert.equal((await node.classes.query('item', 'all')).items.length, 10)
})
