// The topics' HTTP front end, which implements ntfy's API (https://docs.ntfy.sh, "Publishing" and
// "Subscribe via API").
import { isUtf8 } from 'node:buffer'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { type IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { text as readText } from 'node:stream/consumers'
import { answerPings } from '@halley/network/pongs'
import { type HalleyNode, parseDuration } from 'halley-dht'
import { type WebSocket, WebSocketServer } from 'ws'
import type { Access, Right } from '../common/access.ts'
import { originOf } from '../common/forwarded.ts'
import { notReadyReasons } from '../common/front-end.ts'
import { bodyOf, HttpError, headersFor, UNBUFFERED } from '../common/http.ts'
import { Attachments, FILE, FILE_MS } from './attachments.ts'
import { NtfyError, notFound, toNtfyError } from './errors.ts'
import {
  ATTACH,
  type Body,
  FILENAME,
  type Message,
  messageOf,
  Parameters,
  timeFor
} from './messages.ts'
import type { Entry } from './topic.ts'
import { idAt, KEPT_MS, type Since, Topics, timeOf } from './topics.ts'

const TOPIC = '[-_A-Za-z0-9]{1,64}'
/**
 * `/TOPIC,TOPIC/ACTION`, such as `/a,b/json`. To publish, delete or clear (`/clear`, `/read`), the
 * second part may name a message instead.
 */
const PATH = new RegExp(`^/(${TOPIC}(?:,${TOPIC})*)(?:/(${TOPIC})(/clear|/read)?)?$`)
const PUBLISH = /^(publish|send|trigger)$/
/** The topics that ntfy's apps make up for UnifiedPush. */
const ENDPOINT = /^\/up[A-Za-z0-9]{12}$/
const ID = /^[0-9a-z]{16}$/
/**
 * Message ids from a real ntfy server. ntfy sends all messages to a client that names an unknown
 * id.
 */
const FOREIGN_ID = /^[-_A-Za-z0-9]{12}$/
/** The names of the parameter with which a subscriber asks only for the messages so far. */
const POLL = ['x-poll', 'poll', 'po']
const MAX_TOPICS = 100
/** The longest message, in bytes. */
const LARGEST = 4_096
/** The largest attached file, in bytes. */
const LARGEST_FILE = 15_000_000
/** The longest body with a message as JSON. */
const LARGEST_JSON = 16_384
const KEEPALIVE_MS = 45_000

interface StreamEvent extends Partial<Message> {
  readonly id: string
  readonly time: number
  readonly event: string
  readonly topic: string
  readonly expires?: number
}

// A topic's subscribers get the same entries (feeds.ts), so each is converted once for all of them.
const events = new WeakMap<Entry, StreamEvent>()
const texts = new WeakMap<StreamEvent, string>()

const textOf = (event: StreamEvent) => texts.getOrInsertComputed(event, JSON.stringify)

/**
 * How each kind of stream writes an event. `latest`: the id that a browser sends when it
 * reconnects.
 */
const FORMATS: Record<
  string,
  readonly [type: string, write: (event: StreamEvent, latest: string) => string]
> = {
  json: ['application/x-ndjson', (event) => `${textOf(event)}\n`],
  raw: ['text/plain', ({ message = '' }) => `${message.replaceAll('\n', ' ')}\n`],
  sse: [
    'text/event-stream',
    (event, latest) =>
      `${event.event.startsWith('message') ? '' : `event: ${event.event}\n`}id: ${latest}\ndata: ${textOf(event)}\n\n`
  ]
}

export class Ntfy {
  readonly #node: HalleyNode
  readonly #topics: Topics
  readonly #files: Attachments
  readonly #access: Access
  readonly #stopping: AbortSignal
  readonly #sockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    autoPong: false,
    maxPayload: LARGEST
  })

  constructor(node: HalleyNode, access: Access, stopping: AbortSignal) {
    this.#node = node
    this.#topics = new Topics(node)
    this.#files = new Attachments(node)
    this.#access = access
    this.#stopping = stopping
  }

  /** Answers a request. Never rejects. @param head given only by `upgrade` */
  async answer(request: IncomingMessage, response: ServerResponse, head?: Buffer): Promise<void> {
    try {
      response.setHeader('access-control-allow-origin', '*')
      const notReady = await notReadyReasons(this.#node)
      // The socket has already closed, so no close event would end the request.
      if (request.socket.destroyed) return
      if (notReady.length > 0) throw new NtfyError(503, 50301, notReady.join('; '))
      await this.#answer(request, response, head)
    } catch (error) {
      // The client has gone, or notices that the stream ends.
      if (response.headersSent || request.socket.destroyed) return void request.socket.destroy()
      const { status, code, message } = toNtfyError(error)
      if (status >= 500)
        console.error(`${request.method} ${request.url?.split('?')[0]}: ${message}`)
      response.writeHead(status, {
        'content-type': 'application/json',
        ...headersFor(status, error)
      })
      response.end(`${JSON.stringify({ code, http: status, error: message })}\n`)
    }
  }

  /** Answers a request for a WebSocket. */
  async upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    // Node 26 passes a stand-in for the socket while it still parses the request's body. No
    // WebSocket client sends a body.
    if (socket !== request.socket) return void socket.destroy()
    // Used to send an HTTP error if this path has no WebSocket.
    const response = new ServerResponse(request)
    response.shouldKeepAlive = false
    socket.on('error', () => socket.destroy())
    try {
      response.assignSocket(request.socket)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_HTTP_SOCKET_ASSIGNED') throw error
      // The request was pipelined behind one whose response is still being sent, and may never end.
      return void socket.destroy()
    }
    response.on('finish', () => socket.end())
    await this.answer(request, response, head)
  }

  async #answer(request: IncomingMessage, response: ServerResponse, head?: Buffer): Promise<void> {
    const { method = '' } = request
    const parameters = new Parameters(request)
    const { path } = parameters
    if (method === 'OPTIONS') {
      const allowed = {
        'access-control-allow-methods': 'GET, PUT, POST, DELETE',
        'access-control-allow-headers': '*, authorization'
      }
      return void response.writeHead(200, allowed).end()
    }
    // A browser's WebSocket or EventSource cannot send the header, so ntfy also takes it in the
    // query.
    const authorization =
      request.headers.authorization ?? Buffer.from(parameters.get('auth'), 'base64url').toString()
    const check = (right: Right, ...topics: readonly string[]) => {
      for (const topic of topics) this.#access.check({ authorization }, right, topic)
    }
    const isPublished = method === 'POST' || method === 'PUT'
    if (path === '/' && isPublished) {
      const [topic, ...message] = Parameters.ofJson(request, await jsonOf(request))
      check('write', topic)
      return this.#publish(response, topic, ...message)
    }
    if (path === '/v1/health') return send(response, { healthy: true })
    const [, file] = FILE.exec(path) ?? []
    if (file !== undefined && (method === 'GET' || method === 'HEAD'))
      return this.#files.send(response, file)
    const [, names = '', action, clear] = PATH.exec(path) ?? []
    const topics = [...new Set(names.split(','))]
    const isOne = topics.length === 1
    if (path !== '/' && names === '') throw notFound()
    // A GET can publish too, as in `GET /TOPIC/publish`.
    const isRead = method === 'GET' && !PUBLISH.test(action ?? '')
    if (ENDPOINT.test(path) && parameters.isPush) check('push', names)
    else if (path !== '/') check(isRead ? 'read' : 'write', ...topics)
    // `DELETE /TOPIC/NAME` or `PUT /TOPIC/NAME/clear`. Here `action` is the name of a message.
    const endsMessage = action !== undefined && method === (clear === undefined ? 'DELETE' : 'PUT')
    if (isOne && endsMessage) {
      const event = clear === undefined ? 'message_delete' : 'message_clear'
      return this.#store(response, names, { event, sequence_id: action })
    }
    if (isPublished && isOne && clear === undefined) {
      const body = await this.#receive(request, parameters)
      return this.#publish(response, names, parameters, body, action)
    }
    if (method !== 'GET' || clear !== undefined) throw notFound()
    // A UnifiedPush sender asks this way whether the URL is an endpoint.
    if (action === undefined && isOne && parameters.isPush)
      return send(response, { unifiedpush: { version: 1 } })
    if (action === undefined) {
      response.setHeader('content-type', 'text/html; charset=utf-8')
      return void response.end(await readFile(new URL('./index.html', import.meta.url)))
    }
    if (isOne && PUBLISH.test(action)) return this.#publish(response, names, parameters, '')
    if (action === 'auth') return send(response, { success: true })

    // What remains is a subscription, and `action` names its format.
    if (topics.length > MAX_TOPICS)
      throw new NtfyError(400, 40009, `at most ${MAX_TOPICS} topics at once`)
    const gone = new AbortController()
    response.on('close', () => gone.abort())
    this.#access.abortUnless(() => check('read', ...topics), gone)
    if (action === 'ws') return this.#socket(response, topics, parameters, gone, head)
    if (!Object.hasOwn(FORMATS, action)) throw notFound()
    const [type, write] = FORMATS[action]!
    response.setHeader('content-type', `${type}; charset=utf-8`)
    response.setHeaders(new Headers({ 'cache-control': 'no-cache', ...UNBUFFERED }))
    await this.#stream(topics, parameters, gone.signal, async (event, latest) => {
      if (!response.write(write(event, latest)))
        await once(response, 'drain', { signal: gone.signal })
    })
    response.end()
  }

  /** Publishes a message. @param name the message's name, if the path has one */
  async #publish(
    response: ServerResponse,
    topic: string,
    parameters: Parameters,
    body: Body,
    name?: string
  ): Promise<void> {
    const message = {
      ...messageOf(parameters, body),
      ...(name === undefined ? {} : { sequence_id: name })
    }
    return this.#store(response, topic, message, timeFor(parameters, Date.now()))
  }

  /**
   * Publishes a message at the time `at`, or at once. It replaces a scheduled message with the same
   * name (`sequence_id`).
   */
  async #store(
    response: ServerResponse,
    topic: string,
    message: Partial<Message>,
    at?: number
  ): Promise<void> {
    const text = JSON.stringify(message)
    if (text.length > LARGEST * 2) throw new NtfyError(413, 41301, 'the message is too large')
    const id = await this.#topics.publish(topic, text, { at, name: message.sequence_id })
    send(response, toEvent(topic, { id, text }))
  }

  /**
   * Reads the body as a message text, or as a file if it is long, binary or named. The body of a
   * UnifiedPush request stays as it is.
   */
  async #receive(request: IncomingMessage, parameters: Parameters): Promise<Body> {
    const hasUrl = parameters.get(...ATTACH) !== ''
    const name = hasUrl ? '' : parameters.get(...FILENAME)
    const chunks = bodyOf(request, hasUrl || parameters.isPush ? LARGEST : LARGEST_FILE)
    // Only as much is read as shows whether the body fits into a message. The rest stays in
    // `chunks`.
    const start: Buffer[] = []
    let size = 0
    while (size <= LARGEST) {
      const { done, value } = await chunks.next()
      if (done) break
      size += value.length
      start.push(value)
    }
    const first = Buffer.concat(start)
    if (parameters.isPush) return first
    if (name === '' && size <= LARGEST && isUtf8(first)) return first.toString()
    if (hasUrl) throw new NtfyError(400, 40011, 'message must be UTF-8 encoded')
    // Validates the parameters first, so that a request that will be refused does not store its
    // file.
    messageOf(parameters, '')
    if ((timeFor(parameters, Date.now()) ?? 0) > Date.now() + FILE_MS)
      throw new NtfyError(400, 40015, 'the attachment would expire before the message is published')
    return this.#files.store(originOf(request), name, first, chunks)
  }

  async #socket(
    response: ServerResponse,
    topics: readonly string[],
    parameters: Parameters,
    gone: AbortController,
    head: Buffer | undefined
  ): Promise<void> {
    if (head === undefined)
      throw new NtfyError(400, 40016, 'client not using the websocket protocol')
    // Throws for an invalid `since` while an HTTP error can still be sent.
    sinceOf(parameters)
    const { socket: connection } = response.req
    // The event also comes if the handshake fails.
    connection.on('close', () => gone.abort())
    response.detachSocket(connection)
    const socket = await new Promise<WebSocket>((resolve) =>
      this.#sockets.handleUpgrade(response.req, connection, head, resolve)
    )
    socket.on('error', () => socket.terminate())
    answerPings(socket)
    try {
      await this.#stream(topics, parameters, gone.signal, async (event) => {
        await new Promise<void>((resolve) => socket.send(textOf(event), () => resolve()))
      })
      socket.close(1000)
    } catch (error) {
      socket.close(1011, toNtfyError(error).message.slice(0, 100))
    }
  }

  /** Sends a subscriber the messages that it has missed, and then new ones until it disconnects. */
  async #stream(
    topics: readonly string[],
    parameters: Parameters,
    gone: AbortSignal,
    write: (event: StreamEvent, latest: string) => Promise<void>
  ): Promise<void> {
    const ended = new AbortController()
    const end = () => ended.abort()
    for (const signal of [gone, this.#stopping]) signal.addEventListener('abort', end)
    const since = sinceOf(parameters)
    const passes = parameters.filter()
    const readers = topics.map((topic) => ({
      topic,
      news: this.#topics.read(topic, since, ended.signal),
      latest: '',
      /** What is left of its batch of missed messages. */
      missed: [] as Entry[],
      hasMore: true
    }))
    type Reader = (typeof readers)[number]
    const fetchMissed = async (reader: Reader) => {
      const { value } = await reader.news.next()
      reader.latest = value?.position ?? reader.latest
      reader.missed = [...(value?.entries ?? [])]
      reader.hasMore = value?.hasMore ?? false
    }
    // Where a browser resumes: the latest id of each topic, or the present time if there is none.
    const position = () =>
      readers.flatMap(({ latest }) => latest || []).join(',') || idAt(Date.now())
    const sendEntry = async (topic: string, entry: Entry, isMissed = false) => {
      const event = events.getOrInsertComputed(entry, () => toEvent(topic, entry))
      // A message that was published without caching has no expiry, and goes only to those who were
      // connected.
      const isWithheld = isMissed && event.expires === undefined
      if (!isWithheld && passes(event)) await write(event, position())
    }
    const deliver = async (reader: Reader, entry: Entry, isMissed = false) => {
      reader.latest = entry.id
      await sendEntry(reader.topic, entry, isMissed)
    }
    const sendScheduled = async (topic: string) => {
      let batch = await this.#topics.later(topic)
      while (batch.length > 0) {
        for (const entry of batch) await sendEntry(topic, entry)
        batch = await this.#topics.later(topic, batch.at(-1)?.id)
      }
    }
    const sendNotice = (event: 'open' | 'keepalive') => {
      const now = Date.now()
      const notice = {
        id: idAt(now),
        time: Math.floor(now / 1_000),
        event,
        topic: topics.join(',')
      }
      return write(notice, position())
    }
    // Only one keepalive is sent at a time, or they would pile up for a client that does not read.
    let isKeepaliveUnsent = false
    const keepalive = setInterval(() => {
      if (isKeepaliveUnsent) return
      isKeepaliveUnsent = true
      sendNotice('keepalive').then(() => {
        isKeepaliveUnsent = false
      }, end)
    }, KEEPALIVE_MS)
    try {
      await Promise.all(readers.map(fetchMissed))
      // The subscriber gets everything that is published after this event.
      if (!parameters.isYes(...POLL)) await sendNotice('open')
      // The missed messages of all topics are merged, so that they arrive in the order of time.
      const oldest = Date.now() - KEPT_MS
      for (let reader = withOldest(readers); reader !== undefined; reader = withOldest(readers)) {
        const entry = reader.missed.shift() as Entry
        if (timeOf(entry.id) > oldest) await deliver(reader, entry, true)
        if (reader.missed.length === 0 && reader.hasMore) await fetchMissed(reader)
      }
      if (parameters.isYes('x-scheduled', 'scheduled', 'sched'))
        for (const topic of topics) await sendScheduled(topic)
      if (parameters.isYes(...POLL)) return
      // From here on, each topic sends its new messages as they come.
      await Promise.all(
        readers.map(async (reader) => {
          for await (const { entries } of reader.news)
            for (const entry of entries) await deliver(reader, entry)
        })
      )
    } catch (error) {
      if (!ended.signal.aborted) throw error
    } finally {
      clearInterval(keepalive)
      for (const signal of [gone, this.#stopping]) signal.removeEventListener('abort', end)
      end()
    }
  }
}

function toEvent(topic: string, { id, text }: Entry): StreamEvent {
  const time = Math.floor(timeOf(id) / 1_000)
  const expires = time + KEPT_MS / 1_000
  const { cache, ...message } = JSON.parse(text) as Message
  return { id, time, ...(cache === false ? {} : { expires }), event: 'message', topic, ...message }
}

function send(response: ServerResponse, body: object): void {
  response.setHeader('content-type', 'application/json')
  response.end(`${JSON.stringify(body)}\n`)
}

/** Which earlier messages the subscriber wants. */
function sinceOf(parameters: Parameters): Since {
  // A reconnecting browser adds Last-Event-ID to its original query, so the header takes
  // precedence.
  const since = parameters.get('last-event-id', 'x-since', 'since', 'si')
  if (since === '') return parameters.isYes(...POLL) ? 'all' : 'none'
  if (since === 'all' || since === 'none' || since === 'latest') return since
  const ids = since.split(',')
  if (ids.length <= MAX_TOPICS && ids.every((id) => ID.test(id))) return ids
  if (/^\d+$/.test(since)) return Number(since) * 1_000
  try {
    return Date.now() - parseDuration(since)
  } catch {
    if (FOREIGN_ID.test(since)) return 'all'
    throw new NtfyError(400, 40008, 'invalid since parameter')
  }
}

async function jsonOf(request: IncomingMessage): Promise<string> {
  try {
    return await readText(bodyOf(request, LARGEST_JSON))
  } catch (error) {
    throw error instanceof HttpError ? new NtfyError(413, 41303, error.message) : error
  }
}

/** The reader whose next missed message is the oldest. Undefined if none has one. */
function withOldest<Reader extends { readonly missed: readonly Entry[] }>(
  readers: readonly Reader[]
): Reader | undefined {
  let oldest: { reader: Reader; id: string } | undefined
  for (const reader of readers) {
    const id = reader.missed[0]?.id
    if (id !== undefined && (oldest === undefined || id < oldest.id)) oldest = { reader, id }
  }
  return oldest?.reader
}
