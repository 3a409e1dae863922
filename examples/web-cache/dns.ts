// A DNS server that answers with the nearest proxies. Each proxy writes its address and network coordinates into a shared list.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv4, isIPv6 } from 'node:net'
import { decode, encode, type Packet } from 'dns-packet'
import { type Coordinate, distance, type HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { update } from '../front-end.ts'
import type { Proxies } from './proxies.aso.ts'

const KEY = 'web-cache/proxies'
const RENEW_MS = 20_000
/** Round-trip thresholds, like Coral's cluster levels. The proxies within the first threshold that has any count as near. */
const LEVELS_MS = [20, 60, Number.POSITIVE_INFINITY]
const ANSWERS = 4
const SECONDS = 20

const code = await readObject(new URL('./proxies.aso.ts', import.meta.url))

export class Directory {
  readonly #node: HalleyNode
  readonly #address: string
  #proxies: Proxies['proxies'] = {}

  constructor(node: HalleyNode, address: string, stopping: AbortSignal) {
    this.#node = node
    this.#address = address
    const renewing = setInterval(() => void this.#renew(), RENEW_MS)
    stopping.addEventListener('abort', () => clearInterval(renewing))
    void this.#renew()
  }

  /** The addresses of the nearest proxies that are up, in any order. */
  nearest(): string[] {
    const own = this.#node.coordinates()
    const away = new Set(this.#node.peers().flatMap(({ id, connected }) => (connected ? [] : [id])))
    const up = Object.entries(this.#proxies).filter(([id, { until }]) => until > Date.now() && !away.has(id))
    const known = up.map(([id, { address, place }]) => ({
      address,
      ms: id === this.#node.id ? 0 : own && place ? distance(own, place) : Number.POSITIVE_INFINITY
    }))
    const level = LEVELS_MS.find((limit) => known.some(({ ms }) => ms <= limit)) ?? 0
    const near = known.filter(({ ms }) => ms <= level).map(({ address }) => address)
    for (let at = near.length - 1; at > 0; at--) {
      const other = Math.floor(Math.random() * (at + 1))
      ;[near[at], near[other]] = [near[other]!, near[at]!]
    }
    return near.length === 0 ? [this.#address] : near.slice(0, ANSWERS)
  }

  async #renew(): Promise<void> {
    const place = this.#node.coordinates() as Coordinate | undefined
    const value = { id: this.#node.id, address: this.#address, ...(place && { place }) }
    try {
      this.#proxies = (await update(this.#node, KEY, code, value)) as Proxies['proxies']
    } catch (error) {
      // The next attempt follows soon, and proxies stay in the list for three of them.
      console.error(`list of proxies: ${(error as Error).message}`)
    }
  }
}

/** Answers the names of these sites with the nearest proxies, until the signal is aborted. */
export async function serveDns(
  listen: { readonly address: string; readonly port: number },
  sites: ReadonlyMap<string, URL>,
  directory: Directory,
  stopping: AbortSignal
): Promise<void> {
  const socket = createSocket(isIPv6(listen.address) ? 'udp6' : 'udp4')
  stopping.addEventListener('abort', () => socket.close())
  socket.on('message', (bytes, { port, address }) => {
    const answer = answerOf(bytes, sites, directory)
    if (answer !== undefined && port !== 0) socket.send(answer, port, address)
  })
  socket.bind(listen.port, listen.address)
  await once(socket, 'listening')
}

/** @returns undefined if the packet is not a query */
export function answerOf(
  bytes: Buffer,
  sites: ReadonlyMap<string, URL>,
  directory: Pick<Directory, 'nearest'>
): Buffer | undefined {
  let question: Packet
  try {
    question = decode(bytes)
  } catch {
    return undefined
  }
  const [asked, ...others] = question.questions ?? []
  if (question.type !== 'query' || asked === undefined || others.length > 0) return undefined
  const isOurs = sites.has(asked.name.toLowerCase())
  const isOfType = asked.type === 'A' ? isIPv4 : asked.type === 'AAAA' ? isIPv6 : () => false
  const addresses = isOurs ? directory.nearest().filter(isOfType) : []
  return encode({
    type: 'response',
    id: question.id ?? 0,
    // Authoritative, or refused.
    flags: ((question.flags ?? 0) & 0x0100) | (isOurs ? 0x0400 : 5),
    questions: [asked],
    answers: addresses.map((data) => ({ name: asked.name, type: asked.type as 'A', ttl: SECONDS, data }))
  })
}
