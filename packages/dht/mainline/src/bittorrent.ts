// `halley-dht/bittorrent`: announces info-hashes in the Mainline DHT, and finds their peers.
import { setMaxListeners } from 'node:events'
import { type OptionNames, unknownOption } from '@halley/basics/spelling'
import { ModelError } from '@halley/model'
import { listenUdp } from '@halley/network/udp'
import { canonicalIp, type Endpoint, familyOf, showEndpoint } from './addresses.ts'
import { Announcement } from './client/announcement.ts'
import { Bootstrap } from './client/bootstrap.ts'
import { Client, type OnPeers } from './client/client.ts'
import { MACHINE_CLOCK as clock } from './client/clock.ts'
import { Pace } from './client/pace.ts'
import { MainlineError } from './errors.ts'
import { ID_BYTES } from './node-id.ts'

export interface MainlineOptions {
  /**
   * `HOST:PORT` of the nodes through which to enter the DHT. Default: the well-known public ones.
   */
  readonly bootstrap?: readonly string[] | undefined
}

export interface TorrentPeer {
  /** An IP address. */
  readonly host: string
  /** The port at which it serves the torrent. */
  readonly port: number
}

/**
 * A read-only node of [BitTorrent's Mainline DHT](../more/bittorrent-dht.md#from-a-program). An
 * info-hash is 20 bytes, or 40 hexadecimal digits.
 */
export interface Mainline extends AsyncDisposable {
  /**
   * Announces that this machine serves the torrent at a port, and renews that until `withdraw` or
   * `close`. Resolves when nodes have stored it, or when a `withdraw` or another `announce` ends it
   * first.
   * @throws Error MAINLINE_UNREACHABLE, and nothing is announced then
   */
  announce(infoHash: string | Uint8Array, port: number): Promise<void>
  /**
   * Stops renewing an announcement. Mainline cannot delete one, so it stays for up to 45 minutes.
   */
  withdraw(infoHash: string | Uint8Array): void
  /**
   * The peers that nodes list for the torrent. Anybody can add entries, and some are dead.
   * @throws Error MAINLINE_UNREACHABLE
   */
  find(infoHash: string | Uint8Array): Promise<TorrentPeer[]>
  /** Closes the socket, which keeps the process alive until then. */
  close(): Promise<void>
}

const OPTIONS: OptionNames<MainlineOptions> = { bootstrap: true }
/**
 * Once IPv4 or IPv6 has answered, the other version gets only this much longer, because many
 * machines lack one of them.
 */
const OTHER_FAMILY_MS = 2_000

/** Opens a UDP socket. Nothing is sent before the first call. */
export async function createMainline(options: MainlineOptions = {}): Promise<Mainline> {
  const mistake = unknownOption('createMainline', options, OPTIONS)
  if (mistake !== undefined) throw new ModelError('REQUEST_INVALID', mistake)
  const bootstrap = new Bootstrap(options.bootstrap, clock)
  const closing = new AbortController()
  const { signal } = closing
  setMaxListeners(0, signal)
  const listen = (ip: string) =>
    listenUdp(
      { ip, port: 0 },
      (packet, { address, port }) => {
        const ip = canonicalIp(address)
        clients[familyOf(ip) === 4 ? 0 : 1]?.receive(packet, { ip, port })
      },
      { isDualStack: true, onFault: (error) => process.emitWarning(error as Error) }
    )
  const shared = { bootstrap, clock, pace: new Pace(clock), signal }
  const send = (packet: Uint8Array, to: Endpoint): void => socket.send(packet, to)
  const clients = ([4, 6] as const).map((family) => new Client({ ...shared, family, send }))
  // A machine may lack IPv6.
  const socket = await listen('::').catch(() => listen('0.0.0.0'))
  const announced = new Map<string, AbortController>()

  /**
   * Runs `act` on the IPv4 client and on the IPv6 client, and waits for both. `act` resolves to
   * whether nodes have answered.
   * @throws MainlineError MAINLINE_UNREACHABLE if neither got an answer
   */
  async function inBothFamilies(act: (client: Client) => Promise<boolean>): Promise<void> {
    signal.throwIfAborted()
    const { promise: late, resolve } = Promise.withResolvers<void>()
    // The first family that gets an answer starts the timer. So `cancel` stays undefined if none
    // does.
    let cancel: (() => void) | undefined
    const acts = clients.map(async (client) => {
      if (await act(client)) cancel ??= clock.after(OTHER_FAMILY_MS, resolve)
    })
    await Promise.race([Promise.all(acts), late])
    cancel?.()
    signal.throwIfAborted()
    if (cancel === undefined) throw bootstrap.unreachable()
  }

  function withdraw(infoHash: string | Uint8Array): void {
    const name = bytesOf(infoHash).toString('hex')
    announced.get(name)?.abort()
    announced.delete(name)
  }

  async function close(): Promise<void> {
    closing.abort(new MainlineError('MAINLINE_CLOSED', 'this client of Mainline has been closed'))
    await socket.close()
  }

  return {
    async announce(given, port) {
      const infoHash = bytesOf(given)
      if (!Number.isInteger(port) || port < 1 || port > 65_535)
        throw new ModelError(
          'REQUEST_INVALID',
          'announce takes an info-hash, and a port from 1 to 65535'
        )
      withdraw(infoHash)
      const withdrawing = new AbortController()
      announced.set(infoHash.toString('hex'), withdrawing)
      const until = AbortSignal.any([signal, withdrawing.signal])
      await inBothFamilies(
        (client) =>
          new Promise((resolve, reject) => {
            const onRound = ({ length }: readonly unknown[]): void => resolve(length > 0)
            const announcement = new Announcement({
              client,
              clock,
              infoHash,
              port,
              onRound,
              signal: until
            })
            // `run` resolves when the announcement is withdrawn, which counts as success.
            announcement.run().then(() => resolve(true), reject)
          })
      ).catch((error: unknown) => {
        withdrawing.abort()
        throw error
      })
    },
    withdraw,
    async find(given) {
      const infoHash = bytesOf(given)
      const found = new Map<string, TorrentPeer>()
      const onPeers: OnPeers = (peers) => {
        for (const peer of peers) found.set(showEndpoint(peer), { host: peer.ip, port: peer.port })
      }
      await inBothFamilies(async (client) => (await client.lookUp(infoHash, onPeers)).length > 0)
      return [...found.values()]
    },
    close,
    [Symbol.asyncDispose]: close
  }
}

function bytesOf(infoHash: unknown): Buffer {
  if (infoHash instanceof Uint8Array && infoHash.length === ID_BYTES) return Buffer.from(infoHash)
  if (typeof infoHash === 'string' && /^[\da-f]{40}$/i.test(infoHash.trim()))
    return Buffer.from(infoHash.trim(), 'hex')
  throw new MainlineError('INFO_HASH_INVALID', 'an info-hash is 20 bytes, or 40 hexadecimal digits')
}
