// What `npm run interop` and `npm run nat` share. Each consists of named parts, and each part runs
// in a network namespace of its own and needs installed programs.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

export const PART_NAMES = {
  interop: [
    'web-cache',
    'bittorrent',
    'manual',
    'transmissions',
    'topics',
    'telephone',
    'archive',
    'rendezvous',
    'webtorrent',
    'private-tracker'
  ],
  nat: [
    'internet',
    'routers',
    'rented-servers',
    'dual-stack',
    'slow-line',
    'slow-line-gap',
    'slow-requests',
    'gaps',
    'firewalls',
    'open-network',
    'operating',
    'production-ipv4',
    'production-ipv6',
    'lookups',
    'file-drop',
    'lan',
    'swarm-pair',
    'swarm-crowd',
    'mainline-pair',
    'mainline-crowd',
    'mainline-tunnel',
    'mainline-torrents',
    'ip-versions-xor',
    'ip-versions-ring',
    'ip-versions-no-relay',
    'rendezvous',
    'visitors',
    'crawl-libtorrent',
    'crawl-kad-dht',
    'crawl-churn-libtorrent',
    'crawl-churn-kad-dht'
  ]
} as const

export type PartName<Command extends keyof typeof PART_NAMES> = (typeof PART_NAMES)[Command][number]

/** Something that a check cannot run without. */
export interface Need {
  /** A command that succeeds if it is installed. */
  readonly probe: readonly [string, ...string[]]
  readonly install: string
}

/** A program on the path. @param from its package in Debian */
export function program(name: string, from = name): Need {
  return { probe: ['sh', '-c', 'command -v "$0"', name], install: `apt install ${from}` }
}

/** Ends this process with exit code 1 unless everything is installed. */
export function requireInstalled(needs: readonly Need[]): void {
  const missing = needs
    .filter(
      ({ probe: [command, ...args] }) => spawnSync(command, args, { stdio: 'ignore' }).status !== 0
    )
    .map(({ install }) => `\n  ${install}`)
  if (missing.length > 0)
    fail(`Nothing was run. Install what is missing:${[...new Set(missing)].join('')}`)
}

export function fail(message: string): never {
  console.error(message)
  process.exit(1)
}

/**
 * Lets the processes that this one starts share their compiled code. Compiling the sources is most
 * of what a start costs.
 */
export function shareCompiledCode(): void {
  process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '../../node_modules/.cache/halley')
}

/** Lets the runner of `npm test` run all parts side by side. Returns the exit code. */
export function runAllParts(command: keyof typeof PART_NAMES): number {
  const runner = join(import.meta.dirname, '../run.ts')
  return (
    spawnSync(process.execPath, [runner, '--verbose', command], { stdio: 'inherit' }).status ?? 1
  )
}
