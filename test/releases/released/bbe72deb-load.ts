// Checks the values and single objects of the network `loaded` in bbe72deb.test.ts, whose nodes
// were killed while 32 clients wrote.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { eventually } from '../../support/wait.ts'
import { PENDING_MS } from './archive.ts'
import { readJson, settled } from './nodes.ts'
import type { Stored } from './stored-network.ts'

export interface WithLoad {
  /** The number of the last acknowledged write, as one digit for each key. */
  readonly values: string
  readonly tallies: string
  /** The keys whose next write may have taken effect. */
  readonly unsure: readonly string[]
}

const READERS = 8
const DAY_MS = 86_400_000

/** What a write has stored: `sources.valueOf` of the archive. A deletion is undefined. */
function valueAfter(round: number, at: number): unknown {
  if (at % 25 === 7 && round === 2) return undefined
  if (at % 500 === 3) return { at, round, text: 'ab'.repeat(100_000) }
  return { at, round, text: 'ab'.repeat(at % 100 === 1 ? 10_000 : at % 40) }
}

const tallyAfter = (round: number): number[] => Array.from({ length: round }, (_, at) => at + 1)

/** Every key has its last acknowledged write, or the one that was in flight. */
export async function hasWrites({ client, expected }: Stored<WithLoad>): Promise<void> {
  const has = async (key: string, acknowledged: unknown, inFlight: unknown) => {
    const { value, siblings } = await client.get(key)
    if (!expected.unsure.includes(key))
      return assert.deepEqual(
        { key, value, siblings },
        { key, value: acknowledged, siblings: undefined }
      )
    for (const one of siblings?.map((sibling) => sibling.value) ?? [value])
      if (!isDeepStrictEqual(one, inFlight))
        assert.deepEqual({ key, value: one }, { key, value: acknowledged })
  }
  await forEachKey(expected.values, (at, round) =>
    has(`value-${at}`, valueAfter(round, at), valueAfter(round + 1, at))
  )
  await forEachKey(expected.tallies, (at, round) =>
    has(`tally-${at}`, tallyAfter(round), tallyAfter(round + 1))
  )
}

/** All homes have the same versions of every key, with their lifetimes, code and timers. */
export async function hasCopies(network: Stored<WithLoad>): Promise<void> {
  const { expected, folder } = network
  const { sources } = readJson(folder, 'expected.json')
  const valuesOf = async (key: string) =>
    (await eventually(() => settled(network, key), PENDING_MS)).filter(
      ({ kind }) => kind === 'value'
    )

  await forEachKey(expected.values, async (at) => {
    const key = `value-${at}`
    for (const { expiresAt, writtenAt } of await valuesOf(key)) {
      const days = expiresAt && Math.round((expiresAt - writtenAt) / DAY_MS)
      assert.equal(days, at % 10 === 9 ? 900 : undefined, key)
    }
  })
  await forEachKey(expected.tallies, async (at) => {
    const key = `tally-${at}`
    const [source, names] = at % 4 === 0 ? ['tally with a timer', ['idle']] : ['tally', []]
    const hash = createHash('sha256').update(sources[source]).digest('hex')
    for (const { codeHash, timers = [] } of await valuesOf(key))
      assert.deepEqual([key, codeHash, timers.map(({ name }) => name)], [key, hash, names])
  })
}

async function forEachKey(
  rounds: string,
  check: (at: number, round: number) => Promise<void>
): Promise<void> {
  // The readers share one iterator, so each key is checked once.
  const waiting = [...rounds].entries()
  const read = async () => {
    for (const [at, digit] of waiting) await check(at, Number(digit))
  }
  await Promise.all(Array.from({ length: READERS }, read))
}
