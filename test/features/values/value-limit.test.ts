// Objects without code may have values of 1 MiB. Handlers may not.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { createOperatorKey, Operators, signCode } from '@halley/local-client'
import { PLAIN_VALUE_BYTES, RECORD_SIBLINGS, VALUE_BYTES } from '@halley/model'
import { createSandbox, type Sandbox } from '@halley/sandbox'
import type { HalleyError } from '../../../packages/interfaces/library/src/index.ts'
import { type Cluster, createCluster } from '../../support/memory-cluster.ts'

const { publicKey, privateKey } = createOperatorKey()
let sandbox: Sandbox

before(async () => {
  sandbox = await createSandbox({ workers: 1 })
})

after(() => sandbox.close())

function three(): Cluster {
  return createCluster(3, sandbox, {}, new Operators([publicKey], []))
}

/** A value of bytes that takes `encoded` bytes. */
function bytesOf(encoded: number): Uint8Array {
  const value = new Uint8Array(encoded - 5)
  for (let at = 0; at < value.length; at++) value[at] = at % 251
  return value
}

function same(a: unknown, b: Uint8Array): boolean {
  return a instanceof Uint8Array && Buffer.compare(a, b) === 0
}

/** Checks for VALUE_TOO_LARGE, with a message that names the value's size and the limit. */
function tooLarge(used: number, allowed = VALUE_BYTES): (error: unknown) => boolean {
  return (error) => {
    const { code, message } = error as HalleyError
    assert.equal(code, 'VALUE_TOO_LARGE', message)
    assert.match(message, new RegExp(`\\b${used}\\b.*\\b${allowed}\\b`))
    return true
  }
}

test('values of up to 1 MiB are stored at three nodes and read through any of them', async () => {
  await using cluster = three()
  for (const bytes of [VALUE_BYTES, VALUE_BYTES + 1, PLAIN_VALUE_BYTES]) {
    const value = bytesOf(bytes)
    await cluster
      .member(0)
      .client.put('k', { value, context: (await cluster.member(0).client.get('k')).context })
    for (const at of [0, 1, 2])
      assert.ok(same((await cluster.member(at).client.get('k')).value, value))
  }
  const text = 'x'.repeat(1024 * 1024)
  await cluster.member(1).client.set('text', text)
  assert.ok((await cluster.member(2).client.get('text')).value === text)
  const larger = bytesOf(PLAIN_VALUE_BYTES + 1)
  await assert.rejects(
    cluster.member(0).client.put('k', { value: larger }),
    tooLarge(PLAIN_VALUE_BYTES + 1, PLAIN_VALUE_BYTES)
  )
})

test('four concurrent values of 1 MiB are kept, and one value replaces them', async () => {
  await using cluster = three()
  const { client } = cluster.member(0)
  const sizes = [0, 1, 2, 3].map((less) => PLAIN_VALUE_BYTES - less)
  const absent = await client.get('k')
  const putBeside = (size: number) =>
    client.put('k', { value: bytesOf(size), context: absent.context })
  for (const size of sizes) await putBeside(size)
  const { siblings = [], context } = await client.get('k')
  assert.deepEqual(
    siblings.map(({ value }) => (value as Uint8Array).length + 5),
    sizes
  )
  await assert.rejects(putBeside(PLAIN_VALUE_BYTES), { code: 'SIBLINGS_FULL' })
  await client.put('k', { value: 'small', context })
  assert.equal((await client.get('k')).value, 'small')
})

test('an object with code takes no larger values than before', async () => {
  await using cluster = three()
  const { client } = cluster.member(0)
  const value = bytesOf(VALUE_BYTES + 1)
  const code = `export default {
    onGet () { return 1 },
    onUpdate (caller, incoming) { return null }
  }`
  await client.put('active', { code })
  await assert.rejects(client.put('active', { value, update: true }), tooLarge(VALUE_BYTES + 1))
  await assert.rejects(client.set('active', value, { update: true }), tooLarge(VALUE_BYTES + 1))
  await assert.rejects(client.put('new', { code, value: { text: 'x'.repeat(VALUE_BYTES) } }), {
    code: 'VALUE_TOO_LARGE'
  })
  await client.put('plain', { value })
  await assert.rejects(client.deploy('plain', { code }), tooLarge(VALUE_BYTES + 1))
  const upgrading = 'export default { onUpgrade (previous) { return {} } }'
  await assert.rejects(client.deploy('plain', { code: upgrading }), tooLarge(VALUE_BYTES + 1))
  assert.ok(same((await client.get('plain')).value, value))
})

test('a handler that gets a large value is told that it is too large', async () => {
  await using cluster = three()
  const { client } = cluster.member(0)
  await client.put('plain', { value: bytesOf(VALUE_BYTES + 1) })
  const code = `export default {
    async onGet () { try { return await comet.get('plain') } catch ({ code, message }) { return { code, message } } }
  }`
  await client.put('reader', { code, signature: signCode(code, privateKey) })
  const { value } = await client.get('reader')
  assert.ok(tooLarge(VALUE_BYTES + 1)(value))
})

test('an import takes as many versions as an export can have', async () => {
  await using cluster = three()
  const { client } = cluster.member(0)
  const versions = (length: number) => Array.from({ length }, (_, value) => ({ value }))
  await client.restore('k', versions(RECORD_SIBLINGS))
  await assert.rejects(client.restore('k', versions(RECORD_SIBLINGS + 1)), {
    code: 'REQUEST_INVALID'
  })
  assert.equal((await client.get('k')).siblings?.length, RECORD_SIBLINGS)
})
