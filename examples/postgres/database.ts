// Starts a PostgreSQL for the script and the test of this example: on loopback, in a temporary
// folder that is deleted afterwards.
import { execFile, execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, globSync } from 'node:fs'
import { chown, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import postgres from 'postgres'

/** Debian keeps the server's programs out of the PATH. */
const PROGRAMS = [
  ...(process.env.PATH ?? '').split(delimiter),
  ...globSync('/usr/lib/postgresql/*/bin')
].find((folder) => ['initdb', 'pg_ctl', 'postgres'].every((name) => existsSync(join(folder, name))))

/** Why the example cannot run here, or false. */
export const NO_POSTGRES = PROGRAMS === undefined && 'PostgreSQL is not installed'

export async function startDatabase() {
  if (PROGRAMS === undefined)
    throw new Error(`${NO_POSTGRES}; on Debian, run: apt install postgresql`)
  const folder = await mkdtemp(join(tmpdir(), 'halley-postgres-'))
  const [data, passwordFile] = [join(folder, 'data'), join(folder, 'password')]
  // PostgreSQL refuses to run as root.
  const user =
    process.getuid?.() === 0 ? { uid: idOfNobody('-u'), gid: idOfNobody('-g') } : undefined
  const run = (program: string, ...words: string[]) =>
    promisify(execFile)(join(PROGRAMS, program), ['-D', data, ...words], { ...user, cwd: folder })
  const remove = async () => {
    if (existsSync(join(data, 'postmaster.pid'))) await run('pg_ctl', 'stop', '-m', 'immediate')
    await rm(folder, { recursive: true })
  }
  const [password, port] = [randomBytes(16).toString('hex'), await freePort()]
  try {
    await writeFile(passwordFile, password)
    if (user) for (const path of [folder, passwordFile]) await chown(path, user.uid, user.gid)
    const access = ['-U', 'halley', '-A', 'scram-sha-256', '--pwfile', passwordFile]
    await run('initdb', ...access, '--no-sync', '--no-locale', '-E', 'UTF8')
    await run('pg_ctl', 'start', '-l', 'log', '-t', '300', '-o', `-h 127.0.0.1 -p ${port} -k ''`)
  } catch (error) {
    await remove()
    throw error
  }
  const url = `postgres://halley:${password}@127.0.0.1:${port}/postgres`
  const sql = postgres(url, { onnotice: () => {} })
  return { url, sql, stop: () => sql.end({ timeout: 0 }).finally(remove) }
}

function idOfNobody(kind: '-u' | '-g'): number {
  return Number(execFileSync('id', [kind, 'nobody'], { encoding: 'utf8' }))
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}
