// Distinguishes two kinds of HTTP client that have sent a FIN: one that has closed only its sending
// side and still wants its answers (RFC 9112, section 9.6), and one that is gone. Only a client
// that is gone answers data with a reset.
//
// So the gateway "probes" the client with data. Every answer begins with "HTTP/1.1 ". These bytes
// are sent early, one by one, and are later left out of the answer. The write after a reset fails,
// which closes the connection.
import type { Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { setTimeout } from 'node:timers/promises'

const ANSWER_START = 'HTTP/1.1 '

/** The pause before each byte. Together they outlast a round trip, also through a proxy. */
const PAUSES_MS = [0, 0, 1, 4, 15, 30, 50, 150, 250]

const probes = new WeakMap<Socket, Promise<void>>()

/** The sockets that have passed their probe. */
const halfClosed = new WeakSet<Socket>()

/**
 * Keeps connections open after the client's FIN, at which Node.js ends them by default. Node's
 * types lack this property.
 */
export function allowHalfClose(server: Server): void {
  Object.assign(server, { httpAllowHalfOpen: true })
}

/** @param current returns the answer that is sent next */
export function probeAfterFin(socket: Socket, current: () => ServerResponse | undefined): void {
  // Unlike plain HTTP sockets, TLS sockets do not have this set already.
  socket.allowHalfOpen = true
  socket.once('end', () => {
    if (current() !== undefined) probes.set(socket, probe(socket, current))
  })
}

/** Whether the client is gone, or has sent a FIN and is still being probed. */
export function mayBeGone(socket: Socket): boolean {
  return socket.destroyed || (socket.readableEnded && !halfClosed.has(socket))
}

/** Whether the client can still receive an answer. After a FIN, finding out takes half a second. */
export async function isReceiving(socket: Socket): Promise<boolean> {
  await probes.get(socket)
  return socket.writable
}

async function probe(socket: Socket, current: () => ServerResponse | undefined): Promise<void> {
  const write = socket.write.bind(socket)
  let sent = 0
  // The next real write, which begins an answer, skips the bytes that were sent early.
  socket.write = (chunk: string | Uint8Array, ...rest: []) => {
    const unsent = sent === 0 ? chunk : chunk.slice(sent)
    sent = 0
    return write(unsent, ...rest)
  }
  for (const pauseMs of PAUSES_MS) {
    if (pauseMs > 0) await setTimeout(pauseMs)
    const response = current()
    if (response === undefined || !socket.writable) return
    // The error for an incomplete request is written in another way (server.ts).
    if (response.headersSent || !response.req.complete) continue
    await new Promise((resolve) => write(ANSWER_START.charAt(sent++), resolve))
  }
  halfClosed.add(socket)
}
