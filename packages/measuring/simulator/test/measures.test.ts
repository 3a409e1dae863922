// The manual quotes these measurements, so they have to keep running as the product's rules change.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { measureWatching, WATCHING_DEFAULTS } from '../src/measure/watching.ts'

for (const handler of ['no', 'yes'])
  test(`every watcher is shown every write, with handler=${handler}`, () => {
    const small = { ...WATCHING_DEFAULTS, nodes: 5, watchers: 10, writes: 2, handler }
    assert.equal(measureWatching(small).shown, 1)
  })
