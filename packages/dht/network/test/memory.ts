// A network in memory: nodes in one process that implement the `Network` interface
// (../src/port.ts).
//
//     const hub = createMemoryNetwork()
//     const a = hub.createNode({ id: 'a', events })
//     hub.partition([['a', 'b'], ['c']])      // no frames pass between the groups until heal()
//     hub.kill('c')                           // like SIGKILL: the node is silent, and its peers
//                                             // see the connection break
//
// It keeps the guarantees of that interface: frames arrive in order and never during `send`, the
// limits hold, and `closest` is exact. It does not imitate latency, loss or reordering; the
// simulator (packages/measuring/simulator) does that.
import { NetworkError } from '../src/errors.ts'
import { NETWORK_OPTIONS } from '../src/options.ts'
import { nearest, nodePosition } from '../src/overlay/nearest.ts'
import type { Network, NetworkEvents, NodeId } from '../src/port.ts'

export interface MemoryNodeOptions {
  readonly id: NodeId
  /** The agent string that the node reports. Default: `halley`. */
  readonly agent?: string
  readonly events: NetworkEvents
  readonly maxFrameBytes?: number
  readonly maxQueuedBytes?: number
}

export interface MemoryHub {
  /**
   * Adds a node. All nodes of its group are connected with it in the next turn of the event loop.
   * An id may be used again.
   */
  createNode(options: MemoryNodeOptions): Network
  /** Silences a node at once. `closest` still answers with it until `forget` is called. */
  kill(id: NodeId): void
  /** Forgets a killed node, as the network over libp2p does after `forgetAfterMs`. */
  forget(id: NodeId): void
  /**
   * Separates the nodes into groups. Only nodes of the same group reach each other. Nodes that are
   * in no group form another one.
   */
  partition(groups: readonly (readonly NodeId[])[]): void
  heal(): void
}

export function createMemoryNetwork(): MemoryHub {
  return new Hub()
}

class Hub implements MemoryHub {
  /** All nodes, also killed and stopped ones until they are forgotten. */
  readonly nodes = new Map<NodeId, MemoryNode>()
  #groupOf = new Map<NodeId, number>()

  createNode(options: MemoryNodeOptions): Network {
    const node = new MemoryNode(this, options)
    this.nodes.set(node.self, node)
    this.connect()
    return node
  }

  kill(id: NodeId): void {
    const node = this.nodes.get(id)
    if (node === undefined) return
    node.alive = false
    this.connect()
  }

  forget(id: NodeId): void {
    if (this.nodes.get(id)?.alive === false) this.nodes.delete(id)
  }

  partition(groups: readonly (readonly NodeId[])[]): void {
    this.#groupOf = new Map(groups.flatMap((group, index) => group.map((id) => [id, index])))
    this.connect()
  }

  heal(): void {
    this.partition([])
  }

  reach(a: MemoryNode, b: MemoryNode): boolean {
    return a.alive && b.alive && this.#groupOf.get(a.self) === this.#groupOf.get(b.self)
  }

  /** Updates the connections of all nodes. */
  connect(): void {
    for (const node of this.nodes.values()) node.update()
  }
}

class MemoryNode implements Network {
  readonly self: NodeId
  readonly agent: string
  alive = true
  readonly #hub: Hub
  readonly #events: NetworkEvents
  readonly #maxFrameBytes: number
  readonly #maxQueuedBytes: number
  readonly #connected = new Map<NodeId, MemoryNode>()
  /** The node was stopped: it sends nothing and calls no callback any more. */
  #stopped = false
  /** Bytes in flight to each peer. */
  readonly #queued = new Map<NodeId, number>()

  constructor(hub: Hub, options: MemoryNodeOptions) {
    this.self = options.id
    this.agent = options.agent ?? 'halley'
    this.#hub = hub
    this.#events = options.events
    this.#maxFrameBytes = options.maxFrameBytes ?? NETWORK_OPTIONS.maxFrameBytes.default
    this.#maxQueuedBytes = options.maxQueuedBytes ?? NETWORK_OPTIONS.maxQueuedBytes.default
  }

  addresses(): string[] {
    return [`/memory/${this.self}/p2p/${this.self}`]
  }

  /**
   * As port.ts says, false means only that too many bytes wait. Other failures are reported as
   * events.
   */
  send(to: NodeId, first: Uint8Array, rest?: Uint8Array): boolean {
    if (!this.alive || this.#stopped) return true
    const frame = rest === undefined ? first : Buffer.concat([first, rest])
    const peer = to === this.self ? this : this.#hub.nodes.get(to)
    const queued = this.#queued.get(to) ?? 0
    if (frame.length > this.#maxFrameBytes)
      return this.#giveUp(to, 'FRAME_TOO_LARGE', 'the frame is too large')
    if (queued > 0 && queued + frame.length > this.#maxQueuedBytes) return false
    if (peer === undefined || !this.#hub.reach(this, peer))
      return this.#giveUp(to, 'UNREACHABLE', `cannot reach ${to}`)
    this.#queued.set(to, queued + frame.length)
    // The receiver gets its own copy, as it would from a socket.
    const bytes = Buffer.from(frame)
    setImmediate(() => {
      this.#queued.set(to, (this.#queued.get(to) ?? 0) - bytes.length)
      // A frame that is in flight when the connection breaks is lost without a report, as port.ts
      // allows.
      if (this.#hub.reach(this, peer) && !peer.#stopped) peer.#events.onFrame(this.self, bytes)
    })
    return true
  }

  async closest(key: string, count: number): Promise<NodeId[]> {
    return nearest(this.#hub.nodes.keys(), key, count)
  }

  /** Nothing to do: nodes in memory are found by their ids. */
  learn(): void {}

  peers() {
    const others = [...this.#hub.nodes.values()].filter((node) => node !== this)
    return others.map((node) => ({
      id: node.self,
      addresses: node.addresses(),
      connected: this.#connected.get(node.self) === node
    }))
  }

  neighbours() {
    return [...this.#hub.nodes.keys()].map((id) => ({ id, position: nodePosition(id) }))
  }

  async stop(): Promise<void> {
    this.#stopped = true
    // Frames that were sent before are delivered in the next turn of the event loop.
    await new Promise((resolve) => setImmediate(resolve))
    this.alive = false
    this.#hub.connect()
  }

  /**
   * Connects the peers that can be reached now, disconnects the others, and reports that as events.
   */
  update(): void {
    for (const [id, peer] of this.#connected) {
      if (this.#hub.nodes.get(id) === peer && this.#hub.reach(this, peer)) continue
      this.#connected.delete(id)
      this.#defer(() => this.#events.onDisconnected(id))
    }
    for (const [id, peer] of this.#hub.nodes) {
      if (peer === this || this.#connected.has(id) || !this.#hub.reach(this, peer)) continue
      this.#connected.set(id, peer)
      this.#defer(() => this.#events.onConnected(id, peer.agent))
    }
  }

  #giveUp(to: NodeId, code: NetworkError['code'], message: string): true {
    this.#defer(() =>
      this.#events.onUndeliverable(to, 1, new NetworkError(code, message, { peer: to }))
    )
    return true
  }

  /** Calls back later: never during a call of the node's methods, and not after a stop. */
  #defer(callback: () => void): void {
    setImmediate(() => {
      if (this.alive && !this.#stopped) callback()
    })
  }
}
