// WebTorrent's tracker. A browser cannot accept connections, so it keeps a WebSocket open, and
// sends WebRTC offers with each announcement. The tracker passes each offer to another browser of
// the swarm, and the answer back.
//
//   browser A ──offer──► gateway 1 ──the ledger's log──► gateway 2 ──offer──► browser B
//             ◄─answer──           ◄────────────────────           ◄─answer──
//
// A browser stays in its swarms until its WebSocket closes, even if it does not announce itself
// again, as some clients do not.
//
// A place is one browser in one swarm: an info-hash with a peer id. Each place belongs to one
// connection. Browsers learn each other's peer ids, so another connection gets a place only if its
// holder does not answer a ping, as after a change of network.
//
// The `table` has the swarms of all gateways, and the `ledger` replicates it. `Ledger.commit` runs
// a change once the table is up to date, and resolves when that is durable.
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import { every } from '@halley/clock'
import { holderOf } from '@halley/mainline'
import { Shares } from '@halley/membership'
import { answerPings } from '@halley/network/pongs'
import { type WebSocket, WebSocketServer } from 'ws'
import { BittorrentError, refused, tolerateOutage } from '../errors.ts'
import { programOf } from '../inspect/clients.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { Announcement } from '../swarms.ts'
import type { SwarmTable } from '../table/swarm-table.ts'
import { filesOf, type TrackerCore, UNREGISTERED } from './core.ts'
import { WEB } from './limits.ts'
import { type Json, parseJson, parseRequest, type Signal, type WebRequest } from './web-messages.ts'

/** What the handshake says of a client. */
export interface Visitor {
  readonly ip: string
  readonly passkey: string | undefined
  /** If this is set, every request of the client is answered with it. */
  readonly refusal?: BittorrentError
}

interface Connection extends Visitor {
  readonly socket: WebSocket
  /**
   * The connection's places: an info-hash and a peer id, as 40 characters. A client may use another
   * peer id for each torrent.
   */
  readonly places: Set<string>
  /** The places that the connection has asked for, while their holders are probed. */
  readonly claims: Map<string, Promise<void>>
  isAlive: boolean
  /** Set while the connection has to prove that it is alive, by answering a ping. */
  probe?: Promise<boolean> | undefined
  /** The cost of its refused messages since the last ping. */
  refused: number
}

/**
 * A message between gateways has the time, the place of the receiving browser, and the text for
 * that browser. A message without a text (`PROBE`) asks the browser's gateway to ping it.
 */
const TIME_BYTES = 6
const PLACE_BYTES = 40
const PROBE = ''

const IN_USE = 'peer_id is in use by another connection'

export class WebTracker {
  readonly #core: TrackerCore
  readonly #table: SwarmTable
  readonly #ledger: Ledger
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    autoPong: false,
    maxPayload: WEB.messageBytes
  })
  readonly #connections = new Set<Connection>()
  readonly #places = new Map<string, Connection>()
  readonly #open = new Shares(WEB.connections)
  readonly #timers = [every(WEB.pingMs, () => this.#ping()), every(WEB.renewMs, () => this.renew())]

  constructor(core: TrackerCore, table: SwarmTable, ledger: Ledger) {
    this.#core = core
    this.#table = table
    this.#ledger = ledger
  }

  get connections(): number {
    return this.#connections.size
  }

  /**
   * Accepts a WebSocket. A page cannot see why a handshake failed, so even a wrong key is refused
   * only in a message.
   * @throws BittorrentError SWARM_BUSY
   */
  upgrade(request: IncomingMessage, tcp: Duplex, head: Buffer, visitor: Visitor): void {
    const release = this.#open.tryTake([holderOf(visitor.ip)])
    if (release === undefined) throw new BittorrentError('SWARM_BUSY', 'too many WebSockets')
    tcp.once('close', release)
    this.#server.handleUpgrade(request, tcp, head, (socket) => {
      const connection: Connection = {
        ...visitor,
        socket,
        places: new Set(),
        claims: new Map(),
        isAlive: true,
        refused: 0
      }
      if (this.#connections.add(connection).size === 1)
        this.#ledger.listen((message) => this.#receive(message))
      socket.on('message', (data) =>
        this.#serve(connection, String(data)).catch(this.#core.counts.fault)
      )
      answerPings(socket)
      socket.on('pong', () => {
        connection.isAlive = true
      })
      // The library closes the socket after an invalid or oversized frame.
      socket.on('error', () => this.#core.counts.add('trackerRefused'))
      socket.on('close', () => this.#close(connection))
    })
  }

  /** Keeps connected browsers from expiring, as long as their keys are valid. */
  renew(): void {
    const { rules } = this.#core
    for (const [place, { passkey = '' }] of this.#places) {
      const key = rules.stateOf(passkey) === 'valid' ? passkey : undefined
      if (!rules.settings.private || key !== undefined)
        this.#update(place, { lifetimeMs: WEB.lifetimeMs, key })
    }
  }

  /** Removes the browsers of torrents that the policy no longer admits, and tells them so. */
  recheck(): void {
    for (const [place, connection] of this.#places) {
      const infoHash = place.slice(0, 20)
      if (this.#core.rules.admits(Buffer.from(infoHash, 'latin1'))) continue
      this.#leave(connection, place)
      this.#reply(connection, {
        action: 'announce',
        info_hash: infoHash,
        'failure reason': UNREGISTERED
      })
    }
  }

  stop(): void {
    for (const stop of this.#timers) stop()
    this.#server.close()
    for (const connection of this.#connections) {
      connection.socket.close(1001, 'the tracker is stopping')
      connection.socket.terminate()
      this.#close(connection)
    }
  }

  async #serve(connection: Connection, text: string): Promise<void> {
    connection.isAlive = true
    const cost = Math.ceil(text.length / WEB.requestBytes) || 1
    let json: Json = {}
    try {
      json = parseJson(text)
      if (connection.refusal !== undefined) throw connection.refusal
      const request = parseRequest(json)
      if (request.type === 'scrape') return await this.#scrape(connection, request.hashes)
      const leave = this.#core.enter(connection.ip, cost)
      try {
        await this.#core.rules.loading(connection.passkey)
        await (request.type === 'answer'
          ? this.#answer(connection, request)
          : this.#announce(connection, request))
      } finally {
        leave()
      }
    } catch (error) {
      connection.refused += cost
      if (connection.refused > WEB.refusals) return connection.socket.terminate()
      // Clients close a socket that sends no action, and show a failure only with the info-hash of
      // their torrent.
      const action = json.action === 'scrape' ? 'scrape' : 'announce'
      const infoHash = typeof json.info_hash === 'string' ? json.info_hash.slice(0, 20) : undefined
      this.#reply(connection, {
        action,
        info_hash: infoHash,
        'failure reason': this.#core.reasonOf(error)
      })
    }
  }

  async #announce(
    connection: Connection,
    request: WebRequest & { type: 'announce' }
  ): Promise<void> {
    const { ip, passkey, places, claims } = connection
    const { infoHash, peerId, event, isSeed, offers } = request
    const place = placeOf(infoHash, peerId)
    if (event !== 'stopped' && !places.has(place) && !claims.has(place)) {
      this.#core.check(passkey, infoHash)
      const claim = this.#claim(infoHash, peerId).finally(() => claims.delete(place))
      claims.set(place, claim)
    }
    // Later announcements wait too, and so keep their order.
    await claims.get(place)
    if (!this.#connections.has(connection)) return
    if (!places.has(place) && places.size >= WEB.swarms)
      throw refused(`at most ${WEB.swarms} torrents on one connection`)
    const stored = this.#core.store(
      { ip, port: 0 },
      { ...request, passkey },
      WEB.lifetimeMs,
      (what) => {
        // Only the holder of a place can give it up.
        if (event === 'stopped' && !places.has(place)) return this.#ledger.commitLazily()
        // The place is taken from its holder so far, which may be this connection.
        this.#places.get(place)?.places.delete(place)
        if (event === 'stopped') this.#places.delete(place)
        else {
          this.#places.set(place, connection)
          places.add(place)
        }
        return this.#table.announce(infoHash, { browser: peerId }, what)
      }
    )
    const outage = await stored.then(() => undefined, tolerateOutage)
    const max = event === 'stopped' ? 0 : offers.length
    const { ids, counts } = this.#table.browsers(infoHash, peerId, { max, seedsFirst: !isSeed })
    // The rule is that of `TrackerCore.offerInOutage`.
    if (outage !== undefined && (ids.length === 0 || event === 'completed')) throw outage
    if (outage === undefined) this.#core.counts.announced('websocket', ip, programOf(peerId))
    else this.#core.counts.add('trackerFailures')
    const interval = this.#core.vary(
      Math.min(this.#core.rules.settings.interval, WEB.intervalSeconds)
    )
    const answer = { interval, complete: counts.seeds, incomplete: counts.leechers }
    this.#reply(connection, {
      action: 'announce',
      info_hash: infoHash.toString('latin1'),
      ...answer
    })
    await Promise.all(ids.map((to, at) => this.#signal(request, to, 'offer', offers[at] as Signal)))
  }

  /** Resolves if no live connection has this peer id. @throws BittorrentError TRACKER_REFUSED */
  async #claim(infoHash: Buffer, peerId: Buffer): Promise<void> {
    const holder = this.#places.get(placeOf(infoHash, peerId))
    if (holder !== undefined && (await this.#probe(holder))) throw refused(IN_USE)
    // In an outage the other gateways cannot be asked, and the claim succeeds.
    if ((await this.#table.catchUp().catch(tolerateOutage)) !== undefined) return
    if (this.#table.announcedElsewhere(infoHash, peerId) === undefined) return
    await this.#forward(infoHash, peerId, PROBE)
    // If the browser that holds the place is alive, its gateway announces it again. If it is dead,
    // its gateway removes it. A gateway that has crashed does neither, and the claim then succeeds
    // after the last poll.
    const before = this.#table.announcedElsewhere(infoHash, peerId)
    for (let polls = 0; before !== undefined && polls < 2 * WEB.probePolls; polls++) {
      await setTimeout(WEB.pollMs)
      const now = this.#table.announcedElsewhere(infoHash, peerId)
      if (now === undefined) return
      if (now !== before) throw refused(IN_USE)
    }
  }

  /** Whether a connection answers a ping. If not, it is closed. */
  #probe(connection: Connection): Promise<boolean> {
    const probe = async () => {
      connection.isAlive = false
      connection.socket.ping()
      // Time is counted in polls, so that a pause of this process is not mistaken for the client's
      // silence.
      const isSilent = () => !connection.isAlive && this.#connections.has(connection)
      for (let polls = 0; polls < WEB.probePolls && isSilent(); polls++)
        await setTimeout(WEB.pollMs)
      connection.probe = undefined
      if (connection.isAlive && this.#connections.has(connection)) return true
      connection.socket.terminate()
      this.#close(connection)
      return false
    }
    connection.probe ??= probe()
    return connection.probe
  }

  // The peer id is not compared with the connection's, because some versions of libtorrent answer
  // with another one.
  #answer(
    { passkey }: Connection,
    request: WebRequest & { type: 'answer' }
  ): Promise<void> | undefined {
    this.#core.check(passkey, request.infoHash)
    return this.#signal(request, request.to, 'answer', request.answer)
  }

  async #scrape(connection: Connection, hashes: readonly Buffer[]): Promise<void> {
    const all = await this.#core.scrape(connection.ip, hashes, connection.passkey, this.#table)
    this.#reply(connection, { action: 'scrape', files: filesOf(hashes, all) })
  }

  /** Passes on an offer or an answer. @returns a promise if the receiver is at another gateway */
  #signal(
    { infoHash, peerId }: { readonly infoHash: Buffer; readonly peerId: Buffer },
    to: Buffer,
    type: 'offer' | 'answer',
    { offerId, sdp }: Signal
  ): Promise<void> | undefined {
    const sender = { info_hash: infoHash.toString('latin1'), peer_id: peerId.toString('latin1') }
    const text = JSON.stringify({
      action: 'announce',
      ...sender,
      offer_id: offerId,
      [type]: { type, sdp }
    })
    const receiver = this.#places.get(placeOf(infoHash, to))
    this.#core.counts.add('trackerSignals')
    if (receiver === undefined || this.#table.announcedElsewhere(infoHash, to) !== undefined)
      return this.#forward(infoHash, to, text)
    return void this.#send(receiver, text)
  }

  /**
   * Sends a text to a browser through the ledger, if the browser is connected to another gateway.
   */
  #forward(infoHash: Buffer, to: Buffer, text: string): Promise<void> {
    return this.#ledger.commit(() => {
      if (this.#table.announcedElsewhere(infoHash, to) === undefined) return
      const message = Buffer.concat([Buffer.alloc(TIME_BYTES), infoHash, to, Buffer.from(text)])
      message.writeUIntBE(this.#ledger.now, 0, TIME_BYTES)
      this.#ledger.send(message)
    })
  }

  #receive(message: Buffer): void {
    const end = TIME_BYTES + PLACE_BYTES
    const place = message.toString('latin1', TIME_BYTES, end)
    const receiver = this.#places.get(place)
    if (
      receiver === undefined ||
      this.#ledger.now - message.readUIntBE(0, TIME_BYTES) > WEB.signalMs
    )
      return
    if (message.length > end) this.#send(receiver, message.toString('utf8', end))
    else
      void this.#probe(receiver).then(
        (isAlive) => isAlive && this.#update(place, { lifetimeMs: WEB.lifetimeMs })
      )
  }

  #reply(connection: Connection, message: Json): void {
    this.#send(connection, JSON.stringify(message))
  }

  #send({ socket }: Connection, text: string): void {
    if (socket.bufferedAmount > WEB.unreadBytes) socket.terminate()
    else socket.send(text)
  }

  #close(connection: Connection): void {
    if (!this.#connections.delete(connection)) return
    for (const place of connection.places) this.#leave(connection, place)
    if (this.#connections.size === 0) this.#ledger.listen(undefined)
  }

  #leave({ places }: Connection, place: string): void {
    places.delete(place)
    this.#places.delete(place)
    this.#update(place, { event: 'stopped' })
  }

  #update(place: string, what: Announcement): void {
    const bytes = Buffer.from(place, 'latin1')
    // If this fails, which the ledger counts, the peer expires.
    this.#table.update(bytes.subarray(0, 20), bytes.subarray(20), what).catch(() => {})
  }

  #ping(): void {
    for (const connection of this.#connections) {
      if (connection.probe !== undefined) continue
      if (connection.isAlive) connection.socket.ping()
      else connection.socket.terminate()
      connection.isAlive = false
      connection.refused = 0
    }
  }
}

function placeOf(infoHash: Buffer, peerId: Buffer): string {
  return infoHash.toString('latin1') + peerId.toString('latin1')
}
