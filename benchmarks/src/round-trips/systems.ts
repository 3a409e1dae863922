// What the suite `round-trips` asks of each system: nodes that store, and visitors that do not.
import { hash } from 'node:crypto'
import { createPairs } from '../systems/signer.ts'

export interface Endpoint {
  readonly host: string
  readonly port: number
}

/** Each rejects if it fails. The reads resolve to whether they have found what was written. */
export interface Visitor {
  put(key: string): Promise<unknown>
  get(key: string): Promise<boolean>
  putObject?(key: string): Promise<unknown>
  announce?(topic: string): Promise<unknown>
  find?(topic: string): Promise<boolean>
  /** Resolves when the node has joined. */
  joined(): Promise<unknown>
  stop(): Promise<void>
}

export interface System {
  /**
   * Starts a node that runs until the process ends. The one at the bootstrap address founds the
   * network.
   */
  serve(at: Endpoint, isFirst: boolean): Promise<unknown>
  /** Resolves as soon as the node takes requests. */
  visit(): Promise<Visitor>
}

const VALUE = 'value'
const ANY_ADDRESS = '/ip4/0.0.0.0/tcp/0'

export const addressOf = ({ host, port }: Endpoint): string => `/ip4/${host}/tcp/${port}`

/** @param from the module of Halley */
async function halley(first: Endpoint, from: string): Promise<System> {
  const { createNode } = (await import(from)) as typeof import('halley')
  const bootstrap = [addressOf(first)]
  return {
    serve: (at, isFirst) =>
      createNode({
        listen: [addressOf(at)],
        bootstrap: isFirst ? [] : bootstrap,
        workers: 1,
        tuning: { probationMs: 1_000 }
      }),
    async visit() {
      const node = await createNode({ bootstrap, visitor: true, listen: [ANY_ADDRESS] })
      return {
        put: (key) => node.put(key, { value: VALUE }),
        putObject: (key) => node.put(key, { code: `export default { onGet: () => '${VALUE}' }` }),
        get: async (key) => (await node.get(key)).value === VALUE,
        announce: (topic) => node.topics.announce(topic),
        find: async (topic) => (await node.topics.find(topic)).length > 0,
        joined: async () => {},
        stop: () => node.stop()
      }
    }
  }
}

async function hyperdht(first: Endpoint): Promise<System> {
  const { default: HyperDht } = await import('hyperdht')
  const [bootstrap, pairOf] = [[first], createPairs()]
  const hashOf = (topic: string) => hash('sha256', topic, 'buffer')
  return {
    serve({ host, port }, isFirst) {
      if (isFirst) return HyperDht.bootstrapper(port, host).fullyBootstrapped()
      return new HyperDht({
        bootstrap,
        port,
        ephemeral: false,
        firewalled: false
      }).fullyBootstrapped()
    },
    async visit() {
      const node = new HyperDht({ bootstrap, ephemeral: true })
      const put = (key: string) => node.mutablePut(pairOf(key), Buffer.from(VALUE), { seq: 0 })
      return {
        put,
        putObject: put,
        get: async (key) =>
          `${(await node.mutableGet(pairOf(key).publicKey, { latest: true }))?.value}` === VALUE,
        announce: (topic) => node.announce(hashOf(topic), node.defaultKeyPair).finished(),
        find: async (topic) =>
          (await Array.fromAsync(node.lookup(hashOf(topic)))).some(({ peers }) => peers.length > 0),
        joined: () => node.fullyBootstrapped(),
        stop: () => node.destroy()
      }
    }
  }
}

async function kadDht(first: Endpoint): Promise<System> {
  const { startAt } = await import('../systems/kad-dht.ts')
  // With libp2p's pings of all connections, the nodes use up the cores, and requests would be
  // delayed. So the pings are off.
  const pings = { enabled: false }
  const bootstrap = [addressOf(first)]
  return {
    serve: (at, isFirst) => startAt(addressOf(at), isFirst ? [] : bootstrap, false, pings),
    async visit() {
      const node = await startAt(ANY_ADDRESS, bootstrap, true, pings)
      return {
        ...node,
        put: (key) => node.put(key, Buffer.from(VALUE)),
        get: async (key) => Buffer.from(VALUE).equals((await node.get(key)) as Uint8Array)
      }
    }
  }
}

export const SYSTEMS = { halley, hyperdht, 'kad-dht': kadDht }
