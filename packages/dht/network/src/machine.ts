// What the node and its servers ask the operating system while they run: the network interfaces,
// and whether file descriptors run short. Each question takes a descriptor itself, and is asked in
// timers and listeners. So none of them throws.
import { closeSync, openSync, readFileSync } from 'node:fs'
import { devNull, type NetworkInterfaceInfo, networkInterfaces } from 'node:os'
import { steadyMs } from '@halley/clock'

/** Wraps a question to the system, so that its last answer stands while the system gives none. */
export function withLastAnswer<T>(ask: () => T, initial: T): () => T {
  let answer = initial
  return () => {
    try {
      answer = ask()
    } catch {
      // No descriptor is free, or the system has no such information. The next call asks again.
    }
    return answer
  }
}

export const readInterfaces = withLastAnswer(() => networkInterfaces(), {})

/**
 * The addresses of this machine's network interfaces. While no file descriptor is free, these are
 * the ones that were last seen.
 */
export function machineAddresses(): NetworkInterfaceInfo[] {
  return Object.values(readInterfaces()).flatMap((addresses) => addresses ?? [])
}

/**
 * The descriptors that inbound connections leave free: a share of the limit, up to a maximum.
 * Connections of peers leave enough for files, threads and dials. Connections of clients leave
 * twice as many, so that peers can still connect. The reserves are small, because each costs
 * connections that the process could have served.
 */
const RESERVES = { client: { share: 1 / 16, most: 64 }, peer: { share: 1 / 32, most: 32 } } as const

/** How long the limit is cached. An operator can raise it while the process runs. */
const LIMIT_MS = 1_000

/** Only Linux has this file. */
const readLimit = withLastAnswer(
  () =>
    Number(
      /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? Infinity
    ),
  Infinity
)

let cached = { limit: Infinity, atMs: -Infinity }

/**
 * Whether the process has enough file descriptors to keep a connection that it has just accepted. A
 * server closes the connection otherwise, so that the node can still open files and reach its
 * peers. Only Linux tells the limit, so elsewhere this is true while any is free.
 */
export function hasDescriptorsFor(party: 'client' | 'peer'): boolean {
  if (steadyMs() - cached.atMs > LIMIT_MS) cached = { limit: readLimit(), atMs: steadyMs() }
  const { share, most } = RESERVES[party]
  const reserve = Math.min(cached.limit * share, most)
  try {
    // The system hands out the lowest free number. So all below it are in use, whichever part of
    // the process has opened them.
    const lowestFree = openSync(devNull, 'r')
    closeSync(lowestFree)
    return lowestFree <= cached.limit - reserve
  } catch (error) {
    return !isExhaustion(error)
  }
}

/** Whether the next connection of a client would be closed. */
export function lacksDescriptors(): boolean {
  try {
    // The connection would take a descriptor itself.
    const standIn = openSync(devNull, 'r')
    const hasEnough = hasDescriptorsFor('client')
    closeSync(standIn)
    return !hasEnough
  } catch (error) {
    return isExhaustion(error)
  }
}

function isExhaustion(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException
  return code === 'EMFILE' || code === 'ENFILE'
}
