// Tests the address book, in which a node stores the addresses of its peers, and its own ports.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createMemoryStorage, openLmdbStorage, type Storage } from '@halley/storage'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { AddressBook } from '../../../packages/node/node/src/driver/disk/address-book.ts'
import { portsInRing } from '../../../packages/node/node/src/old-data/ring-ports.ts'
import { temporaryFolder } from '../../support/folder.ts'

const [A, B] = ['12D3KooWA', '12D3KooWB']
const at = (port: number): string => `/ip4/127.0.0.1/tcp/${port}`
const open = (storage: Storage): AddressBook =>
  new AddressBook(storage, () => assert.fail('it was not written'))
const peer = (id: string, addresses: string[], connected = true) => ({ id, addresses, connected })

/** A storage whose address book has this raw content. */
async function written(content: string): Promise<Storage> {
  const storage = createMemoryStorage({ actor: 'a' })
  const key = new TextEncoder().encode('addresses')
  await storage.write([{ space: 'meta', key, value: new TextEncoder().encode(content) }])
  return storage
}

test('a book of an earlier version is read; what is no address is left out', async () => {
  const addresses = [`${at(1)}/p2p/${A}`, `${at(2)}/p2p/${A}`, `${at(3)}/p2p/${B}`]
  const storage = await written(JSON.stringify([...addresses, 7, null, at(4)]))
  assert.deepEqual(
    open(storage).nodes,
    new Map([
      [A, addresses.slice(0, 2)],
      [B, addresses.slice(2)]
    ])
  )
  for (const damaged of ['', '{', '{}', 'null'])
    assert.equal(open(await written(damaged)).nodes.size, 0)
})

test('an address that cannot be dialled is not remembered: earlier versions would not start with it', async (t) => {
  const data = temporaryFolder(t)
  const bootstrap = [
    '/ip4/127.0.0.1/udp/1/p2p/12D3KooWNt2igwTVzA22BqGUJHpo9nMgD7LAAmbbaEuGRNXUSUcp'
  ]
  await assert.rejects(createNode({ data, bootstrap }), { code: 'BAD_MULTIADDR' })
  const storage = await openLmdbStorage({ folder: data })
  t.after(() => storage.close())
  assert.equal(open(storage).nodes.size, 0)
})

test('a node that moved is remembered where it is now, and one that is gone where it was', async () => {
  const storage = createMemoryStorage({ actor: 'a' })
  const book = open(storage)
  await book.add([` ${at(1)}/p2p/${A}\n`, at(9)])
  assert.deepEqual(open(storage).nodes, new Map([[A, [`${at(1)}/p2p/${A}`]]]))
  await book.write([peer(A, [at(1)]), peer(B, [at(2)])])
  await book.write([peer(A, [at(3), at(4)]), peer(B, [at(5)], false), peer('dial-only', [])])
  const expected = new Map([
    [A, [`${at(3)}/p2p/${A}`, `${at(4)}/p2p/${A}`]],
    [B, [`${at(2)}/p2p/${B}`]]
  ])
  assert.deepEqual(open(storage).nodes, expected)
  await book.write([])
  assert.deepEqual(open(storage).nodes, expected)
})

test('of many nodes those that are connected stay', async () => {
  const storage = createMemoryStorage({ actor: 'a' })
  const book = open(storage)
  for (let round = 0; round < 3; round++)
    await book.write(
      Array.from({ length: 20 }, (_, index) => peer(`node-${round}-${index}`, [at(index + 1)]))
    )
  const nodes = [...open(storage).nodes.keys()]
  // The book holds 32 nodes: the 20 that are connected, and 12 of the round before.
  assert.equal(nodes.length, 32)
  assert.ok(nodes.slice(0, 20).every((id) => id.startsWith('node-2-')))
  assert.ok(nodes.slice(20).every((id) => id.startsWith('node-1-')))
})

test('the ports are remembered', async () => {
  const storage = createMemoryStorage({ actor: 'a' })
  assert.equal(open(storage).ports, undefined)
  await open(storage).writePorts([4001, 4002])
  assert.deepEqual(open(storage).ports, [4001, 4002])
})

test('a member of a ring whose folder has no ports takes that of its own record', () => {
  const member = { status: 'joined', stamp: 1, weight: 1 } as const
  const members = [A, B].map((id, index) => ({
    ...member,
    id,
    addresses: [`${at(4001 + index)}/p2p/${id}`]
  }))
  assert.deepEqual(portsInRing(B, { partitions: 64, members }), [4002])
  assert.deepEqual(portsInRing('new', { partitions: 64, members }), [])
  assert.deepEqual(portsInRing(A, undefined), [])
})
