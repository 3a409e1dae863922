// Drops a read whose client has left, because such work keeps an overloaded node overloaded.
//
// A client that has left looks like one that has closed only its sending side and still listens, as `nc -N` does: both send a FIN. They
// differ only when data arrives, which a closed socket answers with a reset. Every response begins with "HTTP", so its first bytes can be
// sent as a probe before any work is done:
//
//   request and FIN ──► send "H" ──RESET_MS──► send "T" ──► fails: the read is dropped
//                                                       └─► succeeds: the read runs, and its response continues with "TP/1.1"
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { afterDisconnects } from '../event-loop.ts'

/** The time for a reset to arrive. A client that is farther away is served although it has left. */
const RESET_MS = 50
/** The time for the answers after a probe. No second FIN tells when the client leaves, so its watch would otherwise go on. */
const ANSWER_MS = 1_000

/** `held`: a read waits to learn whether its client is there. `probed`: the client has sent a FIN, and still listens. */
const states = new WeakMap<Socket, 'open' | 'held' | 'probed'>()

/** Calls `serve`, which must not throw, unless the client has left. The reads of one round start together. */
export function unlessClientLeft(server: Server, socket: Socket, serve: () => void): void {
  const state = states.get(socket)
  if (state === 'probed') return serve()
  if (state === undefined) keepOpenWhileHeld(server, socket)
  states.set(socket, 'held')
  afterDisconnects(() => {
    states.set(socket, 'open')
    if (!socket.writable) return
    if (socket.readableEnded) probe(socket, serve)
    else serve()
  })
}

/** Node.js ends a connection at its FIN. Its switch for that applies to the whole server, so it is set only around Node's own listener. */
function keepOpenWhileHeld(server: Server, socket: Socket): void {
  socket.prependListener('end', () => {
    if (states.get(socket) !== 'held') return
    socket.allowHalfOpen = true
    Object.assign(server, { httpAllowHalfOpen: true })
  })
  socket.on('end', () => Object.assign(server, { httpAllowHalfOpen: false }))
}

function probe(socket: Socket, serve: () => void): void {
  const onWritten = (error?: Error | null): void => {
    // The error also closes the connection.
    if (error) return
    states.set(socket, 'probed')
    skipInNextWrite(socket, 'HT'.length)
    setTimeout(() => socket.end(), ANSWER_MS).unref()
    serve()
  }
  socket.write('H')
  setTimeout(() => socket.write('T', onWritten), RESET_MS)
}

function skipInNextWrite(socket: Socket, bytes: number): void {
  const { write } = socket
  socket.write = (head: string | Uint8Array, ...rest: unknown[]): boolean => {
    socket.write = write
    return Reflect.apply(write, socket, [head.slice(bytes), ...rest])
  }
}
