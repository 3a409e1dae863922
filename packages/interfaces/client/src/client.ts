// The Halley client for web pages and other programs. It offers the methods of a node over a
// connection to a gateway.
//
//   const nodes = ['https://node1.example', 'https://node2.example']
//   const client = createClient({ nodes, token })
//   await client.update('visits', (count = 0) => count + 1)
//   await client.object<Seats>('seats', 'concert-7').book(12)
import type { AnyClass, AnyQueries, Remote, RemoteQueries } from '@halley/aso/remote'
import type { RoomHandle, RoomOptions } from '@halley/aso/room'
import { type AnyWorkflow, type Run, type RunMethods, runOf, type Workflow } from '@halley/aso/run'
import type { OptionNames } from '@halley/basics/spelling'
import { Caller, type CallerInit } from './caller.ts'
import { Connection, type Transport } from './connection.ts'
import { checked, HalleyError } from './errors.ts'
import { Hedging } from './hedging.ts'
import { Instances } from './instances.ts'
import { JWTS, type JwtSource, Jwts } from './jwt.ts'
import { KeySpace } from './key-space.ts'
import { checkOptions, refuseUnknown } from './options.ts'
import type { Memory } from './owned/memory.ts'
import { OwnedKeys } from './owned/owned-keys.ts'
import { gatewaySource } from './owned/source.ts'
import { Rooms } from './rooms/rooms.ts'
import type { ObjectOptions, QueryOptions } from './types.ts'
import type { User } from './user.ts'
import { fromJson, type Value } from './values.ts'

export interface ClientOptions {
  /**
   * Address of a node, such as `https://node1.example:7070` or `https://example.com/halley`, or a
   * list. If one fails, another is asked. Default: the address that the client was loaded from, or
   * else `http://127.0.0.1:7070`.
   */
  readonly nodes?: string | readonly string[]
  /** Access token, if the nodes require one. A token in a page is visible to all its visitors. */
  readonly token?: string
  /**
   * Signs all requests, so that handlers know who is calling: see `createUser`. Default: nobody.
   */
  readonly user?: User
  /**
   * Instead of `user`: the JWT of an [identity provider](../build/client.md#signing-in), or a
   * function that returns a fresh one. Default: none.
   */
  readonly jwt?: JwtSource
  /**
   * Id of the cluster that the user signs for, as `halley status` shows it. Default: the one that a
   * node reports.
   */
  readonly cluster?: string
  /**
   * Keeps what was seen of [owned keys](../build/owned.md), such as `localStorage`. Default: it is
   * forgotten when the program ends.
   */
  readonly memory?: Memory
  /** Milliseconds for a request, with all its attempts. Default: 10,000. */
  readonly timeoutMs?: number
}

const OPTION_NAMES: OptionNames<ClientOptions> = {
  nodes: true,
  token: true,
  user: true,
  jwt: true,
  cluster: true,
  memory: true,
  timeoutMs: true
}

/**
 * Creates a [client](../build/client.md) of the nodes in `nodes`.
 * @throws HalleyError REQUEST_INVALID for an unknown option, or if an entry of `nodes` is not an
 *   address
 */
export function createClient(options: ClientOptions = {}): Client {
  refuseUnknown('createClient', options, OPTION_NAMES)
  return new Client(options)
}

export interface Identity {
  /** The id of the user, as handlers see it in `caller.user`. Absent if the client has no user. */
  readonly user?: string
  /** The claims of a user who has [signed in](../build/client.md#signing-in). */
  readonly claims?: Readonly<Record<string, Value>>
}

export class Client extends KeySpace {
  /**
   * The client's methods for [ordered objects](../build/ordered.md). Each call takes effect once,
   * and is retried after any failure of a node.
   */
  readonly ordered: KeySpace
  /** [Owned keys](../build/owned.md), whose entries the client signs and verifies. */
  readonly owned: OwnedKeys
  readonly #init: CallerInit
  readonly #closing: AbortController
  readonly #instances: Instances
  readonly #rooms: Rooms
  readonly #connections: readonly Transport[]
  readonly #caller: Caller
  readonly #jwts: Jwts | undefined

  constructor({
    nodes = ownServer(),
    token,
    user,
    jwt,
    cluster,
    memory,
    timeoutMs = 10_000
  }: ClientOptions) {
    const addresses = [nodes].flat().map(addressOf)
    if (addresses.length === 0)
      throw new HalleyError('REQUEST_INVALID', 'a client needs the address of a node')
    if (user !== undefined && jwt !== undefined)
      throw new HalleyError('REQUEST_INVALID', 'a client has a `user` or a `jwt`, not both')
    // `connection` asks one node at a time, and the next if that fails. `hedging` also asks the
    // next while the first is slow, which is safe only for requests that take effect once wherever
    // they arrive. Owned keys use `oneForEach` to compare what several nodes show.
    const connection = new Connection(addresses, token)
    const oneForEach = addresses.map((address) => new Connection([address], token))
    const hedging = new Hedging(oneForEach, timeoutMs)
    const closing = new AbortController()
    const common = { user, jwt, closed: closing.signal, cluster, timeoutMs }
    super({ ...common, connection, isOrdered: false })
    this.ordered = new KeySpace({ ...common, connection: hedging, isOrdered: true })
    const sourceAt = (node: Transport) => gatewaySource(node, timeoutMs, closing.signal)
    // An address that is listed twice must not count as two gateways.
    const distinct = oneForEach.filter((_, at) => addresses.indexOf(addresses[at] as string) === at)
    // Rotate the list to start at the randomly preferred node, so that clients spread over the
    // nodes.
    distinct.push(...distinct.splice(0, hedging.preferred))
    this.owned = new OwnedKeys(
      sourceAt(connection),
      { user, memory },
      undefined,
      distinct.map(sourceAt)
    )
    this.#instances = new Instances({ ...common, connection: hedging })
    this.#rooms = new Rooms(hedging, common)
    this.#connections = [connection, hedging]
    this.#closing = closing
    this.#init = { ...common, connection }
    this.#caller = new Caller(this.#init)
    this.#jwts = Jwts.of(jwt)
    // React's hooks find the JWTs under this property.
    for (const owner of [this, this.#instances])
      Object.defineProperty(owner, JWTS, { value: this.#jwts })
  }

  /**
   * An instance of a class, whose methods are called as in `await client.object<Seats>('seats',
   * 'concert-7').book(12)`, and watched as in `seats.free.watch()`. This sends nothing yet. A call
   * is retried after any failure of a node, but not after an error of its method. The client's
   * calls on one instance run in the order in which they were made.
   */
  object<T = AnyClass>(name: string, id: string, options: ObjectOptions = {}): Remote<T> {
    return this.#instances.object(name, id, options)
  }

  /**
   * The [query functions](../build/indexes.md) of a class, which are called as in `await
   * client.queries<typeof Lot>('lot').endingSoon()`, and watched like methods. This sends nothing
   * yet.
   */
  queries<Class = AnyQueries>(name: string, options: QueryOptions = {}): RemoteQueries<Class> {
    return this.#instances.queries(name, options)
  }

  /**
   * Joins a [room](../build/rooms.md): an instance of a class that extends `Room`. After a failure
   * it joins again, at any node, and says that events may have been missed.
   * @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE for the presence or an argument
   */
  room<T = AnyClass>(name: string, id: string, options: RoomOptions<T> = {}): RoomHandle<T> {
    return this.#rooms.join(name, id, options)
  }

  /**
   * A run of a [workflow](../build/runs.md), as in `await client.workflow<typeof fulfil>('fulfil',
   * 'order-7').run(7)`. This sends nothing yet. Its `result` and `watch` continue through failures
   * of nodes and of the network, until the `signal` aborts.
   */
  workflow<W extends Workflow = AnyWorkflow>(
    name: string,
    id: string,
    options: Pick<ObjectOptions, 'signal'> = {}
  ): Run<W> {
    checkOptions('workflow', options)
    const { signal } = options
    return runOf(this.object<RunMethods>(name, id, signal && { signal }), {
      error: ({ code, message, ...place }) => new HalleyError(code, message, place),
      signal
    })
  }

  /**
   * Who the client's requests come from, as methods see it in `comet.caller`. Without a user, the
   * result is empty.
   * @throws HalleyError JWT_INVALID, JWT_EXPIRED
   */
  async whoami(): Promise<Identity> {
    const id = this.#init.user?.id
    if (id !== undefined) return { user: id }
    const signed = { op: 'get', key: '' } as const
    const terms = { isRepeatable: true, timeoutMs: this.#init.timeoutMs, signal: undefined }
    const reply = await this.#caller.ask({ method: 'GET', path: '/v1/user' }, signed, terms)
    const { user, claims } = checked(reply).body
    return typeof user === 'string'
      ? { user, claims: fromJson(claims) as Record<string, Value> }
      : {}
  }

  /**
   * Calls the listener when the function `jwt` begins to name another user, or none. Returns a
   * function that removes it.
   */
  onUser(listener: () => void): () => void {
    return this.#jwts?.follow(listener) ?? (() => {})
  }

  /**
   * Closes the connections. Requests in flight fail with STOPPING, and with `details.outcome` if
   * they were sent.
   */
  close(): void {
    this.#closing.abort()
    for (const connection of this.#connections) connection.close()
  }
}

/**
 * The default address of the node: where this module was loaded from. A node serves it as
 * client.js, perhaps under the path prefix of a proxy. If the module is part of an application's
 * bundle, only the origin is used, because that path says nothing about the node.
 */
function ownServer(): string {
  const url = URL.parse(import.meta.url)
  if (url === null || !/^https?:$/.test(url.protocol)) return 'http://127.0.0.1:7070'
  return url.origin + (/^(.*)\/client\.js$/.exec(url.pathname)?.[1] ?? '')
}

/** Normalizes an entry of `nodes`: `node1:7070/` becomes `http://node1:7070`. */
function addressOf(text: string): string {
  const url = URL.parse(/^\w+:\/\//.test(text) ? text : `http://${text}`)
  if (url !== null && /^https?:$/.test(url.protocol))
    return url.origin + url.pathname.replace(/\/+$/, '')
  throw new HalleyError(
    'REQUEST_INVALID',
    `${JSON.stringify(text)} is not the address of a node, such as http://127.0.0.1:7070`
  )
}
