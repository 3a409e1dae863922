// Runs the handshake that admits or refuses a peer (access-control.ts). The initiator opens a
// stream, and each side sends a greeting that describes its cluster.
//
//   A ── greeting ──► B     greeting.ts decides whether the two are in the same cluster
//   A ◄── greeting ── B
//   A ── proofs ────► B     only if both have a secret (secret.ts)
//   A ◄──── proofs ── B
//
// The dialler initiates the first handshake. Either side repeats it when its greeting changes, as
// with a new cluster id or role.
//
// Invariants:
//   1. No greeting is sent before the peer's version is known. A node that is too old is refused
//      without one, so it cannot take this node for a member.
//   2. A peer's greeting is recorded only after the proofs that either side requires.
//   3. Handshakes may overlap. A handshake admits no node if this node's stored cluster has changed
//      since its own greeting was sent.
import { setTimeout as pause } from 'node:timers/promises'
import { isVisitorBy } from '@halley/membership'
import type { Stream } from '@libp2p/interface'
import { hangUp } from '../faults.ts'
import { openStream } from '../libp2p/dial.ts'
import { afterAdaptiveTimeout } from '../libp2p/timeouts.ts'
import { HANDSHAKE_PROTOCOL } from '../protocol.ts'
import type { ClusterId } from './cluster-id.ts'
import { Exchange } from './exchange.ts'
import type { Exclusion } from './exclusion.ts'
import {
  compareGreetings,
  explainMismatch,
  explainOutdated,
  type Greeting,
  type GreetingMismatch,
  isSameCluster,
  readGreeting,
  type StoredCluster
} from './greeting.ts'
import type { Mismatches } from './mismatches.ts'
import type { OwnGreeting } from './own-greeting.ts'
import type { AccessParts } from './parts.ts'
import type { PeerState } from './peer-states.ts'
import { isProven, prove, readProofs, type Transcript } from './secret.ts'

/** The time for a refused peer to read the reason, before the connection is closed. */
const CLOSE_DELAY_MS = 1_000

/** The two sides of a handshake. Their numbers are part of a proof (secret.ts). */
const INITIATOR = 0
const RESPONDER = 1

interface HandshakeParts extends AccessParts {
  readonly clusterId: ClusterId
  readonly ownGreeting: OwnGreeting
  readonly exclusion: Exclusion
  readonly mismatches: Mismatches
}

/** One handshake in progress. */
interface Handshake {
  readonly peer: PeerState
  /** This node's side. */
  readonly side: typeof INITIATOR | typeof RESPONDER
  readonly stream: Stream
  readonly exchange: Exchange
  /** The peer's version is known from earlier, so it is greeted before it has introduced itself. */
  readonly isEarly?: boolean
}

/** A greeting with its exact text, which the proofs cover. */
interface WireGreeting {
  readonly greeting: Greeting
  readonly text: string
}

interface SentGreeting extends WireGreeting {
  /** This node's cluster at that time. */
  readonly stored: StoredCluster
}

export class Handshakes {
  readonly #parts: HandshakeParts

  constructor(parts: HandshakeParts) {
    this.#parts = parts
  }

  // ── beginning a handshake ──

  /**
   * Waits for the handshake with a new peer, and starts one if necessary. Rejects if that is
   * interrupted.
   */
  async complete(peer: PeerState): Promise<void> {
    const { connection } = peer
    // The dialler starts the handshake. If that handshake fails at this end only, this node starts
    // another.
    if (connection.direction === 'inbound') {
      const timeout = pause(this.#parts.tuning.dialTimeoutMs, undefined, { ref: false })
      await Promise.race([peer.decided.promise, timeout])
    }
    const { earlyHandshake } = peer
    peer.earlyHandshake = undefined
    if (earlyHandshake !== undefined) await earlyHandshake
    else if (connection.status === 'open' && peer.awaitsGreeting) await this.#initiate(peer)
  }

  /** Greets the peer right behind this node's introduction, on the same stream. */
  initiateEarly(peer: PeerState, stream: Stream, exchange: Exchange): void {
    peer.earlyHandshake = this.#run({ peer, side: INITIATOR, stream, exchange, isEarly: true })
    // `complete` gets the error, unless the connection ends first.
    peer.earlyHandshake.catch(() => {})
  }

  respond(peer: PeerState, stream: Stream, exchange = new Exchange(stream)): Promise<void> {
    return this.#run({ peer, side: RESPONDER, stream, exchange })
  }

  /**
   * Starts another handshake with each chosen peer that has had one. A failure closes the
   * connection.
   */
  repeat(isChosen: (peer: PeerState) => boolean): void {
    for (const peer of this.#parts.peers.connected()) {
      if (!peer.hasHandshake || !isChosen(peer)) continue
      this.#initiate(peer).catch((error: Error) => hangUp(peer.connection, error.message))
    }
  }

  /** The first handshake continues on the stream of this node's introduction, if there is one. */
  async #initiate(peer: PeerState): Promise<void> {
    const { connection, introduced } = peer
    const { dialTimeoutMs } = this.#parts.tuning
    peer.introduced = undefined
    const stream =
      introduced?.stream ?? (await openStream(connection, HANDSHAKE_PROTOCOL, dialTimeoutMs))
    const exchange = introduced?.exchange ?? new Exchange(stream)
    await this.#run({ peer, side: INITIATOR, stream, exchange })
  }

  // ── its steps ──

  async #run(handshake: Handshake): Promise<void> {
    const { peer, stream } = handshake
    const cancel = afterAdaptiveTimeout(this.#parts.tuning.dialTimeoutMs, () =>
      stream.abort(new Error('the handshake took too long'))
    )
    peer.hasHandshake = true
    try {
      await this.#negotiate(handshake)
    } finally {
      cancel()
      // If that fails, the stream is gone already.
      stream.close().catch(() => {})
    }
  }

  async #negotiate(handshake: Handshake): Promise<void> {
    const { peer, side, exchange, isEarly } = handshake
    const { clusterId, ownGreeting } = this.#parts

    // Exchange the greetings. A node that may reclaim the peer (cluster-id.ts) listens first,
    // because its greeting depends on the peer's.
    let sent = isEarly ? this.#greet(handshake) : undefined
    const speaksHalley = await peer.speaksHalley.promise
    if (peer.verdict === 'refused') return
    const mayReclaim = side === INITIATOR && clusterId.isAtFormerAddress(peer.id)
    let received = mayReclaim ? await exchange.receive(parseGreeting) : undefined
    sent ??= this.#greet(handshake, received?.greeting)
    received ??= await exchange.receive(parseGreeting)
    const own = sent.greeting
    const other = received.greeting

    // Refuse a peer of another cluster, or one that lacks a required secret.
    const comparison = compareGreetings(own, other)
    this.#noteRoles(peer, own, other)
    if (comparison.is === 'refused') return this.#refuse(handshake, comparison.clash, own, other)
    let knowsSecret = false
    if (own.secret !== undefined && other.secret !== undefined) {
      knowsSecret = await this.#exchangeProofs(handshake, sent.text, received.text)
      const isRequired = own.secret === 'required' || other.secret === 'required'
      if (isRequired && !knowsSecret) return this.#refuse(handshake, 'secret', own, other)
    }

    // A peer that is not a Halley node is admitted like one without a greeting. This node neither
    // adopts its id nor waits for one.
    if (!speaksHalley && !isSameCluster(own, other)) return peer.decide('admitted')
    // A concurrent handshake has changed this node's cluster. That also started a new handshake on
    // this connection, which will decide.
    if (clusterId.stored !== sent.stored) return
    peer.greeting = other
    peer.knowsSecret = knowsSecret
    ownGreeting.noteExposure(peer, other)
    // Neither node has a cluster id yet. The verdict stays open until one of them gets an id, and
    // repeats the handshake.
    if (comparison.is === 'waiting') return clusterId.noteWaitingPeer(other.founder)

    peer.decide('admitted')
    if (speaksHalley && !other.isEmpty) clusterId.noteData()
    this.#updateOwnRole(peer, own, other)
    // A joining node cannot wait until the peer is enrolled: without an id, it would admit nodes of
    // two different clusters.
    if (comparison.adoptsId && !isSameCluster(own, other)) clusterId.adopt(peer, other)
    else if (peer.isEnrolled) clusterId.agreeWith(peer, other, () => ownGreeting.composeFor(peer))
    this.#compareSettings(peer, own, other)
  }

  #greet({ peer, exchange }: Handshake, found?: Greeting): SentGreeting {
    const greeting = this.#parts.ownGreeting.composeFor(peer, found)
    const { stored } = this.#parts.clusterId
    const text = exchange.send(greeting)
    return { greeting, text, stored }
  }

  /** Resolves to whether the peer knows a secret that this node knows, too. */
  async #exchangeProofs(
    { peer, side, exchange }: Handshake,
    sent: string,
    received: string
  ): Promise<boolean> {
    const { self, keys } = this.#parts
    if (side === INITIATOR) {
      const transcript: Transcript = { ids: [self, peer.id], greetings: [sent, received] }
      exchange.send(prove(keys, transcript, INITIATOR))
      return isProven(keys, transcript, RESPONDER, await exchange.receive(readProofs))
    }
    const transcript: Transcript = { ids: [peer.id, self], greetings: [received, sent] }
    const knowsSecret = isProven(keys, transcript, INITIATOR, await exchange.receive(readProofs))
    exchange.send(knowsSecret ? prove(keys, transcript, RESPONDER) : [])
    return knowsSecret
  }

  /**
   * Records whether each of the two nodes takes the other for a visiting node
   * (membership/src/overlay/roles.ts).
   */
  #noteRoles(peer: PeerState, own: Greeting, other: Greeting): void {
    const { peers, events } = this.#parts
    peer.seesVisitor = isVisitorBy(own, other)
    const isVisitor = isVisitorBy(other, own)
    if (peer.isVisitor === isVisitor) return
    for (const state of [peer, ...peers.ofPeer(peer.connection.remotePeer)])
      state.isVisitor = isVisitor
    events.onRole(peer.connection)
  }

  #updateOwnRole(peer: PeerState, own: Greeting, other: Greeting): void {
    const { role, vote, exclusion } = this.#parts
    if (!role.isDecided && own.role === 'newcomer') {
      // The vote comes before the role is set below. A node with the wrong quorum must stay a
      // visiting node, however short its probation is.
      vote?.joined(other.agreed)
      exclusion.check()
    }
    role.greeted(own, other)
    if (peer.seesVisitor !== role.isVisitor) this.repeat((one) => one === peer)
  }

  /**
   * Reports the differences that are no reason to refuse, so that a setting can change node by
   * node.
   */
  #compareSettings(peer: PeerState, own: Greeting, other: Greeting): void {
    const { exclusion, mismatches, role } = this.#parts
    // A new peer has no vote until it is enrolled.
    if (peer.isEnrolled) exclusion.check()
    // The requests of a visiting node use the homes' quorum, so its own may differ. A node on
    // probation still reports the difference itself.
    if (!role.mayStore || other.role === 'visitor') return
    const report = (clash: GreetingMismatch) =>
      mismatches.report(peer.id, clash, explainMismatch(clash, own, other, peer.description))
    if (own.quorum?.join() !== other.quorum?.join()) report('quorum')
    if (other.graceMs !== undefined && own.graceMs !== other.graceMs) report('grace')
  }

  // ── refusals ──

  #refuse(
    { peer, side }: Handshake,
    clash: GreetingMismatch,
    own: Greeting,
    other: Greeting
  ): void {
    const { exclusion, mismatches } = this.#parts
    const mismatch = mismatches.report(
      peer.id,
      clash,
      explainMismatch(clash, own, other, peer.description)
    )
    const wantsToJoin = own.isFree || isSameCluster(own, other)
    if (wantsToJoin) exclusion.noteRefusal(peer, mismatch)
    // The initiator closes first, because it has received everything.
    refuseAndClose(peer, side === INITIATOR ? 'now' : 'later')
  }

  refuseOutdated(peer: PeerState, why: string): void {
    const { exclusion, mismatches } = this.#parts
    const mismatch = mismatches.report(peer.id, 'version', explainOutdated(why, peer.description))
    exclusion.noteRefusal(peer, mismatch)
    // The delay keeps a peer that redials at once from doing so in a loop.
    refuseAndClose(peer, 'later')
  }

  /** Decides about a peer that has no handshake, and so cannot prove a secret. */
  decideStranger(peer: PeerState): void {
    if (this.#parts.ownGreeting.secret === 'required') refuseAndClose(peer, 'now')
    else peer.decide('admitted')
  }
}

function parseGreeting(text: string): WireGreeting {
  return { text, greeting: readGreeting(text) }
}

function refuseAndClose(peer: PeerState, when: 'now' | 'later'): void {
  const { connection } = peer
  peer.decide('refused')
  const close = (): void => {
    connection.close().catch((error: Error) => hangUp(connection, error.message))
  }
  if (when === 'now') close()
  else setTimeout(close, CLOSE_DELAY_MS).unref()
}
