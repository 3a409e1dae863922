// Runs the commands of docs/build/runs.md against a node, with the workflow of that page.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../support/folder.ts'
import { LAUNCHER } from '../../support/program.ts'
import { pageOf } from './blocks.ts'
import { NO_SHELL } from './checkout.ts'

test('the commands of the page on runs start, signal, follow and replay one', {
  skip: NO_SHELL
}, async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const { blocks } = pageOf('docs/build/runs.md')
  const cwd = temporaryFolder(t)
  await writeFile(join(cwd, 'approve.ts'), blocks[0]?.text ?? '')
  const commands = blocks.filter(({ text }) => /^(?:npx|curl) /.test(text)).map(({ text }) => text)
  const script = ['npx halley deploy', ...commands]
    .join('\n')
    .replaceAll('npx halley', `'${process.execPath}' '${LAUNCHER}'`)
    .replaceAll('http://127.0.0.1:7070', gateway.url)
  const env = { ...process.env, HALLEY_NODE: gateway.url }
  const { stdout } = await promisify(execFile)('sh', ['-ec', script], {
    cwd,
    env,
    timeout: 300_000
  })
  assert.match(stdout, /^"approved by ann"$/m)
  assert.match(stdout, /"result":"approved by ann"/)
  assert.match(
    stdout,
    /approve\.ts repeats the 1 step of approve\/invoice-7, and returns "approved by ann"/
  )
})
