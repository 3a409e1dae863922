// Backs up a cluster while its clients write, and restores each backup into a new node. The callers
// check what that node shows. One object is also restored into the cluster itself, under that load.
import { rm } from 'node:fs/promises'
import type { Cluster } from './cluster.ts'

export interface Backup {
  readonly folder: string
  /** By the clock of the clients' histories. */
  readonly startedAt: number
  readonly endedAt: number
}

const ALONE = ['--n', '1', '--r', '1', '--w', '1']

/** Copies the databases of all nodes. */
export async function backUp(cluster: Cluster): Promise<Backup | undefined> {
  const startedAt = performance.now()
  const folder = cluster.processes.folderOf(`backup-${Math.round(startedAt)}`)
  const nodes = cluster.names.flatMap((name) => ['--node', cluster.http(name) as string])
  if (!(await cluster.command('backup', folder, ...nodes))) return undefined
  cluster.backups.push({ folder, startedAt, endedAt: performance.now() })
  return cluster.backups.at(-1)
}

/**
 * Overwrites an object after a backup, and restores it from that backup into the running cluster.
 * No client uses its key, so the clients' histories must not be affected.
 */
export async function restoreLive(cluster: Cluster, isOrdered: boolean): Promise<void> {
  const key = `restored-${Math.round(performance.now())}`
  const where = [
    '--node',
    cluster.http(cluster.names[0] as string) as string,
    ...(isOrdered ? ['--ordered'] : [])
  ]
  const backup = (await cluster.command('set', key, 'saved', ...where))
    ? await backUp(cluster)
    : undefined
  if (backup === undefined || !(await cluster.command('set', key, 'overwritten', ...where))) return
  if (!(await cluster.command('restore', backup.folder, key, ...where))) return
  const { out, err } = await cluster.processes.run('get', key, ...where)
  if (!out.includes('saved') || out.includes('overwritten'))
    cluster.faults.push(`${key} was restored, and is: ${out}${err}`)
}

/**
 * Restores each backup that was taken since the last call into an empty node, and calls `read` with
 * that node's URL. Returns the results of all these calls.
 */
export async function restoreEach<T>(
  cluster: Cluster,
  say: (line: string) => void,
  read: (http: string, backup: Backup) => Promise<readonly T[]>
): Promise<T[]> {
  const { processes } = cluster
  const found: T[] = []
  for (const backup of cluster.backups.splice(0)) {
    const node = await processes.start('restored', [], ALONE)
    if (await cluster.command('restore', backup.folder, '--node', node.http)) {
      found.push(...(await read(node.http, backup)))
      say('  restore: the backup was restored into a new node, and read there')
    }
    await processes.kill(node)
    for (const folder of [backup.folder, processes.folderOf('restored')])
      await rm(folder, { recursive: true })
  }
  return found
}
