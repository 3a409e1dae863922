// The first node loses its folder and founds a second cluster, which creates Raft groups before an old node comes by.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { createMemoryStorage, type Storage, StorageError } from '@halley/storage'
import { type Counter, counterCode } from '../../../../test/support/class-code.ts'
import { freePort } from '../../../../test/support/program.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { orderDisk } from '../src/driver/disk/order-disk.ts'
import { SetAside } from '../src/driver/disk/set-aside.ts'
import { readCopies } from '../src/index.ts'
import { Nodes } from './ordered-nodes.ts'

function setAside(nodes: Nodes, name: string): string[] {
  const folder = nodes.folderOf(name)
  return readdirSync(folder).flatMap((file) => (file.includes('set-aside') ? join(folder, file) : []))
}

/** Leaves b and c of the old cluster stopped, and d, e and f of the new one running. Returns the options with which nodes start. */
async function twoClusters(nodes: Nodes) {
  const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`]
  const [first, joining] = [{ listen, bootstrap: [] }, { bootstrap: listen }]
  for (const [side, founder, others] of [
    ['old', 'a', 'bc'],
    ['young', 'd', 'ef']
  ] as const) {
    await nodes.stop()
    await nodes.start(founder, first)
    await nodes.start(others, joining)
    await nodes.found()
    for (const key of ['side', side]) await nodes.at(founder).ordered.put(key, { value: side })
    await nodes.at(founder).classes.deploy('counter', { code: await counterCode(side === 'old' ? 1 : 2) })
  }
  return { first, joining }
}

async function assertRejoined(nodes: Nodes): Promise<void> {
  for (const node of nodes.all) {
    assert.equal((await eventually(() => node.ordered.get('side'))).value, 'old')
    assert.equal(await eventually(() => node.object<Counter>('counter', node.id).edition()), 1)
  }
  await nodes.whole()
  const folders = [...'def'].flatMap((name) => setAside(nodes, name))
  const keys = (await Array.fromAsync(readCopies(folders))).map(({ key }) => key)
  assert.ok(keys.includes('young') && !keys.includes('old'), keys.join())
  assert.deepEqual(
    [...'bc'].flatMap((name) => setAside(nodes, name)),
    []
  )
}

test('the new cluster sets its groups aside and rejoins, and warns until their folder is removed', async () => {
  await using nodes = new Nodes()
  const { joining } = await twoClusters(nodes)
  const seen: unknown[] = []
  const watching = new AbortController()
  const watch = async (): Promise<void> => {
    for await (const { value } of nodes.at('e').ordered.watch('side', { signal: watching.signal }))
      seen.push(value)
  }
  const watched = watch()
  await until(() => seen.includes('young'), 'the watch to begin')
  // Together, because the word of one old node is not enough.
  await Promise.all([nodes.start('b', joining), nodes.start('c', joining)])
  await assertRejoined(nodes)
  await until(() => seen.at(-1) === 'old', 'the watch to follow')
  watching.abort()
  await watched
  const [folder] = setAside(nodes, 'd') as [string]
  const warns = async () => (await nodes.at('d').health()).warnings.some((text) => text.includes(folder))
  assert.deepEqual([nodes.logged('d', 'groups-set-aside'), await warns()], [true, true])
  await rm(folder, { recursive: true })
  assert.equal(await warns(), false)
})

test('it also rejoins if its first node stops in the middle, and the others were off [release]', async () => {
  await using nodes = new Nodes()
  const { first, joining } = await twoClusters(nodes)
  await nodes.stop()
  await nodes.start('bc', joining)
  const copied = Promise.withResolvers<void>()
  const log = ({ event }: { event: string }) => void (event === 'groups-set-aside' && copied.resolve())
  await nodes.start('d', { ...first, log })
  await copied.promise
  await nodes.stop('d')
  await nodes.start('d', first)
  await nodes.start('ef', joining)
  await assertRejoined(nodes)
  assert.ok((await nodes.at('d').health()).warnings.some((text) => text.includes('set-aside')))
})

test('wherever a node stops, it has either its groups, or their copy and the new id', async () => {
  await using nodes = new Nodes()
  const outcomes: string[] = []
  for (let writes = 0; writes < 4; writes++) {
    const storage = createMemoryStorage({ actor: '0123456789abcdef' })
    const change = (key: string) => ({ space: 'meta', key, value: Uint8Array.of(1) }) as const
    await storage.write(['order/F', 'order/G\0s', 'order/G\0dkey'].map(change))
    let left = writes
    const stopping = {
      read: (...key) => storage.read(...key),
      scan: (...span) => storage.scan(...span),
      write: (changes) =>
        left-- > 0 ? storage.write(changes) : Promise.reject(new StorageError('CLOSED', 'stopped'))
    } as Storage
    await mkdir(nodes.folderOf(`${writes}`))
    await new SetAside(stopping, nodes.folderOf(`${writes}`), () => {}).run(change('id'))
    const keys = [...orderDisk(storage).scan({ after: '', before: 'Z' })].map(([key]) =>
      key.replace('\0', '')
    )
    const id = storage.read('meta', Buffer.from('id')) === undefined ? 'young' : 'old'
    outcomes.push(`${id} id, ${setAside(nodes, `${writes}`).length} copies: ${keys}`)
  }
  assert.deepEqual(outcomes, [
    'young id, 0 copies: F,Gdkey,Gs',
    'young id, 1 copies: F,Gdkey,Gs',
    'old id, 1 copies: A,Gdkey',
    'old id, 1 copies: A'
  ])
})
