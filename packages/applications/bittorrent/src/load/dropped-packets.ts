// Reads how many packets Linux has dropped at a UDP port because nobody read them in time
// (proc_net(5)), for gateway-load.ts. Other systems have no count for a socket, and the result
// there is 0.
import { readFile } from 'node:fs/promises'
import { endianness } from 'node:os'
import { type Endpoint, ipBytes } from '@halley/mainline'

const COLUMNS = { local: 1, drops: 12 }
/** The system has no such table, or hides it from this process. */
const UNAVAILABLE = new Set(['ENOENT', 'EACCES', 'EPERM', 'ERR_ACCESS_DENIED'])

export async function droppedAt(local: Endpoint): Promise<number> {
  const tables = await Promise.all(['/proc/net/udp', '/proc/net/udp6'].map(readTable))
  return droppedIn(tables.join('\n'), local)
}

/**
 * Sums the drops of a listener's sockets in the text of /proc/net/udp and udp6. A listener on a
 * wildcard address has a socket for each address of its IP version.
 */
export function droppedIn(table: string, { ip, port }: Endpoint): number {
  const bytes = Buffer.from(ipBytes(ip))
  // The table has `ADDRESS:PORT` in hex, with each 32 bits of the address in the machine's byte
  // order. So 127.0.0.1:6881 is usually `0100007F:1AE1`.
  const own = (endianness() === 'LE' ? bytes.swap32() : bytes).toString('hex').toUpperCase()
  const sockets = table.split('\n').flatMap((line) => {
    const cells = line.trim().split(/\s+/)
    const [address = '', hexPort = ''] = cells[COLUMNS.local]?.split(':') ?? []
    return Number.parseInt(hexPort, 16) === port
      ? { address, drops: Number(cells[COLUMNS.drops] ?? 0) }
      : []
  })
  const isWildcard = ip === '0.0.0.0' || ip === '::'
  // `::` has the IPv4 addresses too, unless `0.0.0.0` has a listener of its own.
  const isDualStack = ip === '::' && !sockets.some(({ address }) => address === '00000000')
  return sockets
    .filter(({ address }) =>
      isWildcard ? isDualStack || address.length === own.length : address === own
    )
    .reduce((sum, { drops }) => sum + drops, 0)
}

function readTable(path: string): Promise<string> {
  return readFile(path, 'latin1').catch((error: NodeJS.ErrnoException) => {
    if (UNAVAILABLE.has(error.code ?? '')) return ''
    throw error
  })
}
