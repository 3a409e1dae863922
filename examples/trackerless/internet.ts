// A simulated internet for UDP: each packet arrives after the delay between its two hosts.
//
// It has a clock of its own, which jumps from one packet to the next. So the gateways measure the
// same round-trip times however busy the machine is, and a minute of traffic takes a few seconds.
import { setImmediate } from 'node:timers/promises'
import type { Transport } from '@halley/bittorrent'

export interface Endpoint {
  readonly ip: string
  readonly port: number
}

export type Receiver = (
  packet: Buffer,
  from: { readonly address: string; readonly port: number }
) => unknown

export class Internet implements Transport {
  readonly #delayMs: (from: string, to: string) => number
  /** Each host has one socket, so its address is enough to find it. */
  readonly #receivers = new Map<string, Receiver>()
  /** What will happen, the earliest first. */
  readonly #events: { readonly at: number; readonly happen: () => void }[] = []
  #time = 0
  #isRunning = false

  /** @param delayMs how long a packet takes from one address to another */
  constructor(delayMs: (from: string, to: string) => number) {
    this.#delayMs = delayMs
  }

  readonly now = (): number => this.#time

  readonly listen = async (local: Endpoint, received: Receiver) => {
    this.#receivers.set(local.ip, received)
    const from = { address: local.ip, port: local.port }
    return {
      local,
      send: (packet: Uint8Array, to: Endpoint) => {
        const copy = Buffer.from(packet)
        this.#after(this.#delayMs(local.ip, to.ip), () => this.#receivers.get(to.ip)?.(copy, from))
      },
      close: async () => void this.#receivers.delete(local.ip)
    }
  }

  /** Resolves after this much simulated time. */
  wait(ms: number): Promise<void> {
    return new Promise((resolve) => this.#after(ms, resolve))
  }

  #after(ms: number, happen: () => void): void {
    const at = this.#time + ms
    this.#events.splice(this.#events.findLastIndex((event) => event.at <= at) + 1, 0, {
      at,
      happen
    })
    if (!this.#isRunning) void this.#run()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    for (;;) {
      // A host may answer from a promise, and the clock must not move before it has.
      await setImmediate()
      const event = this.#events.shift()
      if (event === undefined) break
      this.#time = event.at
      event.happen()
    }
    this.#isRunning = false
  }
}
