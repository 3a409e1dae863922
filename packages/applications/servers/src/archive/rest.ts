// The archive's HTTP front end: restic's REST protocol (https://restic.readthedocs.io, "REST
// Backend"), and plain files for curl and web pages. A user is identified by the Authorization
// header, whatever that contains. What is stored without that header belongs to everybody.
//
// The `Archive` stores contents, and returns an upload for each: a string that says where its
// pieces are. The `Catalog` maps the names of files to uploads.
import { createHash, scrypt } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { unescape as decode } from 'node:querystring'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import type { HalleyError } from 'halley-dht'
import { LRUCache } from 'lru-cache'
import type { Access } from '../common/access.ts'
import { hostOf, originOf } from '../common/forwarded.ts'
import { bodyOf, HttpError, rangeOf } from '../common/http.ts'
import { type Archive, sizeOf } from './archive.ts'
import type { Catalog, OpenRepository } from './catalog.ts'

const HASH = '[0-9a-f]{64}'
/**
 * `/REPOSITORY/`, which may be followed by `config`, `TYPE/` or `TYPE/HASH`. The groups are the
 * repository, `config`, the type and the hash.
 */
const REPOSITORY = new RegExp(
  `^/((?:[^/]+/)*?)(?:(config)|(data|index|keys|locks|snapshots)/(${HASH})?)?$`
)
const DIRECTORY = /^\/((?:[^/]+\/)*)$/
const FILE = new RegExp(`^/(${HASH})$`)
const V2 = 'application/vnd.x.restic.rest.v2'

/** The largest files, in bytes. */
const LARGEST = 10_000_000_000
const LARGEST_OF: Record<string, number> = { config: 1_000_000, keys: 1_000_000, locks: 1_000_000 }
/** Bytes of a repository's path: a key has at most 1,024. */
const PATH_BYTES = 900

/** The HTTP statuses for the errors of Halley that are not transient. */
export const STATUSES = {
  FILE_EXISTS: 403,
  NOT_FOUND: 404,
  NOT_OWNER: 401,
  ROWS_FULL: 507,
  STORAGE_EXCEEDED: 507
}

/**
 * Cache of the secret that is derived from each Authorization header. It proves who has created a
 * repository or stored a file. The slow hash hinders guessing.
 */
const secrets = new LRUCache<string, Promise<Buffer>>({
  max: 1_000,
  memoMethod: (header) =>
    promisify<string, string, number, Buffer>(scrypt)(header, 'halley archive', 32)
})

export class Rest {
  readonly #archive: Archive
  readonly #catalog: Catalog
  readonly #access: Access
  readonly #isAppendOnly: boolean

  /** @param isAppendOnly nothing but locks may be deleted */
  constructor(archive: Archive, catalog: Catalog, access: Access, isAppendOnly = false) {
    this.#access = access
    this.#catalog = catalog
    this.#archive = archive
    this.#isAppendOnly = isAppendOnly
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', headers } = request
    const [path = '', query] = (request.url ?? '').split('?')
    if (path.length > PATH_BYTES) throw new HttpError(414, 'the path is too long')
    // Partial uploads are refused, because the part would be stored as if it were the whole file.
    if (headers['content-range'] !== undefined)
      throw new HttpError(400, 'a file has to be sent as a whole')
    if (headers.origin !== undefined && !headers.origin.endsWith(`://${hostOf(request)}`))
      throw new HttpError(403, 'a web page from elsewhere sent this request')
    const isRead = method === 'GET' || method === 'HEAD'
    if (isRead && path === '/') {
      response.setHeader('content-type', 'text/html; charset=utf-8')
      return void response.end(await readFile(new URL('./index.html', import.meta.url)))
    }
    const [, hash] = FILE.exec(path) ?? []
    // The list of users grants rights by prefix. A plain file (PUT stores one) is named by its
    // hash, so it needs a grant without a prefix.
    const guarded = method === 'PUT' || hash !== undefined ? '' : decode(path.slice(1))
    this.#access.check(headers, isRead ? 'read' : 'write', guarded)
    const authorization = this.#access.ownerOf(headers)
    const secret =
      authorization === undefined ? '' : (await secrets.memo(authorization)).toString('hex')
    if (method === 'PUT') return this.#store(response, secret, path)
    // A repository may have the name of a type, such as `data`. The directory of a type is only
    // listed, never created or deleted. So with any method but GET, a path that ends with a slash
    // is a whole repository.
    const isWhole = method !== 'GET' && path.endsWith('/')
    // `/REPOSITORY/config` counts as the file `config` of the type `config`.
    const [, repository, config, type = config, name = config] =
      (isWhole ? DIRECTORY : REPOSITORY).exec(path) ?? []
    if (this.#isAppendOnly && method === 'DELETE' && type !== 'locks')
      throw new HttpError(403, 'this machine deletes nothing but locks')
    if (hash !== undefined) return this.#file(response, secret, hash)
    if (repository === undefined) throw new HttpError(404, 'there is nothing of this name')
    const opened = await this.#catalog.open(repository, secret)
    if (type !== undefined)
      return name === undefined
        ? list(response, opened, type)
        : this.#part(response, opened, type, name)
    // What remains concerns the whole repository.
    allow(response, 'POST', 'DELETE')
    if (method === 'POST' && query !== 'create=true')
      throw new HttpError(400, 'a repository is made with ?create=true')
    await (method === 'POST' ? opened.create() : opened.delete())
    response.end()
  }

  /** `PUT /anything`: stores a file, and answers where it is. */
  async #store(response: ServerResponse, secret: string, path: string): Promise<void> {
    const [, wanted] = FILE.exec(path.slice(path.lastIndexOf('/'))) ?? []
    const { hash, upload } = await this.#write(response, LARGEST, wanted)
    const isNew = await this.#catalog.keep(hash, secret, upload)
    const url = `${originOf(response.req)}/${hash}`
    response
      .writeHead(isNew ? 201 : 200, { location: url, 'content-type': 'text/plain' })
      .end(`${url}\n`)
  }

  /** `/HASH`: everybody who knows the hash may read the file. */
  async #file(response: ServerResponse, secret: string, hash: string): Promise<void> {
    if (allow(response, 'GET', 'HEAD', 'DELETE') !== 'DELETE')
      return this.#send(response, await this.#catalog.find(hash), `"${hash}"`)
    await this.#catalog.release(hash, secret)
    response.end()
  }

  /** `/REPOSITORY/config` and `/REPOSITORY/TYPE/HASH` */
  async #part(
    response: ServerResponse,
    repository: OpenRepository,
    type: string,
    name: string
  ): Promise<void> {
    const method = allow(response, 'GET', 'HEAD', 'POST', 'DELETE')
    const [file, hash] = type === 'config' ? [name] : [`${type}/${name}`, name]
    // Deleting is idempotent, because a client that got no response retries.
    if (method === 'DELETE') await repository.remove(file)
    else if (method !== 'POST') return this.#send(response, await repository.find(file))
    else await this.#add(response, repository, file, LARGEST_OF[type] ?? LARGEST, hash)
    response.end()
  }

  /**
   * Adds a file to a repository. A file that exists is accepted again if it has the same bytes. A
   * client that got no response retries, and with `--append-only` it cannot delete the file first.
   */
  async #add(
    response: ServerResponse,
    repository: OpenRepository,
    file: string,
    largest: number,
    hash?: string
  ): Promise<void> {
    let sent: string
    if (await repository.find(file)) sent = await hashOf(invitedBody(response, largest))
    else {
      const written = await this.#write(response, largest, hash)
      try {
        return await repository.add(file, written.upload)
      } catch (error) {
        // The client's first attempt was still in flight, and has added the file meanwhile.
        if ((error as HalleyError).code !== 'FILE_EXISTS') throw error
      }
      sent = written.hash
    }
    // The file exists. Its hash is its name, except for `config`, which has to be read.
    if (sent !== (hash ?? (await this.#hashOfStored(await repository.find(file)))))
      throw new HttpError(403, 'the file is there already, with other bytes')
  }

  async #hashOfStored(upload: string | null | undefined): Promise<string | undefined> {
    return upload ? hashOf(await this.#archive.read(upload)) : undefined
  }

  /** Writes the request's body, which must have this hash. */
  async #write(response: ServerResponse, largest: number, hash?: string) {
    const written = await this.#archive.write(invitedBody(response, largest))
    if (hash === undefined || hash === written.hash) return written
    await this.#archive.discard(written.upload)
    throw new HttpError(400, `the name is not the SHA-256 of the content, which is ${written.hash}`)
  }

  /** Sends the file, or the range of it that was asked for. */
  async #send(
    response: ServerResponse,
    upload: string | null | undefined,
    etag?: string
  ): Promise<void> {
    if (!upload) throw new HttpError(404, 'there is no such file')
    const { method, headers } = response.req
    const cached =
      etag === undefined ? {} : { etag, 'cache-control': 'public, max-age=31536000, immutable' }
    const known = headers['if-none-match'] ?? ''
    if (etag !== undefined && (known === '*' || known.includes(etag)))
      return void response.writeHead(304, cached).end()
    const size = sizeOf(upload)
    const range = rangeOf(headers.range, size)
    if (range === 'unsatisfiable')
      throw new HttpError(416, `the file has ${size} bytes`, { 'content-range': `bytes */${size}` })
    const { start, end } = range ?? { start: 0, end: size }
    const body = method === 'HEAD' ? [] : await this.#archive.read(upload, start, end)
    if (range !== undefined) response.setHeader('content-range', range.text)
    response
      .setHeader('content-type', 'application/octet-stream')
      .setHeader('accept-ranges', 'bytes')
    response.writeHead(range ? 206 : 200, { ...cached, 'content-length': end - start })
    await pipeline(body, response).catch((error) => {
      // The client only sees the connection end. A premature close is its own doing.
      if (error.code !== 'ERR_STREAM_PREMATURE_CLOSE')
        console.error(`${method} ${response.req.url?.split('?')[0]}: ${error.message}`)
    })
  }
}

/** The request's body. A client that has sent `Expect` is told to continue. */
function invitedBody(response: ServerResponse, largest: number): AsyncIterable<Buffer> {
  const body = bodyOf(response.req, largest)
  if (response.req.headers.expect !== undefined) response.writeContinue()
  return body
}

async function hashOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}

/** `GET /REPOSITORY/TYPE/` */
async function list(
  response: ServerResponse,
  repository: OpenRepository,
  type: string
): Promise<void> {
  const isV2 = response.req.headers.accept === V2
  const listed: unknown[] = []
  for await (const { name, upload } of repository.list(`${type}/`))
    listed.push(isV2 ? { name, size: sizeOf(upload) } : name)
  response.setHeader('content-type', isV2 ? V2 : V2.replace('v2', 'v1')).end(JSON.stringify(listed))
}

/** Returns the request's method. @throws HttpError unless it is one of these */
function allow({ req: { method = '' } }: ServerResponse, ...methods: readonly string[]): string {
  if (methods.includes(method)) return method
  throw new HttpError(405, `allowed: ${methods}`, { allow: methods.join(', ') })
}
