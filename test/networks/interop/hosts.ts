// Names and addresses of the hosts in the simulated Internet (test/support/internet.ts), where
// other projects' clients run. Clients contact public routers when they start, and cannot reach
// them from there.
import { type Internet, ip4, ip6, type Machine } from '../../support/internet.ts'

/** A name with the host's IPv4 address only. */
export const nameOf = (host: number): string => `host-${host}.test`
/** A name with both addresses of the host. */
export const dualNameOf = (host: number): string => `dual-${host}.test`

export function nameHost(internet: Internet, host: number): void {
  internet.name(nameOf(host), ip4(host))
  internet.name(dualNameOf(host), ip4(host), ip6(host))
}

/** Gives this process, and the programs that it starts itself, the addresses of these hosts. */
export function addHosts(internet: Internet, hosts: readonly number[]): void {
  for (const host of hosts) {
    nameHost(internet, host)
    for (const ip of [ip4(host), ip6(host)]) internet.addAddress(undefined, ip)
  }
}

/** The command and the arguments that run a program at a machine. */
export function at({ pid }: Machine, command: string, args: readonly string[]): [string, string[]] {
  return ['nsenter', ['--target', String(pid), '--net', command, ...args]]
}
