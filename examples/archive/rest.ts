// The archive's HTTP front end: restic's REST protocol (https://restic.readthedocs.io, "REST Backend"), and plain files for curl and web
// pages.
//
// A folder is owned by its creator, who is identified by the Authorization header, whatever that contains. A folder created without the
// header belongs to everybody.

import { createHash, scrypt } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import { HttpError } from '../front-end.ts'
import { type Archive, each, sizeOf, type Written } from './archive.ts'
import type { Folder } from './folder.aso.ts'

const TYPES = ['data', 'index', 'keys', 'locks', 'snapshots']
const HASH = '[0-9a-f]{64}'
const REPOSITORY = new RegExp(`^/((?:[^/]+/)*?)(?:(config)|(${TYPES.join('|')})/(${HASH})?)?$`)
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
  readonly #isAppendOnly: boolean
  readonly #secrets = new Map<string, Promise<string>>()

  /** @param isAppendOnly nothing but locks may be deleted */
  constructor(archive: Archive, isAppendOnly = false) {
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
    const asked = { request, response, secret: await this.#secretOf(headers.authorization) }
    if (method === 'PUT') return this.#store(asked, path)
    const [, hash] = FILE.exec(path) ?? []
    const [, repository, config, type = config, name = config] = REPOSITORY.exec(path) ?? []
    if (this.#isAppendOnly && method === 'DELETE' && type !== 'locks')
      throw new HttpError(403, 'this machine deletes nothing but locks')
    if (hash !== undefined) return this.#file(asked, hash)
    if (repository === undefined) throw new HttpError(404, 'there is nothing of this name')
    if (type === undefined) return this.#repository(asked, repository, query)
    if (name === undefined) return this.#list(asked, repository, type)
    return this.#part(asked, repository, type, name)
  }

  /** `PUT /anything`: stores a file, and answers where it is. */
  async #store({ request, response, secret }: RestRequest, path: string): Promise<void> {
    const wanted = path.slice(path.lastIndexOf('/') + 1)
    const isNamed = FILE.test(`/${wanted}`)
    const { hash, upload } = await this.#write(request, response, LARGEST, isNamed ? wanted : undefined)
    const { files } = await this.#archive.makeFolder(`archive/file/${hash}`, ownerOf(secret), {
      [hash]: upload
    })
    const isNew = files[hash] === upload
    if (!isNew) await this.#archive.discard(upload)
    const url = `http://${request.headers.host}/${hash}`
    response.writeHead(isNew ? 201 : 200, { location: url, 'content-type': 'text/plain' }).end(`${url}\n`)
  }

  /** `/HASH`: everybody who knows the hash may read the file. */
  async #file(asked: RestRequest, hash: string): Promise<void> {
    allow(asked, 'GET', 'HEAD', 'DELETE')
    const key = `archive/file/${hash}`
    const folder = await this.#archive.folder(key)
    const upload = fileOf(folder, hash)
    if (asked.request.method !== 'DELETE') return this.#send(asked, upload, `"${hash}"`)
    checkOwner(asked, folder)
    await this.#archive.removeFolder(key, asked.secret)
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
    const root = folderOf(repository, 'config', '')
    if (request.method === 'DELETE') {
      checkOwner(asked, await this.#archive.folder(root))
      const folders = TYPES.flatMap((type) =>
        shardsOf(type).map((shard) => folderOf(repository, type, shard))
      )
      await each(folders, async (key) => {
        if ((await this.#archive.folder(key)) !== undefined) await this.#archive.removeFolder(key, secret)
      })
      await this.#archive.removeFolder(root, secret)
    } else {
      if (query !== 'create=true') throw new HttpError(400, 'a repository is made with ?create=true')
      checkOwner(asked, await this.#archive.makeFolder(root, ownerOf(secret)))
    }
    response.end()
  }

  /** `GET /REPOSITORY/TYPE/` */
  async #list(asked: RestRequest, repository: string, type: string): Promise<void> {
    allow(asked, 'GET')
    checkOwner(asked, await this.#archive.folder(folderOf(repository, 'config', '')))
    const folders = await each(shardsOf(type), (shard) =>
      this.#archive.folder(folderOf(repository, type, shard))
    )
    const files = folders.flatMap((folder) => Object.entries(folder?.files ?? {}))
    const isV2 = asked.request.headers.accept === V2
    const listed = files.map(([name, upload]) => (isV2 ? { name, size: sizeOf(upload) } : name))
    asked.response.setHeader('content-type', isV2 ? V2 : V2.replace('v2', 'v1'))
    asked.response.end(JSON.stringify(listed))
  }

  /** `/REPOSITORY/config` and `/REPOSITORY/TYPE/HASH` */
  async #part(asked: RestRequest, repository: string, type: string, name: string): Promise<void> {
    const { request, response, secret } = asked
    allow(asked, 'GET', 'HEAD', 'POST', 'DELETE')
    const key = folderOf(repository, type, name)
    let folder = await this.#archive.folder(key)
    if (folder !== undefined) checkOwner(asked, folder)
    if (request.method === 'POST') {
      if (folder?.files[name] !== undefined) throw new HttpError(403, 'the file is there already')
      if (folder === undefined) {
        checkOwner(asked, await this.#archive.folder(folderOf(repository, 'config', '')))
        folder = await this.#archive.makeFolder(key, ownerOf(secret))
        checkOwner(asked, folder)
      }
      const hash = type === 'config' ? undefined : name
      const { upload } = await this.#write(request, response, LARGEST_OF[type] ?? LARGEST, hash)
      if (!(await this.#archive.add(key, secret, name, upload)))
        throw new HttpError(403, 'the file is there already')
      response.end()
      return
    }
    if (request.method !== 'DELETE') return this.#send(asked, fileOf(folder, name))
    // Deleting is idempotent, because a client that got no response retries.
    const upload = folder?.files[name]
    if (upload !== undefined) await this.#archive.remove(key, secret, name, upload)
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
  async #send({ request, response }: RestRequest, upload: string, tag?: string): Promise<void> {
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
const STATUSES: Record<string, number> = { HANDLER_THREW: 507, REFUSED: 401, STORAGE_EXCEEDED: 507 }

function toHttpError(error: unknown): HttpError {
  if (error instanceof HttpError) return error
  const { code = '', message } = error as { code?: string; message: string }
  const status = STATUSES[code] ?? 503
  return new HttpError(status, message, status === 503 ? { 'retry-after': '5' } : {})
}

function allow({ request: { method = '' } }: RestRequest, ...methods: readonly string[]): void {
  if (!methods.includes(method))
    throw new HttpError(405, `allowed: ${methods}`, { allow: methods.join(', ') })
}

function ownerOf(secret: string): string {
  return createHash('sha256').update(secret).digest('hex')
}

function checkOwner({ secret }: RestRequest, folder: Folder | undefined): void {
  if (folder === undefined) throw new HttpError(404, 'there is no such repository')
  if (folder.owner !== ownerOf(secret))
    throw new HttpError(401, 'this belongs to somebody else', { 'www-authenticate': 'Basic realm="archive"' })
}

/** @returns the upload that has the file */
function fileOf(folder: Folder | undefined, name: string): string {
  const upload = folder?.files[name]
  if (upload === undefined) throw new HttpError(404, 'there is no such file')
  return upload
}

/** The files of a type are sharded over several folders by their first digits, since one folder holds only a few hundred. */
function shardsOf(type: string): readonly string[] {
  const digits = [...'0123456789abcdef']
  return type === 'data' ? digits.flatMap((first) => digits.map((second) => first + second)) : digits
}

function folderOf(repository: string, type: string, name: string): string {
  const shard = type === 'config' ? '' : name.slice(0, type === 'data' ? 2 : 1)
  return `archive/${type}/${shard}/${repository}`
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
