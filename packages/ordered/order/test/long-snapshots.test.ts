// An export whose reader has stopped keeps its consistent snapshot for any time. What the snapshot
// saves must not grow with that time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeValue, encodeValue, orderedKey, under } from '@halley/model'
import { groupKeys } from '../src/disk/layout.ts'
import { viewAt } from '../src/objects/consistent-snapshots.ts'
import { KEYS } from '../src/objects/format.ts'
import type { Readable } from '../src/objects/view.ts'
import { altered, Cluster } from './cluster.ts'

test('a snapshot saves nothing of keys that have come and gone, and still shows its moment', () => {
  const cluster = new Cluster()
  const cut = '0'.repeat(16)
  const put = (key: string, value: string | null) =>
    assert.ok(
      cluster.request('a', { op: 'put', key: orderedKey(key), value: encodeValue(value) }).ok
    )
  // The stand-in for handlers only puts, so the value `null` turns a put into a deletion.
  const remove = (key: string) => put(key, null)
  const { run } = cluster
  cluster.run = (event) => {
    const { request } = event
    const isRemoval = request.op === 'put' && request.value && decodeValue(request.value) === null
    const commit: typeof event.commit = ({ edits, ...rest }) =>
      event.commit({
        ...rest,
        edits: edits.map((edit) => ({ ...edit, content: { ...edit.content!, kind: 'tombstone' } }))
      })
    run(isRemoval ? altered(event, { commit }) : event)
  }
  /** The state on the disk, once all entries are applied. */
  const settled = (): Readable => {
    cluster.pass(3_000)
    const { state } = groupKeys(0)
    const pairs = (cluster.disks.get('a')?.scan(under(state)) ?? []).map(
      ([key, value]) => [key.slice(state.length), value] as const
    )
    return {
      read: (name) => pairs.find(([key]) => key === name)?.[1],
      scan: ({ after, before }) => pairs.filter(([key]) => key > after && key < before)
    }
  }
  for (const key of ['changed', 'removed', 'replaced']) put(key, 'before')
  const objectsIn = (view: Readable | undefined) =>
    [...(view?.scan(under(KEYS.object)) ?? [])].map(([key, value]) => [key, Buffer.from(value)])
  const objects = objectsIn(settled())
  assert.equal(objects.length, 3)
  for (const step of ['paused', 'marked', 'kept'] as const)
    cluster.answer('a', (core, done) =>
      core.ask({ group: 0, kind: 'step', cut, step, leaseMs: 600_000 }, done)
    )

  for (const key of ['removed', 'replaced']) remove(key)
  for (const key of ['changed', 'replaced', 'added']) put(key, 'after')
  remove('replaced')
  for (let job = 0; job < 50; job++) {
    put(`job ${job}`, 'waiting')
    remove(`job ${job}`)
  }
  put('job 7', 'again')

  const now = settled()
  assert.deepEqual(objectsIn(viewAt(now, cut)), objects)
  assert.equal([...now.scan(under(KEYS.saved))].length, 5)
})
