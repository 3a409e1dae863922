// The archive's HTTP front end: restic's REST protocol (https://restic.readthedocs.io, "REST Backend"), and plain files for curl and web
// pages.
//
// A user is identified by the Authorization header, whatever that contains. What is stored without the header belongs to everybody.

import { scrypt } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import type { Access } from '../access.ts'
import { HttpError, originOf } from '../front-end.ts'
import { type Archive, sizeOf, type Written } from './archive.ts'
import type { Catalog, OpenRepository } from './catalog.ts'

const TYPES = ['data', 'index', 'keys', 'locks', 'snapshots']
const HASH = '[0-9a-f]{64}'
const REPOSITORY = new RegExp(`^/((?:[^/]+/)*?)(?:(config)|(${TYPES.join('|')})/(${HASH})?)?$`)
const DIRECTORY = /^\/((?:[^/]+\/)*)$/
const FILE = new RegExp(`^/(${HASH})$`)
const V2 = 'application/vnd.x.restic.rest.v2'
const BYTES = 'application/octet-stream'

/** The largest files, in bytes. */
const LARGEST = 10_000_000_000
const LARGEST_OF: Record<string, number> = { config: 1_000_000, keys: 1_000_000, locks: 1_000_000 }
/** Bytes of a repository's path: a key has at most 1,024. */
const PATH_BYTES = 900
/** Clients whose secrets are remembered. */
const CLIENTS = 1_000

interface RestRequest {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** The client's secret, which proves ownership of what was created with it. */
  readonly secret: string
}

export class Rest {
  readonly #archive: Archive
  readonly #catalog: Catalog
  readonly #access: Access
  readonly #isAppendOnly: boolean
  readonly #secrets = new Map<string, Promise<string>>()

  /** @param isAppendOnly nothing but locks may be deleted */
  constructor(archive: Archive, catalog: Catalog, access: Access, isAppendOnly = false) {
    this.#access = access
    this.#catalog = catalog
    this.#archive = archive
    this.#isAppendOnly = isAppendOnly
  }

  /** Answers a request. Never rejects. @param startupProblems why the node is not ready, if it is not */
  async answer(
    request: IncomingMessage,
    response: ServerResponse,
    startupProblems: Promise<readonly string[]>
  ): Promise<void> {
    try {
      const notReady = await startupProblems
      if (notReady.length > 0) throw new HttpError(503, notReady.join('; '), { 'retry-after': '5' })
      await this.#answer(request, response)
    } catch (error) {
      // The client has gone, or will notice the truncation from the content length.
      if (response.headersSent || request.socket.destroyed) return void response.destroy()
      const { status, message, headers } = toHttpError(error)
      if (status >= 500) console.error(`${request.method} ${request.url}: ${message}`)
      response
        .writeHead(status, { 'content-type': 'text/plain; charset=utf-8', ...headers })
        .end(`${message}\n`)
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', headers } = request
    const [path = '', query] = (request.url ?? '').split('?')
    if (path.length > PATH_BYTES) throw new HttpError(414, 'the path is too long')
    // A part of a file would become a file of its own.
    if (headers['content-range'] !== undefined) throw new HttpError(400, 'a file has to be sent as a whole')
    if (headers.origin !== undefined && !headers.origin.endsWith(`://${headers.host}`))
      throw new HttpError(403, 'a web page from elsewhere sent this request')
    const isRead = method === 'GET' || method === 'HEAD'
    // A file for curl has no name that a prefix could cover.
    if (!isRead || path !== '/')
      this.#access.check(
        headers,
        isRead ? 'read' : 'write',
        method === 'PUT' || FILE.test(path) ? '' : path.slice(1)
      )
    const asked = { request, response, secret: await this.#secretOf(headers.authorization) }
    if (method === 'PUT') return this.#store(asked, path)
    const [, hash] = FILE.exec(path) ?? []
    // A repository may have the name of a type, such as `data`. Types are only listed, never created or deleted.
    const isWhole = method !== 'GET' && path.endsWith('/')
    const [, repository, config, type = config, name = config] =
      (isWhole ? DIRECTORY : REPOSITORY).exec(path) ?? []
    if (this.#isAppendOnly && method === 'DELETE' && type !== 'locks')
      throw new HttpError(403, 'this machine deletes nothing but locks')
    if (hash !== undefined) return this.#file(asked, hash)
    if (repository === undefined) throw new HttpError(404, 'there is nothing of this name')
    if (type === undefined) return this.#repository(asked, repository, query)
    const opened = await this.#catalog.open(repository, asked.secret)
    return name === undefined ? this.#list(asked, opened, type) : this.#part(asked, opened, type, name)
  }

  /** `PUT /anything`: stores a file, and answers where it is. */
  async #store({ request, response, secret }: RestRequest, path: string): Promise<void> {
    const wanted = path.slice(path.lastIndexOf('/') + 1)
    const isNamed = FILE.test(`/${wanted}`)
    const { hash, upload } = await this.#write(request, response, LARGEST, isNamed ? wanted : undefined)
    const isNew = await this.#catalog.keep(hash, secret, upload)
    const url = `${originOf(request)}/${hash}`
    response.writeHead(isNew ? 201 : 200, { location: url, 'content-type': 'text/plain' }).end(`${url}\n`)
  }

  /** `/HASH`: everybody who knows the hash may read the file. */
  async #file(asked: RestRequest, hash: string): Promise<void> {
    allow(asked, 'GET', 'HEAD', 'DELETE')
    if (asked.request.method !== 'DELETE')
      return this.#send(asked, await this.#catalog.find(hash), `"${hash}"`)
    await this.#catalog.release(hash, asked.secret)
    asked.response.end()
  }

  /** `/REPOSITORY/` */
  async #repository(asked: RestRequest, repository: string, query?: string): Promise<void> {
    const { request, response, secret } = asked
    if (repository === '' && (request.method === 'GET' || request.method === 'HEAD')) {
      response.setHeader('content-type', 'text/html; charset=utf-8')
      response.end(await readFile(new URL('./index.html', import.meta.url)))
      return
    }
    allow(asked, 'POST', 'DELETE')
    if (request.method === 'POST' && query !== 'create=true')
      throw new HttpError(400, 'a repository is made with ?create=true')
    const opened = await this.#catalog.open(repository, secret)
    await (request.method === 'POST' ? opened.create() : opened.delete())
    response.end()
  }

  /** `GET /REPOSITORY/TYPE/` */
  async #list({ request, response }: RestRequest, repository: OpenRepository, type: string): Promise<void> {
    const isV2 = request.headers.accept === V2
    const listed: unknown[] = []
    for await (const { name, upload } of repository.list(`${type}/`))
      listed.push(isV2 ? { name, size: sizeOf(upload) } : name)
    response.setHeader('content-type', isV2 ? V2 : V2.replace('v2', 'v1'))
    response.end(JSON.stringify(listed))
  }

  /** `/REPOSITORY/config` and `/REPOSITORY/TYPE/HASH` */
  async #part(asked: RestRequest, repository: OpenRepository, type: string, name: string): Promise<void> {
    const { request, response } = asked
    allow(asked, 'GET', 'HEAD', 'POST', 'DELETE')
    const [file, hash] = type === 'config' ? [name] : [`${type}/${name}`, name]
    // Deleting is idempotent, because a client that got no response retries.
    if (request.method === 'DELETE') await repository.remove(file)
    else if (request.method !== 'POST') return this.#send(asked, await repository.find(file))
    else {
      if ((await repository.find(file)) !== null) throw new HttpError(403, 'the file is there already')
      const { upload } = await this.#write(request, response, LARGEST_OF[type] ?? LARGEST, hash)
      await repository.add(file, upload)
    }
    response.end()
  }

  /** Writes the body, which must have this hash. */
  async #write(
    request: IncomingMessage,
    response: ServerResponse,
    largest: number,
    hash?: string
  ): Promise<Written> {
    const tooLarge = new HttpError(413, `the file is larger than ${largest} bytes`, { connection: 'close' })
    if (Number(request.headers['content-length'] ?? 0) > largest) throw tooLarge
    if (request.headers.expect !== undefined) response.writeContinue()
    let size = 0
    const body = async function* () {
      // Without this option, an error would end the connection before the client has its answer.
      for await (const chunk of request.iterator({ destroyOnReturn: false })) {
        size += chunk.length
        if (size > largest) throw tooLarge
        yield chunk
      }
    }
    const written = await this.#archive.write(body())
    if (hash === undefined || hash === written.hash) return written
    await this.#archive.discard(written.upload)
    throw new HttpError(400, `the name is not the SHA-256 of the content, which is ${written.hash}`)
  }

  /** Sends the file, or the range of it that was asked for. @param tag the ETag */
  async #send(
    { request, response }: RestRequest,
    upload: string | null | undefined,
    tag?: string
  ): Promise<void> {
    if (!upload) throw new HttpError(404, 'there is no such file')
    if (tag !== undefined) {
      response.setHeader('etag', tag).setHeader('cache-control', 'public, max-age=31536000, immutable')
      const known = request.headers['if-none-match'] ?? ''
      if (known === '*' || known.includes(tag)) return void response.writeHead(304).end()
    }
    const size = sizeOf(upload)
    const range = rangeOf(request.headers.range, size)
    const [start, end] = range ?? [0, size]
    const headers = {
      'content-type': BYTES,
      'content-length': end - start,
      'accept-ranges': 'bytes',
      ...(range === undefined ? {} : { 'content-range': `bytes ${start}-${end - 1}/${size}` })
    }
    const body = await this.#archive.stream(upload, start, request.method === 'HEAD' ? start : end)
    response.writeHead(range === undefined ? 200 : 206, headers)
    await pipeline(body, response)
  }

  /** Derives the client's secret from the header, with a slow hash that hinders guessing. */
  async #secretOf(authorization: string | undefined): Promise<string> {
    if (authorization === undefined) return ''
    const known = this.#secrets.get(authorization)
    if (known !== undefined) return known
    if (this.#secrets.size === CLIENTS) this.#secrets.clear()
    const secret = promisify<string, string, number, Buffer>(scrypt)(authorization, 'halley archive', 32)
    const text = secret.then((bytes) => bytes.toString('hex'))
    this.#secrets.set(authorization, text)
    return text
  }
}

/** HTTP statuses for Halley errors that are not transient. */
const STATUSES: Record<string, number> = {
  FILE_EXISTS: 403,
  NOT_FOUND: 404,
  NOT_OWNER: 401,
  ROWS_FULL: 507,
  STORAGE_EXCEEDED: 507
}

function toHttpError(error: unknown): HttpError {
  if (error instanceof HttpError) return error
  const { code = '', message } = error as { code?: string; message: string }
  const status = STATUSES[code] ?? 503
  if (status === 401) return new HttpError(status, message, { 'www-authenticate': 'Basic realm="archive"' })
  return new HttpError(status, message, status === 503 ? { 'retry-after': '5' } : {})
}

function allow({ request: { method = '' } }: RestRequest, ...methods: readonly string[]): void {
  if (!methods.includes(method))
    throw new HttpError(405, `allowed: ${methods}`, { allow: methods.join(', ') })
}

/** The requested byte range, excluding `end`. Undefined for the whole file. */
function rangeOf(range: string | undefined, size: number): readonly [number, number] | undefined {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/.exec(range ?? '') ?? []
  if (first === '' && last === '') return undefined
  const start = first === '' ? Math.max(size - Number(last), 0) : Number(first)
  const end = first === '' || last === '' ? size : Math.min(Number(last) + 1, size)
  if (start < end) return [start, end]
  throw new HttpError(416, `the file has ${size} bytes`, { 'content-range': `bytes */${size}` })
}
