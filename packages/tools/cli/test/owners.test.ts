// Two participants of an open network, each with a project and a node. The nodes listen on
// `localhost` by its name, so they count as open.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

const notes = (more = '') => `export default class Notes {
  text = ''
  write(text: string) { this.text = text }
  read() { return this.text }
  ${more}
}`

async function participants(t: TestContext) {
  const options = {
    listen: ['/dns4/localhost/tcp/0'],
    n: 1,
    r: 1,
    w: 1,
    workers: 1,
    allowExport: ['*']
  }
  const root = temporaryFolder(t)
  const participant = async (name: string, peer?: HalleyNode) => {
    const node = await createNode({
      ...options,
      tuning: { orderedGroups: 2 },
      bootstrap: peer?.addresses() ?? []
    })
    const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
    t.after(() => gateway.stop().then(() => node.stop()))
    const folder = join(root, name)
    await mkdir(join(folder, 'dist'), { recursive: true })
    const write = (file: string, text: string) => writeFile(join(folder, file), text)
    await write('package.json', '{"halley": {"page": "dist"}}')
    await write('dist/index.html', name)
    const key = join(folder, 'owner.pem')
    const publicKey = (await captured('keygen', key)).out.trim()
    const halley = (...args: string[]) => captured(...args, '--node', gateway.url)
    return { node, folder, write, key, publicKey, halley }
  }
  const ann = await participant('ann')
  const bob = await participant('bob', ann.node)
  await eventually(() => ann.node.ordered.get('ready'))
  await eventually(() => bob.node.ordered.get('ready'))
  return { root, ann, bob, saves: ['--saves', join(root, 'saves')] }
}

test("a project's classes and page are changed only with its key, through any node", async (t) => {
  const { root, ann, bob, saves } = await participants(t)
  const succeeds = async (...args: string[]) => {
    const result = await bob.halley(...args)
    assert.equal(result.code, 0, result.err)
    return result
  }
  const isRefused = async (...args: string[]) => {
    const { code, err } = await bob.halley(...args)
    assert.equal(code, 1, args.join(' '))
    assert.ok(err.includes(`belongs to the key ${ann.publicKey}`), err)
  }
  await ann.write('notes.ts', notes())
  const deployed = await ann.halley('deploy', ann.folder)
  assert.ok(deployed.out.includes(ann.publicKey), deployed.err)
  await bob.node.classes.call('notes', 'diary', 'write', ['mine'])
  // As an editor on Windows saves it.
  await writeFile(ann.key, `\ufeff${(await readFile(ann.key, 'utf8')).replaceAll('\n', '\r\n')}`)
  await ann.write('notes.ts', notes('pages = 0'))
  await succeeds('deploy', join(ann.folder, 'notes.ts'))
  const file = join(root, 'export.jsonl')
  await succeeds('export', file)

  await bob.write('notes.ts', notes('theirs = true'))
  await isRefused('deploy', bob.folder)
  await isRefused('deploy', join(bob.folder, 'notes.ts'), '--percent', '10')
  for (const key of [[], ['--owner-key', bob.key]]) {
    await isRefused('class', 'rollback', 'notes', ...key)
    await isRefused('class', 'remove', 'notes', '--yes', ...saves, ...key)
    await isRefused('rollback', ...key)
    await isRefused('import', file, ...saves, ...key)
  }
  const refusal = { code: 'NOT_OWNER' }
  await assert.rejects(bob.node.releases.add({ page: null }), refusal)
  await assert.rejects(bob.node.ordered.import('halley:releases', [{ value: [] }]), refusal)

  // The page is taken, but other names for classes are free.
  await bob.write('package.json', '{"halley": {"page": "dist", "deploy": ["drafts.ts"]}}')
  await bob.write('drafts.ts', notes())
  await isRefused('deploy', bob.folder)
  assert.equal((await bob.node.classes.list()).length, 1)
  await bob.write('package.json', '{"halley": {"deploy": ["drafts.ts"]}}')
  assert.ok((await succeeds('deploy', bob.folder)).out.includes(bob.publicKey))

  const asAnn = ['--owner-key', ann.key]
  await succeeds('rollback', ...asAnn)
  await succeeds('class', 'remove', 'notes', '--yes', ...saves, ...asAnn)
  await isRefused('undo', '--yes', ...saves)
  await succeeds('undo', '--yes', ...saves, ...asAnn)
  assert.equal((await ann.node.classes.call('notes', 'diary', 'read')).value, 'mine')
  assert.equal((await ann.node.classes.status('notes')).owner, ann.publicKey)

  const { err } = await bob.halley('class', 'rollback', 'notes', '--owner-key', file)
  assert.match(err, /export\.jsonl: this is not .* private key/)
})

test("without a key, classes and releases are the first node's, until an operator removes them by force", async (t) => {
  const { ann, bob, saves } = await participants(t)
  for (const { key, write } of [ann, bob]) {
    await rm(key)
    await write('package.json', '{}')
  }
  await ann.write('notes.ts', notes())
  await bob.write('drafts.ts', notes())
  for (const { halley, folder } of [ann, bob]) {
    const { code, err } = await halley('deploy', folder)
    assert.equal(code, 0, err)
  }
  assert.equal((await bob.node.releases.list()).length, 1)

  const removal = ['class', 'remove', 'notes', '--yes', ...saves]
  assert.ok((await bob.halley(...removal)).err.includes(`belongs to the node ${ann.node.id}`))
  const { code, err } = await bob.halley(...removal, '--force')
  assert.equal(code, 0, err)
  await assert.rejects(ann.node.classes.call('notes', 'diary', 'read'), { code: 'CLASS_UNKNOWN' })
})
