// A keeper over a node that records its requests, and answers as the test says.
import { setImmediate } from 'node:timers/promises'
import { compactOf, type Endpoint, readCompact } from '@halley/mainline'
import { HalleyError, type Value } from 'halley'
import { type KeeperNode, type KeeperOptions, SwarmKeeper } from '../../src/swarm/keeper.ts'

export const CLIENT = { ip: '192.168.0.99', port: 1 }
export const WANT = { max: 50, family: 4 } as const
export const hash = (at: number) => Buffer.from(at.toString(16).padStart(40, '0'), 'hex')
export const atPort = (port: number, ip = '10.0.0.1') => ({ ip, port })
export const portsOf = (peers: readonly Endpoint[]) => peers.map(({ port }) => port)
export const range = (length: number, from = 1) => Array.from({ length }, (_, at) => from + at)
export const fail = (code: string): never => {
  throw new HalleyError(code as 'BUSY', 'planted')
}
/** Lets all promises settle that need no timer. */
export const idle = () => setImmediate()

/** An object's answer. Peers are named by their ports. */
export function view(leechers: number[], seeds: number[] = [], branches = 0): Value {
  const bytes = (ports: number[]) =>
    new Uint8Array(Buffer.concat(ports.map((port) => compactOf(atPort(port)))))
  return { seeds: bytes(seeds), leechers: bytes(leechers), branches }
}

export function stubbedKeeper(options: Partial<KeeperOptions> = {}) {
  const puts: {
    swarm: number
    ports: number[]
    kinds: number[]
    gone: number[]
    completed: number
    creates: boolean
  }[] = []
  const gets: { key: string; payload?: Value; ownCopy?: boolean }[] = []
  const stub = {
    puts,
    gets,
    now: 1e6,
    onPut: (): unknown => undefined,
    onGet: (_get: (typeof gets)[number]): Value | undefined | Promise<Value> => undefined
  }
  const node = {
    coordinates: () => undefined,
    async put(key: string, { value: { news }, code }: { value: { news: News }; code?: string }) {
      const split = (bytes: Uint8Array, width: number) =>
        range(bytes.length / width, 0).map((at) => bytes.subarray(at * width, (at + 1) * width))
      const ports = (records: Uint8Array[]) =>
        records.map((record) => readCompact(record, 0, 4).port)
      const records = split(news.peers, 16)
      puts.push({
        swarm: Number.parseInt(key.split('/')[2]!, 16),
        ports: ports(records),
        kinds: records.map((record) => record[8]!),
        gone: ports(split(news.gone, 6)),
        completed: news.completed,
        creates: code !== undefined
      })
      await stub.onPut()
    },
    async get(key: string, asked: object) {
      gets.push({ key, ...asked })
      const value = await stub.onGet({ key, ...asked })
      return { found: value !== undefined, value }
    }
  }
  const keeper = new SwarmKeeper(node as unknown as KeeperNode, {
    code: '',
    now: () => stub.now,
    ...options
  })
  return Object.assign(stub, { keeper })
}

type News = { peers: Uint8Array; gone: Uint8Array; completed: number }
