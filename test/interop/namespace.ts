// A network namespace with loopback only. Clients contact public routers when they start, and cannot reach them from here.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { networkInterfaces, tmpdir } from 'node:os'
import { join } from 'node:path'

const INSIDE = 'HALLEY_INTEROP_INSIDE'

/** The number of addresses 10.9.N.1. */
const HOSTS = 60

/**
 * Returns whether this process runs in the namespace. If so, it sets up the addresses and their names.
 * @throws Error if there is another network than loopback
 */
export function isolated(): boolean {
  if (process.env[INSIDE] !== '1') return false
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  const commands = Array.from({ length: HOSTS }, (_, host) => `addr add ${hostAt(host)} dev lo`)
  execFileSync('ip', ['-batch', '-'], { input: commands.join('\n') })
  const others = Object.keys(networkInterfaces()).filter((name) => name !== 'lo')
  if (others.length > 0) throw new Error(`no clients are run where there is a network: ${others.join(', ')}`)
  nameHosts()
  return true
}

/** Only the processes of this namespace see the mounted file. */
function nameHosts(): void {
  const folder = mkdtempSync(join(tmpdir(), 'halley-hosts-'))
  const lines = Array.from({ length: HOSTS }, (_, host) => `${hostAt(host)} ${nameOf(host)}\n`)
  writeFileSync(join(folder, 'hosts'), `127.0.0.1 localhost\n${lines.join('')}`)
  execFileSync('mount', ['--bind', join(folder, 'hosts'), '/etc/hosts'])
  rmSync(folder, { recursive: true })
}

/** Runs this program again in a new namespace, which ends all its processes. Returns the exit code. */
export function enterNamespace(): number {
  const asRoot = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']
  const namespace = [...asRoot, '--net', '--mount', '--pid', '--fork', '--kill-child']
  const tried = spawnSync('unshare', [...namespace, 'ip', 'link', 'set', 'lo', 'up'], { encoding: 'utf8' })
  if (tried.status !== 0) {
    const why = tried.error?.message ?? tried.stderr.trim()
    console.error(
      `no clients are run: cannot make a network namespace, for which unshare (util-linux) and ip (iproute2) are needed: ${why}`
    )
    return 1
  }
  const { status } = spawnSync('unshare', [...namespace, process.execPath, ...process.argv.slice(1)], {
    env: { ...process.env, [INSIDE]: '1' },
    stdio: 'inherit'
  })
  return status ?? 1
}

/** A private address in a /24 of its own. Some clients ignore 127.0.0.0/8, and some accept one peer of each /24 only. */
export function hostAt(number: number): string {
  return `10.9.${number}.1`
}

export function nameOf(number: number): string {
  return `host-${number}.test`
}
