// Messages and webhooks with real processes, and in the commands.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import test, { type TestContext } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { captured, running } from './captured.ts'

/**
 * Each run of `transfer` draws a random item, and sends it in its webhook. If a run were discarded
 * and its webhook sent all the same, that item would be in no account's list.
 */
const ACCOUNT = `import { comet, Refusal } from 'halley-dht/object'
export default class Account {
  static senders = { deposit: ['account'] }
  balance = 1000
  sent = []
  received = []
  transfer(to: string, amount: number, path: string = '') {
    const item = crypto.randomUUID().slice(-12)
    this.balance -= amount
    this.sent.push([to, amount, item])
    comet.send('account/' + to, { context: amount }).deposit(amount, item)
    comet.webhook('auditor', { path, body: { item } })
  }
  deposit(amount: number, item: string) {
    if (amount === 7) throw new Refusal('UNLUCKY')
    this.balance += amount
    this.received.push([comet.caller.object, item])
  }
  onAnswer({ kind, error, context }) { if (kind === 'message' && error) this.balance += context }
  books() { return this }
}`

interface Books {
  readonly balance: number
  readonly sent: readonly [to: string, amount: number, item: string][]
  readonly received: readonly [from: string, item: string][]
}

const TOKEN = 'Bearer sk_0123456789abcdef'

/**
 * The files of the class and of its destination, which is a server that keeps the ids of each item.
 */
async function bank(t: TestContext) {
  const seen = new Map<string, Set<unknown>>()
  const server = createServer(async (request, response) => {
    const body = await json(request).catch(() => 'its sender was killed')
    if (typeof body === 'string') return
    const { item } = body as { item: string }
    seen.set(item, (seen.get(item) ?? new Set()).add(request.headers['idempotency-key']))
    // The path of a webhook chooses the status of its answer, as in `/503`.
    response
      .writeHead(
        request.headers.authorization === TOKEN ? Number(request.url?.slice(1) || 200) : 401
      )
      .end()
  }).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const folder = temporaryFolder(t)
  const [code, webhooks] = [join(folder, 'account.ts'), join(folder, 'webhooks.json')]
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const auditor = { url, classes: ['account'], headers: { Authorization: { file: 'token' } } }
  await writeFile(code, ACCOUNT)
  await writeFile(join(folder, 'token'), `${TOKEN}\n`)
  await writeFile(webhooks, `\ufeff${JSON.stringify({ auditor })}`)
  const start = async (name: string, ...more: string[]) => {
    const flags = [
      '--data',
      join(folder, name),
      '--http',
      '127.0.0.1:0',
      '--workers',
      '1',
      '--json'
    ]
    const program = running(t, ['start', ...flags, '--webhooks', webhooks, ...more])
    const { id, http, addresses } = JSON.parse(await program.says('"started"'))
    return {
      name,
      program,
      id: id as string,
      http: http as string,
      address: addresses[0] as string
    }
  }
  return { seen, code, webhooks, start }
}

const KILLED = 'no money is lost or made, and exactly the committed webhooks arrive'
test(`while a leader is killed under load, ${KILLED}`, (t) => killLeaders(t, 1, '--groups', '3'))
test(`while two leaders of the default groups are killed under load, ${KILLED} [release]`, (t) =>
  killLeaders(t, 2))

async function killLeaders(t: TestContext, kills: number, ...flags: string[]): Promise<void> {
  const { seen, code, start } = await bank(t)
  const nodes = [await start('a', ...flags)]
  for (const name of 'bc') nodes.push(await start(name, ...flags, '--bootstrap', nodes[0]!.address))
  const ask = async (through: number, path: string, body?: unknown) => {
    const sent = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }
    const response = await fetch(`${nodes[through % 3]!.http}/v1/${path}`, sent)
    assert.equal(response.status, 200, await response.clone().text())
    return (await response.json()) as {
      value: Books
      coordinator: string
      outbox?: { size: number }
      beforeStop: string[]
    }
  }
  const inspect = (id: string) => eventually(() => ask(0, `ordered/account%2F${id}/inspect`))
  const isSafe = async () => (await ask(0, 'health')).beforeStop.length === 0
  await until(async () => (await captured('deploy', code, '--node', nodes[0]!.http)).code === 0)
  await until(isSafe)

  const ids = [...'abcdefgh']
  let [acknowledged, wanted] = [0, 0]
  let isOver = false
  t.after(() => {
    isOver = true
  })
  const tellers = ids.map(async (id, at) => {
    for (let turn = at; !isOver; turn++) {
      await until(() => isOver || acknowledged < wanted, 'more work', 600_000)
      // A transfer without an answer may or may not be in the books.
      await ask(turn, `classes/account/${id}/transfer`, [
        ids[(3 * turn) % 8],
        1 + (turn % 10)
      ]).then(
        () => acknowledged++,
        () => {}
      )
    }
  })
  /**
   * Waits for so many more acknowledged transfers. The tellers go on for another 30, so that there
   * is load during whatever the test does next.
   */
  const work = (transfers: number) => {
    const goal = acknowledged + transfers
    wanted = goal + 30
    return until(() => acknowledged >= goal)
  }
  for (const id of ids.slice(0, kills)) {
    await work(40)
    const { coordinator } = await inspect(id)
    await work(40)
    const at = nodes.findIndex((node) => node.id === coordinator)
    await nodes[at]!.program.stop('SIGKILL')
    await work(40)
    nodes[at] = await start(nodes[at]!.name, ...flags, '--bootstrap', nodes[(at + 1) % 3]!.address)
    await until(isSafe)
  }
  isOver = true
  await Promise.all(tellers)
  for (const id of ids) await until(async () => !(await inspect(id)).outbox?.size)

  const books = await Promise.all(
    ids.map((id) => eventually(async () => (await ask(0, `classes/account/${id}/books`, [])).value))
  )
  assert.equal(
    books.reduce((sum, { balance }) => sum + balance, 0),
    1_000 * ids.length
  )
  const items = books.flatMap(({ sent }) => sent.map(([, , item]) => item))
  assert.ok(items.length >= acknowledged)
  assert.deepEqual([...seen.keys()].sort(), items.sort())
  // A webhook may arrive several times, but always with the same idempotency key.
  assert.ok([...seen.values()].every(({ size }) => size === 1))
  // Each account has received what each other sent to it, in order, except the refused amounts
  // of 7.
  for (const [at, { sent }] of books.entries())
    for (const [other, { received }] of books.entries())
      assert.deepEqual(
        received.filter(([from]) => from === `account/${ids[at]}`).map(([, item]) => item),
        sent.filter(([to, amount]) => to === ids[other] && amount !== 7).map(([, , item]) => item)
      )
}

test('the commands and the metrics show what waits and what failed, and no credential', async (t) => {
  const { code, start } = await bank(t)
  const { http, program } = await start('a', '--n', '1', '--r', '1', '--w', '1')
  const run = async (...words: string[]) => (await captured(...words, '--node', http)).out
  await run('deploy', code)
  await run('call', 'account', 'ann', 'transfer', 'ben', '7', '"503"')
  const shown = await until(async () => {
    const text = await run('inspect', 'account/ann', '--ordered')
    return text.includes('1 waiting') && text.includes('answered 503') && text
  })
  assert.match(
    shown,
    /waits +webhook POST to auditor, msg_\w{32}, sent .*attempt \d+: WEBHOOK_FAILED: the destination answered 503/
  )
  assert.match(shown, /failed +message deposit to account\/ben, .*UNLUCKY/)
  const waiting = /messages and webhooks that wait: 1; the oldest is from account\/ann/
  assert.match(await run('groups'), waiting)
  const logged = await run('logs', 'account/ann', '--ordered')
  assert.match(logged, /UNLUCKY: the message deposit to account\/ben failed/)
  const metrics = await (await fetch(`${http}/metrics`)).text()
  assert.match(metrics, /^halley_outbox_waiting 1$/m)
  assert.match(metrics, /^halley_sends_failed_total 1$/m)
  for (const text of [
    shown,
    logged,
    metrics,
    await run('status', '--json'),
    program.out,
    program.err
  ])
    assert.doesNotMatch(text, /sk_0123/)
})

test('an export and a backup bring back a webhook with its id, and an operator cancels it', async (t) => {
  const { seen, code, start } = await bank(t)
  const alone = ['--n', '1', '--r', '1', '--w', '1']
  const [old, fresh] = await Promise.all([start('old', ...alone), start('fresh', ...alone)])
  const at = (node: { http: string }, ...words: string[]) => captured(...words, '--node', node.http)
  await at(old, 'deploy', code)
  await at(old, 'call', 'account', 'ann', 'transfer', 'ben', '5', '"503"')
  const waitingAt = async (node: { http: string }) => {
    const { outbox } = JSON.parse(
      (await at(node, 'inspect', 'account/ann', '--ordered', '--json')).out
    )
    return (outbox?.waiting ?? []).map(({ id }: { id: string }) => id) as string[]
  }
  await until(async () => seen.size === 1 && (await waitingAt(old)).length === 1)
  const [file, folder] = ['export.jsonl', 'backup'].map((name) => join(code, '..', name)) as [
    string,
    string
  ]
  assert.deepEqual(
    [(await at(old, 'export', file)).err, (await at(old, 'backup', folder)).err],
    ['', '']
  )
  const [ids = []] = seen.values()
  for (const words of [
    ['import', file],
    ['restore', folder]
  ]) {
    assert.match(
      (await at(fresh, ...words, 'account/ann')).err,
      /^halley: left out 1 send .* only a part/
    )
    assert.deepEqual(await waitingAt(fresh), [])
    const { out, err } = await at(fresh, ...words)
    assert.deepEqual([/; 1 send will continue/.test(out), err], [true, ''])
    assert.deepEqual(await waitingAt(fresh), [...ids])
    assert.match((await at(fresh, 'call', 'account', 'ben', 'books')).out, /"balance": ?1005/)
    assert.match((await at(fresh, 'cancel', 'account/ann')).out, /^cancelled 1 send/)
    await until(async () => (await waitingAt(fresh)).length === 0)
  }
  await rm(join(folder, 'CUT'))
  assert.match(
    (await at(fresh, 'restore', folder)).err,
    /not read as of one moment.*IMPORT_INCOMPLETE/
  )
  await writeFile(file, (await readFile(file, 'utf8')).replace(/^{"send".*\n/m, ''))
  assert.match((await at(fresh, 'import', file)).err, /it has 0 sends, and should have 1/)
})

test('a webhook that met an expired key survives a backup, and is resent once the key is replaced', async (t) => {
  const { seen, code, start } = await bank(t)
  const alone = ['--n', '1', '--r', '1', '--w', '1']
  const token = join(code, '..', 'token')
  await writeFile(token, 'Bearer sk_expired_0123456789')
  const old = await start('old', ...alone)
  const at = (node: { http: string }, ...words: string[]) => captured(...words, '--node', node.http)
  const listed = async (node: { http: string }, ...words: string[]) =>
    (await at(node, 'failed', 'list', ...words)).out
  assert.match(await listed(old), /^no failed sends/)
  await at(old, 'deploy', code)
  await at(old, 'call', 'account', 'ann', 'transfer', 'ben', '7')
  await until(async () =>
    (await at(old, 'inspect', 'account/ann', '--ordered')).out.includes('outbox: 0 waiting')
  )
  const [[item, ids]] = [...seen] as [[string, Set<string>]]
  const [id = ''] = ids
  const line = new RegExp(
    `Z +${id} +account/ann +webhook POST to auditor +WEBHOOK_FAILED: the destination answered 401`
  )
  assert.match(await listed(old, '--to', 'auditor'), line)
  assert.match(await listed(old, '--id', id), /"contentType":"application\/json/)
  assert.match(
    await (await fetch(`${old.http}/metrics`)).text(),
    /^halley_outbox_failed{kind="webhook"} 1$/m
  )
  assert.match((await at(old, 'status')).out, /2 sends have failed/)
  const [file, folder] = ['export.jsonl', 'backup'].map((name) => join(code, '..', name)) as [
    string,
    string
  ]
  assert.deepEqual(
    [(await at(old, 'export', file)).err, (await at(old, 'backup', folder)).err],
    ['', '']
  )

  await writeFile(token, TOKEN)
  const fresh = await start('fresh', ...alone)
  for (const words of [
    ['import', file],
    ['restore', folder]
  ]) {
    seen.clear()
    assert.match((await at(fresh, ...words)).out, /; 2 failed sends can be resent/)
    assert.match(await listed(fresh, 'account/ann'), line)
    assert.equal(seen.size, 0)
    assert.match(
      (await at(fresh, 'failed', 'resend')).err,
      /name a key, or give --to, --id or --all/
    )
    assert.match(
      (await at(fresh, 'failed', 'resend', '--all')).out,
      /^resent 1 send; 1 message needs --force/
    )
    assert.match((await at(fresh, 'failed', 'discard', 'account/ann')).out, /^discarded 1 send/)
    await until(
      async () => !(await at(fresh, 'inspect', 'account/ann', '--ordered')).out.includes('outbox')
    )
    assert.deepEqual([...seen], [[item, ids]])
    assert.match(await listed(fresh), /^no failed sends/)
  }
})

test('a node does not start with a wrong file of destinations, and does not quote it', async (t) => {
  const { webhooks } = await bank(t)
  for (const [text, message] of [
    ['{"a": {"secret": sk_0123456789}}', /webhooks\.json is not JSON/],
    ['{"a": {"url": "https://shop.test/sk_0123"}}', /the destination a: "classes" has to list/]
  ] as const) {
    await writeFile(webhooks, text)
    const { code, err } = await running(t, [
      'start',
      '--data',
      `${webhooks}.data`,
      '--webhooks',
      webhooks
    ]).result()
    assert.equal(code, 1)
    assert.match(err, message)
    assert.doesNotMatch(err, /sk_0123/)
  }
})

test('try shows what a method sends, and runs messages and answers', async (t) => {
  const { code } = await bank(t)
  const tried = (...words: string[]) => captured('try', code, ...words)
  const { out } = await tried('transfer', 'ben', '5')
  assert.match(out, /action +send \{"to":"account\/ben","method":"deposit","args":\[5,/)
  assert.match(out, /action +webhook \{"to":"auditor"/)
  assert.match((await tried('transfer', 'ben', '5', '../x')).err, /SEND_INVALID/)
  assert.match(
    (await tried('deposit', '5', 'x', '--from', 'account/ann')).out,
    /"balance":1005,.*\["account\/ann","x"\]/
  )
  assert.match((await tried('deposit', '5', 'x', '--from', 'shop/ann')).err, /SENDER_REFUSED/)
  const answer = JSON.stringify({ kind: 'message', error: { code: 'UNLUCKY' }, context: 7 })
  assert.match((await tried('--event', 'answer', '--payload', answer)).out, /"balance":1007/)
})
