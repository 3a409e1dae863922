// Users who move their cursors, and see those of all others: on Halley, and on a Durable Object
// with WebSockets.
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { WebSocket } from 'ws'
import { GATEWAY_LIMITS } from '../../../packages/interfaces/gateway/src/limits.ts'
import { startWorkerd } from '../counters/workerd.ts'
import { figure, type Latency, latencyOf } from '../figures.ts'
import { usageOf, watch } from '../network/usage.ts'
import { type Nodes, temporaryFolder } from '../nodes.ts'

export const USERS = 50
export const MOVES_PER_SECOND = 20

export const DRAIN_MS = 15_000

/**
 * What a Durable Object does with a move. The first is the usual relay; the second does by hand
 * what Halley's gateway does.
 */
const RELAYS = {
  'each move':
    'for (const socket of this.ctx.getWebSockets()) if (socket !== from) socket.send("[" + message + "]")',
  'in batches': `if (this.moves.push(message) === 1) setTimeout(() => {
    const batch = '[' + this.moves.splice(0) + ']'
    for (const socket of this.ctx.getWebSockets()) socket.send(batch)
  }, ${GATEWAY_LIMITS.roomFlushMs})`
}

type Relay = keyof typeof RELAYS

/** With the API for WebSockets that Cloudflare recommends. */
const workerOf = (relay: Relay) => `
import { DurableObject } from 'cloudflare:workers'
export class Counter extends DurableObject {
  moves = []
  fetch() {
    const [client, server] = Object.values(new WebSocketPair())
    this.ctx.acceptWebSocket(server)
    return new Response(null, { status: 101, webSocket: client })
  }
  webSocketMessage(from, message) {
    ${RELAYS[relay]}
  }
}
export default { fetch: (request, { COUNTERS }) => COUNTERS.getByName('room').fetch(request) }`

export interface Moves extends Latency {
  readonly system: 'Halley' | `workerd, ${Relay}`
  readonly nodes: number
  /** The share of the moves that the others saw. Halley may skip a value when it has the next. */
  readonly shown: number
  readonly cores: number
  /**
   * The CPU time for each move that reached all other users during the measurement. It stays
   * comparable if a system falls behind.
   */
  readonly cpuUs: number
  readonly diskBytes: number
}

interface Seconds {
  readonly warm: number
  readonly measured: number
}

interface Cursor {
  readonly x: number
  readonly y: number
  /** When the user moved. */
  readonly at: number
}

/** Connects a user, and returns the function that moves it. */
type Connect = (user: number, see: (cursor: Cursor) => void) => Promise<(cursor: Cursor) => void>

export async function movesOnHalley(nodes: Nodes, seconds: Seconds): Promise<Moves> {
  await using rooms = new AsyncDisposableStack()
  const connect: Connect = async (user, see) => {
    const room = rooms.use(nodes.connect(user, 'visitor').room('cursors', 'board'))
    room.onPeers((peers, { updated }) => {
      for (const { id, presence } of peers)
        if (presence !== null && updated.includes(id)) see(presence as Cursor)
    })
    await room.ready
    return (cursor) => room.setPresence(cursor)
  }
  return { system: 'Halley', ...(await measure(nodes.pids, connect, seconds)) }
}

export async function movesOnWorkerd(relay: Relay, seconds: Seconds): Promise<Moves> {
  await using cleanups = new AsyncDisposableStack()
  const folder = cleanups.use(await temporaryFolder()).path
  const { urls, pids } = cleanups.adopt(await startWorkerd(folder, workerOf(relay)), ({ stop }) =>
    stop()
  )
  const connect: Connect = async (user, see) => {
    const socket = cleanups.adopt(new WebSocket(String(urls[0]).replace('http', 'ws')), (open) =>
      open.terminate()
    )
    socket.on('message', (data) => {
      for (const move of JSON.parse(String(data))) if (move.user !== user) see(move.cursor)
    })
    await once(socket, 'open')
    return (cursor) => socket.send(JSON.stringify({ user, cursor }))
  }
  return { system: `workerd, ${relay}`, ...(await measure(pids, connect, seconds)) }
}

async function measure(
  pids: readonly number[],
  connect: Connect,
  seconds: Seconds
): Promise<Omit<Moves, 'system'>> {
  const delays: number[] = []
  let [fromMs, untilMs, moved] = [Infinity, Infinity, 0]
  const isMeasured = (at: number) => at >= fromMs && at < untilMs
  // `seen` counts the moves that arrive during the measurement, and `delays` has those that were
  // made during it.
  let [seenMs, seen] = [0, 0]
  const see = ({ at }: Cursor): void => {
    seenMs = performance.now()
    if (isMeasured(seenMs)) seen++
    if (isMeasured(at)) delays.push(seenMs - at)
  }
  const users = await Promise.all(Array.from({ length: USERS }, (_, user) => connect(user, see)))
  const begunMs = performance.now()
  let sent = 0
  // The users take turns. A timer that is late makes up for the moves that were due, one for each
  // user at most.
  using moving = setInterval(() => {
    const due = Math.floor(((performance.now() - begunMs) * USERS * MOVES_PER_SECOND) / 1_000)
    for (sent = Math.max(sent, due - USERS); sent < due; sent++) {
      const at = performance.now()
      users[sent % USERS]?.({ x: sent % 1_920, y: sent % 1_080, at })
      if (isMeasured(at)) moved++
    }
  }, 1)
  await setTimeout(1_000 * seconds.warm)
  // The disk is measured by the pages written. The counter of all written bytes includes the
  // network traffic, and so cannot show an exact zero.
  const written = usageOf(pids).pagesWrittenBytes
  fromMs = performance.now()
  const used = await watch(pids, () => setTimeout(1_000 * seconds.measured))
  untilMs = performance.now()
  const diskBytes = usageOf(pids).pagesWrittenBytes - written
  clearInterval(moving)
  // A system that has fallen behind gets time to deliver the rest.
  while (performance.now() < Math.min(seenMs + 1_000, untilMs + DRAIN_MS)) await setTimeout(100)
  return {
    nodes: pids.length,
    ...latencyOf(delays),
    shown: figure(delays.length / (moved * (USERS - 1))),
    cores: figure(used.cpuSeconds / used.seconds),
    cpuUs: figure((1e6 * used.cpuSeconds * (USERS - 1)) / seen),
    diskBytes
  }
}
