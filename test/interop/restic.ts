// restic and curl against the archive (examples/archive) on three machines, one of which dies during a backup.
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Programs } from '../support/program.ts'
import { startServed } from '../support/served.ts'
import { hostAt } from './namespace.ts'

const PORT = 8_000
const FILES = 20

export function hasRestic(): boolean {
  return ['restic version', 'curl --version'].every(
    (command) => spawnSync('sh', ['-c', command], { stdio: 'ignore' }).status === 0
  )
}

/**
 * Backs up, prunes, checks and restores a folder.
 * @param megabytes its size
 * @throws Error with the output of the command that failed
 */
export async function runRestic(megabytes: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'halley-restic-'))
  const programs = new Programs()
  const start = (host: number, bootstrap: readonly string[] = []) => {
    const data = join(folder, `node ${host}`)
    return startServed(programs, 'archive', `${hostAt(host)}:${PORT}`, '--data', data, ...bootstrap)
  }
  const run = async (command: string, ...args: readonly string[]) => {
    const began = Date.now()
    const env = { ...process.env, RESTIC_PASSWORD: 'secret', RESTIC_CACHE_DIR: join(folder, 'cache') }
    const said = await programs.start(command, args, { env, stdin: 'ignore' }).succeeds()
    console.log(`${command} ${args.find((word) => !word.startsWith('-'))}: ${(Date.now() - began) / 1_000} s`)
    return said
  }
  try {
    const source = join(folder, 'source')
    mkdirSync(source)
    const fill = (name: string) =>
      writeFileSync(join(source, name), randomBytes((megabytes * 1_000_000) / FILES))
    for (let file = 0; file < FILES; file++) fill(`file ${file}`)

    const { bootstrap } = await start(1)
    const [, dying] = await Promise.all([start(2, bootstrap), start(3, bootstrap)])
    const restic = (host: number, ...args: readonly string[]) =>
      run('restic', ...args, '-r', `rest:http://ann:password@${hostAt(host)}:${PORT}/backups/`)
    await restic(1, 'init')
    await restic(1, 'backup', source)
    for (let file = 0; file < FILES / 2; file++) fill(`file ${file}`)
    const backup = restic(2, 'backup', source)
    setTimeout(() => dying.program.child.kill('SIGKILL'), 1_000)
    await backup
    await restic(1, 'forget', '--keep-last', '1', '--prune')
    await restic(2, 'check', '--read-data')
    await restic(1, 'restore', 'latest', '--target', join(folder, 'restored'))
    await run('diff', '-r', source, join(folder, 'restored', source))

    const file = join(source, 'file 0')
    const at = (host: number, hash = '') => `http://${hostAt(host)}:${PORT}/${hash}`
    const url = await run('curl', '-sSf', '-u', 'ann:password', '-T', file, at(1))
    const hash = url.trim().slice(-64)
    await run('curl', '-sSf', '-o', join(folder, 'copy'), at(2, hash))
    if (!readFileSync(join(folder, 'copy')).equals(readFileSync(file)))
      throw new Error('curl got another file')
    await run('curl', '-sSf', '-u', 'ann:password', '-X', 'DELETE', at(2, hash))
  } finally {
    await programs.stop()
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  }
}
