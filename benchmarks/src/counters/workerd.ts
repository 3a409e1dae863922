// workerd as a contender: one process, in which each counter is a Durable Object with SQLite on the
// local disk.
import { mkdir, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { freePort, Program } from '../../../test/support/program.ts'
import { installPackages } from '../systems/program.ts'
import { type Contender, PEER_HOST } from './contender.ts'

export const WORKERD_VERSION = '1.20261211.1'

/** workerd is installed here on first use, because it is no dependency of Halley. */
const HOME = join(import.meta.dirname, `../../../node_modules/.cache/workerd-${WORKERD_VERSION}`)

const WORKER = `
import { DurableObject } from 'cloudflare:workers'
export class Counter extends DurableObject {
  add() {
    const count = (this.ctx.storage.kv.get('count') ?? 0) + 1
    this.ctx.storage.kv.put('count', count)
    return count
  }
}
export default {
  async fetch(request, { COUNTERS }) {
    return Response.json(await COUNTERS.getByName(new URL(request.url).pathname).add())
  }
}`

const config = (address: string): string => `
using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [(name = "main", worker = .worker), (name = "disk", disk = (path = "data", writable = true))],
  sockets = [(name = "http", address = "${address}", http = (), service = "main")]
);
const worker :Workerd.Worker = (
  modules = [(name = "worker.js", esModule = embed "worker.js")],
  compatibilityDate = "2026-01-01",
  durableObjectNamespaces = [(className = "Counter", uniqueKey = "counters", enableSql = true)],
  durableObjectStorage = (localDisk = "disk"),
  bindings = [(name = "COUNTERS", durableObjectNamespace = "Counter")]
);`

export const installWorkerd = () => installPackages(HOME, `workerd@${WORKERD_VERSION}`)

/**
 * @param worker a module that exports the Durable Object `Counter`, which is bound to `COUNTERS`
 */
export async function startWorkerd(folder: string, worker = WORKER): Promise<Contender> {
  const binary: string = createRequire(join(HOME, 'package.json'))('workerd').default
  const address = `${PEER_HOST}:${await freePort(PEER_HOST)}`
  await mkdir(join(folder, 'data'), { recursive: true })
  await writeFile(join(folder, 'worker.js'), worker)
  await writeFile(join(folder, 'config.capnp'), config(address))
  const program = new Program(binary, ['serve', '--control-fd', '1', 'config.capnp'], {
    cwd: folder
  })
  await program.says('"listen"')
  return {
    urls: [`http://${address}`],
    pids: [program.child.pid as number],
    change: () => ({ path: '/%s', body: '' }),
    stop: async () => void (await program.stop('SIGKILL'))
  }
}
