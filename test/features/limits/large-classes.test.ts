// The largest code and the largest state of a class pass through all layers of real nodes: the log,
// receipts, watches, exports and disks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CLASS_BYTES, DEPLOYED_CLASS_BYTES } from '@halley/model'
import type { HalleyNode } from '../../../packages/interfaces/library/src/index.ts'
import { NodeClasses } from '../../../packages/interfaces/library/src/internal.ts'
import { classCode } from '../../support/class-code.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually, until } from '../../support/wait.ts'

interface Atlas {
  text: string
  fill(letter: string): string
  read(): string
  places(): number
}

/**
 * A class that is padded to about `bytes`. The padding has characters of three bytes, so the pieces
 * in which the source is stored end inside a character.
 */
const atlasCode = (bytes: number): Promise<string> =>
  classCode(`export default class Atlas {
    text = ''
    fill(letter: string) { return this.text = letter.repeat(1_048_000) }
    read() { return this.text }
    places() { return 1 }
  }`).then(
    (code) => `${code}//${'€'.repeat(Math.floor((bytes - Buffer.byteLength(code) - 2) / 3))}`
  )

const atlas = (node: HalleyNode, idempotencyKey?: string) =>
  node.object<Atlas>('atlas', 'world', idempotencyKey === undefined ? {} : { idempotencyKey })

/**
 * Exports the node's ordered objects, and returns their keys. With `into`, also imports them there.
 */
async function keysOf(node: HalleyNode, into?: HalleyNode): Promise<string[]> {
  const keys: string[] = []
  for (let page = await node.ordered.export(); ; page = await node.ordered.export(page.next)) {
    keys.push(...page.objects.map(({ key }) => key))
    for (const object of page.objects)
      await into?.ordered.import(object.key, object.versions, object)
    if (page.next === undefined) return keys
  }
}

test('a class of 4 MiB with a state of 1 MiB works on three nodes, and survives an export and a restart', async () => {
  await using nodes = new Nodes()
  await nodes.start('abc')
  const code = await atlasCode(DEPLOYED_CLASS_BYTES)
  await assert.rejects(nodes.at('a').classes.deploy('atlas', { code: `${code}...` }), {
    code: 'CODE_TOO_LARGE'
  })
  await eventually(() => nodes.at('a').classes.deploy('atlas', { code }))
  await nodes.whole()
  const filled = (letter: string) => letter.repeat(1_048_000)
  for (const [index, node] of nodes.all.entries())
    assert.ok((await atlas(node, `key ${index}`).fill(`${index}`)) === filled(`${index}`))
  assert.ok(
    (await atlas(nodes.at('b'), 'key 0').fill('0')) === filled('0'),
    'a retry gets its first answer'
  )
  for (const node of nodes.all) {
    for await (const { value } of atlas(node).read.watch()) {
      assert.ok(value === filled('2'))
      break
    }
    assert.equal((await node.ordered.inspect('atlas/world')).limits?.stateBytes, 1_048_576)
  }

  await using others = new Nodes({ n: 1, r: 1, w: 1 })
  await others.start('x')
  await keysOf(nodes.at('c'), others.at('x'))
  assert.ok((await atlas(others.at('x')).read()) === filled('2'))

  await nodes.stop()
  await nodes.start('abc')
  assert.ok((await eventually(() => atlas(nodes.at('c')).read())) === filled('2'))
  await nodes.at('a').classes.remove('atlas')
  await until(
    async () => !(await keysOf(nodes.at('a'))).some((key) => key.startsWith('halley:source/')),
    'all pieces of the source to be deleted'
  )
})

test('a class above 1 MiB is refused while a stranger could have to run it', async () => {
  const code = await atlasCode(CLASS_BYTES + 3)
  const deploy = (parts: object) =>
    new NodeClasses({ cache: { read: () => undefined }, ...parts } as never).api.deploy('atlas', {
      code
    })
  await assert.rejects(deploy({ isPrivate: false }), {
    code: 'CODE_TOO_LARGE',
    message: /without a secret/
  })
})
