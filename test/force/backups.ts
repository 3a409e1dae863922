// Backs up a cluster while its clients write, and restores each backup into a new node. The callers check what that node shows.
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
export async function backUp(cluster: Cluster): Promise<void> {
  const startedAt = performance.now()
  const folder = cluster.processes.folderOf(`backup-${Math.round(startedAt)}`)
  const nodes = cluster.names.flatMap((name) => ['--node', cluster.http(name) as string])
  if (await cluster.command('backup', folder, ...nodes))
    cluster.backups.push({ folder, startedAt, endedAt: performance.now() })
}

/** Restores the backups since the last call, each into an empty node. Returns all that `read` finds there. */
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
