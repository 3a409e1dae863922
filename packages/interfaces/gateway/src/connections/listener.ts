// Listens at the address of one HTTP server.
//
// In each round of the event loop, Node.js accepts only one connection of a listening socket
// (libuv/libuv#3696). The rounds of a busy node are long, so in a surge clients would time out in
// the kernel's queue, where they can be neither served nor refused. Once connections have had to
// wait, the listener therefore opens more sockets at the same address, among which Linux spreads
// new connections (SO_REUSEPORT). They stay open, because closing one would reset the connections
// in its queue.
import cluster from 'node:cluster'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import {
  type AddressInfo,
  createServer,
  type ListenOptions,
  type Server,
  type Socket
} from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { KernelQueue } from '@halley/clock'
import type { FastifyInstance } from 'fastify'
import { hasDescriptorsFor } from 'halley/internal'
import { GatewayError } from '../errors/errors.ts'

export interface Address {
  /** Name or IP address to listen on. */
  readonly host: string
  /** TCP port; 0 picks a free one. */
  readonly port: number
}

/**
 * Whether SO_REUSEPORT can spread connections. It cannot in a worker of `node:cluster`, which gets
 * its connections from the primary process.
 */
const HAS_REUSE_PORT = process.platform === 'linux' && cluster.isPrimary

/** More sockets are opened once a connection has waited this long. */
const LATE_MS = 100
const MORE_SOCKETS = 15
/**
 * The queue of each further socket. Together they hold about as many connections as the first one,
 * so a burst needs no more of the clients' slots.
 */
const BACKLOG = 40

export class Listener {
  readonly #app: FastifyInstance
  /** The sockets besides the server's own. */
  readonly #others: Server[] = []
  readonly #acceptedBy = new WeakMap<Socket, Server>()
  /** Whether more sockets can be opened at the server's address, and have not been yet. */
  #canSpread: boolean

  /** @param queue observes the wait of connections. Without it, one socket serves each address. */
  constructor(app: FastifyInstance, queue?: KernelQueue) {
    this.#app = app
    this.#canSpread = queue !== undefined && HAS_REUSE_PORT
    if (queue !== undefined) app.server.on('connection', (socket) => this.#count(socket, queue))
  }

  /** @throws GatewayError PORT_IN_USE, LISTEN_FAILED */
  async listen(address: Address): Promise<void> {
    try {
      await this.#app.ready()
      // `localhost` is resolved here, and its further addresses get sockets of this server. Fastify
      // would start a second server for the other address family, with none of the gateway's
      // limits.
      const [first, ...others] =
        address.host === 'localhost' ? await lookup(address.host, { all: true }) : []
      const own = { host: first?.address ?? address.host, port: address.port }
      await this.#bind(own)
      // A failure is ignored: `localhost` may resolve to ::1 without IPv6.
      await Promise.allSettled(
        others.map(({ address: host }) => once(this.#open({ host }), 'listening'))
      )
    } catch (error) {
      throw listenError(error as Error, address)
    }
  }

  /** Stops accepting connections, and resolves when all have ended. */
  async close(): Promise<void> {
    this.#canSpread = false
    const closed = this.#others.map((other) => new Promise((resolve) => other.close(resolve)))
    await Promise.all([this.#app.close(), ...closed])
  }

  /**
   * With SO_REUSEPORT, a second node would share the port of the first without an error. So a node
   * checks that the port is free, and holds a lock from that check until it listens. A node that
   * cannot get the lock does without SO_REUSEPORT, and the kernel then refuses one of the two.
   */
  async #bind(address: Address): Promise<unknown> {
    if (!this.#canSpread) return this.#app.listen(address)
    // The kernel never picks a port that is in use.
    if (address.port === 0) return this.#app.listen(reusing(address))
    const lock = await tryLock(address.port)
    if (lock === undefined) {
      this.#canSpread = false
      return this.#app.listen(address)
    }
    try {
      return await this.#app.listen(reusing(await checkFree(address)))
    } finally {
      lock.close()
    }
  }

  #count(socket: Socket, queue: KernelQueue): void {
    queue.count(this.#acceptedBy.get(socket) ?? this.#app.server)
    if (this.#canSpread && queue.waitMs >= LATE_MS && hasDescriptorsFor('client')) this.#spread()
  }

  #spread(): void {
    this.#canSpread = false
    const { address: host } = this.#app.server.address() as AddressInfo
    for (let count = 0; count < MORE_SOCKETS; count++)
      this.#open({ host, reusePort: true, backlog: BACKLOG })
  }

  /** Opens another socket with the server's port, and passes its connections to the server. */
  #open(options: ListenOptions): Server {
    const { server } = this.#app
    const { port } = server.address() as AddressInfo
    // These are the options with which Node.js creates its HTTP and HTTPS servers.
    const other = createServer(
      { noDelay: true, allowHalfOpen: !(server instanceof TlsServer) },
      (socket) => {
        this.#acceptedBy.set(socket, other)
        server.emit('connection', socket)
      }
    )
    this.#others.push(other)
    // Errors go to the main server, which logs them. The exception is a failure to listen at a
    // further address of `localhost`, whose address family may simply be missing.
    other.on('error', (error) => {
      if (other.listening || options.reusePort) server.emit('error', error)
    })
    return other.listen({ ...options, port })
  }
}

function reusing(address: Address): Address & { reusePort: true } {
  return { ...address, reusePort: true }
}

/**
 * The lock is an abstract Unix socket. Like a port, it belongs to the network namespace, and is
 * released when its process ends.
 */
async function tryLock(port: number): Promise<Server | undefined> {
  const lock = createServer((socket) => socket.destroy())
  try {
    await once(lock.listen(`\0halley-http-${port}`), 'listening')
    return lock
  } catch {
    return undefined
  }
}

/** Binds the address without SO_REUSEPORT for an instant, and returns it with its host resolved. */
async function checkFree(address: Address): Promise<Address> {
  const probe = createServer().listen(address)
  await once(probe, 'listening')
  const { address: host, port } = probe.address() as AddressInfo
  probe.close()
  return { host, port }
}

function listenError(error: NodeJS.ErrnoException, { host, port }: Address): GatewayError {
  const address = `${host}:${port}`
  if (error.code === 'EADDRINUSE')
    return new GatewayError(
      'PORT_IN_USE',
      `the HTTP address ${address} is in use`,
      { address },
      error
    )
  const why = error.code === 'EACCES' ? 'no permission' : error.message
  return new GatewayError(
    'LISTEN_FAILED',
    `cannot serve HTTP on ${address}: ${why}`,
    { address },
    error
  )
}
