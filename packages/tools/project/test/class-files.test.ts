// Tests that a project's file in another encoding than UTF-8 is reported, and not skipped.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Classes } from 'halley'
import { layOut } from '../src/deploy/page-layout.ts'
import { keepDeployed } from '../src/dev/classes.ts'

test('a class or a _headers file in another encoding is reported instead of being skipped', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'halley-test-'))
  t.after(() => rm(folder, { recursive: true }))
  await writeFile(join(folder, 'menu.ts'), 'export default class Menu { name = "tea" }', 'utf16le')
  await writeFile(join(folder, 'page.js'), 'document.title = "café"')
  await mkdir(join(folder, 'chart.js'))
  await symlink('nowhere', join(folder, 'gone.ts'))

  const errors: string[] = []
  const reports = {
    deployed: assert.fail,
    removed: assert.fail,
    failed: (error: unknown) => errors.push(String(error))
  }
  const deployed = await keepDeployed({ folder, files: [] }, {} as Classes, reports)
  await deployed.stop()

  assert.equal(errors.length, 1, errors.join('\n'))
  assert.match(errors.join(), /menu\.ts is not UTF-8; save it as UTF-8/)
  const page = new Map([
    ['index.html', Buffer.from('')],
    ['_headers', Buffer.from('/*\n  X-Frame-Options: DENY', 'utf16le')]
  ])
  assert.throws(() => layOut(page, undefined, []), /_headers is not UTF-8/)
})
