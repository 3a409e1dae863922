// The network in which the fuzzer and its nodes run. Messages that name an address make a node dial
// it, and a mutation can name any address. So they run in a network namespace that has no route
// out:
//
//   10.9.0.0/24       the local network: the nodes, the router and near peers
//   198.51.100.0/24   far peers: routed to loopback, but no network of the machine, so that nodes
//                     treat them as the internet
//
// With `--loopback` everything is on loopback, messages with addresses are not mutated, and they
// name only ports that the fuzzer holds.
import { execFileSync, spawnSync } from 'node:child_process'
import { networkInterfaces } from 'node:os'
import { fail } from '../../support/parts.ts'

export interface Place {
  /** Whether no packet can leave. */
  readonly isSealed: boolean
  /** The address of the nodes. */
  readonly host: string
  /** The address of a peer or client. In a namespace, every fourth one is in the local network. */
  hostOf(number: number): string
  /**
   * Changes an address of the machine, so that the nodes look for a router and ask to be dialled
   * back again.
   */
  move(): void
}

export const LOOPBACK: Place = {
  isSealed: false,
  host: '127.0.0.1',
  hostOf: () => '127.0.0.1',
  move: () => {}
}

export const ROUTER = '10.9.0.1'
const HOST = '10.9.0.2'
const INSIDE = 'HALLEY_FUZZ_INSIDE'

/**
 * Restarts this program in a new network namespace. In the restarted program, the same call sets
 * that namespace up and returns it. Exits if the system allows no namespaces.
 */
export function seal(): Place {
  if (process.env[INSIDE] !== undefined) return furnish()
  const unshare = ['unshare', '--user', '--map-root-user', '--net']
  const tried = spawnSync('env', [...unshare, 'ip', 'link', 'set', 'lo', 'up'], {
    encoding: 'utf8'
  })
  if (tried.status !== 0)
    fail(
      `Nothing was run. The fuzzer needs Linux with network namespaces (apt install util-linux iproute2), or --loopback: ${tried.error?.message ?? tried.stderr.trim()}`
    )
  const command = ['env', ...unshare, process.execPath, ...process.argv.slice(1)]
  return (
    process.execve?.('/usr/bin/env', command, { ...process.env, [INSIDE]: '1' }) ??
    fail('there is no execve')
  )
}

function furnish(): Place {
  if (Object.keys(networkInterfaces()).length > 0)
    throw new Error(`${INSIDE} is set outside a new namespace`)
  ip(
    'link set lo up multicast on',
    `address add ${HOST}/24 dev lo`,
    `route add local 198.51.100.0/24 dev lo src ${HOST}`,
    `route add 239.0.0.0/8 dev lo src ${HOST}`,
    `address add ${spare(0)} dev lo`
  )
  let moves = 0
  return {
    isSealed: true,
    host: HOST,
    hostOf: (number) => `${number % 4 === 3 ? '10.9.0' : '198.51.100'}.${10 + (number % 200)}`,
    move: () =>
      ip(`address add ${spare(++moves)} dev lo`, `address delete ${spare(moves - 1)} dev lo`)
  }
}

function spare(number: number): string {
  return `10.9.1.${1 + (number % 250)}/32`
}

function ip(...commands: readonly string[]): void {
  execFileSync('ip', ['-batch', '-'], { input: commands.join('\n') })
}
