// `halley cluster add`: its files, and a real node that joins with them.
import assert from 'node:assert/strict'
import {
  appendFileSync,
  existsSync,
  globSync,
  readFileSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseSettings } from '@halley/cli-kit/settings'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { freePorts } from '../../../../test/support/program.ts'
import { eventually } from '../../../../test/support/wait.ts'
import { captured, running } from './captured.ts'

test('a further node gets the present settings, and the other files keep their comments', async (t) => {
  const folder = join(temporaryFolder(t), 'cluster')
  const text = (path: string) => readFileSync(join(folder, path), 'utf8')
  const read = (path: string) =>
    Object.fromEntries(parseSettings(text(path), path).map(({ name, value }) => [name, value]))
  const add = (...args: string[]) => captured('cluster', 'add', ...args, '--folder', folder)
  assert.match((await add()).err, /has no folder of a node/)
  await captured('cluster', 'init', 'a.example', 'b.example', '--out', folder)
  const edits = '{ // edited\n"zone": "b", "workers": 3, "http-page": "0.0.0.0:7080",'
  writeFileSync(join(folder, 'node-2/node.json'), text('node-2/node.json').replace('{', edits))
  appendFileSync(join(folder, 'node-2/tokens'), 'read 0123456789abcdef0123\n')
  assert.match((await add()).err, /name the machine/)
  assert.match((await add('a.example', '--port', '7070')).err, /7070 is taken/)
  assert.ok(!existsSync(join(folder, 'node-3')))

  assert.match(
    (await add('a.example')).out,
    /Restart these nodes.*not copied.*zone.*keeps its n of 2/s
  )
  const { announce, bootstrap, http, workers, zone } = read('node-3/node.json')
  assert.deepEqual(
    [announce, http, workers, zone],
    [['/dns4/a.example/tcp/4002'], '0.0.0.0:7071', 3, undefined]
  )
  assert.deepEqual(bootstrap, ['/dns4/a.example/tcp/4001', '/dns4/b.example/tcp/4001'])
  for (const name of ['secret', 'tokens'])
    assert.equal(text(`node-3/${name}`), text(`node-2/${name}`))
  if (process.platform !== 'win32')
    assert.equal(statSync(join(folder, 'node-3/key.pem')).mode & 0o777, 0o600)
  assert.match(text('node-2/node.json'), /\/\/ edited/)
  assert.deepEqual(read('node-2/node.json').bootstrap, [
    '/dns4/a.example/tcp/4001',
    '/dns4/a.example/tcp/4002'
  ])
  assert.deepEqual(read('node-1/node.json')['allow-origin'], ['https://a.example:7080'])
  const urls = ['https://a.example:7070', 'https://b.example:7070', 'https://a.example:7071']
  assert.deepEqual([read('client.json').node, JSON.parse(text('halley.json')).nodes], [urls, urls])
})

test('init chooses the groups for the size that it is told, and a further node gets the same', async (t) => {
  const groupsAfter = async (...args: string[]) => {
    const folder = join(temporaryFolder(t), 'cluster')
    await captured('cluster', 'init', ...args, '--no-tls', '--out', folder)
    await captured('cluster', 'add', 'added.example', '--folder', folder)
    const files = globSync(join(folder, 'node-*/node.json'))
    return files.map((file) => JSON.parse(readFileSync(file, 'utf8')).groups)
  }
  const ten = Array.from({ length: 10 }, (_, at) => `n${at}.example`)
  assert.deepEqual(await groupsAfter('a.example'), [16, 16])
  assert.deepEqual(await groupsAfter(...ten, '--grow-to', '2'), Array(11).fill(50))
  assert.deepEqual(await groupsAfter('a.example', '--grow-to', '40'), [200, 200])
  assert.deepEqual(await groupsAfter('a.example', '--grow-to', '5000'), [1_024, 1_024])
})

test('the node joins a running cluster, and commands use it once the first node is gone', async (t) => {
  const folder = join(temporaryFolder(t), 'cluster')
  const port = await freePorts(4)
  await captured(
    'cluster',
    'init',
    'localhost',
    '--out',
    folder,
    '--grow-to',
    '4',
    '--port',
    `${port}`,
    '--peer-port',
    `${port + 2}`
  )
  const halley = (...args: string[]) => captured(...args, '--config', join(folder, 'client.json'))
  const start = (name: string) => running(t, ['start', '--config', join(folder, name, 'node.json')])
  const first = start('node-1')
  await first.says('https://')
  await first.complains('orderedGroups=20')
  assert.equal((await captured('cluster', 'add', '--folder', folder)).code, 0)
  await start('node-2').says('https://')
  await eventually(async () => assert.match((await halley('peers')).out, /connected/))
  await first.stop('SIGKILL')
  const status = await halley('status')
  assert.match(status.out, new RegExp(`HTTP +https://127.0.0.1:${port + 1}`), status.err)
})

test('init lets a node reboot before another stands in, except in a ring', async (t) => {
  const waitAfter = async (...args: string[]) => {
    const folder = join(temporaryFolder(t), 'cluster')
    await captured('cluster', 'init', ...args, '--no-tls', '--out', folder)
    return JSON.parse(readFileSync(join(folder, 'node-1/node.json'), 'utf8'))['stand-in-after']
  }
  assert.equal(await waitAfter(), '2m')
  assert.equal(await waitAfter('--placement', 'ring'), undefined)
})
