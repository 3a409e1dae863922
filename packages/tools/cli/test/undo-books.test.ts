// Money moves between accounts during a bad deploy and the ways back, and the sum has to stay the
// same.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { startGateway } from '@halley/gateway'
import { isInShare } from '@halley/model'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { run } from '../src/run.ts'
import { captured } from './captured.ts'
import { startProxy } from './proxy.ts'

/** The first version's onUpgrade is not idempotent, so a needless upgrade shows. */
const account = (onUpgrade = 'this.balance *= 100') => `import { comet } from 'halley-dht/object'
export default class Account {
  static senders = { deposit: ['account', 'bank'] }
  balance = 1000
  transfer(to: string, amount: number) { this.balance -= amount; comet.send(to, { context: amount }).deposit(amount) }
  deposit(amount: number) { if (amount === 13) throw new Error('unlucky'); this.balance += amount }
  onAnswer({ error, context }: any) { if (error) this.balance += context }
  earn(amount: number) { this.balance += amount }
  read() { return this.balance }
  onUpgrade() { ${onUpgrade} }
}`
const ZEROING = account('this.balance = 0')
/** Keeps the traffic from taking a whole core. */
const PACE_MS = 20
const keysOf = (name: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${name}/${at}`)

/**
 * Starts a node, deploys `files` (the source of each class, by name), and creates the instances
 * `keys` by letting each earn 1. So an account that exists has 1001, and one that does not reads as
 * 1000.
 */
async function bank(t: TestContext, files: Record<string, string>, keys: readonly string[]) {
  const folder = temporaryFolder(t)
  const node = await createNode({ n: 1, r: 1, w: 1, tuning: { orderedGroups: 2 } })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const attempt = (...words: string[]) =>
    captured(
      words[0] as string,
      '--saves',
      join(folder, 'saves'),
      '--node',
      gateway.url,
      ...words.slice(1)
    )
  const swept = () =>
    until(async () => (await node.classes.list()).every(({ state }) => state === 'current'))
  const halley = async (...words: string[]): Promise<string> => {
    const { code, out, err } = await attempt(...words)
    assert.equal(code, 0, err)
    await swept()
    return `${out}\n${err}`
  }
  const deploy = (changed: Record<string, string>, ...flags: string[]) => {
    for (const [name, text] of Object.entries(changed))
      writeFileSync(join(folder, `${name}.ts`), text)
    return halley('deploy', folder, ...flags)
  }
  const call = async (key: string, method: string, ...args: (string | number)[]) =>
    (await node.classes.call(...(key.split('/') as [string, string]), method, args)).value as number
  /** The balances of `keys`, read once no message is left in an outbox. */
  const balances = async (): Promise<number[]> => {
    const isQuiet = async (key: string) => !(await node.ordered.inspect(key)).outbox?.size
    await until(async () => (await Promise.all(keys.map(isQuiet))).every(Boolean))
    return Promise.all(keys.map((key) => call(key, 'read')))
  }
  /** No message is delivered until the returned function is called. */
  const holdMessages = async () => {
    const { id } = await node.ordered.cut({ isImport: true, leaseMs: 600_000 })
    return () => node.ordered.cut({ id, isImport: true, leaseMs: 0 })
  }
  if (Object.keys(files).length > 0) await deploy(files)
  for (const key of keys) await call(key, 'earn', 1)
  return { folder, node, url: gateway.url, attempt, halley, deploy, call, balances, holdMessages }
}

test('the sum stays the same, although money moves during the deploy and the undo', async (t) => {
  const keys = keysOf('account', 6)
  const { halley, deploy, call, balances, holdMessages } = await bank(
    t,
    { account: account() },
    keys
  )
  const transfer = (at: number, amount: number) =>
    call(keys[at]!, 'transfer', keys[(at + 1) % 6]!, amount)
  const release = await holdMessages()
  for (const [at, amount] of [5, 13, 70].entries()) await transfer(at, amount)
  let isBusy = true
  const traffic = Promise.all(
    [3, 4].map(async (at) => {
      // An instance may be replaced under a call.
      while (isBusy) await Promise.allSettled([transfer(at, 1), setTimeout(PACE_MS)])
    })
  )
  t.after(() => {
    isBusy = false
    return traffic
  })
  await deploy({ account: ZEROING })
  await release()
  await call('account/late', 'transfer', keys[0]!, 500)
  assert.match(await halley('undo', '--yes'), /messages and webhooks that waited then continue/)
  isBusy = false
  await traffic
  const after = await balances()
  // Account 0 has paid 5 to account 1, and account 2 has paid 70. The transfer of 13 was refused
  // and refunded, and the 500 came after the save.
  assert.deepEqual(after.slice(0, 3), [996, 1006, 931])
  assert.equal(
    after.reduce((sum, one) => sum + one),
    6 * 1001
  )
})

test('a message that waits at the save and still at the undo arrives once', async (t) => {
  const keys = keysOf('account', 2)
  const { halley, deploy, call, balances, holdMessages } = await bank(
    t,
    { account: account() },
    keys
  )
  const release = await holdMessages()
  await call('account/0', 'transfer', 'account/1', 5)
  await deploy({ account: ZEROING })
  await halley('undo', '--yes')
  await release()
  assert.deepEqual(await balances(), [996, 1006])
})

test('a call during an undo waits for its end, and a deletion is kept too', async (t) => {
  const { node, url, halley, deploy, call, balances } = await bank(
    t,
    { account: account() },
    keysOf('account', 2)
  )
  await deploy({ account: ZEROING })
  const proxy = await startProxy(t, url)
  let write: Promise<unknown> | undefined
  let deletion: Promise<unknown> | undefined
  proxy.handle = (path, _, pass) => {
    if (path.endsWith('/rollback'))
      write ??= until(() => call('account/0', 'earn', 7).then(() => true, unlessBusy))
    if (path.includes('whileHeld')) deletion ??= node.ordered.delete('account/1')
    void Promise.resolve(deletion).then(pass)
  }
  const said = await halley('undo', '--yes', '--node', proxy.url)
  const [, file = ''] =
    /did not go back: account\/1\. "halley import (.+) KEY"/.exec(said) ?? assert.fail(said)
  await write
  // Account 0 has earned its 7 after the undo. Account 1 stays deleted, so it reads as a new one.
  assert.deepEqual(await balances(), [1008, 1000])
  await halley('import', file, 'account/1')
  assert.deepEqual(await balances(), [1008, 1001])

  await node.classes.hold('account', 60_000)
  await assert.rejects(node.ordered.put('account/0', { value: {} }), { code: 'BUSY' })
  await assert.rejects(node.ordered.get('account/0'), { code: 'BUSY' })
  await node.set('account/0', 'in the other key space')
})

test('an undo overwrites no write that its operator has not been told of', async (t) => {
  const keys = keysOf('account', 1)
  const { folder, node, url, attempt, deploy, call, balances } = await bank(
    t,
    { account: account('') },
    keys
  )
  await deploy({ account: ZEROING })
  const undo = (...answers: (() => Promise<boolean>)[]) =>
    run(['undo', '--saves', join(folder, 'saves'), '--node', url], {
      ...{ out() {}, err() {}, colour: false },
      confirm: () => (answers.shift() ?? assert.fail('one question too many'))()
    })

  await t.test('it asks again after a write during its question', async () => {
    assert.equal(
      await undo(
        () => call('account/0', 'earn', 1).then(() => true),
        async () => false
      ),
      1
    )
    assert.deepEqual(await balances(), [1])
  })

  // The hold runs out before a renewal, before a replacement, and before a deletion.
  for (const [step, key] of [
    ['/rollback', 'account/0'],
    ['whileHeld', 'account/0'],
    ['whileHeld', 'account/new']
  ] as const)
    await t.test(`it stops if its hold runs out, at ${step} for ${key}`, async (t) => {
      await until(async () => (await node.classes.status('account')).state === 'current')
      await call(key, 'earn', 1)
      const proxy = await startProxy(t, url)
      let written: Promise<number> | undefined
      const write = async () => {
        await node.classes.hold('account', 1)
        await call(key, 'earn', 7)
        return call(key, 'read')
      }
      proxy.handle = (path, _, pass) => {
        if (path.includes(step)) written ??= write()
        void Promise.allSettled([written]).then(pass)
      }
      const { code, err } = await attempt('undo', '--yes', '--node', proxy.url)
      assert.match(err, /has run out.*not finished/)
      assert.notEqual(code, 0)
      assert.equal(await call(key, 'read'), await written)
    })

  await t.test('it asks once if nothing was written', async () => {
    assert.equal(await undo(async () => true), 0)
    assert.deepEqual(await balances(), [1001])
  })
})

function unlessBusy(error: { code: string }): false {
  assert.equal(error.code, 'BUSY')
  return false
}

test('an import that is resumed after its pause has ended loses no message of a timer', async (t) => {
  const timed = account().replace(
    'read()',
    `plan() { comet.setTimer('pay', { after: '1h' }) }
  onTimer() { this.transfer('account/late', 5) }
  read()`
  )
  const keys = ['account/0', 'account/late']
  const source = await bank(t, { account: timed }, keys)
  await source.call('account/0', 'plan')
  const file = join(temporaryFolder(t), 'all.jsonl')
  await captured('export', file, '--node', source.url)
  const lines = readFileSync(file, 'utf8').trim().split('\n')
  const late = lines.find((line) => line.includes('"key":"account/late"')) as string
  const due = lines
    .filter((line) => line !== late)
    .map((line) => line.replace(/"due":\d+/, '"due":1'))
  const { node, halley, call, balances } = await bank(t, { account: timed }, keys)

  // What an interrupted import leaves: the sender is there, and its timer has run.
  writeFileSync(file, due.slice(1, -1).join('\n'))
  await halley('import', file)
  await until(async () => (await call('account/late', 'read')) === 1006)
  await until(async () => !(await node.ordered.inspect('account/0')).outbox?.size)
  writeFileSync(file, due.toSpliced(-1, 0, late).join('\n'))
  assert.match(
    await halley('import', file, '--after', JSON.parse(due.at(-2)!).key),
    /timers have run/
  )
  await until(async () => (await call('account/0', 'read')) === 996)
  assert.deepEqual(await balances(), [996, 1006])
})

test('transfers with another class', async (t) => {
  const keys = [...keysOf('account', 2), ...keysOf('bank', 2)]
  const files = {
    account: account(),
    bank: account(),
    note: 'export default class { n = 0; earn() { this.n++ } }'
  }
  const { folder, url, attempt, halley, deploy, call, balances, holdMessages } = await bank(
    t,
    files,
    keys
  )

  await t.test('are no obstacle unless one has taken place since the save', async () => {
    await call('bank/0', 'transfer', 'account/0', 0)
    await balances()
    await deploy({ account: ZEROING })
    await call('note/a', 'earn')
    await call('bank/0', 'earn', 5)
    assert.doesNotMatch(await halley('undo', '--yes'), /warning/)
    await call('bank/0', 'earn', -5)
  })

  await t.test('stop the undo, until --all takes both ends back', async () => {
    await deploy({ account: ZEROING })
    await call('bank/0', 'transfer', 'account/0', 30)
    const before = await balances()
    assert.match(
      (await attempt('undo', '--yes')).err,
      /nothing was changed.* 1 of bank .*UNDO_UNSAFE/
    )
    assert.match(await halley('undo', '--dry-run'), /warning: a transfer may be lost/)
    const said: string[] = []
    await run(['undo', '--saves', join(folder, 'saves'), '--node', url], {
      ...{ out() {}, err: (text) => void said.push(text), colour: false },
      confirm: async (question) => !said.push(question)
    })
    assert.match(said.join(), /^warning: a transfer may be lost.*Continue\?/)
    assert.deepEqual(await balances(), before)
    await halley('undo', '--yes', '--all')
    assert.deepEqual(await balances(), [1001, 1001, 1001, 1001])
  })

  await t.test('that were in flight at the save take effect once, also with --force', async () => {
    const release = await holdMessages()
    for (const amount of [5, 13]) await call('account/0', 'transfer', 'bank/0', amount)
    for (const amount of [70, 13]) await call('bank/1', 'transfer', 'account/1', amount)
    await deploy({ account: ZEROING })
    await release()
    await balances()
    await call('bank/0', 'earn', 200)
    await halley('undo', '--yes', '--force')
    // The order is account/0, account/1, bank/0, bank/1. The 5 and the 70 have moved once, both
    // transfers of 13 were refunded, and bank/0 keeps the 200 that it has earned since.
    assert.deepEqual(await balances(), [996, 1071, 1206, 931])
  })
})

test('the undo of a rollout', async (t) => {
  const keys = keysOf('account', 12)
  const [inside, outside] = [true, false].map((is) =>
    keys.filter((key) => isInShare(key, 40) === is)
  ) as [string[], string[]]
  /** The class without the lines that let it send and receive messages. */
  const quiet = (code: string) => code.replace(/^ {2}(?:static senders|transfer).*$/gm, '')
  const { node, url, attempt, halley, deploy, call, balances } = await bank(
    t,
    { account: quiet(account()) },
    keys
  )
  const earnAll = () => Promise.all(keys.map((key) => call(key, 'earn', 10)))
  /** The balances if the instances in the share are back at 1001, and the others have `kept`. */
  const expected = (kept: number) => keys.map((key) => (inside.includes(key) ? 1001 : kept))

  await t.test('leaves the instances outside its share alone, also after a rollback', async () => {
    await deploy({ account: quiet(ZEROING) }, '--percent', '40')
    await earnAll()
    await node.classes.rollback('account')
    assert.match(
      await halley('undo', '--yes'),
      new RegExp(`${outside.length} never had the new code`)
    )
    assert.deepEqual(await balances(), expected(1011))
  })

  await t.test('follows a pause, and keeps the instances that were created during it', async () => {
    const rollout = async (verb: string) =>
      (await captured('class', verb, 'account', '--node', url)).out
    await deploy({ account: quiet(ZEROING) }, '--percent', '40')
    assert.match(await rollout('pause'), /no further instance of account gets version/)
    assert.match(await rollout('resume'), /for 40 % of the instances/)
    await rollout('pause')
    const late = keysOf('account', 40).findLast((key) => isInShare(key, 40)) as string
    await call(late, 'earn', 5)
    await halley('undo', '--yes')
    assert.deepEqual([await balances(), await call(late, 'read')], [expected(1011), 1005])
  })

  await t.test(
    'leaves those alone that it has not reached, also when it is repeated',
    async (t) => {
      await deploy({
        account: quiet(account('if (this.balance > 1001) return null; this.balance = 0'))
      })
      await earnAll()
      const proxy = await startProxy(t, url)
      const error = JSON.stringify({ error: { code: 'REFUSED', message: 'cut off' } })
      let isRolledBack = false
      proxy.handle = (path, response, pass) => {
        if (isRolledBack && path !== '/v1/cuts') return void response.writeHead(403).end(error)
        isRolledBack ||= path.endsWith('/rollback')
        pass()
      }
      assert.match((await attempt('undo', '--yes', '--node', proxy.url)).err, /not finished/)
      await halley('undo', '--yes')
      assert.deepEqual(await balances(), expected(1021))
    }
  )

  await t.test('stops if transfers may have crossed the edge of the share', async () => {
    await deploy({ account: account('') })
    await deploy({ account: ZEROING }, '--percent', '40')
    await call(outside[0]!, 'transfer', inside[0]!, 7)
    await balances()
    assert.match((await attempt('undo', '--yes')).err, /1 of account.*--all.*UNDO_UNSAFE/)
    await halley('undo', '--yes', '--all')
    assert.deepEqual(await balances(), expected(1021))
  })
})

test('an undo among other deploys', async (t) => {
  const keys = keysOf('account', 6)
  const code = (onUpgrade: string) =>
    account(onUpgrade).replace(/^ {2}(?:static senders|transfer).*$/gm, '')
  const [good, bad] = [code('this.balance += 1'), code('this.balance = 0')]
  const shop = (edition: number) => `export default class { read() { return ${edition} } }`
  const { node, url, halley, deploy, call, balances } = await bank(
    t,
    { account: good, shop: shop(1) },
    keys
  )
  const whole = keys.map(() => 1001)
  const spoilt = keys.map((key) => (isInShare(key, 40) ? 0 : 1001))
  assert.deepEqual(new Set(spoilt), new Set([0, 1001]))

  await t.test('finds the version paused that was deployed again', async () => {
    await deploy({ account: bad }, '--percent', '40')
    await node.classes.pause('account')
    for (const flags of [['--dry-run'], []]) {
      const said = await deploy({}, ...flags)
      assert.match(said, /version 2 of account stays paused.*"halley class resume account"/)
      assert.doesNotMatch(said, /saved/)
    }
    assert.deepEqual(await balances(), spoilt)
  })

  await t.test(
    'takes back what a correction did to the instances of the paused version',
    async () => {
      await deploy({ account: good })
      const said = await halley('undo', '--yes')
      assert.match(said, new RegExp(`; ${spoilt.filter(Boolean).length} never had the new code`))
      assert.match(
        said,
        /had version 2 before this save, and keep what it did.*a further "halley undo"/
      )
      await halley('undo', '--yes')
      assert.deepEqual(await balances(), whole)
    }
  )

  await t.test('spares nothing that has had bad code since an earlier undo spared it', async () => {
    await deploy({ account: bad }, '--percent', '40')
    const [, undo = ''] =
      /"halley undo (\S+)" takes this undo/.exec(await halley('undo', '--yes')) ?? []
    const [, first = ''] = /(\S+-deploy) /.exec(await halley('undo', '--list')) ?? []
    await deploy({ account: bad }, '--no-save')
    await node.classes.rollback('account')
    assert.doesNotMatch(await halley('undo', undo, '--dry-run'), /never had/)
    await halley('undo', first, '--yes')
    assert.deepEqual(await balances(), whole)
  })

  await t.test('names the later deploys that made no save', async () => {
    await deploy({ account: bad })
    assert.doesNotMatch(await halley('undo', '--dry-run'), /note:/)
    await deploy({ account: code('this.balance = 2'), shop: shop(2) }, '--no-save')
    const said = await halley('undo', '--yes')
    assert.match(
      said,
      /the latest deploy of shop .* stays; "halley class rollback shop" takes it back/
    )
    assert.match(said, /account was deployed again later .* taken back too/)
    assert.deepEqual([await balances(), await call('shop/a', 'read')], [whole, 2])
    await captured('class', 'rollback', 'shop', '--node', url)
    assert.equal(await call('shop/a', 'read'), 1)
  })
})

/** Takes 30 from account 0, waits for the signal `confirm`, and then gives them to account 1. */
const SALE = `import { comet } from 'halley-dht/object'
export default async function sale() {
  await comet.object<any>('account', '0').earn(-30)
  await comet.receive('confirm')
  await comet.object<any>('account', '1').earn(30)
}`

test('a restore into a running cluster', async (t) => {
  const keys = keysOf('account', 2)
  const { node, url, attempt, halley, deploy, balances } = await bank(
    t,
    { account: account(''), sale: SALE },
    keys
  )
  const folder = temporaryFolder(t)
  const [before, during] = [join(folder, 'before'), join(folder, 'during')]
  const sale = node.workflow('sale', '7')
  await captured('export', before, '--node', url)
  const MOVED_ON = '^warning: the outside world has moved on since the runs of sale .*'
  assert.match((await attempt('restore', before)).err, new RegExp(`${MOVED_ON}$`))
  await sale.start()
  await until(async () => (await sale.status()).state === 'waiting')
  await captured('export', during, '--node', url)
  const RISK = /a transfer may be lost.* 1 of sale .*halley undo.*into an empty cluster/

  await t.test(
    'warns of a newer run, and the undo that it advises mends the transfer',
    async () => {
      for (const words of [
        ['restore', before],
        ['import', before, 'account/0', '--json']
      ]) {
        const said = await halley(...words)
        assert.match(said, RISK)
        assert.equal(/not imported stay, including 1 of sale/.test(said), words[0] === 'restore')
        assert.deepEqual(await balances(), [1001, 1001])
        await halley('undo', '--yes')
        assert.deepEqual(await balances(), [971, 1001])
      }
    }
  )

  await t.test(
    'warns for a pipe too',
    { skip: process.platform === 'win32' && 'this machine has no mkfifo' },
    async () => {
      const pipe = join(folder, 'pipe')
      execFileSync('mkfifo', [pipe])
      const [said] = await Promise.all([
        halley('import', pipe),
        writeFile(pipe, readFileSync(before))
      ])
      assert.match(said, RISK)
      await halley('undo', '--yes')
    }
  )

  const UNFINISHED = new RegExp(`${MOVED_ON}\\n.*unfinished runs .*: sale/7$`)

  await t.test('warns only of the outside world if it breaks no transfer', async () => {
    const said = async (...words: string[]) => (await attempt('restore', ...words)).err
    assert.equal(await said(during, 'account/0'), '')
    assert.match(await said(during, '--if-absent'), new RegExp(`${MOVED_ON}$`))
    assert.match(await said(during), UNFINISHED)
  })

  await t.test('warns with --class too, and so does its undo', async (t) => {
    const words = ['restore', during, '--yes', '--class']
    assert.equal((await attempt(...words, 'account')).err.includes('outside world'), false)
    const WARNINGS = new RegExp(UNFINISHED, 'm')
    assert.match((await attempt(...words, 'sale', '--dry-run')).err, WARNINGS)
    assert.match(await halley(...words, 'sale'), WARNINGS)
    assert.match(await halley('undo', '--yes'), WARNINGS)
    const empty = await bank(t, {}, [])
    assert.match(await empty.halley(...words, 'sale', '--force'), WARNINGS)
  })

  await t.test('is not what an undo advises: an empty cluster finishes the transfer', async (t) => {
    await deploy({ account: ZEROING })
    await sale.signal('confirm')
    await sale.result()
    assert.match((await attempt('undo', '--yes')).err, /sale cannot go back.*into an empty cluster/)
    const empty = await bank(t, {}, [])
    assert.match((await empty.attempt('restore', during)).err, UNFINISHED)
    await empty.node.workflow('sale', '7').signal('confirm')
    await empty.node.workflow('sale', '7').result()
    assert.deepEqual(await Promise.all(keys.map((key) => empty.call(key, 'read'))), [971, 1031])
  })

  await t.test('names the runs that repeat steps, and the code that stays', async () => {
    await deploy({ sale: SALE.replaceAll('30', '40') })
    assert.match(
      await halley('restore', during),
      /may repeat steps.* 1 of sale .*\n.*present code of sale stays/
    )
    assert.match(
      (await captured('class', 'rollback', 'sale', '--node', url)).err,
      /runs of sale that have begun keep their code/
    )
  })
})

test('the undo of an import brings back the sends that the import has cancelled', async (t) => {
  const keys = keysOf('account', 2)
  const { folder, node, url, halley, call, balances, holdMessages } = await bank(
    t,
    { account: account() },
    keys
  )
  const code = `export default { n: 0, onUpdate() { this.n++; comet.send('other').count() }, onMessage() { this.n++ }, onGet() { return this.n } }`
  for (const key of ['single', 'other']) await node.ordered.put(key, { code })
  const file = join(folder, 'all.jsonl')
  await captured('export', file, '--node', url)
  const release = await holdMessages()
  await call('account/0', 'transfer', 'account/1', 5)
  await node.ordered.set('single', 1, { update: true })
  for (const key of ['account/0', 'single']) {
    const said = await halley('import', file, key)
    assert.match(said, /cancelled 1 waiting message; "halley undo"/)
    assert.equal(/may be lost.*objects without a class/.test(said), key === 'single')
    assert.match(await halley('undo', '--yes'), /1 message or webhook that waited then continues/)
  }
  await release()
  assert.deepEqual(await balances(), [996, 1006])
  await until(async () => (await node.ordered.get('other'))?.value === 1)
})

test('code that goes back without the state shortens no list in silence', async (t) => {
  const lot = (field: string, more = '') => `import { indexes, query } from 'halley-dht/object'
    export default class Lot {
      ${field} = 0
      static indexes = indexes({ all: { key: ['${field}'] } })
      static async list() { const { items, isProvisional } = await query(Lot, 'all'); return isProvisional ? 'provisional' : items.length }
      earn(amount: number) { this.${field} += amount }
      ${more}
    }`
  const renamed = lot(
    'bid',
    'onUpgrade(old: any) { this.bid = old.price ?? this.bid; delete (this as any).price }'
  )
  const { folder, node, url, halley, deploy, call } = await bank(
    t,
    { lot: lot('price') },
    keysOf('lot', 12)
  )
  const status = () => captured('class', 'status', 'lot', '--wait', '--node', url)
  const list = async () => (await node.classes.callQuery('lot', 'list')).value
  const file = join(folder, 'all.jsonl')
  await captured('export', file, '--node', url)
  const MISFIT = /instances? of lot cannot take its present code, so queries may be incomplete/

  for (const follow of [() => halley('undo', '--yes'), () => deploy({})]) {
    await deploy({ lot: renamed }, '--percent', '30')
    const { code, out, err } = await captured('rollback', '--node', url)
    assert.match(err, MISFIT)
    assert.match(err, /deploy the newer code again, or .*"halley undo"/)
    assert.doesNotMatch(out + err, /all instances|roll back/)
    assert.deepEqual([code, await list()], [0, 'provisional'])
    assert.equal((await status()).code, 1)
    await follow()
    assert.deepEqual([(await status()).code, await list()], [0, 12])
  }

  await call('lot/new', 'earn', 1)
  assert.match(
    await halley('restore', file),
    /may misread their state: 1 of lot .*--class lot deletes/
  )
  await halley('restore', file, '--class', 'lot', '--yes')
  assert.equal(await list(), 12)

  await deploy({
    lot: lot('bid', 'onUpgrade(old: any) { if (old.price) throw new Error("too old") }')
  })
  assert.match(await halley('import', file), MISFIT)
  await deploy({ lot: renamed })
  assert.equal(await list(), 12)
})

test('the advice about code and pages that stay or go back can be followed', async (t) => {
  const [good, keys] = [account(''), ['account/0', 'bank/0']]
  const { folder, node, url, attempt, halley, deploy, balances } = await bank(
    t,
    { account: good, bank: good },
    keys
  )
  const advised = (text: string, pattern: RegExp) =>
    (pattern.exec(text)?.[1] ?? assert.fail(text)).split(' ')
  const page = async () => (await node.releases.list()).at(-1)?.page?.hash
  const file = join(temporaryFolder(t), 'all.jsonl')
  await captured('export', file, '--node', url)

  await deploy({ account: ZEROING, bank: ZEROING })
  const { err } = await attempt('restore', file, ...keys)
  await halley('restore', file, '--yes', ...advised(err, /whole class with (.*?), or/))
  assert.deepEqual(await balances(), [1001, 1001])

  await deploy({ account: ZEROING, bank: good })
  assert.match((await attempt('restore', file, 'account/0')).err, /roll it back first/)
  await captured('class', 'rollback', 'account', '--node', url)
  await halley('restore', file, 'account/0')
  assert.deepEqual(await balances(), [1001, 1001])

  mkdirSync(join(folder, 'public'))
  writeFileSync(join(folder, 'public', 'index.html'), 'new')
  writeFileSync(join(folder, 'package.json'), '{"halley": {"page": "public"}}')
  await deploy({ account: good, bank: good, shop: good })
  const removal = advised(await halley('undo', '--dry-run'), /shop is new.*"halley (.*?)"/)
  assert.equal((await captured(...removal, '--yes', '--no-save', '--node', url)).code, 0)
  const present = await page()
  assert.match(await halley('restore', file), /earlier page is served again; "halley deploy"/)
  assert.notEqual(await page(), present)
  await deploy({})
  assert.equal(await page(), present)
})
