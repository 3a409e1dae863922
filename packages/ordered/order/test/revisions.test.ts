// The positions behind revisions, once an import has raised them.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { revisionAt } from '@halley/model'
import { epochAfter } from '../src/groups/epoch.ts'
import { Positions } from '../src/objects/revisions.ts'
import { MapDisk } from './cluster.ts'

it('stay far below the highest counter of a version, and keep growing, through many recoveries', () => {
  const disk = new MapDisk()
  let [epoch, last] = [0, 10]
  let positions = new Positions(disk, epoch, last)
  positions.raise(last, 2 ** 36)
  for (let recovery = 0; recovery < 100; recovery++) {
    const anchor = positions.change(++last)
    if (anchor !== undefined) disk.apply([anchor])
    const before = positions.of(last)
    epoch = epochAfter(epoch, recovery % 2 === 0 ? 'ffff' : '0000')
    positions = new Positions(disk, epoch, last)
    assert.ok(positions.of(last) > before + 2 ** 32)
  }
  assert.ok(revisionAt(positions.of(last), true) < 2 ** 41)
})
