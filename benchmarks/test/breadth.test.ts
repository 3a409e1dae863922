// The suite `breadth`: its input, its marks and baselines, and that its rows run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bench, choose, type Line, show } from '../src/suites/breadth.ts'

test('the input chooses rows and interfaces, and their baselines come with them', () => {
  assert.deepEqual(choose('Restore, http,etcd'), {
    rows: ['set', 'import', 'restore'],
    interfaces: ['HTTP', 'etcd']
  })
  assert.ok(choose('library').rows.includes('telephone'))
  assert.throws(
    () => choose('sett'),
    /sett is not a list of rows \(set, get, .*\) and interfaces \(library, /
  )
})

test('a cost is marked if it grows faster than its work, and is compared with etcd or with a set', () => {
  const line = (work: Line['work'], ms: Line['ms']): Line => ({ what: '', size: 1, work, ms })
  const shown = show({
    set: line('linear', { library: [1, 2], HTTP: [2, 2], command: [300, 300], etcd: [1, 4] }),
    flat: line('constant', { library: [2, 4], HTTP: [2, 5] }),
    steep: line('linear', { library: [1, 20], HTTP: [1, 60] }),
    restore: { ...line('linear', { command: [8, 12] }), beside: 'set' },
    double: { ...line('linear', { HTTP: [8, 16] }), size: 2, beside: 'set' },
    many: {
      ...line('linear', { library: [3, 60], testing: [9, 900] }),
      size: 2,
      countsRequests: true
    }
  })
  assert.match(shown, /^\| set [^▲]* 0\.5 × etcd \|$/m)
  assert.match(shown, /^\| flat .* 2 → 4 \|.* \*\*2 → 5\*\* ▲ \|.* 4 × set \|$/m)
  assert.match(shown, /^\| steep .* 1 → 20 \|.* \*\*1 → 60\*\* ▲ \|.* 30 × set \|$/m)
  assert.match(shown, /^\| restore .* 3 × etcd \|$/m)
  assert.match(shown, /^\| double .* 2 × etcd \|$/m)
  assert.match(shown, /^\| many .* 3 × as many sets \|$/m)
})

test('a row runs through each interface that has its feature', {
  skip: process.platform !== 'linux'
}, async (t) => {
  t.mock.method(process.stderr, 'write', () => true)
  const { set, broadcast } = await bench('broadcast,library,client,http,command', true)
  assert.deepEqual(Object.keys(set!.ms), ['library', 'client', 'HTTP', 'command'])
  assert.deepEqual(Object.keys(broadcast!.ms), ['library', 'client'])
  assert.ok(
    Object.values(set!.ms)
      .flat()
      .every((ms) => ms > 0)
  )
})
