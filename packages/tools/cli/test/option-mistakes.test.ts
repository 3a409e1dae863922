// Flags and environment variables that would silently lower the safety of a node.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER, Program } from '../../../../test/support/program.ts'

function halley(t: TestContext, args: readonly string[], env: NodeJS.ProcessEnv): Program {
  const program = new Program(process.execPath, [LAUNCHER, ...args], {
    env: { ...process.env, ...env }
  })
  t.after(() => program.stop('SIGKILL'))
  return program
}

function start(t: TestContext, flags: readonly string[], env: NodeJS.ProcessEnv = {}): Program {
  const data = join(temporaryFolder(t), 'data')
  return halley(t, ['start', '--data', data, '--http', '127.0.0.1:0', '--n', '1', ...flags], env)
}

test('a node does not start with a mistake that would leave it unprotected, and names each', async (t) => {
  const env = { HALLEY_SECRET: 'hidden', HALLEY_TOKENS_FILE: 'hidden', HALLEY_TLS_CERT: 'hidden' }
  const { code, err } = await start(
    t,
    ['--config', '', '--cluster', '--secret-file=x'],
    env
  ).result()
  assert.equal(code, 2)
  for (const why of [
    'no variable HALLEY_SECRET; unset it, and use HALLEY_SECRET_FILE',
    'use HALLEY_TOKENS or --tokens',
    'use --tls-cert',
    'HALLEY_CONFIG is empty',
    '--cluster has no value'
  ])
    assert.ok(err.includes(why), why)
  assert.doesNotMatch(err, /hidden/)
})

test('a variable of a script or a webhook is no mistake, and doubtful settings get a warning', async (t) => {
  const env = { HALLEY_TOKEN: 'x', HALLEY_DATA: 'x', HALLEY_STRIPE_SECRET: 'x' }
  const webhooks = join(temporaryFolder(t), 'webhooks.json')
  writeFileSync(
    webhooks,
    JSON.stringify({ out: { url: { env: 'HALLEY_SECRET' }, classes: ['a'] } })
  )
  const flags = ['--webhooks', webhooks, '--backup-keep', '3m']
  const node = start(t, flags, { ...env, HALLEY_SECRET: 'http://127.0.0.1:1/' })
  await node.says('is up')
  assert.equal(await node.stop(), 0)
  const { err } = await node.result()
  for (const why of [
    'no token without HALLEY_TOKENS',
    'm means minutes',
    'shorter than the interval of 1d'
  ])
    assert.ok(err.includes(why), why)
})

test('a command that asks a node refuses a misspelt variable', async (t) => {
  const http = JSON.parse(await start(t, ['--json']).says('"started"')).http
  const { code, err } = await halley(t, ['status', '--node', http], { HALLEY_NODES: http }).result()
  assert.equal(code, 2)
  assert.match(err, /no variable HALLEY_NODES.*use HALLEY_NODE /)
})
