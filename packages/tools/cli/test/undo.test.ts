// halley undo and halley restore after a migration that destroys data, and scheduled backups.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { thinnedOut } from '@halley/exports'
import { startGateway } from '@halley/gateway'
import * as fc from 'fast-check'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { captured, running } from './captured.ts'
import { startProxy } from './proxy.ts'

/** The first version's onUpgrade is not idempotent, so a needless upgrade shows. */
const wallet = (
  onUpgrade = 'this.balance *= 100',
  more = ''
) => `import { comet } from 'halley-dht/object'
export default class Wallet {
  balance = 0
  ${more}
  add(amount: number) { return this.balance += amount }
  fill(rows: number) { for (let at = 0; at < rows; at++) comet.rows.put('r' + at, at); comet.setTimer('t', { after: '1d' }) }
  read() { return this.balance }
  onTimer() {}
  onDelete() { throw new Error('never') }
  onUpgrade() { ${onUpgrade} }
}`
const ZEROING = 'this.balance = 0'

const note = (edition: number) =>
  `export default class { text = ''; set(text: string) { this.text = text } read() { return [${edition}, this.text] } }`

async function project(t: TestContext) {
  const folder = temporaryFolder(t)
  const node = await createNode({
    n: 1,
    r: 1,
    w: 1,
    data: join(folder, 'data'),
    tuning: { orderedGroups: 2 }
  })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const saves = join(folder, 'saves')
  const attempt = (command: string, ...args: string[]) =>
    captured(
      command,
      ...args,
      ...(/^(?:export|backup)$/.test(command) ? [] : ['--saves', saves]),
      '--node',
      gateway.url
    )
  const halley = async (command: string, ...args: string[]): Promise<string> => {
    const { code, out, err } = await attempt(command, ...args)
    assert.equal(code, 0, err)
    return out
  }
  const swept = () =>
    until(async () => (await node.classes.list()).every(({ state }) => state === 'current'))
  const deploy = async (files: Record<string, string>, ...flags: string[]): Promise<string> => {
    for (const [name, text] of Object.entries(files))
      writeFileSync(join(folder, `${name}.ts`), text)
    const out = await halley('deploy', folder, ...flags)
    await swept()
    return out
  }
  const call = async (path: string, method: string, ...args: (string | number)[]) =>
    (await node.classes.call(...(path.split('/') as [string, string]), method, args)).value
  const ids = async () =>
    (await node.classes.instances('wallet')).instances.map(({ id }) => id).sort()
  return { folder, saves, node, url: gateway.url, attempt, halley, deploy, swept, call, ids }
}

test('undo brings back code, state, rows and timers, and leaves other classes alone', async (t) => {
  const { folder, saves, url, node, attempt, halley, deploy, swept, call, ids } = await project(t)
  await deploy({ wallet: wallet(), note: note(1) })
  await call('wallet/ann', 'add', 5)
  await call('wallet/ann', 'fill', 900)
  await call('wallet/bob', 'add', 7)
  assert.doesNotMatch(await deploy({ note: note(2) }), /saved/)
  const bad = {
    wallet: wallet(`${ZEROING}; comet.rows.delete('r1'); comet.clearTimer('t')`),
    note: note(3)
  }
  assert.match(await deploy(bad), /saved 2 objects first/)
  await call('wallet/new', 'add', 1)
  await call('note/a', 'set', 'kept')
  const isUnchanged = async () =>
    assert.deepEqual([await call('wallet/ann', 'read'), await ids()], [0, ['ann', 'bob', 'new']])

  await t.test('a refused deploy leaves no save', async () => {
    writeFileSync(join(folder, 'wallet.ts'), wallet('', 'static ordered = false'))
    assert.match(
      (await attempt('deploy', join(folder, 'wallet.ts'))).err,
      /cannot change their kind/
    )
    assert.equal(readdirSync(saves).length, 1)
  })

  await t.test('it says what is lost, and asks', async () => {
    const { code, out } = await attempt('undo')
    assert.equal(code, 2)
    assert.match(
      out,
      /wallet: .*version 2 back to the code of version 1; 2 instances get .*; 1 newer instance is deleted/
    )
    assert.match(
      out,
      /note: .*its instances keep their state\nAll that was written to these since 20/
    )
    await isUnchanged()
  })

  await t.test('without room, or with a damaged save, nothing changes', async (t) => {
    const proxy = await startProxy(t, url)
    const { disks } = await node.activity.disks()
    assert.deepEqual(
      disks.map((disk) => disk.node),
      [node.id]
    )
    const full = JSON.stringify({ disks: [...disks, { node: 'another', freeBytes: 10 }] })
    proxy.handle = (path, response, pass) => (path === '/v1/disks' ? response.end(full) : pass())
    assert.match(
      (await captured('undo', '--yes', '--saves', saves, '--node', proxy.url)).err,
      /: the disk of another has 10 bytes free.*DISK_FULL/
    )
    writeFileSync(join(folder, 'wallet.ts'), wallet('this.balance = 9'))
    const blocked = await captured(
      'deploy',
      folder,
      '--saves',
      join(folder, 'note.ts'),
      '--node',
      url
    )
    assert.match(blocked.err, /nothing was changed.*--no-save.*FILE_UNWRITABLE/)
    const file = join(saves, readdirSync(saves)[0] as string, 'objects.jsonl')
    const whole = readFileSync(file)
    writeFileSync(file, whole.subarray(0, -60))
    assert.match((await attempt('undo', '--yes')).err, /cut off/)
    writeFileSync(file, whole)
    await isUnchanged()
  })

  const undone = await halley('undo', '--yes')
  await swept()
  assert.deepEqual([await call('wallet/ann', 'read'), await call('wallet/bob', 'read')], [5, 7])
  assert.deepEqual(await ids(), ['ann', 'bob'])
  assert.equal((await node.ordered.rows('wallet/ann')).count, 900)
  assert.equal(
    (await node.ordered.exportOne('wallet/ann')).objects[0]?.versions[0]?.timers?.[0]?.name,
    't'
  )
  assert.deepEqual(await call('note/a', 'read'), [2, 'kept'])
  assert.match((await attempt('undo', '--yes')).err, /SAVE_ABSENT/)

  await t.test('the undo can be undone', async () => {
    const [, name = ''] =
      /"halley undo (\S+)" takes this undo back/.exec(undone) ?? assert.fail(undone)
    assert.ok((await halley('undo', '--list')).includes(name))
    await halley('undo', name, '--yes')
    await isUnchanged()
  })
})

test('undo gives a workflow its code back, and does not repeat its runs', async (t) => {
  const { folder, node, halley, deploy, swept, call } = await project(t)
  const pay = (edition: number) => `import { comet } from 'halley-dht/object'
    export default async function pay() { await comet.receive('go'); return ${edition} }`
  const run = (id: string) => node.workflow('pay', id)
  const finish = async (id: string) => {
    await run(id).start()
    await run(id).signal('go')
    return run(id).result()
  }
  await deploy({ wallet: wallet(), pay: pay(1) })
  await call('wallet/ann', 'add', 5)

  await t.test('to ask for a run that has not started is no failure of the workflow', async () => {
    await assert.rejects(run('old').status(), { code: 'RUN_UNKNOWN' })
    const [{ lines }, { failures }] = [
      await node.activity.logs('pay'),
      await node.activity.summary('pay')
    ]
    assert.deepEqual([lines, failures], [[], []])
  })

  await run('old').start()
  await halley('export', join(folder, 'all.jsonl'))
  assert.doesNotMatch(await deploy({ pay: pay(2) }), /saved/)
  assert.match(await deploy({ wallet: wallet(ZEROING), pay: pay(3) }), /saved 1 object first/)
  assert.deepEqual([await finish('old'), await finish('new')], [1, 3])
  await halley('undo', '--yes')
  await swept()
  assert.deepEqual([(await run('old').status()).state, await run('new').result()], ['completed', 3])
  assert.deepEqual([await finish('later'), await call('wallet/ann', 'read')], [2, 5])

  await t.test('a single run is restored after a deploy, and continues with its code', async () => {
    await halley('restore', join(folder, 'all.jsonl'), 'pay/old')
    assert.equal((await run('old').status()).state, 'waiting')
    assert.equal(await finish('old'), 1)
  })
})

test('undo returns to a partial rollout, brings back a removed class, and takes back an import', async (t) => {
  const { folder, node, halley, deploy, swept, call, ids } = await project(t)
  const names = [...'abcdefgh']
  const balances = () => Promise.all(names.map((id) => call(`wallet/${id}`, 'read')))
  const plain = 'static ordered = false'
  await deploy({ wallet: wallet(undefined, plain) })
  for (const id of names) await call(`wallet/${id}`, 'add', 1)
  await deploy({ wallet: wallet('this.balance += 10', plain) }, '--percent', '50')
  const half = await balances()
  assert.deepEqual(new Set(half), new Set([1, 11]))
  await deploy({})
  await halley('undo', '--yes')
  await swept()
  assert.deepEqual(await balances(), half)
  await halley('undo', '--yes')
  await halley('class', 'remove', 'wallet', '--yes')
  await halley('undo', '--yes')
  await swept()
  assert.deepEqual([await ids(), new Set(await balances())], [names, new Set([1])])

  await node.set('colour', 'blue')
  writeFileSync(
    join(folder, 'in.jsonl'),
    '{"key":"colour","value":"red"}\n{"key":"added","ordered":true,"value":1}\n'
  )
  await halley('import', join(folder, 'in.jsonl'))
  await node.set('other', 1)
  await halley('undo', '--yes')
  const found = [await node.get('colour'), await node.get('other'), await node.ordered.get('added')]
  assert.deepEqual(
    found.map(({ found, value }) => found && value),
    ['blue', 1, false]
  )
})

test('the undo of an import takes back exactly the keys that the import has written', async (t) => {
  const { folder, saves, node, url, attempt, halley, deploy, call, ids } = await project(t)
  const file = join(folder, 'lines.jsonl')
  const importLines = (lines: object[], ...flags: string[]) => {
    writeFileSync(file, lines.map((line) => JSON.stringify(line)).join('\n'))
    return halley('import', file, ...flags)
  }
  const undo = async (...words: string[]) => {
    const { code, err } = await attempt('undo', '--yes', ...words)
    assert.deepEqual({ code, err }, { code: 0, err: '' })
  }
  const valuesOf = (...keys: string[]) =>
    Promise.all(keys.map(async (key) => (await node.get(key)).value ?? 'absent'))

  await t.test('also one that has been deleted or has expired since', async () => {
    for (const key of ['deleted', 'expired']) await node.set(key, 'old')
    await importLines(['deleted', 'expired', 'added'].map((key) => ({ key, value: 'new' })))
    await node.delete('deleted')
    await node.set('expired', 'brief', { ttl: 1 })
    await until(async () => !(await node.get('expired')).found)
    await undo()
    assert.deepEqual(await valuesOf('deleted', 'expired', 'added'), ['old', 'old', 'absent'])
    await undo(readdirSync(join(folder, 'saves')).find((name) => name.endsWith('undo'))!)
    assert.deepEqual(await valuesOf('deleted', 'expired', 'added'), ['absent', 'absent', 'new'])
  })

  await t.test('but none whose line had expired', async () => {
    const stale = { value: 'stale', expiresAt: 1 }
    await importLines([
      { key: 'short', ...stale },
      { key: 'twice', value: 'new' },
      { key: 'twice', ...stale }
    ])
    await node.set('short', 'fresh')
    await undo()
    assert.deepEqual(await valuesOf('short', 'twice'), ['fresh', 'absent'])
  })

  const proxy = await startProxy(t, url)
  /** Imports through the proxy. Returns the exit code. */
  const importFrom = async (source: string, lines: object[], ...flags: string[]) => {
    const writing = writeFile(source, lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
    if (source === file) await writing
    const importing = captured('import', source, ...flags, '--saves', saves, '--node', proxy.url)
    return (await Promise.all([importing, writing]))[0].code
  }
  /** The second line is sent only after the first has been answered, because they share a key. */
  const twoBatches = (key: string, ...later: object[]) => [
    { key, value: 'new' },
    { key, value: 'new' },
    ...later
  ]
  const refuseImports = () => {
    proxy.handle = (path, response, pass) => {
      if (path !== '/v1/import') return pass()
      const error = { code: 'STORAGE_EXCEEDED', message: 'full' }
      response.writeHead(507, { 'content-type': 'application/json' }).end(JSON.stringify({ error }))
    }
  }

  await t.test('nor any that a failed import has not reached', async () => {
    refuseImports()
    assert.equal(await importFrom(file, twoBatches('refused', { key: 'unreached', value: 1 })), 1)
    await node.set('unreached', 'fresh')
    await undo()
    assert.deepEqual(await valuesOf('unreached'), ['fresh'])
  })

  for (const kind of process.platform === 'win32' ? ['file'] : ['file', 'pipe'])
    await t.test(`also if the import of a ${kind} was resumed`, async () => {
      const source = kind === 'file' ? file : join(folder, 'pipe')
      if (kind === 'pipe') execFileSync('mkfifo', [source])
      const [first, second, stale] = [`${kind} 1`, `${kind} 2`, `${kind} 3`]
      for (const key of [first, second]) await node.set(key, 'old')
      const later = [
        { key: second, value: 'new' },
        { key: stale, value: 'stale', expiresAt: 1 }
      ]
      proxy.handle = (path, _response, pass) => {
        if (path === '/v1/import') refuseImports()
        pass()
      }
      const lines = twoBatches(first, { key: first, value: 'new' }, ...later)
      assert.equal(await importFrom(source, lines), 1)
      assert.equal(await importFrom(source, lines, '--after', first), 1)
      proxy.handle = (_path, _response, pass) => pass()
      assert.equal(await importFrom(source, lines, '--after', first), 0)
      assert.deepEqual(await valuesOf(first, second), ['new', 'new'])
      await node.set(stale, 'fresh')
      await undo()
      assert.deepEqual(await valuesOf(first, second, stale), ['old', 'old', 'fresh'])
    })

  await t.test('but none of an earlier import that --after does not resume', async () => {
    const lines = ['head', 'tail'].map((key) => ({ key, value: 'new' }))
    await importLines(lines)
    for (const key of ['head', 'tail']) await node.set(key, 'later')
    await importLines(lines, '--after', 'head')
    await undo()
    assert.deepEqual(await valuesOf('head', 'tail'), ['later', 'later'])
  })

  await t.test('also those that were in flight when it was interrupted', async () => {
    proxy.handle = (path, _response, pass) => {
      // A real signal might arrive after the answer.
      if (path === '/v1/import?ifNoneMatch=*') process.listeners('SIGINT').at(-1)!('SIGINT')
      pass()
    }
    const lines = ['x', 'y'].map((key) => ({ key, value: 1 }))
    assert.notEqual(await importFrom(file, lines, '--if-absent'), 0)
    assert.deepEqual(await valuesOf('x', 'y'), [1, 1])
    await undo()
    assert.deepEqual(await valuesOf('x', 'y'), ['absent', 'absent'])
  })

  await t.test('and with --if-absent, only those that it has added', async () => {
    await importLines([{ key: 'there', value: 'first' }])
    await importLines(
      ['there', 'missing'].map((key) => ({ key, value: 'second' })),
      '--if-absent'
    )
    await node.set('there', 'later')
    await undo()
    assert.deepEqual(await valuesOf('there', 'missing'), ['later', 'absent'])
  })

  await t.test('while with --no-save, such an import leaves nothing to undo', async () => {
    const before = readdirSync(join(folder, 'saves'))
    await importLines([{ key: 'unsaved', value: 'new' }], '--if-absent', '--no-save')
    assert.deepEqual(await valuesOf('unsaved'), ['new'])
    assert.deepEqual(readdirSync(join(folder, 'saves')), before)
  })

  await t.test('as also after a restore of instances with --if-absent', async () => {
    await deploy({ wallet: note(1) })
    for (const id of ['ann', 'ben']) await call(`wallet/${id}`, 'set', 'saved')
    await halley('export', file)
    await node.ordered.delete('wallet/ben')
    await halley('restore', file, '--if-absent')
    assert.deepEqual(await ids(), ['ann', 'ben'])
    await call('wallet/ann', 'set', 'later')
    await undo()
    assert.deepEqual(await ids(), ['ann'])
    assert.deepEqual(await call('wallet/ann', 'read'), [1, 'later'])
  })
})

test('restore does not run the onUpgrade again that has spoilt the instances', async (t) => {
  const { folder, attempt, halley, deploy, swept, call, ids } = await project(t)
  const [backup, file] = [join(folder, 'backup'), join(folder, 'all.jsonl')]
  await deploy({ wallet: wallet(), note: note(1) })
  await call('wallet/ann', 'add', 5)
  await call('note/a', 'set', 'old')
  await halley('backup', backup)
  await halley('export', file)
  const spoil = () => deploy({ wallet: wallet(ZEROING) }, '--no-save')
  const state = async () =>
    swept().then(async () => [
      await call('wallet/ann', 'read'),
      await call('note/a', 'read'),
      await ids()
    ])
  await spoil()
  await call('wallet/new', 'add', 1)
  await call('note/a', 'set', 'new')
  assert.match(
    (await attempt('restore', backup, 'wallet/ann')).err,
    /nothing was changed.*--class wallet/
  )
  assert.match(await halley('restore', backup), /wallet has got an onUpgrade since/)
  assert.deepEqual(await state(), [5, [1, 'old'], ['ann', 'new']])
  await halley('undo', '--yes')
  assert.deepEqual(await state(), [0, [1, 'new'], ['ann', 'new']])
  await halley('restore', file, '--class', 'wallet', '--yes')
  assert.deepEqual(await state(), [5, [1, 'new'], ['ann']])
  await spoil()
  await halley('restore', backup, '--keep-code')
  assert.equal(await call('wallet/ann', 'read'), 0)
  assert.match(
    (await attempt('import', file)).err,
    /onUpgrade of wallet runs on the imported instances/
  )
})

test('a node makes backups that restore, and warns while it cannot', {
  skip: process.platform === 'win32'
}, async (t) => {
  const folder = temporaryFolder(t)
  const backups = join(folder, 'backups')
  const flags = [
    '--n',
    '1',
    '--groups',
    '2',
    '--backup-every',
    '1s',
    '--backup-folder',
    backups,
    '--json'
  ]
  const node = running(t, [
    'start',
    '--data',
    join(folder, 'data'),
    '--http',
    '127.0.0.1:0',
    ...flags
  ])
  const { http } = JSON.parse(await node.says('"started"'))
  const halley = async (...args: string[]) => (await captured(...args, '--node', http)).out
  await halley('set', 'colour', 'blue', '--ordered')
  const holdsIt = (name: string) =>
    name.endsWith('.jsonl') && readFileSync(join(backups, name), 'utf8').includes('blue')
  await until(() => existsSync(backups) && readdirSync(backups).some(holdsIt))
  const kept = join(folder, 'kept')
  // The node is paused while its backup folder is replaced by a file, or it would create the folder
  // again.
  node.child.kill('SIGSTOP')
  renameSync(backups, kept)
  writeFileSync(backups, '')
  node.child.kill('SIGCONT')
  await until(async () => /last backup .* is old, from .*EEXIST/.test(await halley('health')))
  assert.match(
    await (await fetch(`${http}/metrics`)).text(),
    /^halley_backup_last_success_timestamp_seconds [1-9]/m
  )
  await halley('set', 'colour', 'red', '--ordered')
  await halley(
    'restore',
    join(kept, readdirSync(kept).findLast((name) => name.endsWith('.jsonl')) as string),
    '--no-save'
  )
  assert.match(await halley('get', 'colour', '--ordered'), /blue/)
  rmSync(backups)
  await until(async () => !/backup/.test(await halley('health')))
  assert.equal(await node.stop(), 0)
})

test('backups thin out, and leave no gap that is large for its age', async () => {
  const [HOUR, DAY] = [3_600_000, 86_400_000]
  const thinning = fc.property(
    fc.integer({ min: HOUR / 2, max: 2 * DAY }),
    fc.nat(),
    (everyMs, start) => {
      let times: number[] = []
      let at = start
      for (; at < start + 45 * DAY; at += everyMs) {
        const gone = thinnedOut([...times, at], 30 * DAY)
        times = [...times, at].filter((one) => !gone.includes(one))
      }
      const ages = times.map((one) => at - everyMs - one)
      assert.equal(ages.at(-1), 0)
      // At most the six latest stay, and one for each hour of a day, each day of a week, and each
      // week of the 30 days.
      assert.ok(times.length <= 6 + 25 + 8 + 5 && ages[0]! <= 30 * DAY && ages[0]! > 20 * DAY)
      for (const [index, age] of ages.slice(0, -1).entries())
        assert.ok(
          age - ages[index + 1]! <= everyMs + (age <= DAY ? HOUR : age <= 7 * DAY ? DAY : 7 * DAY)
        )
    }
  )
  await fc.assert(thinning, { seed: 1, numRuns: 20 })
})
