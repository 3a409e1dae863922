// Real nodes: one is killed, and its data file is damaged before it starts again. It never returns
// damaged records, which it finds by their checksums, and gets them from the other nodes. If the
// whole file is unreadable, it refuses to start without --refill.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, beforeEach, describe, it } from 'node:test'
import { createPrng } from '@halley/basics'
import { openLmdbStorage } from '@halley/storage'
import { forReleaseIf } from '../../support/release.ts'
import { until } from '../../support/wait.ts'
import { damageFile } from './disk-faults.ts'
import { get, Processes, put, type Started } from './processes.ts'

const KEYS = Array.from({ length: 30 }, (_, at) => `key-${at}`)

/** Long enough that most of the damaged bytes belong to values. */
const VALUE = 'v'.repeat(1_500)

/**
 * Changes a byte in every third value in the file, also in free pages. Returns how many values were
 * changed.
 */
function damageValues(file: string): number {
  const bytes = readFileSync(file)
  let found = 0
  for (let at = bytes.indexOf(VALUE); at >= 0; at = bytes.indexOf(VALUE, at + VALUE.length))
    if (found++ % 3 === 0) bytes[at + VALUE.length / 2] = 0
  writeFileSync(file, bytes)
  return found / 3
}

describe('a node with a damaged data file', () => {
  let processes: Processes
  let others: Started[]
  let struck: Started
  let folder: string

  before(async () => {
    processes = await Processes.create()
    const first = await processes.start('a')
    others = [first, await processes.start('b', first.addresses)]
    folder = processes.folderOf('c')
    struck = await processes.start('c', first.addresses)
    for (const [at, key] of KEYS.entries())
      assert.equal(await put(others[at % 2] as Started, key, `${VALUE}${at}`), 200)
    await whole()
  })

  beforeEach(async () => {
    await processes.kill(struck)
    // Opening the database moves the last writes from its log into the data file.
    await (await openLmdbStorage({ folder })).close()
  })

  after(() => processes.close())

  it('gets damaged records from the other nodes', async () => {
    assert.ok(damageValues(join(folder, 'halley.mdb')) >= KEYS.length / 3)
    struck = await processes.start('c', (others[0] as Started).addresses)
    await whole()
  })

  for (const how of ['leaf', 'short'] as const)
    it(
      forReleaseIf(
        how === 'short',
        `refuses a file with a damaged structure (${how}), and gets all records again with --refill`
      ),
      async () => {
        damageFile(folder, createPrng(how), how)
        const bootstrap = (others[0] as Started).addresses
        const refused = await processes.startRefused('c', bootstrap, [])
        assert.equal(refused.code, 1)
        assert.match(refused.err, /"code":"(DAMAGED|TRUNCATED)"/)
        assert.match(refused.err, /halley\.mdb .*--refill/)
        struck = await processes.start('c', bootstrap, ['--refill'])
        await whole()
      }
    )

  /**
   * Waits until each key can be read through every node, and all three homes have the same version.
   */
  async function whole(): Promise<void> {
    for (const [at, key] of KEYS.entries()) {
      for (const node of [struck, ...others])
        assert.deepEqual(await get(node, key), { status: 200, value: `${VALUE}${at}` })
      await until(() => isWhole(key), `${key} to be whole`)
    }
  }

  async function isWhole(key: string): Promise<boolean> {
    const answer = await fetch(`${struck.http}/v1/objects/${key}/inspect`)
    const { replicas = [] } = (await answer.json()) as { replicas?: { versions?: string[] }[] }
    const versions = replicas.map((replica) => replica.versions?.join(' ') ?? '')
    return versions.length === 3 && versions[0] !== '' && new Set(versions).size === 1
  }
})
