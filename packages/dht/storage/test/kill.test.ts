// `kill -9` at random moments, again and again on one folder, also while it is compacted: every
// acknowledged batch is there, and no batch is there only in part.
// HALLEY_KILLS sets the number of rounds.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { it } from 'node:test'
import { Program } from '../../../../test/support/program.ts'
import { openLmdbStorage } from '../src/open.ts'
import { SPACES } from '../src/port.ts'
import { bytes, text, withFolder } from './words.ts'

const ROUNDS = Number(process.env.HALLEY_KILLS ?? 6)
const CHILD = join(import.meta.dirname, 'kill-child.ts')

it(`${ROUNDS} kills lose nothing that was acknowledged and tear no batch`, () =>
  withFolder(async (folder) => {
    const acknowledged = new Set<number>()
    let actor: string | undefined
    let first = 0
    for (let round = 0; round < ROUNDS; round++) {
      // Not the same moment twice, and reproducible: the number of acknowledgements after which the
      // kill is sent.
      const acks = 1 + ((round * 2_654_435_761) % 397)
      const mode = round % 2 === 0 ? 'write' : 'compact'
      for (const i of await writeUntilKilled(folder, first, acks, mode)) acknowledged.add(i)
      const storage = await openLmdbStorage({ folder, nodeId: 'kill test' })
      assert.equal(storage.actor, actor ?? storage.actor)
      actor = storage.actor
      for (const i of acknowledged)
        assert.ok(storage.read('record', bytes(`batch ${i}`)), `batch ${i} was acknowledged`)
      for (const { key, value } of storage.scan('record')) {
        for (const space of SPACES)
          assert.deepEqual(storage.read(space, key), value, `${text(key)} is torn`)
        first = Math.max(first, 1 + Number(text(key)!.split(' ')[1]))
      }
      for (const space of SPACES) assert.equal(storage.count(space), storage.count('record'))
      await storage.close()
    }
    assert.ok(acknowledged.size >= ROUNDS)
  }))

/** The batches that a child acknowledged before it was killed. */
async function writeUntilKilled(
  folder: string,
  first: number,
  acks: number,
  mode: string
): Promise<number[]> {
  const writer = new Program(process.execPath, [CHILD, folder, String(first), mode], {
    stderr: 'inherit'
  })
  await writer.matches(new RegExp(`^(?:.*\\n){${acks}}`)).finally(() => writer.stop('SIGKILL'))
  assert.equal((await writer.ended).signal, 'SIGKILL', 'the child ended by itself')
  return writer.lines.map(Number)
}
