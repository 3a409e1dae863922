// Follows the advice of STORAGE_EXCEEDED at a node that has no byte left.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const FULL = { code: 'STORAGE_EXCEEDED' }

async function start(t: TestContext, limit: string) {
  const node = await createNode({
    n: 1,
    r: 1,
    w: 1,
    workers: 1,
    log() {},
    // At a full node, a class's source has to fit into its group's share, a sixteenth of this.
    tuning: { [limit]: 1_000_000 }
  })
  t.after(() => node.stop())
  return node
}

/** Writes ever smaller values, each size until it is refused, so that no room is left. */
async function fill(write: (bytes: number, at: number) => Promise<unknown>): Promise<void> {
  let at = 0
  for (const bytes of [20_000, 2_000, 100, 1])
    await assert.rejects(async () => {
      while (at < 1_000) await write(bytes, at++)
    }, FULL)
}

for (const limit of ['storageBytes', 'ownerStorageBytes']) {
  test(`${limit}: delete or shrink values, of either kind`, async (t) => {
    const node = await start(t, limit)
    for (const space of [node, node.ordered]) {
      await fill((bytes, at) => space.set(`${at}`, 'x'.repeat(bytes)))
      await space.delete('0')
      await space.set('new', 'x'.repeat(19_000))
      await space.set('1', '')
      await space.set('newer', 'x'.repeat(19_000))
    }
  })

  test(`${limit}: deploy a method that shrinks an instance, and call it`, async (t) => {
    const node = await start(t, limit)
    const deploy = async (more = '') =>
      node.classes.deploy('log', {
        code: await classCode(`import { comet } from 'halley-dht/object'
          export default class Log { add(at, bytes) { comet.rows.put('' + at, 'x'.repeat(bytes)) } ${more} }`)
      })
    const call = (method: string, ...args: number[]) =>
      node.classes.call('log', 'one', method, args)
    await deploy()
    await fill((bytes, at) => call('add', at, bytes))
    await deploy(
      'trimmed = 0; trim() { for (const { key } of comet.rows.list({ limit: 5 })) comet.rows.delete(key); this.trimmed++ }'
    )
    await call('trim')
    await call('add', 0, 20_000)
  })
}
