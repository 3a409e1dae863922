// Code that declares no crdt field means what it meant in 0.8.0, and still runs there.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { temporaryFolder } from '../../../../../test/support/folder.ts'
import { createTestNetwork } from '../../src/index.ts'

test('an object keeps its own variable or global named crdt', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  for (const own of [
    'const crdt = { x: 1 }',
    'const crdt = globalThis.crdt ?? { x: 1 }',
    'if (typeof crdt === "undefined") Object.assign(globalThis, { crdt: { x: 1 } })',
    'globalThis.crdt ??= { x: 1 }',
    'globalThis.crdt = globalThis.crdt || {}; crdt.x = 1',
    '((root) => { root.crdt = root.crdt || {}; root.crdt.x = 1 })(globalThis)',
    'globalThis["crdt"] ??= { x: 1 }'
  ]) {
    await node.put(own, { code: `${own}; export default { onGet: () => crdt.x }` })
    assert.equal((await node.get(own)).value, 1, own)
  }
})

test('an object that asks for the global gets it if it declares a field', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.put('k', { code: 'export default { n: typeof crdt === "undefined" ? 0 : crdt.counter(7) }' })
  assert.deepEqual((await node.get('k')).value, { n: 7 })
})

test('a node without the global refuses only the classes that have crdt fields', async (t) => {
  await using network = await createTestNetwork({ nodes: 3 })
  const folder = temporaryFolder(t)
  const deploy = async (name: string, field: string) => {
    const path = join(folder, `${name}.js`)
    const source = `import * as halley from 'halley-dht/object'
      const { Refusal } = halley
      export default class { n = ${field}; add() { throw new Refusal('NO', 'no') } }`
    writeFileSync(path, source)
    const code = (await readObject(path)).replace(/\{crdt(:\w+)?\}=globalThis/, '{crdt$1}={}')
    return network.nodes[0]!.classes.deploy(name, { code })
  }
  await deploy('plain', '0')
  await assert.rejects(deploy('typed', 'halley.crdt.counter()'), /need Halley 0\.9\.0/)
})
