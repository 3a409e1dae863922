// halley backup FOLDER: copies the databases of running nodes, one node after the other. FOLDER gets a data folder for each, with the id of
// the node as its name.
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Command } from 'commander'
import type { PeerView } from 'halley'
import { download } from '../ask.ts'
import { CliError } from '../errors.ts'
import { example, nodesOf, withNodes } from '../options.ts'
import { Retries, resumable } from '../retries.ts'
import { isStream } from '../streams.ts'
import type { Terminal } from '../terminal.ts'

interface BackupCommand {
  readonly node: readonly string[]
  readonly token?: string
  readonly json?: boolean
  readonly resume?: boolean
}

export function addBackup(program: Command, terminal: Terminal): void {
  const command = program
    .command('backup')
    .description('Copy the databases of running nodes.')
    .argument('<folder>', 'where the copies go, each into a folder of its own')
    .option('--resume', 'continue a backup that failed: keep the copies that are whole')
    .action(async (folder: string, { node, resume = false, json = false, ...token }: BackupCommand) => {
      if (await isStream(folder)) command.error('error: a backup is a folder; halley export writes to pipes')
      const copied = new Set<string>()
      const connected = new Set<string>()
      try {
        for (const url of nodesOf(node)) {
          const target = { node: url, json, ...token }
          const retries = new Retries(target, terminal)
          const id = String((await retries.ask({ method: 'GET', path: '/healthz' })).body.id)
          const { peers } = (await retries.ask({ method: 'GET', path: '/v1/peers' })).body
          for (const peer of peers as PeerView[]) if (peer.connected) connected.add(peer.id)
          const path = join(folder, id)
          const isKept = resume && hasDatabase(path)
          if (resume && isUnfinished(path)) await rm(path, { recursive: true })
          // A copy is of one moment, so a broken transfer begins again.
          if (!isKept)
            await retries.run(() =>
              copyTo(path, download(target, 'application/octet-stream', { path: '/v1/copy' }))
            )
          copied.add(id)
          terminal.out(
            json ? JSON.stringify({ node: id, path }) : `${isKept ? 'had copied' : 'copied'} ${id} to ${path}`
          )
        }
      } catch (error) {
        throw copied.size === 0 ? error : resumable(error, 'to continue, add --resume')
      }
      const others = connected.difference(copied).size
      if (others > 0 && !json)
        terminal.err(`halley: nodes that are not in this backup: ${others}; --node names further ones`)
    })
  example(
    withNodes(command),
    'halley backup monday',
    'halley backup monday --node http://127.0.0.1:7070 --node http://127.0.0.1:7071'
  )
}

export function hasDatabase(path: string): boolean {
  return existsSync(join(path, 'halley.mdb'))
}

/** Whether a backup was killed while it wrote this folder. */
export function isUnfinished(path: string): boolean {
  return !hasDatabase(path) && existsSync(join(path, 'halley.mdb.new'))
}

async function copyTo(path: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  if (existsSync(path)) throw new CliError('NAME_TAKEN', `${path} exists already`, { path })
  // Loaded only here, because other commands need no database.
  const { saveCopy } = await import('halley')
  try {
    // Only the owner may read what the objects hold.
    await mkdir(path, { recursive: true, mode: 0o700 })
  } catch (error) {
    const message = `cannot create ${path}: ${(error as Error).message}`
    throw new CliError('FILE_UNWRITABLE', message, { file: path }, error)
  }
  try {
    await saveCopy(path, bytes)
  } catch (error) {
    await rm(path, { recursive: true, force: true })
    throw error
  }
}
