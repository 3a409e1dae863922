// Writes to an idle TCP socket with one system call, past its stream. For a short message, the stream's bookkeeping takes several times as
// long as the rest of the call from JavaScript, and allocates more than half a kilobyte.
//
// Node does not document the descriptor of a socket. Where it is missing, as on Windows, the stream is used; a test checks that it is there.
import { writeSync } from 'node:fs'
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'

/** Returns how many of the first `length` bytes the system has taken. The rest is for the stream, which also reports any error. */
export function writeDirectly(socket: Socket, bytes: Uint8Array, length: number): number {
  const descriptor = (socket as { _handle?: { fd?: number } | null })._handle?.fd ?? -1
  if (descriptor < 0 || socket instanceof TLSSocket || !socket.writable || socket.writableLength > 0) return 0
  // The lab replaces `write` to emulate distances, and has to see all bytes.
  if (Object.hasOwn(socket, 'write')) return 0
  try {
    return writeSync(descriptor, bytes, 0, length)
  } catch {
    return 0
  }
}
