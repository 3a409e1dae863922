// Checks that a WebSocket server does not queue a pong for every ping. Otherwise a client that
// pings and never reads could fill the server's memory.
import assert from 'node:assert/strict'
import type { WebSocket } from 'ws'
import { until } from './wait.ts'

const PINGS = 1_000

/**
 * @param socket open, to a server in this process. That server then gets all pings before it can
 *   send a pong
 */
export async function assertSkipsPongs(socket: WebSocket): Promise<void> {
  const pongs: number[] = []
  socket.on('pong', (data) => pongs.push(Number(data)))
  for (let at = 1; at <= PINGS; at++) socket.ping(String(at))
  await until(() => pongs.at(-1) === PINGS, 'the pong for the last ping')
  assert.ok(pongs.length < PINGS / 2, `${pongs.length} pongs for ${PINGS} pings`)
}
