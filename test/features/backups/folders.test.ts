// Data folders are read without a node: all of a network's together, and damaged ones as far as
// possible.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { createNode, type ExportedObject } from '../../../packages/interfaces/library/src/index.ts'
import { readCopies } from '../../../packages/interfaces/library/src/internal.ts'
import { temporaryFolder } from '../../support/folder.ts'

test('copies of several nodes are merged, and an object is lost only if all its copies are damaged', async (t) => {
  const folder = temporaryFolder(t)
  const names = ['a', 'b'].map((name) => join(folder, name))
  for (const [at, data] of names.entries()) {
    const node = await createNode({ data, n: 1, r: 1, w: 1 })
    t.after(() => node.stop())
    await node.put('both', { value: `put at ${at}` })
    await node.put('gone', { value: at })
    await node.delete('gone')
    await node.put(`only-${at}`, { value: 'found once in the file' })
    await node.stop()
  }
  const read = async (...keys: string[]) => {
    const objects: ExportedObject[] = []
    for await (const object of readCopies(names, keys)) objects.push(object)
    return objects.map(
      ({ key, versions }) => `${key}: ${versions.map(({ value }) => value).sort()}`
    )
  }
  const [both, first, second] = await read()
  assert.equal(both, 'both: put at 0,put at 1')
  assert.deepEqual(
    [first, second],
    ['only-0: found once in the file', 'only-1: found once in the file']
  )
  assert.deepEqual(await read('only-1', 'gone', 'nothing'), [second])

  const file = join(folder, 'a', 'halley.mdb')
  const bytes = await readFile(file)
  // Damages a's copy of `both` by flipping a bit. The next loop damages the only copy of `only-0`.
  for (let at = bytes.indexOf('put at 0'); at >= 0; at = bytes.indexOf('put at 0', at + 1))
    bytes[at]! ^= 1
  await writeFile(file, bytes)
  assert.deepEqual(await read(), ['both: put at 1', first, second])
  for (let at = bytes.indexOf('found once'); at >= 0; at = bytes.indexOf('found once', at + 1))
    bytes[at]! ^= 1
  await writeFile(file, bytes)
  await assert.rejects(read(), { code: 'CORRUPT_VALUE', message: /damaged: only-0; the others/ })
  assert.deepEqual(await read('both'), ['both: put at 1'])
})
