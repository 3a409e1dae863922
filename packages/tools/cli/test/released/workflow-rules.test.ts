// The commands that deploy over a stored workflow with the rules of 0.4, or bring one back.
import '../../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { sha256 } from '@halley/model'
import { createNode } from 'halley'
import { readRecording } from '../../../../../test/releases/released/journals/plays.ts'
import type { StreamsRecording } from '../../../../../test/releases/released/journals/record-streams.ts'
import { temporaryFolder } from '../../../../../test/support/folder.ts'
import { captured } from '../captured.ts'

const SOURCE = 'export default async function streams() {}'

test('halley deploy needs the line, and halley undo brings back the version that lacks it', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const { objects, code } = readRecording<StreamsRecording>('ec452fce-streams')
  const { id } = await node.ordered.cut({ isImport: true, leaseMs: 60_000 })
  for (const entry of objects) await node.ordered.import(entry.key, entry.versions, entry)
  await node.ordered.cut({ id, isImport: true, leaseMs: 0 })
  const folder = temporaryFolder(t)
  const file = join(folder, 'streams.ts')
  const halley = (...args: string[]) =>
    captured(...args, '--node', gateway.url, '--saves', join(folder, 'saves'))
  const latest = async () =>
    (await node.classes.list()).find(({ name }) => name === 'streams')?.versions.at(-1)?.hash

  await writeFile(file, SOURCE)
  for (const args of [[file], [folder], [file, '--dry-run']]) {
    const { err } = await halley('deploy', ...args)
    assert.match(err, /older rules.*export const rules = '0\.5'/, args.join(' '))
  }
  assert.equal(await latest(), sha256(code))

  assert.equal((await halley('class', 'remove', 'streams', '--yes')).code, 0)
  const undone = await halley('undo', '--yes', '--force')
  assert.equal(undone.code, 0, undone.err)
  assert.equal(await latest(), sha256(code))

  await writeFile(file, `export const rules = '0.5'\n${SOURCE}`)
  assert.equal((await halley('deploy', file)).code, 0)
  assert.notEqual(await latest(), sha256(code))
})

test('halley deploy sends a node of 0.9.0 only a workflow that has the line', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const status = node.status.bind(node)
  t.mock.method(node, 'status', () => ({
    ...status(),
    programs: { ...status().programs, version: '0.9.0' }
  }))
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const folder = temporaryFolder(t)
  const file = join(folder, 'streams.ts')
  const deploy = (path: string) =>
    captured('deploy', path, '--node', gateway.url, '--saves', join(folder, 'saves'))

  await writeFile(file, SOURCE)
  for (const path of [file, folder])
    assert.match((await deploy(path)).err, /runs Halley 0\.9\.0.*export const rules = '0\.5'/)
  assert.deepEqual(await node.classes.list(), [])

  await writeFile(file, `export const rules = '0.5'\n${SOURCE}`)
  assert.equal((await deploy(file)).code, 0)
})
