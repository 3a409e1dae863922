// Lets a swarm (`topics.join`) find its peers through the Mainline DHT, and connect to them without
// a server. A node loads this when it first joins a topic with the option `mainline`.
//
// A meeting is this work for one topic. rendezvous.ts finds the peers and opens UDP paths through
// their NATs, by sending packets that are called knocks. connections.ts makes connections on those
// paths.
//
// Each topic has a UDP socket of its own. So a peer that joins again is listed at a new port, where
// the others knock at once.
//
// Rates, for all topics together: 20 queries a second after a burst of 50, and 2 a second to one
// node after 10; 20 knocks a second after a burst of 100. In each version of IP, a topic at rest
// needs a query every 2.5 s, and a lookup every five minutes.

import { TokenBucket } from '@halley/basics'
import { guarded } from '@halley/clock'
import type { Channel, ChannelListener, NodeLibp2p } from '@halley/network'
import { directConnections, UdpSocket } from '@halley/network/direct'
import { canonicalIp } from '../addresses.ts'
import { Bootstrap } from '../client/bootstrap.ts'
import { MACHINE_CLOCK as clock } from '../client/clock.ts'
import { Pace } from '../client/pace.ts'
import { Connections } from './connections.ts'
import { Rendezvous, type RendezvousOptions } from './rendezvous.ts'

export type MeetingOptions = ChannelListener &
  Pick<RendezvousOptions, 'infoHash' | 'key' | 'accepts' | 'onWarning'>

/** The peers of one topic that this node has met through Mainline. */
export interface Meeting {
  readonly state: Rendezvous['state']
  /**
   * The peers that have a working path and accept a dial. `ageMs` is the time since that path began
   * to work.
   */
  peers(): { readonly id: string; readonly multiaddrs: never[]; readonly ageMs: number }[]
  /** Whether a path to the peer works. */
  reaches(peer: string): boolean
  /** @throws Error if the peer cannot be reached */
  open(peer: string, signal: AbortSignal): Promise<Channel>
  close(): Promise<void>
}

/** The rate limit of the knocks at listed addresses, for all topics together. */
const KNOCKS = { size: 100, gain: 20, everyMs: 1_000 }

/** Returns a function that begins a meeting. @throws MainlineError ADDRESS_INVALID */
export function meetings(
  host: NodeLibp2p,
  bootstrap: readonly string[] | undefined
): (options: MeetingOptions) => Promise<Meeting> {
  const shared = {
    self: host.peerId.toString(),
    bootstrap: new Bootstrap(bootstrap, clock),
    pace: new Pace(clock),
    knocks: new TokenBucket(KNOCKS),
    clock
  }
  const secureOn = directConnections(host)
  return async (options) => {
    const socket = await UdpSocket.open()
    const closing = new AbortController()
    const common = { ...shared, ...options, signal: closing.signal }
    const rendezvous: Rendezvous = new Rendezvous({
      ...common,
      send: (packet, { ip, port }) => socket.send(packet, { host: ip, port }),
      onPath: options.onChange,
      onState: options.onChange,
      onStream: (packet, path) => connections.receive(packet, path)
    })
    const { paths } = rendezvous
    const connections = new Connections({ ...common, paths, secure: secureOn(socket) })
    socket.onPacket = guarded((packet, { host, port }) => {
      if (!closing.signal.aborted) rendezvous.receive(packet, { ip: canonicalIp(host), port })
    })
    rendezvous.run().catch(options.onWarning)
    return {
      get state() {
        return rendezvous.state
      },
      peers: () =>
        paths.working
          .filter(({ accepts }) => accepts)
          .sort((a, b) => a.since - b.since)
          .map(({ id, since }) => ({ id, multiaddrs: [], ageMs: clock.now() - since })),
      reaches: (peer) =>
        connections.live(peer) !== undefined || paths.working.some(({ id }) => id === peer),
      open: (peer, signal) => connections.openChannel(peer, signal),
      async close() {
        closing.abort()
        for (const path of paths.working) paths.send('bye', path)
        await connections.close()
        await socket.close()
      }
    }
  }
}
