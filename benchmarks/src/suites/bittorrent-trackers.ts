// Starts the UDP trackers that the suites `bittorrent` and `light-tracker` compare.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { chmod, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { freePort, Programs } from '../../../test/support/program.ts'
import { until } from '../../../test/support/wait.ts'
import { failed } from '../figures.ts'
import { ALONE, temporaryFolder } from '../nodes.ts'
import { type HalleyProgram, startHalley } from '../systems/halley-http.ts'
import { isInstalled } from '../systems/program.ts'
import {
  announcements,
  type Client,
  connections,
  portOf,
  type RequestKind,
  type Swarms
} from './bittorrent-client.ts'

/** The time for all nodes to find each other. */
const SETTLE_MS = 4_000
export const WANTED_PEERS = 50
/**
 * Halley answers in batches, so it needs many requests in flight. More would overflow the
 * socket buffers of the others.
 */
export const IN_FLIGHT = { halley: 3_000, queries: 1_000, others: 128 }
const GATEWAY = [
  '--tracker',
  '127.0.0.1:0',
  '--bittorrent',
  '127.0.0.1:0',
  '--announce-rate-all',
  '1000000'
]
export const OPENTRACKER = 'opentracker'

export interface Contender {
  readonly system: string
  readonly port: number
  /** The tracker's process first. */
  readonly pids: readonly number[]
  readonly inFlight: number
}

export type Trial = Contender & { readonly kind: RequestKind }

export function swarmsOf(length: number, peers: number): Swarms {
  return { hashes: Array.from({ length }, () => randomBytes(20)), peers }
}

/**
 * Starts all trackers, and returns them as `contenders`. The first, Halley on three nodes with
 * disks, is also returned as `durable`.
 * @param stack ends them
 * @param swarms all swarms that will be announced, which opentracker has to know in advance
 */
export async function startTrackers(stack: AsyncDisposableStack, swarms: readonly Swarms[]) {
  const folderIn = async (parent: string) => stack.use(await temporaryFolder(parent)).path
  const startNetwork = async (
    system: string,
    parent: string,
    size: number,
    quorum: readonly string[]
  ) => {
    const nodes: HalleyProgram[] = []
    while (nodes.length < size) {
      const options = [...quorum, ...(nodes.length === 0 ? GATEWAY : [])]
      nodes.push(
        stack.use(await startHalley(await folderIn(parent), nodes[0]?.addresses ?? [], options))
      )
    }
    const gateway = nodes[0] as HalleyProgram
    const [port, pids] = [portOf(gateway.bittorrent?.tracker), nodes.map(({ pid }) => pid)]
    return { system, gateway, port, pids, inFlight: IN_FLIGHT.halley }
  }
  const durable = await startNetwork('Halley, on 2 of 3 disks', tmpdir(), 3, [])
  const contenders: Contender[] = [durable]
  if (existsSync('/dev/shm'))
    contenders.push(await startNetwork('Halley, 1 node without a disk', '/dev/shm', 1, ALONE))
  const folder = await folderIn(tmpdir())
  const programs = stack.use(new Programs())
  contenders.push(await startEcho(programs))
  if (isInstalled(OPENTRACKER)) contenders.push(await startOpentracker(programs, folder, swarms))
  await setTimeout(SETTLE_MS)
  return { durable, contenders }
}

/**
 * What Node.js takes to receive a packet and send an answer of the same size as a tracker's,
 * without any work in between.
 */
async function startEcho(programs: Programs): Promise<Contender> {
  const source = `
    const socket = require('node:dgram').createSocket({ type: 'udp4', lookup: (at, _, done) => done(null, at, 4) })
    socket.on('message', (request, { address, port }) => {
      const answer = Buffer.allocUnsafe(${20 + 6 * WANTED_PEERS})
      request.copy(answer, 0, 8, 16)
      socket.send(answer, port, address)
    })
    socket.bind(0, '127.0.0.1', () => console.log('port', socket.address().port))`
  const program = programs.start(process.execPath, ['--input-type=commonjs', '--eval', source], {
    stderr: 'inherit'
  })
  const port = Number(/\d+$/.exec(await program.says('port'))?.[0])
  return {
    system: 'Node.js, only an echo',
    port,
    pids: [program.child.pid as number],
    inFlight: IN_FLIGHT.others
  }
}

/** Debian's build serves only the torrents of its list. */
async function startOpentracker(
  programs: Programs,
  folder: string,
  all: readonly Swarms[]
): Promise<Contender> {
  await chmod(folder, 0o755)
  const lines = all.flatMap(({ hashes }) => hashes.map((hash) => `${hash.toString('hex')}\n`))
  await writeFile(join(folder, 'list'), lines.join(''))
  const port = await freePort()
  const place = ['-i', '127.0.0.1', '-p', `${port}`, '-P', `${port}`]
  const words = [...place, '-d', folder, '-u', 'nobody', '-w', 'list']
  const program = programs.start(OPENTRACKER, words, { stderr: 'inherit' })
  return {
    system: OPENTRACKER,
    port,
    pids: [program.child.pid as number],
    inFlight: IN_FLIGHT.others
  }
}

/**
 * Connects to the tracker, and announces all peers once. On a busy machine, a new gateway may
 * answer nothing for a whole flood.
 */
export async function joinAll(
  client: Client,
  contender: Contender,
  swarms: Swarms,
  floodSeconds: number
): Promise<Trial> {
  const { system, port, inFlight } = contender
  const ids = (await client.askAll(connections(port))).map((answer) => answer.subarray(8, 16))
  const kind = announcements(port, ids, swarms, WANTED_PEERS)
  let refused = ''
  const announce = async (): Promise<number> => {
    const { latencies, faults } = await client.flood(kind, inFlight, floodSeconds)
    refused = failed(faults)
    return latencies.length
  }
  for (let joined = 0; joined < swarms.hashes.length * swarms.peers;)
    joined += await until(announce, () => `${system} to take announcements; refused: ${refused}`)
  return { ...contender, kind }
}
