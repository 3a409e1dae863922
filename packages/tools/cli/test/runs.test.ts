// Runs of workflows by command and over plain HTTP, against a real node.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { approveText, LEDGER } from '../../../../test/support/workflow-code.ts'
import { captured } from './captured.ts'

test('runs are started, followed and operated', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const folder = temporaryFolder(t)
  const [file, tokens] = [join(folder, 'approve.ts'), join(folder, 'tokens')]
  await writeFile(tokens, 'operate operator\nread reader\ncall:approve page')
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0, tokens })
  t.after(() => gateway.stop().then(() => node.stop()))
  const halley = (...args: string[]) =>
    captured(...args, '--node', gateway.url, '--token', 'operator')
  const run = (command: string, ...args: string[]) => halley('run', command, 'approve', ...args)
  const deploy = async (changes = {}) => {
    await writeFile(file, approveText(changes))
    return (await halley('deploy', folder)).out
  }
  const asks = (id: string) =>
    until(async () => (await node.workflow('approve', id).status()).progress !== undefined)
  const http = async (token: string, method: string, path: string, body?: string) => {
    const headers = { authorization: `Bearer ${token}` }
    const response = await fetch(`${gateway.url}/v1/workflows/${path}`, {
      method,
      headers,
      ...(body && { body })
    })
    const json = (await response.json()) as { error?: { code: string } }
    return [response.status, response.ok ? json : json.error?.code] as const
  }
  await writeFile(join(folder, 'ledger.ts'), LEDGER)
  assert.match(
    await deploy(),
    /the workflow approve runs \S+\n +version +1\n +arguments +euros: number\n/
  )

  await t.test('follow prints the progress and the result', async () => {
    const followed = run('start', 'a/b ü', '120', '--follow', '--user', 'ann')
    await asks('a/b ü')
    assert.match((await run('start', 'a/b ü', '5')).out, /had started before/)
    assert.match((await run('show', 'a/b ü')).out, /waiting[\s\S]*receive answer +until \d{4}-/)
    await run('signal', 'a/b ü', 'answer', '{"by": "bob\\u001b"}', '--user', 'bob')
    const { code, out, err } = await followed
    assert.deepEqual([code, JSON.parse(out)], [0, { by: 'BOB\u001b', euros: 120 }])
    assert.match(err, /completed: \{"asked":120\}$/)
    const lines = (await run('show', 'a/b ü')).out.split('\n').slice(-6)
    assert.deepEqual(
      lines.map((line) =>
        line
          .replace(/\+?[\d.]+ (?:ms|s|min)\b/g, '')
          .trim()
          .split(/ {2,}/)
          .join('|')
      ),
      [
        'start|by ann|[120]',
        '1|call ledger/a/b ü add|done|1',
        '2|receive hurry|timed out',
        '3|receive answer|done',
        'signal answer|by bob|{"by":"bob\\u001b"}',
        '4|call ledger/a/b ü add|done|2'
      ]
    )
    assert.match(
      (await run('show', 'a/b ü', '--last', '1')).out,
      /start.*\n.* 4 +call.*\nLeft out: 4 earlier/
    )
  })

  await t.test('a mistake names its cause', async () => {
    for (const [args, message] of [
      [['start', 'x', 'many'], /wrong value for euros: number/],
      [['signal', 'none', 'answer'], /no run approve\/none.*RUN_UNKNOWN/],
      [['follow', 'none'], /RUN_UNKNOWN/],
      [['show', 'none'], /RUN_UNKNOWN/],
      [['signal', 'a/b ü', 'answer'], /RUN_ENDED/],
      [['resume', 'a/b ü'], /RUN_NOT_FAILED/],
      [['resume'], /either a run or --all/],
      [['replay', 'a/b ü', join(folder, 'ledger.ts')], /no "export default async function"/],
      [['replay', 'a/b ü', file, '--journal', tokens], /tokens is no journal/]
    ] as const) {
      const { code, err } = await run(args[0], ...args.slice(1))
      assert.notEqual(code, 0)
      assert.match(err, message)
    }
    assert.match((await halley('run', 'list', 'ledger')).err, /ledger is a class, not a workflow/)
  })

  await t.test('a failed run is found, replayed against a fix, and resumed', async () => {
    for (const id of ['bad', 'worse', 'dropped', 'open']) {
      await run('start', id, '7')
      await asks(id)
    }
    for (const id of ['bad', 'worse']) {
      await run('signal', id, 'answer', '{}')
      const { code, err } = await run('follow', id)
      assert.equal(code, 3)
      assert.match(err, /toUpperCase.*, at approve\.ts:9:\d+.*WORKFLOW_THREW/)
    }
    await run('cancel', 'dropped', '--reason', 'a duplicate')
    assert.match((await run('follow', 'dropped')).err, /a duplicate \(RUN_CANCELLED\)/)
    assert.match((await run('show', 'dropped')).out, /receive answer +aborted/)
    const { out } = await run('list')
    assert.match(out, /^approve: 0 running, 1 waiting, 1 completed, 2 failed, 1 cancelled\n/)
    assert.deepEqual(out.match(/(?<=^ {2})\w+/gm), ['run', 'open', 'dropped', 'worse', 'bad', 'a'])
    assert.match(
      (await run('list', '--state', 'FAILED', '--limit', '1')).out,
      /error\n +worse +failed .* WORKFLOW_THREW$/
    )
    assert.match((await halley('run', 'list')).out, /approve +0 +1 +1 +2 +1$/)
    assert.match(
      (await halley('class', 'status', 'approve')).out,
      /^approve has 5 runs\n[\s\S]*2 failed/
    )
    assert.match(
      (await halley('inspect', 'approve/bad', '--ordered')).out,
      /halley run show approve bad/
    )

    const saved = join(folder, 'bad.json')
    await writeFile(saved, `\ufeff${(await run('journal', 'bad')).out}\r\n`)
    const replay = async (id: string, changes: object, ...more: string[]) => {
      await writeFile(file, approveText(changes))
      return run('replay', id, file, ...more)
    }
    const same = await replay('bad', {}, '--journal', saved)
    assert.match(same.out, /log: waiting for 7\n +step 3: receive answer\n.* signal answer$/)
    assert.match(same.err, /toUpperCase.*approve\.ts:9:/)
    const fix = { by: "answer.by?.toUpperCase() ?? 'nobody'" }
    assert.match(
      (await replay('bad', fix)).out,
      /step 4: call ledger\/bad add \(new\)\n.*repeats the 3 steps .* 1 new one$/
    )
    assert.match(
      (await replay('a/b ü', fix)).out,
      /repeats the 4 steps of approve\/a\/b ü, and returns \{"by"/
    )
    assert.match(
      (await replay('a/b ü', { by: "'eve'" })).err,
      /result was .*BOB.*is now .*eve.*REPLAY_DIFFERS/
    )
    const other = { ...fix, first: "'other'" }
    assert.match(
      (await replay('bad', other)).err,
      /step 1 was call ledger\/bad add.*other content.*REPLAY_DIFFERS/
    )
    assert.deepEqual(await node.object('ledger', 'bad').all?.(), ['asked 7'])

    assert.match(await deploy(other), /keep their code/)
    assert.match(
      (await run('resume', '--all')).err,
      /worse: .*REPLAY_DIFFERS[\s\S]*2 of 2 runs did not continue/
    )
    await deploy(fix)
    assert.match((await run('resume', '--all')).out, /worse has version 3.*\n.*bad has version 3/)
    for (const id of ['bad', 'worse'])
      assert.equal(JSON.parse((await run('follow', id)).out).by, 'nobody')
    const headers = { authorization: 'Bearer operator' }
    const metrics = await (await fetch(`${gateway.url}/metrics`, { headers })).text()
    const counts = [
      'runs_started',
      'runs_completed',
      'runs_failed',
      'runs_cancelled',
      'runs_resumed',
      'run_steps'
    ]
    assert.deepEqual(
      counts.map((name) =>
        Number(new RegExp(`^halley_${name}_total\\S* (\\d+)`, 'm').exec(metrics)?.[1])
      ),
      // The three completed runs have four steps each, and `dropped` and `open` have three.
      [5, 3, 2, 1, 2, 18]
    )
  })

  await t.test('a step that is retried has a line for each attempt', async () => {
    await deploy({ first: '[euros]' })
    assert.match((await run('start', 'again', '3', '--follow')).err, /ARGUMENTS_INVALID/)
    await deploy()
    assert.match((await run('resume', 'again')).err, /REPLAY_DIFFERS/)
    await run('resume', 'again', '--retry')
    await asks('again')
    assert.match((await run('show', 'again')).out, / 1 +call .* failed .*\n.* 1 +call .* done /)
    assert.match((await run('replay', 'again', file)).out, /repeats the 3 steps/)
  })

  await t.test('a forced cancellation shows that the cleanup was left out', async () => {
    await run('start', 'forced', '1')
    await run('cancel', 'forced', '--force')
    assert.match(
      (await run('follow', 'forced')).err,
      /its cleanup has failed: the run was ended.*RUN_CANCELLED/
    )
    assert.match((await run('show', 'forced')).out, /cleanup +the run was ended.*CLEANUP_ABANDONED/)
    assert.deepEqual(await http('operator', 'POST', 'approve/forced/cancel', '{"force": "yes"}'), [
      400,
      'REQUEST_INVALID'
    ])
  })

  await t.test(
    'a deploy saves no runs, and a restore keeps both their code and the latest',
    async () => {
      const backup = join(temporaryFolder(t), 'backup.jsonl')
      await run('start', 'restored', '1')
      await asks('restored')
      await halley('export', backup)
      await writeFile(file, approveText({ by: "'the latest'" }))
      const deployed = await halley('deploy', folder)
      assert.doesNotMatch(deployed.out + deployed.err, /saved/)
      const restored = await halley('restore', backup, 'approve/restored', '--ordered', '--no-save')
      assert.equal(restored.code, 0, restored.err)
      assert.doesNotMatch((await halley('restore', backup, '--no-save')).out, /onUpgrade/)
      await run('start', 'later', '1')
      for (const [id, by] of Object.entries({ restored: 'ANN', later: 'the latest' })) {
        await run('signal', id, 'answer', '{"by": "ann"}')
        assert.deepEqual(await node.workflow('approve', id).result(), { by, euros: 1 })
      }
    }
  )

  await t.test(
    'plain HTTP has statuses, waits for the end, and has the rights of calls',
    async () => {
      assert.deepEqual(await http('page', 'POST', 'approve/web', '[1]'), [403, 'RUN_FORBIDDEN'])
      assert.deepEqual(await http('page', 'GET', 'approve/open'), [403, 'RUN_FORBIDDEN'])
      await deploy({ more: "export const allow = ({ action }) => action !== 'cancel'" })
      assert.deepEqual(await http('page', 'POST', 'approve/web', '[1]'), [201, { isNew: true }])
      await asks('web')
      assert.partialDeepStrictEqual(await http('page', 'POST', 'approve/web?wait=10ms', '[2]'), [
        200,
        { isNew: false, state: 'waiting' }
      ])
      const ended = http('page', 'GET', 'approve/web?wait=5m')
      for (const [token, method, path, ...expected] of [
        ['page', 'POST', 'approve/web/cancel', 403, 'RUN_FORBIDDEN'],
        ['page', 'POST', 'approve/web/resume', 403, 'RIGHT_MISSING'],
        ['page', 'GET', 'approve/web/journal', 403, 'RIGHT_MISSING'],
        ['page', 'GET', 'approve/web/timeline', 403, 'RIGHT_MISSING'],
        ['page', 'GET', 'approve', 403, 'RIGHT_MISSING'],
        ['page', 'GET', 'ledger/web', 403, 'RIGHT_MISSING'],
        ['reader', 'POST', 'approve/web/signals/answer', 403, 'RIGHT_MISSING'],
        ['reader', 'GET', 'approve/none', 404, 'RUN_UNKNOWN'],
        ['reader', 'GET', 'approve/none?wait=10ms', 404, 'RUN_UNKNOWN'],
        ['reader', 'GET', 'approve/web?wait=11m', 400, 'REQUEST_INVALID'],
        ['operator', 'GET', 'approve?state=lost', 400, 'REQUEST_INVALID'],
        ['operator', 'POST', 'approve/web/resume', 409, 'RUN_NOT_FAILED']
      ] as const)
        assert.deepEqual(await http(token, method, path), expected, path)
      assert.deepEqual(await http('page', 'POST', 'approve/web/signals/answer', '{"by": "cy"}'), [
        200,
        {}
      ])
      const [, status] = await ended
      assert.partialDeepStrictEqual(status, { state: 'completed', result: { by: 'CY', euros: 1 } })
      assert.equal('caller' in (status as object), false)
    }
  )

  await t.test('a cleanup that a bad deploy has failed is found and resumed', async () => {
    const deployed = async (name: string, text: string) => {
      await writeFile(join(folder, name), text)
      assert.equal((await halley('deploy', join(folder, name))).code, 0)
    }
    await deployed(
      'bank.js',
      "export default class Bank {\n release() { throw new Error('a bug') } }"
    )
    await deployed(
      'sale.js',
      `export default async function sale() {
        await comet.receive('go').finally(() => comet.cleanup(() => comet.object('bank', 'a').release()))
      }`
    )
    const sale = async (command: string, ...args: string[]) =>
      (await halley('run', command, 'sale', ...args)).out
    for (const command of ['start', 'cancel', 'follow']) await sale(command, '7')
    for (const flags of [[], ['--state', 'cleanup-failed']])
      assert.match(
        await sale('list', ...flags),
        /1 cancelled \(1 cleanup-failed\)\n.*\n +7 .*cleanup: METHOD_THREW$/
      )
    assert.match(
      await sale('show', '7'),
      /at sale.js:2:.*thrown at bank.js:2:.*halley run resume sale 7/s
    )
    const metrics = await fetch(`${gateway.url}/metrics`, {
      headers: { authorization: 'Bearer operator' }
    })
    // The other one is the forced cancellation above.
    assert.match(await metrics.text(), /^halley_run_cleanups_failed_total\S* 2$/m)
    await deployed('bank.js', 'export default class Bank { release() {} }')
    await sale('resume', '--all', '--cleanups', '--retry')
    await sale('follow', '7')
    assert.match(await sale('list', '--state', 'cleanup-failed'), /1 cancelled$/)

    await deployed(
      'sale.js',
      `export default async function sale(isCaught) {
        await comet.cleanup(() => null.refund).catch((error) => { if (!isCaught) throw error })
      }`
    )
    await sale('start', 'failed', 'false')
    await sale('start', 'caught', 'true')
    assert.match(
      await sale('list', '--state', 'cleanup-failed'),
      /\(2 cleanup-failed\).* WORKFLOW_THREW, cleanup: WORKFLOW_THREW\n +caught +completed .* 2 +cleanup: WORKFLOW_THREW$/s
    )
    assert.doesNotMatch(await sale('show', 'caught'), /halley run resume/)
    assert.match(
      (await halley('run', 'resume', 'sale', '--all', '--cleanups')).err,
      /1 of 1 runs did not continue/
    )

    await deployed(
      'lease.js',
      `export const retention = '1s'
      export default async function lease(isFirst) {
        await (isFirst ? comet.cleanup(() => null.refund) : comet.receive('go'))
      }`
    )
    const lease = async (command: string, ...args: string[]) =>
      (await halley('run', command, 'lease', ...args)).out
    await lease('start', '1', 'true')
    await until(async () => (await node.workflow('lease', '1').start(false)).isNew)
    const heir = await lease('show', '1')
    assert.match(heir, /cleanup +in an earlier run with this id/)
    assert.doesNotMatch(heir, /halley run resume/)
    assert.match(
      await lease('resume', '--all', '--cleanups'),
      /^no cleanup of lease can be resumed$/
    )

    const failures = async () =>
      (
        await (await fetch(metrics.url, { headers: { authorization: 'Bearer operator' } })).text()
      ).match(/^halley_run_cleanups_failed_total.*/m)![0]
    const before = await failures()
    await lease('cancel', '1')
    await lease('follow', '1')
    assert.equal(await failures(), before)
    assert.match(
      (await halley('run', 'resume', 'lease', '1')).err,
      /stays listed until you delete it/
    )
  })
})
