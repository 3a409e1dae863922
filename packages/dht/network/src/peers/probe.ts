// Finds out whether a peer really stores objects. Anybody can advertise Halley's protocol. If that
// were enough, it would be chosen as a replica, and get a vote on settings and clocks. So a new
// peer is first sent a read (the probe), and counts as a node once it has answered.
//
// The code that created the network supplies the frames, because the network does not read
// messages. But probes are answered in this file, not by that code: nodes that start together would
// otherwise wait for each other.
import type { ProbeFrames } from '../cluster/greeting.ts'
import type { NodeId } from '../port.ts'

export class Probe {
  readonly #frames: ProbeFrames
  readonly #send: (to: NodeId, frame: Uint8Array) => void
  readonly #asked = new Map<NodeId, PromiseWithResolvers<boolean>>()

  constructor(frames: ProbeFrames, send: (to: NodeId, frame: Uint8Array) => void) {
    this.#frames = frames
    this.#send = send
  }

  /** Resolves to whether the peer answers in time. */
  async ask(peer: NodeId, ms: number): Promise<boolean> {
    const pending = this.#asked.get(peer)
    if (pending !== undefined) return pending.promise
    const answered = Promise.withResolvers<boolean>()
    const late = setTimeout(answered.resolve, ms, false).unref()
    this.#asked.set(peer, answered)
    this.#send(peer, this.#frames.request)
    try {
      return await answered.promise
    } finally {
      clearTimeout(late)
      this.#asked.delete(peer)
    }
  }

  /** Returns whether the frame belongs to a probe, and so is not passed on. */
  takes(from: NodeId, frame: Uint8Array): boolean {
    const { request, answer, isAnswer } = this.#frames
    if (frame.length === request.length && Buffer.compare(frame, request) === 0) {
      this.#send(from, answer)
      return true
    }
    const pending = this.#asked.get(from)
    if (pending === undefined || !isAnswer(frame)) return false
    pending.resolve(true)
    return true
  }
}
