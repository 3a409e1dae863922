// The archive opens the repositories and files that earlier releases kept in folders.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import { Archive } from '../../src/archive/archive.ts'
import { Catalog } from '../../src/archive/catalog.ts'
import { catalogsOf, names } from '../archive/catalogs.ts'

const OWNER = createHash('sha256').update('secret').digest('hex')

test('the folders of earlier versions open, also at two machines at once and after a machine has stopped halfway', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  const code =
    'export default { onDelete({ payload }) { return comet.hash(payload) === this.owner } }'
  const folder = (key: string, files: Record<string, string>) =>
    node.put(`archive/${key}`, { code, value: { owner: OWNER, files, removed: {}, madeAt: 1 } })
  const packs = ['00', '7f', 'a0', 'ff'].map((shard) =>
    Array.from({ length: 200 }, (_, at) => shard + String(at).padStart(62, '0'))
  )
  for (const some of packs)
    await folder(
      `data/${some[0]?.slice(0, 2)}/old/`,
      Object.fromEntries(some.map((name) => [name, 'p.0.0']))
    )
  await folder('keys/b/old/', { b1: 'k.0.0' })
  await folder('config//old/', { config: 'c.0.0' })
  await folder('file/hash', { hash: 'f.0.0' })

  const get = (key: string) =>
    key === 'archive/data/ff/old/' ? Promise.reject(new Error('stopped')) : node.get(key)
  const stopping = new Catalog({ ...node, get } as typeof node, new Archive(node))
  await assert.rejects(stopping.open('old/', 'secret'), /stopped/)
  const catalogs = catalogsOf(network)
  await assert.rejects(catalogs[0]!.open('old/', 'guess'), { code: 'NOT_OWNER' })
  const [first, second] = await Promise.all([
    catalogs[0]!.open('old/', 'secret'),
    catalogs[1]!.open('old/', 'secret')
  ])
  assert.deepEqual(await names(first), packs.flat())
  assert.deepEqual([await names(second, 'keys/'), await second.find('config')], [['b1'], 'c.0.0'])
  await first.delete()
  await assert.rejects((await catalogs[2]!.open('old/', 'secret')).find('config'), {
    code: 'NOT_FOUND'
  })

  const [catalog] = catalogs
  assert.equal(await catalog!.find('hash'), 'f.0.0')
  await catalog!.keep('hash', 'bob', 'g.0.0')
  await catalog!.release('hash', 'secret')
  assert.equal(await catalog!.find('hash'), 'g.0.0')
  await catalog!.release('hash', 'bob')
  assert.equal(await catalog!.find('hash'), undefined)
})
