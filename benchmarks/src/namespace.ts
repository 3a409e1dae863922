// A network namespace with loopback only, in which a benchmark can use any port, and reaches
// nothing else.
import { execFileSync, spawnSync } from 'node:child_process'
import { networkInterfaces } from 'node:os'

const INSIDE = 'HALLEY_ISOLATED'

/**
 * Returns whether this process runs in the namespace.
 * @throws Error if there is another network than loopback
 */
export function isolated(): boolean {
  if (process.env[INSIDE] !== '1') return false
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  const others = Object.keys(networkInterfaces()).filter((name) => name !== 'lo')
  if (others.length > 0)
    throw new Error(`nothing is run where there is a network: ${others.join(', ')}`)
  return true
}

/**
 * Runs this program again in a new namespace, which ends all its processes. Returns the exit code.
 */
export function enterNamespace(): number {
  const asRoot = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']
  const namespace = [...asRoot, '--net', '--mount', '--pid', '--fork', '--kill-child']
  const tried = spawnSync('unshare', [...namespace, 'ip', 'link', 'set', 'lo', 'up'], {
    encoding: 'utf8'
  })
  if (tried.status !== 0) {
    const why = tried.error?.message ?? tried.stderr.trim()
    console.error(
      `nothing is run: cannot make a network namespace, for which unshare (util-linux) and ip (iproute2) are needed: ${why}`
    )
    return 1
  }
  const { status } = spawnSync(
    'unshare',
    [...namespace, process.execPath, ...process.argv.slice(1)],
    {
      env: { ...process.env, [INSIDE]: '1' },
      stdio: 'inherit'
    }
  )
  return status ?? 1
}
