// The calls of `room.call`. Each goes to the node of the room's current connection. If that is
// lost, the call waits for the next connection, and is retried there with the same id. So it takes
// effect once and in its turn, as any other call does.
//
// To reuse the retries and the ordering of hedging.ts, `RoomCalls` poses as a single `Node`, which
// forwards each attempt to the current connection.
import type { AnyClass, Remote } from '@halley/aso/remote'
import type { CallerInit } from '../caller.ts'
import { type HttpRequest, isForClass, type Reply, type RequestOptions } from '../connection.ts'
import { errorOf, HalleyError } from '../errors.ts'
import { Hedging, type Node } from '../hedging.ts'
import { Instances } from '../instances.ts'

/** The room's current connection: its node, and the id that the room has given it. */
interface Current {
  readonly node: Node
  readonly id: string
}

export class RoomCalls implements Node {
  isClosed = false
  readonly #methods: Remote<AnyClass>
  #current: Current | undefined
  /** Attempts that wait for a connection. */
  #waiting: (() => void)[] = []

  constructor(init: Omit<CallerInit, 'connection'>, name: string, id: string) {
    const connection = new Hedging([this], init.timeoutMs)
    this.#methods = new Instances({ ...init, connection }).object(name, id, {})
  }

  get isOpen(): boolean {
    return this.#current?.node.isOpen === true
  }

  call(method: string, args: readonly unknown[]): Promise<unknown> {
    return this.#methods[method]?.(...args) as Promise<unknown>
  }

  /** @param current undefined while the room has no connection */
  use(current: Current | undefined): void {
    this.#current = current
    for (const wake of this.#waiting.splice(0)) wake()
  }

  /**
   * Ends the calls that wait for a connection, since none will follow. A node may still answer
   * those that it has, such as the one that ended the connection.
   */
  close(): void {
    this.isClosed = true
    this.use(undefined)
  }

  async ask(http: HttpRequest, terms: RequestOptions): Promise<Reply> {
    while (this.#current === undefined) {
      if (this.isClosed) throw new HalleyError('NOT_JOINED', 'this client has left the room')
      await new Promise<void>((resolve) => this.#waiting.push(resolve))
    }
    const { node, id } = this.#current
    const headers = { ...http.headers, ...(isForClass(http) && { 'halley-connection': id }) }
    const reply = await node.ask({ ...http, headers }, terms)
    const error = reply.status >= 400 ? errorOf(reply) : undefined
    // The gateway has ended the connection. Its NOT_JOINED says nothing about earlier attempts of
    // the call, so it is treated as a lost node, and the call is retried.
    if (error?.code === 'NOT_JOINED' && error.details.by === 'gateway')
      throw new HalleyError('NODE_UNREACHABLE', 'the connection to the room was lost')
    return reply
  }
}
