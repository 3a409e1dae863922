// Tells a paused or starved peer from a dead connection, so that its connections are kept.
//
// Hanging up helps only if a new connection would do better. With a paused process it would not,
// and it is costly: all its peers keep dialling, and when it resumes it has to make a handshake
// with each of them before it can serve. So halfway through a silence, this node opens a bare TCP
// connection to the peer's port, and sends the first words of a handshake:
//
//   the connection is refused, or never opens   the process or the route is gone   hang up
//   the peer answers                            only the old connection is dead    hang up
//   the connection opens, and nobody answers    the process is not running         wait LONGEST_MS
//                                                                                  at most
//
// A paused peer is reported as lost at the same moment as a dead one, and as connected when it
// resumes. Only its socket stays open.
import { connect } from 'node:net'
import type { Connection } from '@libp2p/interface'
import { isPlainTcp } from '../datagrams/datagrams.ts'
import { onBytesOf, type SilenceTimer } from '../libp2p/heartbeats.ts'
import { afterAdaptiveTimeout } from '../libp2p/timeouts.ts'
import type { NodeId } from '../port.ts'
import { endpointOf, ipOf } from '../reach/own-networks.ts'

const LONGEST_MS = 30_000

/** The first message of multistream-select, with its length. Every libp2p listener repeats it. */
const GREETING = '\x13/multistream/1.0.0\n'

interface PausesInit {
  /** The addresses at which a node that stores objects has said that it listens. */
  readonly addressesOf: (peer: NodeId) => readonly string[]
  readonly onPaused: (peer: NodeId) => void
  readonly onResumed: (peer: NodeId) => void
}

export class Pauses {
  readonly #init: PausesInit
  readonly #paused = new WeakSet<Connection>()

  constructor(init: PausesInit) {
    this.#init = init
  }

  /** Whether the connection is only kept because its peer is paused. */
  has(connection: Connection): boolean {
    return this.#paused.has(connection)
  }

  /** Calls `giveUp` after `ms`, or after a multiple of that while the peer is paused. */
  readonly timer: SilenceTimer = (connection, ms, giveUp) => {
    // `judge` runs after each `ms` of silence. It gives up, or waits for another `ms`.
    let silentMs = 0
    const judge = (isPaused: boolean): void => {
      silentMs += ms
      if (!isPaused || silentMs >= LONGEST_MS) return giveUp()
      cancel = this.check(connection, ms, judge)
      if (!this.has(connection)) this.#keep(connection)
    }
    let cancel = this.check(connection, ms, judge)
    return () => cancel()
  }

  /**
   * Dials the peer after half of `ms`, and gives the verdict at its end. Returns a function that
   * cancels this.
   */
  check(connection: Connection, ms: number, onVerdict: (isPaused: boolean) => void): () => void {
    let trial: Trial | undefined
    let cancel = afterAdaptiveTimeout(ms / 2, () => {
      trial = this.#try(connection)
      cancel = afterAdaptiveTimeout(ms / 2, () => onVerdict(trial?.end() === 'ignored'))
    })
    return () => {
      cancel()
      trial?.end()
    }
  }

  /** Marks the connection as paused, until any bytes arrive on it. */
  #keep(connection: Connection): void {
    const peer = connection.remotePeer.toString()
    const stopListening = onBytesOf(connection, () => {
      stopListening()
      this.#paused.delete(connection)
      this.#init.onResumed(peer)
    })
    this.#paused.add(connection)
    this.#init.onPaused(peer)
  }

  /**
   * Opens the test connection, if the peer has a plain TCP port. Only the machine at the other end
   * of the connection is dialled, whatever addresses the peer has named.
   */
  #try({ direct, remotePeer, remoteAddr }: Connection): Trial | undefined {
    const ip = ipOf(remoteAddr)
    if (!direct || ip === undefined) return undefined
    const addresses = this.#init.addressesOf(remotePeer.toString())
    const address = addresses.find((one) => isPlainTcp(one) && ipOf(one) === ip)
    return address === undefined ? undefined : greet(address)
  }
}

type Reaction = 'unreachable' | 'ignored' | 'answered'

interface Trial {
  /** Closes the connection, and returns what has happened on it. */
  end(): Reaction
}

function greet(address: string): Trial {
  let reaction: Reaction = 'unreachable'
  const note = (seen: Reaction) => (): void => {
    reaction = seen
  }
  const socket = connect(endpointOf(address)).unref()
  socket.on('connect', note('ignored')).on('data', note('answered'))
  socket.on('end', note('answered')).on('error', note('unreachable'))
  socket.write(GREETING)
  return {
    end() {
      socket.destroy()
      return reaction
    }
  }
}
