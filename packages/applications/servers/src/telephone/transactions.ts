// The SIP transaction layer (RFC 3261, section 17): retransmits unanswered messages, and answers a
// duplicate request with the same response.
import { randomBytes } from 'node:crypto'
import { type Header, type Message, parametersOf, portOf, sentBy } from './message.ts'
import { type Binding, type Party, Sockets } from './sockets.ts'

/** The first and the longest pause between retransmissions (T1 and T2 in the RFC). */
const RESEND_MS = 500
const MAX_RESEND_MS = 4_000
/** The transaction timeout. A finished transaction is also forgotten after this time. */
const TIMEOUT_MS = 32_000
/** How long a phone may ring without a further response. Timer C has to be above three minutes. */
const RINGING_MS = 185_000
/**
 * Every path carries a datagram of this size. A longer one may be fragmented, and many paths drop
 * fragments.
 */
const DATAGRAM_BYTES = 1_232
/**
 * How long such a datagram may stay unanswered before the request is also sent by TCP: time for one
 * retransmission.
 */
const FALLBACK_MS = 2 * RESEND_MS

/** @param reasons the values of the CANCEL's `Reason` header (RFC 3326) */
export type Cancel = (reasons: readonly string[]) => void

/** An error response from the proxy itself. */
export class SipError extends Error {
  readonly status: number
  readonly headers: readonly Header[]

  constructor(status: number, reason: string, ...headers: Header[]) {
    super(reason)
    this.status = status
    this.headers = headers
  }
}

/** A request that came in. */
export interface ServerTransaction {
  readonly request: Message
  readonly from: Party
  /**
   * Whether the sender wants responses at the port from which it sent, as those behind a router do
   * (RFC 3581).
   */
  readonly isSymmetric: boolean
  readonly respond: (response: Message) => void
  /** The last response, which a retransmitted request gets again. */
  last?: Message
  /** The caller's CANCEL sets this, and calls `onCancel`. */
  isCancelled?: boolean
  onCancel?: Cancel
}

export class Transactions {
  readonly sockets: Sockets
  readonly #handle: (asked: ServerTransaction) => void
  /** Server transactions, by transaction key and method. */
  readonly #serverTransactions = new Map<string, ServerTransaction>()
  /**
   * The receivers of responses to what we have sent, by the method and the branch in our `Via`: a
   * CANCEL has its INVITE's branch.
   */
  readonly #sent = new Map<string, (response: Message) => void>()
  readonly #tag = randomBytes(6).toString('hex')

  /** @param handle called once for each request. An ACK has no response */
  constructor(binding: Binding, handle: (asked: ServerTransaction) => void) {
    this.#handle = handle
    this.sockets = new Sockets(binding, (message, from) => {
      if (message.status === undefined) this.#receive(message, from)
      else
        this.#sent.get(`${message.method} ${parametersOf(message.get('Via')).get('branch')}`)?.(
          message
        )
    })
  }

  /** Creates a response from the proxy itself. */
  answer(request: Message, status: number, reason: string): Message {
    return request.answer(status, reason, this.#tag)
  }

  /**
   * Passes a new request to `#handle`. This layer itself deals with a retransmission, the ACK of a
   * refusal, and a CANCEL. A transaction is identified by its method, its call and its first Via.
   */
  #receive(request: Message, from: Party): void {
    const [via = '', ...others] = request.all('Via')
    const call = [request.get('Call-ID'), Number.parseInt(request.get('CSeq'), 10)].join('\n')
    const [parameters, sender] = [parametersOf(via), sentBy(via)]
    const branch = [parameters.get('branch'), sender.host, sender.port].join(' ')
    const key = (method: string, through = branch) => [method, call, through].join('\n')
    // A retransmitted request gets the last response again.
    const again = this.#serverTransactions.get(key(request.method))
    if (again !== undefined) return again.last && again.respond(again.last)

    // A refused INVITE is also kept under a key without a branch, because some phones use another
    // branch in their ACK. The ACK removes that entry, which ends the retransmissions of the
    // refusal.
    const refusedKey = key('refused', '')
    const invited =
      this.#serverTransactions.get(key('INVITE')) ?? this.#serverTransactions.get(refusedKey)
    const isRefused = (invited?.last?.status ?? 0) >= 300
    if (request.method === 'ACK' && isRefused)
      return void this.#serverTransactions.delete(refusedKey)

    const isSymmetric = parameters.has('rport')
    const listening = { ...from, port: portOf({ ...from, port: sender.port }) }
    // A response returns to where the request came from if the sender asks for that, or its
    // connection is open. Otherwise it goes to the Via's port.
    const back = () =>
      (from.protocol === 'UDP' ? isSymmetric : this.sockets.isOpen(from)) ? from : listening
    // The Via gets the address from which the request really came, in place of any that it claims.
    const seen = `;received=${from.address}${isSymmetric ? `;rport=${from.port}` : ''}`
    request.set(
      'Via',
      via.replaceAll(/;\s*(?:rport|received)(?:\s*=[^;]*)?(?=;|$)/gi, '') + seen,
      ...others
    )
    const asked: ServerTransaction = {
      request,
      from,
      isSymmetric,
      respond: (response) => {
        const isFirstFinal = response.status! >= 200 && (asked.last?.status ?? 0) < 200
        asked.last = response
        this.#send(response, back())
        if (!isFirstFinal) return
        forget(this.#serverTransactions, key(request.method))
        // The refusal of an INVITE is repeated over UDP until its ACK comes.
        if (request.method !== 'INVITE' || response.status! < 300) return
        this.#serverTransactions.set(refusedKey, asked)
        forget(this.#serverTransactions, refusedKey)
        const isOver = () => !this.#serverTransactions.has(refusedKey)
        if (from.protocol === 'UDP') repeat(() => this.#send(response, back()), isOver)
      }
    }
    if (request.method === 'ACK') return this.#handle(asked)
    this.#serverTransactions.set(key(request.method), asked)
    if (request.method !== 'CANCEL') return this.#handle(asked)
    if (invited === undefined)
      return asked.respond(this.answer(request, 481, 'Call/Transaction Does Not Exist'))
    asked.respond(this.answer(request, 200, 'OK'))
    invited.isCancelled = true
    invited.onCancel?.(request.all('Reason'))
  }

  /**
   * Forwards a request.
   * @param mark the hash that detects loops (telephone.ts); it becomes part of our `Via`
   * @param answered called with each response: 408 if none comes, 480 if the party is unreachable
   * @param byTcp makes a copy of the request for TCP, which is sent if a long datagram gets no
   *   response. Starting with TCP would keep the proxy in calls that need none, and those could not
   *   be hung up if it died
   * @returns a function that cancels the request; the final response still arrives
   */
  send(
    request: Message,
    to: Party,
    mark: string,
    answered: (response: Message) => void,
    byTcp?: () => Message
  ): Cancel {
    // Every branch begins with this fixed text (section 8.1.1.7).
    const branch = `z9hG4bK.${mark}.${randomBytes(8).toString('hex')}`
    const viaOf = ({ protocol }: Party) =>
      `SIP/2.0/${protocol} ${this.sockets.self};branch=${branch};rport`
    request.add('Via', viaOf(to))
    if (request.method === 'ACK') {
      this.#send(request, to)
      return () => {}
    }
    const isInvite = request.method === 'INVITE'
    const key = `${request.method} ${branch}`
    // `asking` until a response comes, `ringing` after a provisional one (below 200), and `over`
    // after the final one.
    let phase: 'asking' | 'ringing' | 'over' = 'asking'
    let isCancelled = false
    let reasons: readonly string[] = []
    /** The copy that a CANCEL or an ACK follows. */
    let latest = { request, to }

    const wait = (ms: number) => {
      clearTimeout(timeout)
      timeout = setTimeout(giveUp, ms)
    }
    const take = (response: Message) => {
      if (phase === 'over') return
      const wasAsking = phase === 'asking'
      phase = response.status! >= 200 ? 'over' : 'ringing'
      if (phase === 'over') {
        clearTimeout(timeout)
        forget(this.#sent, key)
      } else if (isInvite && !isCancelled) wait(RINGING_MS)
      // The caller cancelled before the first provisional response, so the CANCEL has had to wait.
      else if (isInvite && wasAsking) sendCancel()
      answered(response)
    }
    const fail = (status: number, reason: string) =>
      take(received(this.answer(request, status, reason)))
    const sendCancel = () => {
      const { request, to } = latest
      const message = request.follow('CANCEL', request.get('To')).set('Reason', ...reasons)
      let isAnswered = to.protocol !== 'UDP'
      this.#sent.set(`CANCEL ${branch}`, () => (isAnswered = true))
      forget(this.#sent, `CANCEL ${branch}`)
      const isDone = () => phase === 'over' || isAnswered
      repeat(() => this.#send(message, to), isDone)
      this.#send(message, to)
      // A phone that has died since it rang sends no 487.
      wait(TIMEOUT_MS)
    }
    /** A CANCEL may be sent only after a provisional response (section 9.1). */
    const cancel: Cancel = (given) => {
      if (!isCancelled) reasons = given
      if (isInvite && phase === 'ringing' && !isCancelled) sendCancel()
      isCancelled = true
    }
    const giveUp = () => {
      cancel([])
      fail(408, 'Request Timeout')
    }
    let timeout = setTimeout(giveUp, TIMEOUT_MS)
    this.#sent.set(key, (response) => {
      const status = response.status!
      const wasOver = phase === 'over'
      // The proxy itself acknowledges the refusal of an INVITE, also each retransmission of it.
      if (isInvite && status >= 300)
        this.#send(latest.request.follow('ACK', response.get('To')), latest.to)
      received(response)
      take(response)
      // A phone retransmits its 2xx until it gets an ACK, which only the caller can send.
      if (wasOver && isInvite && status >= 200 && status < 300) answered(response)
    })
    const again = () =>
      this.sockets.send(request, to).catch(() => fail(480, 'Temporarily Unavailable'))
    void again()
    const isOver = () => phase === 'over' || (isInvite && phase === 'ringing')
    if (to.protocol === 'UDP') repeat(again, isOver)

    /**
     * The copy has the same branch, so a phone that gets both takes the second for a
     * retransmission.
     */
    const fallBack = async (copy: Message) => {
      const party = { ...to, protocol: 'TCP' } as const
      copy.add('Via', viaOf(party))
      // A phone that accepts no connection may still answer a datagram.
      const [{ status }] = await Promise.allSettled([this.sockets.send(copy, party)])
      if (status === 'fulfilled' && phase === 'asking') latest = { request: copy, to: party }
    }
    if (byTcp !== undefined && request.toBytes().length > DATAGRAM_BYTES)
      setTimeout(() => phase === 'asking' && fallBack(byTcp()), FALLBACK_MS).unref()
    return cancel
  }

  /** Sends a message that expects no response. If it is lost, the other side retransmits. */
  #send(message: Message, to: Party): void {
    this.sockets.send(message, to).catch(() => {})
  }
}

/** Removes our own `Via` from a response, so that the next one leads back to the caller. */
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
