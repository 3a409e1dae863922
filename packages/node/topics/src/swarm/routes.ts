// Opens channels from one swarm to its peers, for dialler.ts. There are two routes: the node's own
// libp2p connections, which may lead through a relay, and the direct UDP paths that a meeting
// through Mainline opens (@halley/mainline/meetings).
import type { Meeting, MeetingOptions } from '@halley/mainline/meetings'
import type { Channel, Channels } from '@halley/network'
import type { TopicPeer } from '../topics.ts'

export type Meet = (options: MeetingOptions) => Promise<Meeting>

export class Routes {
  readonly #channels: Channels
  readonly #begun: Promise<void> | undefined
  #meeting: Meeting | undefined
  #failure: Error | undefined
  /**
   * A callback for each dial through libp2p that is in progress. It switches the dial to a Mainline
   * path if one opens first.
   */
  readonly #hopeful = new Set<() => void>()

  constructor(channels: Channels, meet: Meet | undefined, options: MeetingOptions) {
    this.#channels = channels
    const onChange = (): void => {
      for (const look of this.#hopeful) look()
      options.onChange()
    }
    this.#begun = meet?.({ ...options, onChange }).then(
      (meeting) => {
        this.#meeting = meeting
      },
      (error: Error) => {
        this.#failure = error
        options.onWarning(error)
        onChange()
      }
    )
  }

  /** How far the first search of Mainline is. Undefined if the node does not use it. */
  get mainline(): Meeting['state'] | undefined {
    return this.#begun && (this.#failure ?? this.#meeting?.state ?? 'searching')
  }

  mainlinePeers(): ReturnType<Meeting['peers']> {
    return this.#meeting?.peers() ?? []
  }

  hasDirect(id: string): boolean {
    return this.#channels.hasDirect(id) || this.#meeting?.reaches(id) === true
  }

  /** Prefers a direct connection. @throws Error if the peer cannot be reached */
  async open(
    id: string,
    addresses: TopicPeer['multiaddrs'],
    signal: AbortSignal
  ): Promise<Channel> {
    const meeting = this.#meeting
    if (meeting === undefined || this.#channels.hasDirect(id))
      return this.#channels.open(id, addresses, signal)
    if (meeting.reaches(id))
      return meeting.open(id, signal).catch(() => this.#channels.open(id, addresses, signal))
    const overtaken = new AbortController()
    const look = (): void => void (meeting.reaches(id) && overtaken.abort())
    this.#hopeful.add(look)
    try {
      return await this.#channels.open(id, addresses, AbortSignal.any([signal, overtaken.signal]))
    } catch {
      // The dial was overtaken by a path, or has failed. Even then, a path that has fallen quiet
      // may work again.
      return await meeting.open(id, signal)
    } finally {
      this.#hopeful.delete(look)
    }
  }

  async close(): Promise<void> {
    await this.#begun
    await this.#meeting?.close()
  }
}
