// Measures the round-trip time to the trackers' clients, if the choice of their peers depends on
// it. The shortest recent time counts, because queues and busy machines only add to it.
//
// By UDP, the age of a new connection id (connection-ids.ts) is a round trip. HTTP has nothing of
// the kind, so the gateway may probe: it opens a TCP connection to the announced port, as trackers
// do to detect NATs, and sends nothing. A refused connection takes a round trip too.
import { connect } from 'node:net'
import { LruMap } from '@halley/basics'
import { type Endpoint, showEndpoint } from '@halley/mainline'
import { TIMING } from './limits.ts'

export class ClientTimes {
  readonly #now: () => number
  /** `ms` is infinite if a probe has had no reply. */
  readonly #times = new LruMap<string, { ms: number | Promise<number>; readonly at: number }>(
    TIMING.clients
  )
  #probes = 0

  constructor(now: () => number) {
    this.#now = now
  }

  /**
   * The round-trip time to a client, or undefined if it is unknown.
   * @param sampleMs a time that is at least one round trip
   */
  async of(
    client: Endpoint,
    sampleMs: number | undefined,
    mayProbe: boolean
  ): Promise<number | undefined> {
    const name = showEndpoint(client)
    let time = this.#times.get(name)
    if (time === undefined || this.#now() - time.at > TIMING.keptMs) {
      const canProbe = mayProbe && client.port > 0 && this.#probes < TIMING.probes
      const ms = canProbe ? this.#shortest(client, sampleMs) : sampleMs
      if (ms === undefined) return undefined
      time = { ms, at: this.#now() }
      this.#times.set(name, time)
    }
    time.ms = Math.min(await time.ms, sampleMs ?? Number.POSITIVE_INFINITY)
    return Number.isFinite(time.ms) ? time.ms : undefined
  }

  /**
   * Probes until it has a short time, enough samples, or no reply. A long time may be due to a
   * pause of the gateway or the client, and so is measured again.
   */
  async #shortest(client: Endpoint, sampleMs: number | undefined): Promise<number> {
    const times = sampleMs === undefined ? [] : [sampleMs]
    while (
      times.length < TIMING.samples &&
      times.every((ms) => ms > TIMING.shortMs && Number.isFinite(ms))
    )
      times.push(await this.#probe(client))
    return Math.min(...times)
  }

  async #probe({ ip, port }: Endpoint): Promise<number> {
    this.#probes++
    const begun = this.#now()
    const socket = connect({ host: ip, port, timeout: TIMING.probeMs })
    const hasReplied = await new Promise<boolean>((resolve) => {
      socket.on('connect', () => resolve(true))
      socket.on('timeout', () => resolve(false))
      socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED'))
    })
    socket.destroy()
    this.#probes--
    return hasReplied ? this.#now() - begun : Number.POSITIVE_INFINITY
  }
}
