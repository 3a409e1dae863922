// The journal, the log and the leader's view, against plain maps. A crash may cut the journal's
// queue anywhere.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@halley/basics'
import { type Change, Journal, keyNumber, numberKey } from '../src/disk/journal.ts'
import { groupKeys, LOG_START } from '../src/disk/layout.ts'
import { View } from '../src/objects/view.ts'
import { Log } from '../src/raft/log.ts'
import { NO_MEMBERS } from '../src/raft/members.ts'
import { MapDisk } from './cluster.ts'

const KEYS = groupKeys(0)
const LIMITS = { logEntries: 3, logBytes: 1_000, pieceBytes: 3 }
const START = { index: 0, term: 0, members: NO_MEMBERS }
const ALL = { after: '', before: '\x80' }

function emptyLog(): { disk: MapDisk; journal: Journal; log: Log } {
  const disk = new MapDisk()
  disk.apply([[KEYS.checkpoint, LOG_START.encode({ checkpoint: START, base: START })]])
  const journal = new Journal(disk)
  return { disk, journal, log: new Log(journal, KEYS, LIMITS) }
}

function sync(journal: Journal, disk: MapDisk): void {
  for (let changes = journal.take(); changes !== undefined; changes = journal.take()) {
    disk.apply(changes)
    journal.written()
  }
}

function anyChanges(prng: Prng): Change[] {
  const change = (): Change => [
    prng.pick([...'abcdef']),
    prng.chance(0.3) ? null : Uint8Array.of(prng.below(256))
  ]
  return Array.from({ length: prng.below(4) }, change)
}

function stateAfter(entries: readonly Change[][]): [string, number | undefined][] {
  const disk = new MapDisk()
  disk.apply(entries.flat())
  return shown(disk.scan(ALL))
}

function shown(pairs: Iterable<readonly [string, Uint8Array]>): [string, number | undefined][] {
  return [...pairs].map(([key, value]) => [key, value[0]])
}

test('keys sort as their numbers do', () => {
  const numbers = [0, 1, 255, 256, 2 ** 24 - 1, 2 ** 24, 2 ** 31, 2 ** 32, 2 ** 47, 2 ** 48 - 1]
  assert.deepEqual(
    numbers
      .map(numberKey)
      .sort()
      .map((key) => keyNumber(key, 0)),
    numbers
  )
})

test('the journal has one batch in flight, and calls back only when all before a ticket is durable', () => {
  const journal = new Journal(new MapDisk())
  const called: string[] = []
  journal.after(journal.write([['first', null]]), () => called.push('first'))
  const many = Array.from({ length: 5_000 }, (_, at): Change => [String(at), null])
  journal.after(journal.write(many), () => called.push('many'))
  assert.ok((journal.take()?.length ?? 0) < many.length)
  assert.deepEqual([journal.take(), called], [undefined, []])
  journal.written()
  assert.deepEqual(called, ['first'])
  journal.take()
  journal.written()
  assert.deepEqual(called, ['first', 'many'])
})

test('the view shows the whole log, and a crash after any change leaves all committed entries', () => {
  for (let seed = 0; seed < 100; seed++) {
    const prng = createPrng(`log ${seed}`)
    const { disk, journal, log } = emptyLog()
    const entries: Change[][] = []
    let [commit, view] = [0, new View(log)]
    for (let term = 1; term < 30; term++) {
      if (prng.chance(0.2)) {
        entries.length = commit + prng.below(entries.length - commit + 1)
        log.truncate(entries.length)
        view = new View(log)
      }
      const changes = anyChanges(prng)
      log.append({ term, changes })
      view.add(entries.push(changes), changes)
      assert.deepEqual(shown(view.scan(ALL)), stateAfter(entries))
      if (prng.chance(0.5)) continue
      sync(journal, disk)
      commit += prng.below(entries.length - commit + 1)
      log.apply(commit, prng.below(commit + 1), () => view.applied())
      for (let batch = journal.take(); batch !== undefined; batch = journal.take()) {
        for (const change of batch) {
          disk.apply([change])
          const restarted = new Log(new Journal(disk), KEYS, LIMITS)
          assert.equal(restarted.isCutShort, false)
          assert.deepEqual(shown(new View(restarted).scan(ALL)), stateAfter(entries))
        }
        journal.written()
      }
      assert.ok(commit - log.base.index <= LIMITS.logEntries)
    }
  }
})

test('a snapshot of a state that keeps changing is exact once the log is replayed', () => {
  for (let seed = 0; seed < 200; seed++) {
    const prng = createPrng(`snapshot ${seed}`)
    const [leader, follower] = [emptyLog(), emptyLog()]
    const entries: Change[][] = []
    const change = ({ log, journal, disk }: typeof leader, changes: Change[]): void => {
      log.append({ term: 1, changes })
      log.apply(log.last.index, 0, () => {})
      sync(journal, disk)
    }
    const lead = (): void => change(leader, entries[entries.push(anyChanges(prng)) - 1] as Change[])
    change(follower, anyChanges(prng))
    for (let count = 0; count < 10; count++) lead()
    const { checkpoint } = leader.log
    for (let after: string | undefined = ''; after !== undefined; lead()) {
      const { pairs, isLast } = leader.log.snapshotPiece(after)
      after = follower.log.replace(after, pairs, isLast)
      sync(follower.journal, follower.disk)
    }
    follower.log.restart(checkpoint)
    sync(follower.journal, follower.disk)
    for (const changes of entries.slice(checkpoint.index)) change(follower, changes)
    assert.deepEqual(shown(follower.log.scan()), stateAfter(entries))
  }
})

test('a log with a damaged entry is cut short there', () => {
  const { disk, journal, log } = emptyLog()
  for (let term = 1; term <= 3; term++) log.append({ term, changes: [] })
  sync(journal, disk)
  disk.values.set(KEYS.log + numberKey(2), new Uint8Array(0))
  const { isCutShort, last } = new Log(new Journal(disk), KEYS, LIMITS)
  assert.deepEqual({ isCutShort, last }, { isCutShort: true, last: { index: 1, term: 1 } })
})

test('the log keeps more entries for a member that copies a snapshot, but not without limit', () => {
  const { disk, journal, log } = emptyLog()
  const baseAfter = (entries: number, copied?: number): number => {
    for (let added = 0; added < entries; added++) log.append({ term: 1, changes: [] })
    log.apply(log.last.index, 0, () => {}, copied)
    sync(journal, disk)
    return log.base.index
  }
  assert.equal(baseAfter(40, 2), 2)
  assert.equal(baseAfter(20, 2), 60 - 16 * LIMITS.logEntries)
  assert.equal(baseAfter(0), 60 - LIMITS.logEntries)
})
