// Answers the pings of a WebSocket in bounded memory. `ws` would queue a pong for each, even for a
// client that reads none of them. The server needs the option `autoPong: false`.
import type { WebSocket } from 'ws'

/**
 * Pongs that may wait for the client. Beyond them only the latest ping is answered, as RFC 6455
 * allows (section 5.5.3).
 */
const MAX_UNSENT = 16

export function answerPings(socket: WebSocket): void {
  let unsent = 0
  /** The data of the latest ping that had to wait, because MAX_UNSENT pongs were unsent. */
  let latest: Buffer | undefined
  const answer = (data: Buffer): void => {
    // A copy, because the data is a slice of all the bytes that were read with it.
    const copy = Buffer.from(data)
    latest = unsent < MAX_UNSENT ? undefined : copy
    if (latest !== undefined || socket.readyState !== socket.OPEN) return
    unsent++
    socket.pong(copy, false, () => {
      unsent--
      if (latest !== undefined) answer(latest)
    })
  }
  socket.on('ping', answer)
}
