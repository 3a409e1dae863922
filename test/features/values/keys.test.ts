// The list of the keys at a node: what belongs to it, in which order, and where a page ends.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { bytesByOwner, digestOf, type Key, keyBytes, sha256 } from '@halley/model'
import { createMemoryStorage, type MemoryStorage } from '@halley/storage'
import { record, sourceOf } from '../../../packages/dht/model/test/words.ts'
import { listKeys } from '../../../packages/interfaces/library/src/api/keys.ts'
import type { KeysOptions } from '../../../packages/interfaces/library/src/api/keys-options.ts'
import { store } from '../../../packages/node/node/src/driver/disk/disk.ts'

/** Stores a record that is written in the notation of packages/dht/model/test/words.ts. */
async function put(storage: MemoryStorage, key: Key, text = '{a1} a1=x'): Promise<void> {
  const copy = record(text)
  const index = {
    n: 3,
    digest: digestOf(key, copy),
    epoch: 0,
    goneAt: 0,
    held: bytesByOwner(copy, null)
  }
  await store(storage, 0, { key, record: copy, hints: [], unhints: [], index })
}

async function stored(...keys: readonly Key[]): Promise<MemoryStorage> {
  const storage = createMemoryStorage()
  for (const key of keys) await put(storage, key)
  return storage
}

/** The keys of each page, until there is no further one. */
async function pages(storage: MemoryStorage, options: KeysOptions): Promise<Key[][]> {
  const found: Key[][] = []
  for (let after = options.after; ;) {
    const page = await listKeys(
      storage,
      { ...options, ...(after === undefined ? {} : { after }) },
      1_000
    )
    found.push(page.keys.map(({ key }) => key))
    if (page.next === undefined) return found
    after = page.next
  }
}

describe('the list of keys', () => {
  it('says of each object how large it is, which code it has, and how many versions', async () => {
    const storage = await stored('plain')
    await put(storage, 'active', '{a1 b1} a1=one b1=three!get.update')
    assert.deepEqual(await listKeys(storage, {}, 1_000), {
      keys: [
        {
          key: 'active',
          versions: 2,
          stateBytes: 6,
          codeHash: sha256(sourceOf('get.update')),
          writtenAt: 0
        },
        { key: 'plain', versions: 1, stateBytes: 2, writtenAt: 0 }
      ],
      unread: []
    })
  })

  it('lacks what was deleted or has expired', async () => {
    const storage = await stored('here')
    await put(storage, 'deleted', '{a2} a2=†')
    await put(storage, 'expired', '{a1} a1=x@1000')
    await put(storage, 'lasting', '{a1} a1=x@1001')
    assert.deepEqual(await pages(storage, {}), [['here', 'lasting']])
  })

  it('takes a prefix as it is typed, and goes by the bytes of keys', async () => {
    // The second é consists of two characters.
    const keys = [
      'a',
      'a b',
      'a%20b',
      'ab',
      'a\u{10ffff}z',
      'b',
      'caf\u00e9 1',
      'cafe\u0301 1',
      '\u{10ffff}'
    ]
    const storage = await stored(...keys.toReversed())
    const under = async (prefix: string) => (await pages(storage, { prefix })).flat()
    assert.deepEqual(
      await under(''),
      keys.toSorted((x, y) => Buffer.compare(keyBytes(x), keyBytes(y)))
    )
    assert.deepEqual(await under('a'), ['a', 'a b', 'a%20b', 'ab', 'a\u{10ffff}z'])
    assert.deepEqual(await under('a '), ['a b'])
    assert.deepEqual(await under('a%'), ['a%20b'])
    assert.deepEqual(await under('caf\u00e9'), ['caf\u00e9 1'])
    assert.deepEqual(await under('cafe\u0301'), ['cafe\u0301 1'])
    assert.deepEqual(await under('\u{10ffff}'), ['\u{10ffff}'])
    assert.deepEqual(await under('abc'), [])
  })

  it('comes in pages, of which only the last has no next', async () => {
    const storage = await stored('a', 'p1', 'p2', 'p3', 'p4', 'q')
    assert.deepEqual(await pages(storage, { prefix: 'p', limit: 2 }), [
      ['p1', 'p2'],
      ['p3', 'p4']
    ])
    assert.deepEqual(await pages(storage, { prefix: 'p', limit: 3, after: 'p1x' }), [
      ['p2', 'p3', 'p4']
    ])
    assert.deepEqual(await pages(storage, { prefix: 'p', after: 'a' }), [['p1', 'p2', 'p3', 'p4']])
    assert.deepEqual(await pages(storage, { prefix: 'p', after: 'q' }), [[]])
  })

  it('ends a page among very many deleted objects, and serves others meanwhile', async () => {
    const storage = await stored('z')
    await put(storage, 'deleted', '{a2} a2=†')
    const value = storage.read('record', keyBytes('deleted'))!
    const copies = Array.from({ length: 20_000 }, (_, at) => {
      return { space: 'record' as const, key: keyBytes(`k${at}`), value }
    })
    await storage.write(copies.slice(0, 10_000))
    await storage.write(copies.slice(10_000))
    let served = 0
    const serving = setInterval(() => served++, 0)
    const found = await pages(storage, {}).finally(() => clearInterval(serving))
    assert.deepEqual(found, [[], ['z']])
    assert.ok(served > 1, `${served}`)
  })

  it('names damaged copies once', async () => {
    const storage = await stored('a', 'b', 'c', 'd')
    storage.faults.flipBit('record', keyBytes('b'))
    await storage.write([{ space: 'record', key: keyBytes('c'), value: Uint8Array.of(1, 2, 3) }])
    const first = await listKeys(storage, { limit: 1 }, 1_000)
    assert.deepEqual([first.unread, first.next], [['b', 'c'], 'c'])
    const second = await listKeys(storage, { after: 'c' }, 1_000)
    assert.deepEqual([second.keys.map(({ key }) => key), second.unread], [['d'], []])
  })

  it('refuses what is no prefix, no key and no limit', async () => {
    const storage = await stored('a')
    for (const wrong of [{ prefix: 'a\n' }, { prefix: '\ud800' }, { after: 'x'.repeat(1_025) }])
      await assert.rejects(listKeys(storage, wrong, 0), { code: 'KEY_INVALID' })
    for (const limit of [0, 1.5, 1_001, Number.NaN])
      await assert.rejects(listKeys(storage, { limit }, 0), { code: 'REQUEST_INVALID' })
  })
})
