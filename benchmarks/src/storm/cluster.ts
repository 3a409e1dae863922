// Starts the nodes of the suites `storm` and `duel`, which are Halley's or etcd's.
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { Processes, type Started } from '../../../test/faults/force/processes.ts'
import { classCode } from '../../../test/support/class-code.ts'
import { LAUNCHER, type Program, Programs } from '../../../test/support/program.ts'
import { until } from '../../../test/support/wait.ts'
import { PEER_HOST } from '../counters/contender.ts'
import { ETCD_READY, etcdMembers } from '../counters/etcd.ts'
import { ask, deploy, temporaryFolder } from '../nodes.ts'
import type { Row } from './plan.ts'
import { NOTE_CLASS } from './workloads.ts'

/** In a cluster of five, these are all others. Larger clusters need not be fully connected. */
const MIN_PEERS = 4

export interface Member {
  readonly program: Program
  readonly http: string
}

export interface Cluster {
  readonly members: readonly Member[]
  /**
   * Starts the node with this number, on the cores of this process. A node that ran before keeps
   * its data and its address for peers.
   */
  start(at: number): Promise<void>
}

export interface Setup extends Pick<Row, 'workload' | 'nodes' | 'flags' | 'isOpen'> {
  /** Halley's program. Default: that of this checkout. */
  readonly launcher?: string | undefined
  /** Called with the data folder of each of Halley's first nodes, before it starts. */
  readonly prepare?: (folder: string, at: number) => Promise<void>
}

/** @param opened ends the nodes and removes their data */
export function startCluster(setup: Setup, opened: AsyncDisposableStack): Promise<Cluster> {
  return setup.workload === 'etcd' ? startEtcd(setup, opened) : startHalley(setup, opened)
}

async function startHalley(setup: Setup, opened: AsyncDisposableStack): Promise<Cluster> {
  const processes = opened.adopt(await Processes.create(), (all) => all.close())
  const flags = [...(setup.flags ?? [])]
  if (!setup.isOpen) {
    await writeFile(processes.folderOf('secret'), randomBytes(32).toString('hex'), { mode: 0o600 })
    flags.push('--secret-file', processes.folderOf('secret'))
  }
  const members: Started[] = []
  const start = async (at: number): Promise<void> => {
    const listen = members[at]?.addresses[0]?.split('/p2p/')[0] ?? `/ip4/${PEER_HOST}/tcp/0`
    members[at] = await processes.start(`n${at}`, members[0]?.addresses, flags, {
      listen,
      launcher: setup.launcher ?? LAUNCHER,
      hasAllWorkers: true
    })
  }
  for (let at = 0; at < setup.nodes; at++) await setup.prepare?.(processes.folderOf(`n${at}`), at)
  await start(0)
  await Promise.all(Array.from({ length: setup.nodes - 1 }, (_, at) => start(at + 1)))
  const peers = Math.min(MIN_PEERS, setup.nodes - 1)
  for (const { http } of members) await until(() => hasPeers(http, peers), `${http} to join`)
  if (setup.workload === 'class')
    await deploy(members[0]!.http, 'note', await classCode(NOTE_CLASS))
  return { members, start }
}

async function hasPeers(url: string, count: number): Promise<boolean> {
  const { peers } = await ask<{ peers: number }>(`${url}/v1/status`)
  return peers >= count
}

async function startEtcd({ nodes }: Setup, opened: AsyncDisposableStack): Promise<Cluster> {
  const folder = opened.use(await temporaryFolder())
  const programs = opened.use(new Programs())
  const planned = await etcdMembers({ nodes, rttMs: 0 }, folder.path)
  const members: Member[] = []
  const start = async (at: number): Promise<void> => {
    const { url, flags } = planned[at]!
    const program = programs.start('etcd', flags)
    await program.prints(ETCD_READY)
    members[at] = { program, http: url }
  }
  await Promise.all(planned.map((_, at) => start(at)))
  return { members, start }
}
