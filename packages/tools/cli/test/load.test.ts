// `halley call --each` against a real node. The method adds, so a call that ran twice would show in
// the sum.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { Progress } from '../src/load/progress.ts'
import { captured, running } from './captured.ts'
import { startProxy } from './proxy.ts'

const ACCOUNT = `import { Refusal } from 'halley-dht/object'
export default class Account {
  amounts: number[] = []
  book({ amount }: { id?: string; n?: number; amount: number }) {
    if (amount < 0) throw new Refusal('NEGATIVE', 'no debts')
    this.amounts.push(amount)
  }
  add(amount: number, times: number) { this.amounts.push(amount * times) }
  read() { return this.amounts }
}`

async function setUp(t: TestContext) {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const folder = temporaryFolder(t)
  const file = (name: string, text: string | Buffer): string => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const halley = (...args: string[]) => captured(...args, '--node', gateway.url)
  assert.equal((await halley('deploy', file('account.ts', ACCOUNT), '--no-save')).code, 0)
  const amountsOf = async (id: string) => (await node.classes.call('account', id, 'read', [])).value
  return { node, url: gateway.url, file, halley, amountsOf }
}

test('a load reports refused records, and a second one makes only their calls', async (t) => {
  const { file, halley, amountsOf } = await setUp(t)
  const load = (text: string, types = ['--types', 'amount=number']) =>
    halley(
      'call',
      'account',
      '{id}',
      'book',
      '--each',
      file('a.csv', `id,amount\n${text}`),
      ...types
    )
  assert.match(
    (await load('a,1\nb,x')).err,
    /a\.csv, line 3: "x" in the column amount is no number/
  )
  assert.match((await load('a,1', [])).err, /line 2 \(a\): .*the field amount .*--types/)
  assert.deepEqual(await amountsOf('a'), [])

  const refused = await load('a,1\nb,-2\na,3')
  assert.deepEqual([refused.code, refused.out], [1, 'made 2 calls'])
  assert.match(refused.err, /line 3 \(b\): no debts.*\n.*1 call was refused/)
  assert.match(
    (await load('c,9\na,1\nb,2\na,3')).err,
    /line 2: an earlier load has made another call/
  )
  assert.match((await load('a,1\nb,2\na,3\nc,4')).out, /^made 2 calls; skipped 2 /)
  assert.deepEqual(await Promise.all(['a', 'b', 'c'].map(amountsOf)), [[1, 3], [2], [4]])

  const json = file('b.json', '[{"n": 7, "amount": 2}]')
  assert.equal(
    (await halley('call', 'account', 'no-{n}', 'add', '{amount}', '10', '--each', json)).code,
    0
  )
  assert.deepEqual(await amountsOf('no-7'), [20])
  assert.match((await halley('call', 'account', 'n', 'book', '--each', json)).err, /write '\{n\}'/)
  assert.match(
    (await halley('call', 'account', '{n}', 'book', '--each', json, '--progress', json)).err,
    /is not the progress of a load/
  )
})

test('a file that turns out not to be UTF-8 loads nothing, and a pipe says how many calls it has made', async (t) => {
  const { url, file, halley, amountsOf } = await setUp(t)
  const rows = `id,amount,note\n${`a,1,${'x'.repeat(20_000)}\n`.repeat(20)}`
  const bytes = Buffer.from(`${rows}a,1,é\n`, 'latin1')
  const args = [
    'call',
    'account',
    '{id}',
    'add',
    '{amount}',
    '1',
    '--types',
    'amount=number',
    '--each'
  ]
  assert.match(
    (await halley(...args, file('a.csv', bytes))).err,
    /a\.csv is not UTF-8; save it as UTF-8/
  )
  assert.deepEqual(await amountsOf('a'), [])

  const pipe = join(temporaryFolder(t), 'pipe')
  execFileSync('mkfifo', [pipe])
  const [{ err }] = await Promise.all([
    captured(...args, pipe, '--progress', `${pipe}.progress`, '--node', url),
    writeFile(pipe, bytes)
  ])
  const made = ((await amountsOf('a')) as number[]).length
  assert.match(err, new RegExp(`pipe is not UTF-8; save it as UTF-8.*made ${made} calls?;`, 's'))
})

test('a first record that does not fit is skipped, and ten of them end the load', async (t) => {
  const { file, halley } = await setUp(t)
  const load = (name: string, text: string) =>
    halley(
      'call',
      'account',
      '{id}',
      'book',
      '--each',
      file(name, `id,amount\n${text}`),
      '--types',
      'amount=number'
    )
  const one = await load('a.csv', 'a,\nb,2')
  assert.deepEqual([one.code, one.out], [1, 'made 1 call'])
  assert.match(one.err, /line 2 \(a\): .*no value for amount/)
  const all = await load('b.csv', `${'c,\n'.repeat(10)}c,1`)
  assert.equal(all.code, 3)
  assert.match(all.err, /made 0 calls/)
})

test('a load warns if its header may be a title', async (t) => {
  const { file, halley } = await setUp(t)
  const load = async (name: string, id: string, text: string) =>
    (await halley('call', 'account', id, 'book', '--each', file(name, text))).err
  assert.match(
    await load('a.csv', 'one', 'Report,May\nid,amount\na,1'),
    /columns Report, May by line 1/
  )
  assert.match(
    await load('b.csv', '{id}', 'Sorted by,id\nid,amount\na,1'),
    /line 2 counts as a record/
  )
  assert.doesNotMatch(await load('d.csv', 'two', 'id,amount\na,1\nb,2'), /title/)
  assert.doesNotMatch(await load('c.csv', '{id}', 'Report,May\nid,amount\na,1'), /title/)
})

test('a load starts again for a class that was removed, and warns if it loads nothing', async (t) => {
  const { node, file, halley, amountsOf } = await setUp(t)
  const load = (text: string) =>
    halley('call', 'account', '{id}', 'book', '--each', file('a.json', text))
  const deploy = async (more: string) =>
    (await halley('deploy', file('account.ts', ACCOUNT + more), '--no-save')).code
  const record = '{"id": "a", "amount": 1}'
  assert.match((await load('[]')).err, /a\.json has no records/)
  await load(record)
  await node.classes.remove('account')
  await until(async () => (await node.classes.list()).length === 0)
  assert.equal(await deploy(''), 0)
  assert.equal((await load(record)).out, 'made 1 call')
  assert.equal(await deploy('Account.edition = 2'), 0)
  assert.match((await load(record)).err, /nothing was loaded/)
  assert.deepEqual(await amountsOf('a'), [1])
  const misspelt = await halley(
    'call',
    'account',
    '{id}',
    'add',
    '{amuont}',
    '1',
    '--each',
    file('b.json', record)
  )
  assert.match(
    misspelt.err,
    /no value for \{amuont\}.*\n.*the arguments are \{amuont\}, a constant/
  )
})

test('a load that is killed while answers are missing is continued, and no call runs twice', async (t) => {
  const { url, file, halley, amountsOf } = await setUp(t)
  const records = Array.from({ length: 200 }, (_, amount) => ({ id: `i${amount % 10}`, amount }))
  const each = file('a.jsonl', records.map((record) => JSON.stringify(record)).join('\n'))
  const args = ['call', 'account', '{id}', 'book', '--each', each]
  const proxy = await startProxy(t, url)
  let lost = 0
  proxy.handle = (_, response, pass) => {
    // After 50 requests, the calls still reach the node, but their answers are lost.
    if (proxy.seen.length > 50) Object.assign(response, { write: () => true, end: () => lost++ })
    pass()
  }
  const killed = running(t, [...args, '--node', proxy.url])
  await until(() => lost > 0)
  await killed.stop('SIGKILL')
  assert.match((await halley(...args)).out, /^made \d+ calls; skipped \d+ /)
  for (const [id, own = []] of Object.entries(Object.groupBy(records, ({ id }) => id)))
    assert.deepEqual(
      await amountsOf(id),
      own.map(({ amount }) => amount)
    )
})

test('a call whose receipt may have expired is repeated only on request', async (t) => {
  const { file, halley, amountsOf } = await setUp(t)
  const path = file('progress', '')
  const args = [
    'call',
    'account',
    '{id}',
    'book',
    '--each',
    file('a.json', '{"id": "a", "amount": 1}'),
    '--progress',
    path
  ]
  await halley(...args)
  const progress = await Progress.open(path)
  const slot = progress.read(1)
  progress.write(1, {
    ...slot,
    state: 'sent',
    id: 'ab'.repeat(16),
    sentAt: slot.sentAt - 3_600_000
  })
  await progress.close()
  assert.match((await halley(...args)).err, /line 1 \(a\).*\n.*1 call may or may not have run/)
  assert.deepEqual(await amountsOf('a'), [1])
  assert.equal((await halley(...args, '--repeat-unknown')).code, 0)
  assert.deepEqual(await amountsOf('a'), [1, 1])
})
