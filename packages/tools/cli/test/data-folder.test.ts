// A node does not start empty beside its data without saying so.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { chooseDataFolder } from '../src/node/data-folder.ts'
import { running } from './captured.ts'

/**
 * The folder that is chosen, and the warning, if these folders have a database. All paths are
 * relative to one folder, in which `link` is a symbolic link to `lib`.
 * @param flags the values of `--data`
 * @param configured the folder that the settings file `lib/node.json` names
 */
function choice(t: TestContext, databases: string[], flags: string[], configured?: string) {
  const root = temporaryFolder(t)
  const at = (path: string) => join(root, path)
  mkdirSync(at('lib'))
  symlinkSync(at('lib'), at('link'))
  for (const folder of databases) {
    mkdirSync(at(folder), { recursive: true })
    writeFileSync(at(`${folder}/halley.mdb`), '')
  }
  const settings = configured && { config: at('lib/node.json'), configured: at(configured) }
  const names = { data: at(flags.at(-1) ?? configured!), flags: flags.map(at), ...settings }
  const { data, warning = '' } = chooseDataFolder(names)
  return `${relative(root, data)}: ${warning.replaceAll(`${root}/`, '')}`
}

test('a service uses the one of its two folders that has the database', (t) => {
  assert.equal(choice(t, [], ['lib'], 'lib/data'), 'lib: ')
  assert.equal(choice(t, ['lib'], ['lib'], 'lib/data'), 'lib: ')
  assert.equal(choice(t, ['lib'], ['link'], 'lib'), 'link: ')
  assert.match(choice(t, ['lib/data'], ['link'], 'lib/data'), /^lib\/data: .*uses the second/)
  assert.match(choice(t, ['lib', 'lib/data'], ['lib'], 'lib/data'), /^lib: .*Both have a database/)
})

test('a node that starts empty names a database nearby', (t) => {
  const found = (...given: [string[], string[], string?]) =>
    /starts empty .* although (\S+) has/.exec(choice(t, ...given))?.[1]
  assert.equal(found(['lib/data'], ['second'], 'lib/data'), 'lib/data')
  assert.equal(found(['lib'], [], 'elsewhere'), 'lib')
  assert.equal(found(['lib/halley-data'], [], 'lib/data'), 'lib/halley-data')
  assert.equal(found(['lib'], ['lib', 'disk']), 'lib')
  assert.equal(found(['lib/data'], ['lib']), 'lib/data')
  assert.equal(found(['lib'], ['lib/data']), 'lib')
  assert.equal(found(['lib/data'], ['lib/halley-data']), 'lib/data')
  assert.equal(found(['first'], ['second']), undefined)
  assert.equal(found(['halley-data'], ['second']), undefined)
  assert.equal(found(['lib/data', 'second'], ['second'], 'lib/data'), undefined)
})

test('a database above, below or under the other usual name is named at later starts too', (t) => {
  assert.match(choice(t, ['lib', 'lib/data'], ['lib']), /uses lib, although lib\/data has/)
  assert.match(choice(t, ['data', 'halley-data'], ['data']), /uses data, although halley-data has/)
  assert.equal(choice(t, ['data'], ['data']), 'data: ')
})

test('a node that has its key but no database says so', async (t) => {
  const data = temporaryFolder(t)
  const warns = async () => {
    const events: string[] = []
    await (
      await createNode({ data, workers: 0, log: ({ event }) => void events.push(event) })
    ).stop()
    return events.includes('database-missing')
  }
  assert.deepEqual([await warns(), await warns()], [false, false])
  rmSync(join(data, 'halley.mdb'))
  assert.equal(await warns(), true)
})

test('a node that becomes a service keeps its id', async (t) => {
  const state = temporaryFolder(t)
  const before = await createNode({ data: join(state, 'halley/data'), workers: 0 })
  await before.stop()
  const config = join(state, 'halley/node.json')
  writeFileSync(config, '{ "data": "data", "http": "127.0.0.1:0", "workers": 1 }')
  const unit = readFileSync(join(import.meta.dirname, '../../../../deploy/halley.service'), 'utf8')
  const words = /^ExecStart=halley (.*) \$HALLEY_OPTIONS$/m
    .exec(unit)![1]!
    .replace('%S', state)
    .split(' ')
  const service = running(t, [...words, '--config', config, '--json'])
  assert.equal(JSON.parse(await service.says('"addresses"')).id, before.id)
  await service.prints('uses the second')
})
