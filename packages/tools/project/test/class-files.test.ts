import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Classes } from 'halley'
import { keepDeployed } from '../src/dev/classes.ts'

test('a class that was saved as Latin-1 is reported instead of being skipped', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'halley-test-'))
  t.after(() => rm(folder, { recursive: true }))
  await writeFile(join(folder, 'menu.ts'), 'export default class Menu { name = "café" }', 'latin1')
  await writeFile(join(folder, 'page.js'), 'document.title = "café"', 'latin1')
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
  assert.match(errors.join(), /menu\.ts is neither UTF-8 nor UTF-16/)
})
