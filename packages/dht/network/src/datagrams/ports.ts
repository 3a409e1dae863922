// Opens the UDP ports of a node, which have the same numbers as its TCP ports. The node also works
// without them. So if another program has taken a port, that is only reported, and the port is
// tried again later.
//
// Ports on loopback are opened only once the network is too large for all nodes to be connected
// (`openLoopback`). Nothing needs them sooner, and the embedding program may want them for itself.

import { messageOf } from '../errors.ts'
import type { Endpoint } from '../reach/messages.ts'
import { isLoopbackIp } from '../reach/own-networks.ts'
import { listenUdp, type UdpListener, type UdpReceiver } from '../udp.ts'

/**
 * The pause before a taken port is tried again. A program may reserve a port while the node starts,
 * release it, and then open it again. This is long enough not to get in between.
 */
const RETRY_MS = 15_000

export interface PortsParent {
  /** The packet to send back, if any. */
  answer(packet: Uint8Array, from: Endpoint): Uint8Array | undefined
  /** A port could not be opened. Called again without a cause when it is open. */
  onTaken(port: number, cause: string | undefined): void
  onFault(error: unknown): void
}

export class UdpPorts {
  readonly #parent: PortsParent
  readonly #listeners: UdpListener[] = []
  /** The ports on loopback that wait for `openLoopback`. Undefined after that call. */
  #deferred: Endpoint[] | undefined = []
  /** The ports that could not be opened, each with the timer of its next try. */
  readonly #taken = new Map<Endpoint, NodeJS.Timeout>()
  #opening = Promise.resolve()
  #isClosed = false

  constructor(parent: PortsParent) {
    this.#parent = parent
  }

  get taken(): number[] {
    return [...new Set(this.#taken.keys().map(({ port }) => port))]
  }

  async add(at: Endpoint): Promise<void> {
    if (this.#deferred !== undefined && isLoopbackIp(at.host)) return void this.#deferred.push(at)
    this.#opening = this.#opening.then(() => this.#open(at))
    await this.#opening
  }

  openLoopback(): void {
    const deferred = this.#deferred ?? []
    this.#deferred = undefined
    for (const at of deferred) void this.add(at)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#opening
    for (const retry of this.#taken.values()) clearTimeout(retry)
    await Promise.all(this.#listeners.map((listener) => listener.close()))
  }

  async #open(at: Endpoint): Promise<void> {
    if (this.#isClosed) return
    const { answer, onTaken, onFault } = this.#parent
    let listener: UdpListener | undefined
    const received: UdpReceiver = (packet, { address, port }, via) => {
      const reply = answer(packet, { host: address, port })
      if (reply !== undefined) listener?.send(reply, { ip: address, port, via })
    }
    try {
      listener = await listenUdp({ ip: at.host, port: at.port }, received, { onFault })
      this.#listeners.push(listener)
      if (this.#taken.delete(at)) onTaken(at.port, undefined)
    } catch (error) {
      if (!this.#taken.has(at)) onTaken(at.port, messageOf(error))
      this.#taken.set(at, setTimeout(() => void this.add(at), RETRY_MS).unref())
    }
  }
}
