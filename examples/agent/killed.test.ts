// The agent on three real nodes. The leader of its run is killed while the model thinks, and the
// next one while the run waits for approval.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createClient } from 'halley-dht/client'
import { captured, running } from '../../packages/tools/cli/test/captured.ts'
import { temporaryFolder } from '../../test/support/folder.ts'
import { freePort } from '../../test/support/program.ts'
import { until } from '../../test/support/wait.ts'
import type Account from './account.ts'
import type agent from './agent.ts'
import { startModel } from './model.ts'

const fileOf = (name: string) => fileURLToPath(new URL(`${name}.ts`, import.meta.url))

test('the agent continues when leaders are killed, and refunds once', {
  timeout: 600_000
}, async (t) => {
  const keys: string[][] = []
  const thinking = Promise.withResolvers<void>()
  const model = await startModel((messages, headers) => {
    const turn = (messages.length - 1) / 2
    keys[turn] = [...(keys[turn] ?? []), String(headers['idempotency-key'])]
    if (turn !== 1 || keys[turn].length > 1) return undefined
    thinking.resolve()
    return new Promise(() => {})
  })
  t.after(model.close)
  const folder = temporaryFolder(t)
  const [webhooks, secret] = [join(folder, 'webhooks.json'), join(folder, 'secret')]
  await writeFile(webhooks, JSON.stringify({ model: model.destination }))
  await writeFile(secret, 'a secret that only these three nodes have')

  const urls: string[] = []
  const bootstrap: string[] = []
  const nodes = new Map<string, { url: string; kill(): Promise<unknown>; start(): Promise<void> }>()
  for (let at = 0; at < 3; at++) {
    const [http, listen] = [
      `127.0.0.1:${await freePort()}`,
      `/ip4/127.0.0.1/tcp/${await freePort()}`
    ]
    const words = [
      '--data',
      join(folder, `${at}`),
      '--http',
      http,
      '--listen',
      listen,
      ...bootstrap
    ]
    const start = async () => {
      const program = running(t, [
        'start',
        '--json',
        '--workers',
        '1',
        '--groups',
        '1',
        '--secret-file',
        secret,
        '--webhooks',
        webhooks,
        ...words
      ])
      const { id, addresses } = JSON.parse(await program.says('"started"'))
      if (bootstrap.length === 0) bootstrap.push('--bootstrap', addresses[0])
      nodes.set(id, { url: `http://${http}`, kill: () => program.stop('SIGKILL'), start })
    }
    await start()
    urls.push(`http://${http}`)
  }
  const liveUrl = () => [...nodes.values()][0]!.url
  const halley = async (...args: string[]) => {
    // BUSY says that nothing was done. A client library retries then, but the command line leaves
    // that to its user.
    const { code, out, err } = await until(async () => {
      const result = await captured(...args, '--node', liveUrl())
      return !result.err.endsWith('(BUSY)') && result
    })
    assert.equal(code, 0, err)
    return out
  }
  const inspect = async () =>
    JSON.parse(await halley('inspect', 'agent/ticket', '--ordered', '--json'))
  await halley('deploy', fileOf('account'), fileOf('agent'))
  const client = createClient({ nodes: urls, timeoutMs: 120_000 })
  t.after(() => client.close())
  const account = client.object<Account>('account', 'ann')
  for (const item of ['pot', 'pot']) await account.bill(item, 3_000)

  await halley('run', 'start', 'agent', 'ticket', 'Why two pots?', '--user', 'ann')
  const run = client.workflow<typeof agent>('agent', 'ticket')
  const killLeader = async () => {
    await until(async () => {
      const health = (await (await fetch(`${liveUrl()}/v1/health`)).json()) as {
        beforeStop: string[]
      }
      return health.beforeStop.length === 0
    }, 'a cluster that can spare a node')
    const { coordinator } = await inspect()
    const leader = nodes.get(coordinator)!
    nodes.delete(coordinator)
    await leader.kill()
    return leader
  }
  const operate = async () => {
    await thinking.promise
    const first = await killLeader()
    for await (const { value } of run.watch<string>())
      if (value?.progress?.endsWith('refund R-2')) break
    await first.start()
    await killLeader()
    await run.signal('approve R-2', true)
  }
  const [result] = await Promise.all([run.result(), operate()])

  assert.equal(result, 'You were billed twice. I have refunded 3000 cents.')
  assert.deepEqual(
    (await account.invoices()).map(({ isRefunded }) => isRefunded),
    [false, true]
  )
  assert.ok(keys[1]!.length > 1, 'the request without a response was repeated')
  assert.deepEqual(
    keys.map((attempts) => new Set(attempts).size),
    [1, 1, 1]
  )
  assert.match(
    await halley('run', 'show', 'agent', 'ticket'),
    /3 +fetch POST https:\/\/api\.openai\.com\/v1\/chat\/completions +done .* 200 OK \{/
  )
  assert.doesNotMatch(await halley('run', 'journal', 'agent', 'ticket'), /sk-example/)
  const asked = keys.flat().length
  assert.match(
    await halley('run', 'replay', 'agent', 'ticket', fileOf('agent')),
    /repeats the 6 steps .* refunded 3000 cents/
  )
  assert.equal(keys.flat().length, asked)
})
