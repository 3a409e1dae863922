// Starts the network of the demo: nodes on loopback, each with its own process and folder. `stop`
// removes all of it.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CliError } from '@halley/cli-kit'
import { type Child, startChild } from './child.ts'

export interface Cluster {
  readonly children: readonly Child[]
  /**
   * Starts a node that has ended again, on its folder. It gets new ports, because another program
   * may have taken the old ones.
   */
  restart(ended: Child): Promise<Child>
  /** Stops every node that still runs, and removes the folder. */
  stop(): Promise<void>
}

/** @throws CliError CHILD_FAILED, after everything was stopped and removed */
export async function startCluster(
  count: number,
  placement: 'xor' | 'ring',
  onStarted: (child: Child) => void
): Promise<Cluster> {
  const folder = await mkdtemp(join(tmpdir(), 'halley-demo-'))
  const children: Child[] = []
  let isStopping = false
  let restarting: Promise<unknown> | undefined
  const stop = async () => {
    isStopping = true
    await Promise.allSettled([restarting])
    await Promise.all(children.map((child) => child.stop()))
    await rm(folder, { recursive: true, force: true })
  }
  const launch = (name: string, bootstrap: readonly string[]) =>
    startChild(name, argumentsOf(join(folder, name.replace(' ', '-')), placement, bootstrap))
  const start = async (number: number, bootstrap: readonly string[]) => {
    const child = await launch(`node ${number}`, bootstrap)
    children.push(child)
    onStarted(child)
    return child
  }
  const replace = async (ended: Child) => {
    if (isStopping)
      throw new CliError('CHILD_FAILED', `${ended.name} did not start: the demo is stopping`)
    const bootstrap = children.flatMap((child) => (child === ended ? [] : child.addresses))
    const child = await launch(ended.name, bootstrap)
    children[children.indexOf(ended)] = child
    return child
  }
  const restart = (ended: Child) => {
    const started = replace(ended)
    restarting = started
    return started
  }
  try {
    const first = await start(1, [])
    const rest = Array.from({ length: count - 1 }, (_, at) => start(at + 2, first.addresses))
    const failed = (await Promise.allSettled(rest)).find((result) => result.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  } catch (error) {
    await stop()
    throw error
  }
  children.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
  return { children, restart, stop }
}

function argumentsOf(folder: string, placement: string, bootstrap: readonly string[]): string[] {
  return [
    ['--data', folder],
    ['--listen', '/ip4/127.0.0.1/tcp/0'],
    ['--http', '127.0.0.1:0'],
    ['--workers', '1'],
    ['--placement', placement],
    ...bootstrap.map((address) => ['--bootstrap', address])
  ].flat()
}
