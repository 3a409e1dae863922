// A UDP gateway for unmodified programs: forwards their datagrams to names, and brings the replies back.
import { randomBytes } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv6 } from 'node:net'
import type { Packet } from './trigger.aso.ts'
import type { Triggers } from './triggers.ts'

/** A session's idle timeout. */
const SILENCE_MS = 300_000
const SESSIONS = 1_000
const PORTS = 100
/** A datagram that repeats this often within a second is assumed to be in a forwarding loop. */
const REPETITIONS = 50

export interface Address {
  readonly address: string
  readonly port: number
}

/** A program with which datagrams are exchanged. */
interface Session {
  readonly give: (data: Uint8Array) => void
  readonly end: () => void
  timer?: NodeJS.Timeout
}

export class Datagrams {
  readonly #triggers: Triggers
  readonly #stopping: AbortSignal
  readonly #sessions = new Map<string, Session>()
  readonly #counts = new Map<string, number>()
  #ports = 0

  constructor(triggers: Triggers, stopping: AbortSignal) {
    this.#triggers = triggers
    this.#stopping = stopping
    const counting = setInterval(() => this.#counts.clear(), 1_000)
    stopping.addEventListener('abort', () => {
      clearInterval(counting)
      for (const { end } of this.#sessions.values()) end()
    })
  }

  /** Opens a port: what programs send there goes to the name, and the answers come back to them. @returns the port */
  async open(name: string, { address, port }: Address): Promise<number> {
    if (this.#ports >= PORTS) throw new Error(`this machine opens at most ${PORTS} ports`)
    this.#ports++
    const socket = socketFor(address)
    this.#stopping.addEventListener('abort', () => socket.close())
    socket.on('message', (data, from) => {
      this.#exchange(`${name}\n${from.address}\n${from.port}`, data, () => {
        const ended = new AbortController()
        const reply = `reply/${randomBytes(16).toString('base64url')}`
        const listening = this.#triggers.listen(reply, '', ended.signal)
        const bring = async () => {
          for await (const answer of await listening) socket.send(answer.data, from.port, from.address)
        }
        bring().catch((error) => console.error(`answers to ${from.address}: ${error.message}`))
        // An answer that arrives before anybody listens for it is lost. If listening fails, `bring` reports that.
        const ready = Promise.allSettled([listening])
        return {
          give: (given) => void ready.then(() => this.#send(name, { data: given, from: reply })),
          end: () => ended.abort()
        }
      })
    })
    socket.bind(port, address)
    await once(socket, 'listening')
    return socket.address().port
  }

  /** Delivers a packet to a local program, and forwards its replies to the sender. */
  deliver({ data, from }: Packet, to: Address): void {
    const count = `${to.address}\n${to.port}\n${Buffer.from(data).toString('latin1')}`
    const repetitions = (this.#counts.get(count) ?? 0) + 1
    this.#counts.set(count, repetitions)
    if (repetitions > REPETITIONS) return
    this.#exchange(`${from}\n${to.address}\n${to.port}`, data, () => {
      const socket = socketFor(to.address)
      socket.on('message', (answer) => {
        if (from !== undefined) this.#send(from, { data: answer })
      })
      return { give: (given) => socket.send(given, to.port, to.address), end: () => socket.close() }
    })
  }

  #exchange(key: string, data: Uint8Array, begin: () => Session): void {
    let session = this.#sessions.get(key)
    if (session === undefined) {
      if (this.#sessions.size >= SESSIONS) {
        // Logged at most once a second, because the counts are reset that often.
        if (!this.#counts.has('full')) console.error(`datagrams are dropped: there are ${SESSIONS} sessions`)
        return void this.#counts.set('full', 1)
      }
      session = begin()
      this.#sessions.set(key, session)
    }
    const { end } = session
    clearTimeout(session.timer)
    session.timer = setTimeout(() => {
      this.#sessions.delete(key)
      end()
    }, SILENCE_MS)
    session.timer.unref()
    session.give(data)
  }

  /** Errors are ignored, because UDP programs tolerate loss. */
  #send(name: string, packet: Packet): void {
    this.#triggers.send(name, { ...packet, data: new Uint8Array(packet.data) }).catch(() => {})
  }
}

function socketFor(address: string): Socket {
  // Without this, an error of one datagram would end the program.
  return createSocket(isIPv6(address) ? 'udp6' : 'udp4').on('error', () => {})
}
