// Code that declares no crdt field may use the name `crdt` for something else.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { temporaryFolder } from '../../support/folder.ts'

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
    'globalThis["crdt"] ??= { x: 1 }',
    '((scope) => { scope.crdt ||= { x: 1 } })(globalThis)',
    'if (!("crdt" in globalThis)) Object.defineProperty(globalThis, "crdt", { value: { x: 1 } })',
    'const { crdt = { x: 1 } } = globalThis',
    'try { crdt } catch { Reflect.set(globalThis, "crdt", { x: 1 }) }',
    'if (typeof crdt === "undefined") Object.assign(globalThis, { crdt: new Map() }); crdt.set("a", 0); crdt.x = crdt.size'
  ]) {
    await node.put(own, { code: `${own}; export default { onGet: () => crdt.x }` })
    assert.equal((await node.get(own)).value, 1, own)
  }
})

test('a bundle may import the types and have a global of their name', async (t) => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  const path = join(temporaryFolder(t), 'both.aso.js')
  const source = `import * as halley from 'halley-dht/object'
    globalThis.crdt ??= { x: 1 }
    export default { x: crdt.x, tags: halley.crdt.set(['a']) }`
  writeFileSync(path, source)
  await node.put('k', { code: await readObject(path) })
  assert.deepEqual((await node.get('k')).value, { x: 1, tags: new Set(['a']) })
})
