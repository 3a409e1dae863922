// Measures the CPU that a tracker object adds to an announcement, in swarms of three sizes. The
// gateways run at once and take turns, so that a busy machine slows them alike. This process is the
// client.
import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { stripTypeScriptTypes } from 'node:module'
import { eventually, until } from '../../../test/support/wait.ts'
import { count, type Spread, showSpread, spreadOf, sum, tableOfRecords } from '../figures.ts'
import { cpuMicrosOf } from '../network/usage.ts'
import { ALONE, ask, temporaryFolder } from '../nodes.ts'
import { startHalley } from '../systems/halley-http.ts'
import { announcements, Client, connections, portOf } from './bittorrent-client.ts'

const SIZES = [10, 200, 2_000]
const WANTED_PEERS = 50
const FLAGS = [...ALONE, '--tracker', '127.0.0.1:0', '--announce-rate-all', '1000000']
const EXAMPLE = new URL('../../../examples/tracker-objects/hide-seeds.aso.ts', import.meta.url)
/** Answers of each gateway before a measurement, so that its code and its sandbox are compiled. */
const WARM_UP = 15_000
const NONE = 'no object'
/**
 * A gateway answers in batches, so it needs many requests in flight. A slow gateway gets fewer, or
 * it would still be answering them in its next turn.
 */
const IN_FLIGHT = { fast: 500, slow: 50 }

export interface PoliciesResult {
  readonly rounds: number
  /** Microseconds of CPU for an announcement, by contender. */
  readonly rows: readonly {
    readonly peers: number
    readonly cpuUs: Readonly<Record<string, Spread>>
  }[]
}

export async function bench(_input?: string, isShort = false): Promise<PoliciesResult> {
  const rounds = isShort ? 1 : 5
  const sampled = stripTypeScriptTypes(await readFile(EXAMPLE, 'utf8'))
  const whole = sampled.replace(/perClient: ?\{.*?\}/s, 'perClient: true')
  if (whole === sampled) throw new Error('the example hide-seeds asks for no sample')
  const objects = { [NONE]: undefined, 'a sample of 30': sampled, 'no sample': whole }
  await using stack = new AsyncDisposableStack()
  const client = stack.use(await Client.open())
  const trials = []
  for (const [name, code] of Object.entries(objects)) {
    const { http, bittorrent, pid } = stack.use(
      await startHalley(stack.use(await temporaryFolder()).path, [], FLAGS)
    )
    const port = portOf(bittorrent?.tracker)
    await eventually(() => ask(`${http}/v1/tracker`))
    const ids = (await client.askAll(connections(port))).map((answer) => answer.subarray(8, 16))
    let joined = 0
    for (const peers of SIZES) {
      const kind = announcements(port, ids, { hashes: [randomBytes(20)], peers }, WANTED_PEERS)
      joined += peers
      await until(async () => {
        await client.flood(kind, IN_FLIGHT.fast, 0.3)
        const { seeds, leechers } = await ask<{ seeds: number; leechers: number }>(
          `${http}/v1/tracker`
        )
        return seeds + leechers === joined
      }, 'all peers to join')
      const inFlight = IN_FLIGHT[code === whole && peers > WANTED_PEERS ? 'slow' : 'fast']
      trials.push({ name, peers, pid, kind, inFlight, cpuUs: [] as number[] })
    }
    if (code !== undefined) await ask(`${http}/v1/tracker/object`, 'PUT', { code })
  }
  trials.sort((a, b) => a.peers - b.peers)
  for (const { kind, inFlight } of trials.filter(({ peers }) => peers === SIZES[0] && !isShort))
    for (let left = WARM_UP; left > 0;)
      left -= (await client.flood(kind, inFlight, 0.5, true)).latencies.length + 1
  for (let round = 0; round < rounds; round++)
    for (const { name, pid, kind, inFlight, cpuUs } of trials) {
      const before = cpuMicrosOf([pid])
      let answers = 0
      // On a busy machine, a new gateway may answer nothing for a whole round.
      await until(async () => {
        const { latencies, faults } = await client.flood(kind, inFlight, 1, true)
        if (sum(Object.values(faults)) > 0) throw new Error(`${name}: ${JSON.stringify(faults)}`)
        answers += latencies.length
        return answers > 0
      }, `an answer with ${name}`)
      cpuUs.push((cpuMicrosOf([pid]) - before) / answers)
    }
  const rows = [...Map.groupBy(trials, ({ peers }) => peers)].map(([peers, all]) => ({
    peers,
    cpuUs: Object.fromEntries(all.map(({ name, cpuUs }) => [name, spreadOf(cpuUs)]))
  }))
  return { rounds, rows }
}

export function show({ rounds, rows }: PoliciesResult): string {
  const records = rows.map(({ peers, cpuUs }) => ({
    peers: count(peers),
    ...Object.fromEntries(
      Object.entries(cpuUs).map(([name, one]) => [name, showSpread(one, cpuUs[NONE]!)])
    )
  }))
  return [
    `Microseconds of a lone gateway's CPU for an announcement by UDP that asks for ${WANTED_PEERS} peers, with the [object that hides seeds](../../docs/more/tracker-objects.md). Each figure is the median of ${rounds} rounds ± half their range, and in brackets the multiple of the first column. Without a sample, the object sees up to 1,000 peers.`,
    tableOfRecords(records)
  ].join('\n\n')
}
