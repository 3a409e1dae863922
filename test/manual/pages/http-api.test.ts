// Runs each curl line of docs/reference/http-api.md and then of the gateway's operator-api.md,
// against a member of a ring.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { startBittorrent } from '@halley/bittorrent'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { classCode } from '../../support/class-code.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { Program } from '../../support/program.ts'
import { LIMIT_MS } from '../../support/wait.ts'
import { pageOf } from './blocks.ts'
import { NO_SHELL } from './checkout.ts'

test('each curl line of the HTTP API is answered as the page says', {
  skip: NO_SHELL
}, async (t) => {
  const options = { placement: 'ring', n: 1, r: 1, w: 1, tuning: { requestTimeoutMs: LIMIT_MS } }
  const other = await createNode(options)
  t.after(() => other.stop())
  const node = await createNode({ ...options, bootstrap: other.addresses() })
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const tracker = await startBittorrent(node, { tracker: '127.0.0.1:0' })
  t.after(() => tracker.stop())
  gateway.serveTracker(tracker.admin)
  await node.put('greeting', {
    code: "export default { source: 'public', onGet() { return 'hello' } }"
  })

  // One of the commands writes a file.
  const cwd = temporaryFolder(t)
  const seats = (free: number) =>
    classCode(`export default class { book(seat: number) {} free() { return ${free} } }`)
  await node.classes.deploy('seats', { code: await seats(1) })
  await node.classes.deploy('lot', {
    code: await readObject(new URL('../../../examples/auction/lot.ts', import.meta.url))
  })
  const approve =
    "export default async function approve(euros: number) { await comet.receive('yes') }"
  await node.classes.deploy('approve', { code: await classCode(approve) })
  await node.classes.deploy('billing', {
    code: await classCode(`import { http } from 'halley-dht/object'
      export default class { static http = http(); onRequest() { return new Response() } }`)
  })
  // The rollback needs an earlier release.
  await node.releases.add({ classes: ['approve'] })
  await writeFile(join(cwd, 'seats.compiled.js'), await seats(2))

  const pages = ['docs/reference/http-api.md', 'packages/interfaces/gateway/operator-api.md'].map(
    pageOf
  )
  const text = pages.map((page) => page.text).join('\n')
  const blocks = pages.flatMap((page) => page.blocks)
  const routes = text.match(/^## [A-Z]+ \//gm) ?? []
  const commands = blocks.filter((block) => block.text.startsWith('curl '))
  assert.ok(routes.length > 10 && commands.length === routes.length)
  for (const { section, text: command } of commands) {
    const here = command.trim().replaceAll('http://127.0.0.1:7070', gateway.url)
    const curl = new Program('sh', ['-c', `exec ${here} --silent --dump-header -`], { cwd })
    t.after(() => curl.stop())
    const [, status] = await curl.matches(/^HTTP\/\S+ ([2-5]\d\d)/m)
    // A watch never ends.
    await (command.includes(' -N ') || section.endsWith('/watch') ? curl.stop() : curl.succeeds())
    const [, rest = ''] = text.split(`\n## ${section}\n`)
    const [described = ''] = rest.split('\n## ')
    const listed = described.match(/(?<=^- Status |\[Status )\d+/gm) ?? ['200']
    assert.ok(
      listed.some((one) => one === status),
      `${command}${curl.out}`
    )
  }
})
