// A folder that is used for one backup after another: it restores the last complete one, whatever
// happens to its successor.
import assert from 'node:assert/strict'
import fs, {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import { readCopies } from 'halley/internal'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { backUp } from '../src/backup/backup.ts'
import { readBackup } from '../src/backup/folder.ts'
import { lockFolder } from '../src/backup/lock.ts'
import { captured } from './captured.ts'
import { startProxy } from './proxy.ts'

/**
 * Starts a node behind a proxy. A write needs all `n` copies.
 * @param first the node to join
 */
async function startNode(t: TestContext, n = 1, first?: HalleyNode, r = 1) {
  const node = await createNode({ n, r, w: n, workers: 0, bootstrap: first?.addresses() ?? [] })
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const proxy = await startProxy(t, gateway.url)
  const refuseCopies = (isRefused = true) => {
    proxy.handle = (path, response, pass) =>
      isRefused && path === '/v1/copy' ? response.writeHead(403).end() : pass()
  }
  return { node, id: node.id, proxy, refuseCopies, at: ['--node', proxy.url] }
}

async function startPair(t: TestContext, n: number) {
  const a = await startNode(t, n)
  const b = await startNode(t, n, a.node)
  await until(() => [a, b].every(({ node }) => node.status().peers === 1))
  return [a, b] as const
}

/** The keys that a restore would bring back. */
async function keysIn(folder: string): Promise<string[]> {
  return (await Array.fromAsync(readCopies(readBackup(folder).copies))).map(({ key }) => key).sort()
}

/** Makes a copy look older than the six hours for which recent copies are kept. */
function age(copy: string): void {
  utimesSync(join(copy, 'halley.mdb'), 0, 0)
}

function asidesIn(folder: string): string[] {
  const names = readdirSync(folder).filter((name) => /^(replaced|earlier)-/.test(name))
  return names.sort().map((name) => join(folder, name))
}

test('a backup replaces the one before it, and leaves the files of the user', async (t) => {
  const [{ node, id, at }, folder] = [await startNode(t), temporaryFolder(t)]
  await node.set('old', 1)
  await captured('backup', folder, ...at)
  for (const file of ['notes.txt', `${id}/SHA256`, 'CUT']) writeFileSync(join(folder, file), 'mine')
  await node.delete('old')
  await node.set('new', 1)
  const done = await captured('backup', folder, ...at)
  assert.deepEqual(done, { code: 0, out: `copied ${id} to ${join(folder, id)}`, err: '' })
  assert.deepEqual(await keysIn(folder), ['new'])
  assert.deepEqual(readdirSync(folder).sort(), [id, 'notes.txt'])
  assert.equal(readFileSync(join(folder, id, 'SHA256'), 'utf8'), 'mine')
})

test('the backup of another cluster, or a damaged one, is set aside', async (t) => {
  const [lost, rebuilt, folder] = [await startNode(t), await startNode(t), temporaryFolder(t)]
  await lost.node.set('deleted', 1)
  await captured('backup', folder, ...lost.at)
  writeFileSync(join(folder, 'CUT'), '00000000000000ab\n')
  await rebuilt.node.set('kept', 1)
  const { code, err } = await captured('backup', folder, ...rebuilt.at)
  const aside = /moved to (\S+);/.exec(err)?.[1] ?? assert.fail(err)
  assert.equal((await captured('backup', folder, ...rebuilt.at)).err, '')
  assert.deepEqual([code, await keysIn(folder), await keysIn(aside)], [0, ['kept'], ['deleted']])
  assert.deepEqual([readBackup(folder).cut, readBackup(aside).cut], [undefined, '00000000000000ab'])

  writeFileSync(join(folder, rebuilt.id, 'halley.mdb'), 'damaged')
  assert.match((await captured('backup', folder, ...rebuilt.at)).err, /moved to/)
  assert.deepEqual(await keysIn(folder), ['kept'])
})

test('other databases in the folder are neither deleted nor restored', async (t) => {
  const [{ node, id, at }, other, folder] = [
    await startNode(t),
    await startNode(t),
    temporaryFolder(t)
  ]
  await other.node.set('foreign', 1)
  await captured('backup', folder, ...other.at)
  writeFileSync(join(folder, other.id, 'identity.key'), '')
  assert.match(
    (await captured('backup', folder, ...other.at)).err,
    /data folder of a node.*NAME_TAKEN/
  )
  await node.set('own', 1)
  assert.match((await captured('backup', folder, ...at)).err, /skips the other databases/)
  assert.deepEqual(
    [await keysIn(folder), await keysIn(join(folder, other.id))],
    [['own'], ['foreign']]
  )
  assert.deepEqual(readdirSync(folder).sort(), [id, other.id, 'COPIES'].sort())
})

test('a failed backup leaves the earlier one, and is resumed unless it is old', async (t) => {
  const [[a, b], folder] = [await startPair(t, 2), temporaryFolder(t)]
  const both = (...flags: string[]) => captured('backup', folder, ...a.at, ...b.at, ...flags)
  await a.node.set('monday', 1)
  await both()
  await a.node.set('tuesday', 1)
  b.refuseCopies()
  assert.match((await both()).err, /still holds the earlier backup; not copied: .* add --resume/)
  assert.equal(existsSync(join(folder, 'INCOMPLETE')), false)
  const { out, err } = await captured('restore', folder, '--no-save', ...(await startNode(t)).at)
  assert.equal(out, 'imported 1 object')
  assert.match(err, /a later backup .* is unfinished/)

  assert.match((await both()).out, /^copied/)
  age(join(folder, 'halley-backup.part/draft', a.id))
  assert.match((await both('--resume')).out, /^copied/)
  b.refuseCopies(false)
  assert.match((await both('--resume')).out, /^had copied .*\ncopied /)
  assert.deepEqual(await keysIn(folder), ['monday', 'tuesday'])

  assert.equal((await captured('backup', folder, ...a.at)).code, 0)
  assert.deepEqual(
    readBackup(folder).copies,
    [join(folder, a.id)],
    'one node of two has all objects'
  )
})

test('one command for each node makes one backup, which too few nodes do not replace', async (t) => {
  const [[a, b], folder] = [await startPair(t, 1), temporaryFolder(t)]
  const names = () => readdirSync(folder).filter((name) => name.startsWith('12D3'))
  await captured('backup', folder, ...a.at)
  age(join(folder, a.id))
  await captured('backup', folder, ...b.at)
  assert.deepEqual(names(), [b.id], 'an old copy is not kept')
  a.refuseCopies()
  assert.equal((await captured('backup', folder, ...a.at)).code, 1)
  assert.equal(existsSync(join(folder, 'INCOMPLETE')), false)
  a.refuseCopies(false)
  assert.deepEqual((await captured('backup', folder, ...a.at)).err, '')
  assert.match(
    (await captured('backup', folder, ...a.at)).err,
    /keeps its backup.*N or more.*NAME_TAKEN/
  )

  const peers = a.node.peers().map((peer) => ({ ...peer, connected: false }))
  a.node.peers = () => peers
  assert.match(
    (await captured('backup', folder, ...a.at)).err,
    new RegExp(`keeps its backup.*lacks ${b.id}`)
  )
  assert.deepEqual(names().sort(), [a.id, b.id].sort())
  peers.length = 0
  assert.match((await captured('backup', folder, ...a.at)).err, /moved to/)
})

test('a whole backup stays, even if the nodes of a flawed or stale one are not in it', async (t) => {
  const [{ node, at }, folder] = [await startNode(t), temporaryFolder(t)]
  await node.set('kept', 1)
  await captured('backup', folder, ...at)
  const [lone, [half]] = [await startNode(t, 2, undefined, 2), await startPair(t, 1)]
  assert.match(
    (await captured('backup', folder, ...lone.at)).err,
    /keeps its backup.*stale.*NAME_TAKEN/
  )
  assert.match(
    (await captured('backup', folder, ...half.at)).err,
    /keeps its backup.*N or more.*NAME_TAKEN/
  )
  assert.deepEqual(await keysIn(folder), ['kept'])

  const own = temporaryFolder(t)
  await captured('backup', own, ...lone.at)
  assert.equal(
    (await captured('backup', own, ...lone.at)).code,
    0,
    'a lone node replaces its own copy'
  )
})

for (const isAside of [false, true])
  test(`after each step of a backup, the folder has a whole one (set aside: ${isAside})`, async (t) => {
    const [first, room] = [await startNode(t), temporaryFolder(t)]
    const [second, folder] = [isAside ? await startNode(t) : first, join(room, 'backup')]
    await first.node.set('old', 1)
    await captured('backup', folder, ...first.at)
    await first.node.delete('old')
    await second.node.set('new', 1)

    // After each rename or removal, the folder is copied, as a kill at that step would leave it.
    // The files of locks are left out: a lock ends with its process, and copying its files would
    // end it too.
    const states: string[] = []
    let isCopying = false
    for (const name of ['renameSync', 'rmSync'] as const) {
      const original = fs[name] as (...given: unknown[]) => void
      t.mock.method(fs, name, (path: string, ...rest: unknown[]) => {
        const isStep = !isCopying && existsSync(path) && !/in-use|-lock/.test(path)
        original(path, ...rest)
        if (!isStep) return
        isCopying = true
        states.push(join(room, `${states.length}`))
        cpSync(folder, states.at(-1)!, {
          recursive: true,
          filter: (file) => !/in-use|-lock/.test(file)
        })
        isCopying = false
      })
    }
    syncBuiltinESMExports()
    await captured('backup', folder, ...second.at)
    t.mock.restoreAll()
    syncBuiltinESMExports()

    const seen: string[] = []
    second.refuseCopies()
    for (const state of states) {
      const keys = await keysIn(state)
      seen.push(keys.join())
      // Without the marker INCOMPLETE, all subfolders with a database have to belong to one backup.
      const copies = readdirSync(state).map((name) => join(state, name))
      if (!existsSync(join(state, 'INCOMPLETE')) && keys.join() === 'new')
        assert.equal(copies.filter((copy) => existsSync(join(copy, 'halley.mdb'))).length, 1, state)
      await captured('backup', state, ...second.at)
      assert.deepEqual(
        [await keysIn(state), existsSync(join(state, 'INCOMPLETE'))],
        [keys, false],
        state
      )
    }
    assert.match(seen.join(' '), /^(old )+(new ){4,}new$/)
  })

test('a second backup waits for the first, and gives up in the end', async (t) => {
  const [{ node, id, at, proxy }, folder] = [await startNode(t), temporaryFolder(t)]
  await node.set('key', 1)
  const held = Promise.withResolvers<() => void>()
  proxy.handle = (path, _response, pass) => (path === '/v1/copy' ? held.resolve(pass) : pass())
  const first = captured('backup', folder, ...at)
  const pass = await held.promise
  assert.match((await captured('restore', folder, ...at)).err, /the backup was interrupted/)
  await assert.rejects(lockFolder(folder, assert.fail, 0), { code: 'FOLDER_IN_USE' })
  const unlock = await lockFolder(folder, pass)
  assert.equal((await first).code, 0)
  await unlock()
  assert.deepEqual([readdirSync(folder), await keysIn(folder)], [[id], ['key']])
})

test('a backup waits for one that takes hours', async (t) => {
  const folder = temporaryFolder(t)
  const unlockFirst = await lockFolder(folder, assert.fail)
  let hours = 0
  // A mock of the process's clock would stop the heartbeats of other files' nodes for these hours.
  const now = () => {
    if (++hours === 3) void unlockFirst()
    return Math.min(hours, 3) * 3_600_000
  }
  const unlock = await lockFolder(folder, () => {}, undefined, now)
  await unlock()
  assert.ok(hours >= 3)
})

test('a backup is not replaced while it is read, and a restore notices a replacement', async (t) => {
  const [{ node, at }, target, folder] = [
    await startNode(t),
    await startNode(t),
    temporaryFolder(t)
  ]
  await node.set('key', 1)
  await captured('backup', folder, ...at)
  const reading = readCopies(readBackup(folder).copies)
  await reading.next()
  assert.match(
    (await captured('backup', folder, ...at)).err,
    /is reading .* add --resume \(FOLDER_IN_USE/
  )
  await reading.return(undefined)

  let replacing: Promise<unknown> | undefined
  target.proxy.handle = (_path, _response, pass) => {
    replacing ??= captured('backup', folder, ...at, '--resume')
    void replacing.then(pass)
  }
  assert.match(
    (await captured('restore', folder, ...target.at)).err,
    /was replaced during the restore/
  )
})

test('a folder that cannot be made is named', async (t) => {
  const file = join(temporaryFolder(t), 'file')
  mkdirSync(file)
  writeFileSync(join(file, 'halley-backup.part'), '')
  assert.match(
    (await captured('backup', file, ...(await startNode(t)).at)).err,
    /cannot write .*file: .*FILE_UNWRITABLE/
  )
})

test('on a full disk, a backup fails before it takes the lock', async (t) => {
  const folder = temporaryFolder(t)
  t.mock.method(fs, 'writeFileSync', () => {
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
  })
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  await assert.rejects(lockFolder(folder, assert.fail), { code: 'DISK_FULL' })
})

test('a resumed backup keeps its consistent snapshot', async (t) => {
  const [a, b, folder] = [await startNode(t), await startNode(t), temporaryFolder(t)]
  await a.node.ordered.set('lock', 1)
  b.refuseCopies()
  await captured('backup', folder, ...a.at, ...b.at)
  const cut = readFileSync(join(folder, 'CUT'), 'utf8').trim()
  b.refuseCopies(false)
  assert.equal((await captured('backup', folder, ...a.at, ...b.at, '--resume')).code, 0)
  assert.equal(readBackup(folder).cut, cut)
})

test('a node is not added to a backup that has a copy from outside its cluster', async (t) => {
  const [[a, b], gone, folder] = [await startPair(t, 2), await startNode(t), temporaryFolder(t)]
  await captured('backup', folder, ...a.at, ...gone.at)
  await captured('backup', folder, ...b.at)
  assert.deepEqual(readBackup(folder).copies, [join(folder, b.id)])
})

function copiesIn(folder: string): number {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) =>
    file.endsWith('halley.mdb')
  ).length
}

/**
 * Gives the folder a further replaced backup with its present copies: a stored folder may have
 * many.
 */
function leaveReplaced(folder: string, second: number): string {
  const aside = join(folder, `replaced-2026-05-01T03-00-0${second}.000Z`)
  for (const copy of readBackup(folder).copies)
    cpSync(copy, join(aside, basename(copy)), { recursive: true })
  return aside
}

test('while objects are only added, a frequent --resume keeps just the backup before, and needs room for two', async (t) => {
  const { node, id, at, proxy } = await startNode(t)
  const folder = temporaryFolder(t)
  const resume = () => captured('backup', folder, ...at, '--resume')
  await node.set('0', 1)
  await resume()
  writeFileSync(join(folder, id, 'SHA256'), 'mine')
  for (const second of [1, 2, 3]) rmSync(join(leaveReplaced(folder, second), id, 'SHA256'))
  const whileCopying: number[] = []
  proxy.handle = (path, _response, pass) => {
    if (path === '/v1/copy') whileCopying.push(copiesIn(folder))
    pass()
  }
  for (const key of ['1', '2']) {
    const before = await keysIn(folder)
    await node.set(key, 1)
    const { code, err } = await resume()
    const [aside, ...others] = asidesIn(folder) as [string]
    assert.deepEqual(
      [code, others, await keysIn(aside), await keysIn(folder)],
      [0, [], before, [...before, key]]
    )
    assert.ok(err.includes(`moved to ${aside};`), err)
  }
  assert.deepEqual(whileCopying, [1, 1])
  assert.equal(
    (await captured('restore', asidesIn(folder)[0]!, '--no-save', ...at)).out,
    'imported 2 objects'
  )
  assert.equal(readFileSync(join(folder, id, 'SHA256'), 'utf8'), 'mine')

  age(join(folder, id))
  assert.deepEqual([(await resume()).err, asidesIn(folder)], ['', []])
})

test('a frequent --resume keeps changed and deleted objects for six hours, unless the disk is short of space', async (t) => {
  const { node, id, at } = await startNode(t)
  const folder = temporaryFolder(t)
  const resume = async () =>
    assert.equal((await captured('backup', folder, ...at, '--resume')).code, 0)
  for (const key of ['changed', 'deleted', 'same']) await node.set(key, 'good')
  await node.ordered.set('ordered', 'good')
  await resume()
  for (const harm of [
    () => node.set('changed', 'bad'),
    () => node.delete('deleted'),
    () => node.ordered.set('ordered', 'bad'),
    () => node.set('added', 1),
    () => node.set('changed', 'worse')
  ]) {
    await harm()
    await resume()
  }
  const [first, ...later] = asidesIn(folder) as [string, ...string[]]
  // Four of the five changes have set a copy aside. The addition loses nothing, so it needs none.
  assert.equal(later.length, 3)
  await captured('restore', first, '--no-save', ...at)
  const restored = [node.get('changed'), node.get('deleted'), node.ordered.get('ordered')]
  for (const { value } of await Promise.all(restored)) assert.equal(value, 'good')

  age(join(first, id))
  await captured('backup', folder, ...at)
  assert.deepEqual(asidesIn(folder), later)

  const { size } = fs.statSync(join(folder, id, 'halley.mdb'))
  // The fake disk holds four copies, and a backup wants room for two more.
  t.mock.method(fs, 'statfsSync', () => ({ bsize: size, bavail: 4 - copiesIn(folder) }))
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  await captured('backup', folder, ...at)
  assert.deepEqual(asidesIn(folder), later.slice(2))
})

test('a folder stops growing whichever nodes each --resume names', async (t) => {
  const [a, b] = await startPair(t, 3)
  const c = await startNode(t, 3, a.node)
  await until(() => [a, b, c].every(({ node }) => node.status().peers === 2))
  const singles = [[a], [b], [c]]
  const pairs = [
    [a, b],
    [b, c],
    [c, a]
  ]
  for (const commands of [singles, pairs]) {
    const folder = temporaryFolder(t)
    for (let round = 0; round < 3; round++)
      for (const named of commands)
        assert.equal(
          (await captured('backup', folder, '--resume', ...named.flatMap(({ at }) => at))).code,
          0
        )
    assert.equal(copiesIn(folder), 6)
  }
})

test('a replaced backup stays if the user has changed it or reads it, or if it is of another cluster', async (t) => {
  const { node, id, at } = await startNode(t)
  await node.set('key', 1)
  const folder = temporaryFolder(t)
  await captured('backup', folder, ...at)
  const [noted, started, renamed] = [1, 2, 3].map((second) => leaveReplaced(folder, second)) as [
    string,
    string,
    string
  ]
  for (const aside of asidesIn(folder)) age(join(aside, id))
  writeFileSync(join(noted, 'notes.txt'), '')
  writeFileSync(join(started, id, 'SHA256'), '')
  renameSync(renamed, `${renamed}-keep`)
  await captured('backup', folder, ...at)
  assert.deepEqual(asidesIn(folder), [noted, started, `${renamed}-keep`])

  rmSync(join(noted, 'notes.txt'))
  for await (const _ of readCopies([join(noted, id)]))
    assert.equal((await captured('backup', folder, ...at)).code, 0)
  await captured('backup', folder, ...(await startNode(t)).at)
  assert.ok(existsSync(noted))
})

const SPOILED: Record<
  string,
  (folder: string, ids: readonly [string, string], aside: string) => void
> = {
  'is damaged': (folder, [id]) => writeFileSync(join(folder, id, 'halley.mdb'), 'damaged'),
  'is flawed': (folder) => writeFileSync(join(folder, 'NEEDED'), '3'),
  'is unfinished': (folder) => writeFileSync(join(folder, 'INCOMPLETE'), ''),
  'lacks a node': (folder, [, id]) => rmSync(join(folder, id), { recursive: true }),
  'may be the older one': (_folder, _ids, aside) => writeFileSync(join(aside, 'INCOMPLETE'), '')
}

test("a replaced backup is deleted only after the new copies are there, if the folder's backup", async (t) => {
  const [a, b] = await startPair(t, 2)
  for (const [name, spoil] of Object.entries(SPOILED))
    await t.test(name, async (t) => {
      const folder = temporaryFolder(t)
      const both = () => captured('backup', folder, ...a.at, ...b.at)
      await both()
      const aside = leaveReplaced(folder, 1)
      for (const { id } of [a, b]) age(join(aside, id))
      spoil(folder, [a.id, b.id], aside)
      b.refuseCopies()
      assert.deepEqual([(await both()).code, copiesIn(aside)], [1, 2])
      b.refuseCopies(false)
      assert.deepEqual([(await both()).code, existsSync(aside)], [0, false])
    })
})

test('the copy of a node that is not named stays until that node is copied again', async (t) => {
  const [a, b] = await startPair(t, 2)
  const folder = temporaryFolder(t)
  await captured('backup', folder, ...a.at, ...b.at)
  for (const { id } of [a, b]) age(join(folder, id))
  await captured('backup', folder, ...a.at)
  const [aside] = asidesIn(folder) as [string]
  for (const { id } of [a, b]) age(join(aside, id))
  await captured('backup', folder, ...a.at)
  assert.equal(readBackup(aside).copies.length, 2)
  await captured('backup', folder, ...b.at)
  assert.deepEqual(readdirSync(folder).sort(), [a.id, b.id].sort())

  a.node.peers = () => []
  await captured('backup', folder, ...a.at)
  assert.deepEqual(readdirSync(folder), [a.id], 'a node that has left the cluster loses its copy')
})

test('a script that resumes one node with each command can be run again', async (t) => {
  for (const [n, verb] of [
    [1, /^had copied/],
    [2, /^copied/]
  ] as const) {
    const [a, b] = await startPair(t, n)
    const folder = temporaryFolder(t)
    const resume = (at: string[]) => captured('backup', folder, ...at, '--resume')
    for (const { at } of [a, a, b]) assert.match((await resume(at)).out, /^copied/)
    for (const { at } of [a, b]) {
      const { code, out } = await resume(at)
      assert.equal(code, 0)
      assert.match(out, verb)
    }
    assert.equal(readBackup(folder).copies.length, 2)
  }
})

test('--resume leaves a recent backup as it is after the cluster has grown', async (t) => {
  const [a, folder] = [await startNode(t), temporaryFolder(t)]
  await a.node.set('monday', 1)
  await captured('backup', folder, ...a.at)
  const before = readBackup(folder)
  await startNode(t, 1, a.node)
  await until(() => a.node.status().peers === 1)
  const { code, out } = await captured('backup', folder, ...a.at, '--resume')
  assert.deepEqual([code, out], [0, `had copied ${a.id} to ${join(folder, a.id)}`])
  assert.deepEqual(readBackup(folder), before)
  assert.deepEqual(await keysIn(folder), ['monday'])
})

test('a draft that is not continued keeps its recent copies, and those of nodes that are not named', async (t) => {
  const [a, b] = await startPair(t, 2)
  const stranger = await startNode(t)
  for (const next of [b.at, [...stranger.at, '--resume']]) {
    const folder = temporaryFolder(t)
    await captured('backup', folder, ...b.at)
    b.refuseCopies()
    await captured('backup', folder, ...a.at, ...b.at)
    b.refuseCopies(false)
    const { err } = await captured('backup', folder, ...next)
    const aside = /unfinished backup was moved to (\S+);/.exec(err)?.[1] ?? assert.fail(err)
    assert.deepEqual(readdirSync(aside).sort(), [a.id, 'INCOMPLETE'])
  }
})

test('a path holds the new copy when it is printed, which in a new folder is before the next node is copied', async (t) => {
  const [a, b] = await startPair(t, 2)
  const folder = temporaryFolder(t)
  const events: string[] = []
  const copyAt = (path: string) => `${path} ${fs.statSync(join(path, 'halley.mdb')).ino}`
  const terminal = {
    out: (line: string) => events.push(copyAt(JSON.parse(line).path)),
    err: assert.fail,
    colour: false
  }
  const run = () => backUp(folder, { node: [a.proxy.url, b.proxy.url], json: true }, terminal)
  b.proxy.handle = (path, _response, pass) => {
    if (path === '/v1/copy') events.push('b is asked')
    pass()
  }
  await run()
  assert.deepEqual(events.splice(0), [
    copyAt(join(folder, a.id)),
    'b is asked',
    copyAt(join(folder, b.id))
  ])
  await run()
  assert.deepEqual(events.splice(0), [
    'b is asked',
    copyAt(join(folder, a.id)),
    copyAt(join(folder, b.id))
  ])
  b.refuseCopies()
  await assert.rejects(run(), /still holds the earlier backup/)
  assert.deepEqual(events, [copyAt(join(folder, 'halley-backup.part/draft', a.id))])
})
