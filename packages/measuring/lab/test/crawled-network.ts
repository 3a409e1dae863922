// A network in memory for the crawler, whose tables and faults are known.
import { hash } from 'node:crypto'
import type { Failure, Link, Walker } from '../src/crawl/walker.ts'

export const positionOf = (id: string) => hash('sha1', id, 'buffer')

/**
 * A node that answers with the `k` nearest entries of its table.
 * @param table entries such as `id@address@address`; the address of a bare id is that id
 */
export function node(id: string, table: readonly string[] = [], k = 8): Link {
  const all = table.map((entry) => {
    const [id = '', ...addresses] = entry.split('@')
    return {
      id,
      addresses: addresses.length > 0 ? addresses : [id],
      place: positionOf(id).readUInt32BE()
    }
  })
  return {
    id,
    ms: 1,
    nearest: async (target) => {
      const key = Buffer.from(target).readUInt32BE()
      return {
        target,
        contacts: all.sort((a, b) => ((a.place ^ key) >>> 0) - ((b.place ^ key) >>> 0)).slice(0, k)
      }
    }
  }
}

/** A node that accepts a connection, but answers no query. */
export const mute = (id: string): Link => ({
  ...node(id),
  nearest: async () => ({ outcome: 'TIMEOUT' })
})

/**
 * For each address, what its first visit meets, its second, and so on. After the end of that list,
 * the address is silent.
 */
export type Network = Record<string, (Link | Failure)[]>

const OBSTACLES: Record<string, Failure['outcome']> = {
  quic: 'UNSUPPORTED_TRANSPORT',
  lan: 'OUT_OF_RANGE'
}

/**
 * A Walker for such a network. It begins at the address `a`. Each visit counts as two requests and
 * one timeout. A visit to the address `ctrl-c` aborts `stop`. The addresses `quic` and `lan` cannot
 * be dialled.
 */
export function walkerOf(network: Network, stop?: AbortController): Walker {
  return {
    start: [{ address: 'a' }],
    positionOf,
    obstacleTo: (address) => OBSTACLES[address],
    open: async (address, traffic) => {
      traffic.requests += 2
      traffic.timeouts++
      if (address === 'ctrl-c') stop?.abort()
      return network[address]?.shift() ?? { outcome: 'TIMEOUT' }
    },
    [Symbol.asyncDispose]: async () => {}
  }
}
