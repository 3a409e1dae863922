// Asks the machine whether a test may have namespaces of its own.
import { spawnSync } from 'node:child_process'

/**
 * The reason for a skip, if `unshare` fails with these options. CI accepts a refusal by the kernel,
 * but not a missing program.
 */
export function whyNoNamespaces(...options: string[]): string | undefined {
  if (process.platform !== 'linux') return 'this machine is not Linux'
  const { error, status } = spawnSync('unshare', [...options, 'true'])
  if (error !== undefined) return 'unshare is not installed'
  return status === 0 ? undefined : 'this machine allows no namespaces'
}

export function whyNoNetworkNamespaces(): string | undefined {
  return whyNoNamespaces(
    ...(process.getuid?.() === 0 ? [] : ['--map-root-user']),
    '--net',
    '--mount'
  )
}
