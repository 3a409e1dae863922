// Opens encrypted connections to the peers of a topic, over the UDP paths that have been found
// through their NATs (paths.ts). A swarm then opens channels, which are streams of bytes, on these
// connections.
//
// A connection runs on a stream of UDX, a reliable transport over UDP. The dialler sends `open`
// with the id of its stream until the peer answers `opened` with its own (packets.ts). `secure`
// then does the handshake.
import { randomInt } from 'node:crypto'
import { untilAborted } from '@halley/clock'
import type { Channel, ChannelListener } from '@halley/network'
import type { DirectConnection, SecureStream } from '@halley/network/direct'
import { showEndpoint } from '../addresses.ts'
import { type Clock, sleep } from '../client/clock.ts'
import type { Packet } from './packets.ts'
import type { Path, Paths } from './paths.ts'

export interface ConnectionsOptions extends ChannelListener {
  readonly paths: Pick<Paths, 'to' | 'send'>
  readonly secure: SecureStream
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** A dial sends `open` at this interval, up to `OPENS` times. */
const RESEND_MS = 1_000
const OPENS = 10
/**
 * The most inbound connections. They are limited because a peer that knows the topic's name may
 * still be hostile.
 */
const INBOUND = { all: 512, fromOnePath: 4 }

export class Connections {
  readonly #options: ConnectionsOptions
  readonly #open = new Set<DirectConnection>()
  /** The dials in progress, by peer. */
  readonly #dials = new Map<string, Promise<DirectConnection>>()
  /** The dials that wait for `opened`, by their stream. */
  readonly #awaited = new Map<number, (peerStream: number, path: Path) => void>()
  readonly #inbound = new Set<{
    readonly from: string
    readonly stream: number
    readonly peerStream: number
  }>()

  constructor(options: ConnectionsOptions) {
    this.#options = options
  }

  live(peer: string): DirectConnection | undefined {
    return [...this.#open].findLast((one) => one.peer === peer && one.isLive)
  }

  /** @throws Error if the peer cannot be reached */
  async openChannel(peer: string, signal: AbortSignal): Promise<Channel> {
    const dial = () => this.#dial(peer).finally(() => this.#dials.delete(peer))
    const connection =
      this.live(peer) ?? (await untilAborted(this.#dials.getOrInsertComputed(peer, dial), signal))
    return connection.openChannel()
  }

  /**
   * Handles `open` and `opened`. The packet's stream ids are the sender's, so they are swapped
   * here.
   */
  receive({ kind, stream: peerStream, peerStream: stream }: Packet, path: Path): void {
    if (kind === 'opened') this.#awaited.get(stream)?.(peerStream, path)
    else void this.#accept(peerStream, path)
  }

  async close(): Promise<void> {
    await Promise.all([...this.#open].map((one) => one.close()))
  }

  async #dial(peer: string): Promise<DirectConnection> {
    const { paths, clock, signal } = this.#options
    const stream = randomInt(1, 2 ** 32)
    const answered = new AbortController()
    let connection: Promise<DirectConnection> | undefined
    this.#awaited.set(stream, (peerStream, path) => {
      connection ??= this.#secure('outbound', stream, peerStream, path)
      answered.abort()
    })
    const until = AbortSignal.any([signal, answered.signal])
    for (let opens = 0; opens < OPENS && !until.aborted; opens++) {
      // Another path may have begun to work meanwhile.
      const path = paths.to(peer)
      if (path === undefined) break
      paths.send('open', path, { stream, peerStream: 0 })
      await sleep(clock, RESEND_MS, until)
      if (!until.aborted) path.failures++
    }
    this.#awaited.delete(stream)
    const connected = await connection
    if (connected?.peer !== peer) throw new Error('the peer does not answer')
    return connected
  }

  /** Answers `open`. A repeated one gets the same answer, and makes no second connection. */
  async #accept(peerStream: number, path: Path): Promise<void> {
    const from = showEndpoint(path)
    const others = [...this.#inbound].filter((one) => one.from === from)
    const known = others.find((one) => one.peerStream === peerStream)
    const isFull = this.#inbound.size >= INBOUND.all || others.length >= INBOUND.fromOnePath
    if (known === undefined && isFull) return
    const inbound = known ?? { from, stream: randomInt(1, 2 ** 32), peerStream }
    this.#options.paths.send('opened', path, { stream: inbound.stream, peerStream })
    if (known !== undefined) return
    this.#inbound.add(inbound)
    // A failed handshake is ignored here, because the dialler tries again.
    await Promise.allSettled([
      this.#secure('inbound', inbound.stream, peerStream, path).then(({ closed }) => closed)
    ])
    this.#inbound.delete(inbound)
  }

  async #secure(
    direction: 'inbound' | 'outbound',
    id: number,
    peerId: number,
    path: Path
  ): Promise<DirectConnection> {
    const { secure, onChannel, onChange, signal } = this.#options
    const to = { host: path.ip, port: path.port }
    // The attempt counts as a failure until the handshake has succeeded.
    path.failures++
    const connection = await secure({
      direction,
      id,
      peerId,
      to,
      peer: path.id,
      onChannel,
      onChange,
      signal
    })
    path.failures = 0
    this.#open.add(connection)
    void connection.closed.then(() => this.#open.delete(connection))
    onChange()
    return connection
  }
}
