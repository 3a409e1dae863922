// Knows whether a connection may still hold bytes that the program has written. A stream cannot tell: its bytes leave it for the buffers of
// the system and of relays, and it leaves its connection when both ends have closed it. The answer to a ping confirms all that preceded the ping.
import { getOrInsert } from '@halley/model'
import type { Connection, Libp2p } from '@libp2p/interface'
import { isProgramStream } from '../protocol.ts'

interface Writes {
  /** Whether the program has had a stream on the connection. */
  isUsed: boolean
  made: number
  confirmed: number
  /** What preceded the ping in flight. Yamux lets further pings share its answer. */
  pinged: { readonly made: number } | undefined
}

const writesOn = new WeakMap<Connection, Writes>()

function writesOf(connection: Connection): Writes {
  return getOrInsert(writesOn, connection, () => ({
    isUsed: false,
    made: 0,
    confirmed: 0,
    pinged: undefined
  }))
}

export function noteProgramStreams(host: Libp2p): void {
  host.use((stream, connection, next) => {
    if (isProgramStream(stream)) {
      const writes = writesOf(connection)
      writes.isUsed = true
      stream.addEventListener('idle', () => writes.made++)
    }
    return next(stream, connection)
  })
}

export function wasUsedByProgram(connection: Connection): boolean {
  return writesOf(connection).isUsed
}

export function hasUnconfirmedWrites(connection: Connection): boolean {
  const writes = writesOf(connection)
  const isWaiting = connection.streams.some((one) => isProgramStream(one) && one.writeBufferLength > 0)
  return isWaiting || writes.made > writes.confirmed
}

/** Notes that a ping is sent. Returns the function to call when it has been answered. */
export function notePing(connection: Connection): () => void {
  const writes = writesOf(connection)
  writes.pinged ??= { made: writes.made }
  const { pinged } = writes
  return () => {
    if (writes.pinged !== pinged) return
    writes.confirmed = pinged.made
    writes.pinged = undefined
  }
}
