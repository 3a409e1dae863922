// The SIP transaction layer (RFC 3261, section 17): retransmits unanswered messages, and answers a duplicate request with the same
// response.
import { randomBytes } from 'node:crypto'
import type { Server } from 'node:http'
import { type Message, parametersOf } from './message.ts'
import { type Party, Sockets } from './sockets.ts'

const RESEND_MS = 500
const MAX_RESEND_MS = 4_000
/** The transaction timeout. A finished transaction is also forgotten after this time. */
const TIMEOUT_MS = 32_000
/** How long a phone may ring. */
const RINGING_MS = 180_000

/** A request that came in. */
export interface ServerTransaction {
  readonly request: Message
  readonly from: Party
  readonly respond: (response: Message) => void
  /** Whether the caller has cancelled the request. */
  isCancelled?: boolean
  /** Called when the caller cancels. */
  onCancel?: () => void
}

export class Transactions {
  readonly sockets: Sockets
  readonly #handle: (asked: ServerTransaction) => void
  /** Server transactions, by transaction key and method. */
  readonly #serverTransactions = new Map<string, ServerTransaction & { last?: Message }>()
  /** By the method and the branch in our `Via`: a CANCEL has the same branch. */
  readonly #sent = new Map<string, (response: Message) => void>()
  readonly #tag = randomBytes(6).toString('hex')

  /** @param handle called once for each request. An ACK has no response */
  constructor(server: Server, stopping: AbortSignal, handle: (asked: ServerTransaction) => void) {
    this.#handle = handle
    this.sockets = new Sockets(server, stopping, (message, from) => {
      if (message.status === undefined) this.#receive(message, from)
      else this.#sent.get(`${message.method} ${parametersOf(message.get('Via')).get('branch')}`)?.(message)
    })
  }

  /** Creates a response from the proxy itself. */
  answer(request: Message, status: number, reason: string): Message {
    return request.answer(status, reason, this.#tag)
  }

  #receive(request: Message, from: Party): void {
    const [via = '', ...others] = request.all('Via')
    const call = [request.get('Call-ID'), Number.parseInt(request.get('CSeq'), 10)].join('\n')
    const key = (method: string, through = via) => [method, call, through].join('\n')
    const again = this.#serverTransactions.get(key(request.method))
    if (again !== undefined) return again.last && again.respond(again.last)

    // Some phones use a different branch in the ACK of an error response.
    const invited =
      this.#serverTransactions.get(key('INVITE')) ?? this.#serverTransactions.get(key('refused', ''))
    const isRefused = (invited?.last?.status ?? 0) >= 300
    if (request.method === 'ACK' && isRefused) return void this.#serverTransactions.delete(key('refused', ''))

    const port = /^\S+\s+(?:\[[^\]]*\]|[^\s:;]+):(\d+)/.exec(via)?.[1] ?? 5060
    const isAsked = parametersOf(via).has('rport')
    const back = from.protocol === 'TCP' || isAsked ? from : { ...from, port: Number(port) }
    const seen = isAsked ? via.replace(/;\s*rport(?=;|$)/i, `;rport=${from.port}`) : via
    request.set('Via', `${seen};received=${from.address}`, ...others)
    const asked: ServerTransaction & { last?: Message } = {
      request,
      from,
      respond: (response) => {
        const isFirst = (asked.last?.status ?? 0) < 200
        asked.last = response
        this.#send(response, back)
        if (!isFirst || response.status! < 200) return
        forget(this.#serverTransactions, key(request.method))
        if (request.method !== 'INVITE' || response.status! < 300) return
        this.#serverTransactions.set(key('refused', ''), asked)
        forget(this.#serverTransactions, key('refused', ''))
        const isOver = () => !this.#serverTransactions.has(key('refused', ''))
        if (from.protocol === 'UDP') repeat(() => this.#send(response, back), isOver)
      }
    }
    if (request.method === 'ACK') return this.#handle(asked)
    this.#serverTransactions.set(key(request.method), asked)
    if (request.method !== 'CANCEL') return this.#handle(asked)
    const [status, reason] = invited ? [200, 'OK'] : [481, 'Call/Transaction Does Not Exist']
    asked.respond(this.answer(request, status as number, reason as string))
    if (invited === undefined) return
    invited.isCancelled = true
    invited.onCancel?.()
  }

  /**
   * Forwards a request.
   * @param mark becomes part of our `Via`
   * @param answered called with each response: 408 if none comes, 480 if the party is unreachable
   * @returns a function that cancels the request; the final response still arrives
   */
  send(request: Message, to: Party, mark: string, answered: (response: Message) => void): () => void {
    const branch = `z9hG4bK.${mark}.${randomBytes(8).toString('hex')}`
    request.add('Via', `SIP/2.0/${to.protocol} ${this.sockets.self};branch=${branch};rport`)
    if (request.method === 'ACK') {
      this.#send(request, to)
      return () => {}
    }
    const isInvite = request.method === 'INVITE'
    const key = `${request.method} ${branch}`
    let phase: 'asking' | 'ringing' | 'over' = 'asking'
    let isCancelled = false

    const take = (response: Message) => {
      if (phase === 'over') return
      phase = response.status! >= 200 ? 'over' : 'ringing'
      clearTimeout(patience)
      if (phase === 'over') forget(this.#sent, key)
      else patience = setTimeout(giveUp, isInvite ? RINGING_MS : TIMEOUT_MS)
      if (phase === 'ringing' && isCancelled) cancel()
      answered(response)
    }
    const fail = (status: number, reason: string) => take(received(this.answer(request, status, reason)))
    const cancel = () => {
      isCancelled = true
      if (phase !== 'ringing' || !isInvite) return
      const message = request.follow('CANCEL', request.get('To'))
      repeat(
        () => this.#send(message, to),
        () => phase === 'over' || to.protocol === 'TCP'
      )
      this.#send(message, to)
    }
    const giveUp = () => {
      cancel()
      fail(408, 'Request Timeout')
    }
    let patience = setTimeout(giveUp, TIMEOUT_MS)
    this.#sent.set(key, (response) => {
      const status = response.status!
      const wasOver = phase === 'over'
      if (isInvite && status >= 300) this.#send(request.follow('ACK', response.get('To')), to)
      received(response)
      take(response)
      // A phone retransmits its 2xx until it gets an ACK, which only the caller can send.
      if (wasOver && isInvite && status >= 200 && status < 300) answered(response)
    })
    const again = () => this.sockets.send(request, to).catch(() => fail(480, 'Temporarily Unavailable'))
    void again()
    const isOver = () => phase === 'over' || (isInvite && phase === 'ringing')
    if (to.protocol === 'UDP') repeat(again, isOver)
    return cancel
  }

  /** Sends a message that expects no response. If it is lost, the other side retransmits. */
  #send(message: Message, to: Party): void {
    this.sockets.send(message, to).catch(() => {})
  }
}

/** Without our own `Via`, so that the next one leads back to the caller. */
function received(response: Message): Message {
  return response.set('Via', ...response.all('Via').slice(1))
}

/** Repeats an action with exponential backoff, until it is done or times out. */
function repeat(act: () => void, isOver: () => boolean, interval = RESEND_MS, waited = 0): void {
  const next = setTimeout(() => {
    if (isOver() || waited + interval >= TIMEOUT_MS) return
    act()
    repeat(act, isOver, Math.min(interval * 2, MAX_RESEND_MS), waited + interval)
  }, interval)
  next.unref()
}

function forget<K>(map: Map<K, unknown>, key: K): void {
  setTimeout(() => map.delete(key), TIMEOUT_MS).unref()
}
