// The objects in the data folders of released versions are read whole.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openLmdbStorage } from '@halley/storage'
import {
  RELEASED_FOLDERS,
  unpackReleased
} from '../../../packages/dht/storage/test/released/folders.ts'
import { withFolder } from '../../../packages/dht/storage/test/words.ts'
import { listKeys } from '../../../packages/interfaces/library/src/api/keys.ts'
import type { ExportedVersion } from '../../../packages/interfaces/library/src/index.ts'
import { readCopies } from '../../../packages/interfaces/library/src/internal.ts'
import { read } from '../../../packages/node/node/src/driver/disk/disk.ts'
import { clusters } from '../../support/memory-cluster.ts'
import { until } from '../../support/wait.ts'

for (const name of RELEASED_FOLDERS)
  test(`the objects of ${name} are as they were written`, () =>
    withFolder(async (folder) => {
      unpackReleased(name, folder)
      const found = new Map<string, readonly ExportedVersion[]>()
      for await (const { key, versions } of readCopies([folder])) found.set(key, versions)
      const values = (key: string) => found.get(key)?.map(({ value }) => value)
      for (let at = 0; at < 200; at++)
        assert.deepEqual(values(`many/${at}`), [{ i: at, text: `value ${at}` }])
      assert.deepEqual(values('schlüssel/ä ß 🙂'), [{ 'wert ü': '日本語' }])
      assert.deepEqual(values('two')?.sort(), ['one side', 'other side'])
      assert.equal(values('gone'), undefined)
      assert.deepEqual(values('tally'), [{ counts: { ann: 3, bob: 4 }, ticks: 0 }])
      assert.equal(found.get('tally')?.[0]?.timers?.[0]?.every, 3_600_000)
      if (name.startsWith('e101958')) assert.deepEqual(values('large'), ['y'.repeat(900_000)])
    }))

const cluster = clusters()

// The bytes on that disk are right. But no new home ever got these objects, and their timers
// stopped at each restart.
test(
  'objects whose keys begin with a byte order mark reach the other homes, and their timers are found',
  { timeout: 60_000 },
  (t) =>
    withFolder(async (folder) => {
      unpackReleased('e101958/marked-keys', folder)
      const old = await openLmdbStorage({ folder })
      const entries = (['record', 'index', 'timer'] as const).flatMap((space) =>
        [...old.scan(space)].map((entry) => ({ space, ...entry }))
      )
      const timers = read(old, { type: 'storage.timers', max: 10 })
      await old.close()
      assert(timers.type === 'storage.upcoming')
      assert.deepEqual(
        timers.timers.map(({ key }) => key),
        ['\ufeffclock']
      )

      const { member, kill, restart } = cluster(t, { exchangeEveryMs: 100 })
      await member(0).storage.write(entries)
      kill(0)
      restart(0)
      for (const at of [0, 1, 2]) member(at).meetNeighbours()
      const expected = [
        'id',
        'plain',
        '\ufeff',
        '\ufeffclock',
        '\ufeffid',
        '\ufeffname',
        '\ufeff\ufefftwice'
      ]
      const keysAt = async (at: number) =>
        (await listKeys(member(at).storage, {}, Number.MAX_SAFE_INTEGER)).keys.map(({ key }) => key)
      for (const at of [1, 2]) {
        await until(async () => (await keysAt(at)).length >= expected.length)
        assert.deepEqual(await keysAt(at), expected)
      }
    })
)
