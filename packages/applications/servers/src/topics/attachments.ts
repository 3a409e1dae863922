// Stores and serves the files that are attached to messages of topics. The content is stored in
// pieces by ../archive/archive.ts, whose "upload" is a string that says where the pieces are. The
// file's name is a separate value.
import type { ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import type { HalleyNode } from 'halley-dht'
import { Archive, sizeOf } from '../archive/archive.ts'
import { retried, valueAt } from '../common/front-end.ts'
import { notFound } from './errors.ts'
import { fileTypeOf, SNIFFED_BYTES } from './file-types.ts'
import type { Attachment } from './messages.ts'

/** How long a file is kept. */
export const FILE_MS = 3 * 3_600_000
/** The path of a file, with its upload. */
export const FILE = /^\/file\/([-_A-Za-z0-9]+\.\d{1,8}\.\d)(?:\.[A-Za-z0-9]{1,16})?$/

export class Attachments {
  readonly #node: HalleyNode
  readonly #archive: Archive

  constructor(node: HalleyNode) {
    this.#node = node
    this.#archive = new Archive(node)
  }

  /** @param given the file's name, or empty @param first the bytes that come before `rest` */
  async store(
    origin: string,
    given: string,
    first: Buffer,
    rest: AsyncIterable<Buffer>
  ): Promise<Attachment> {
    const all = async function* () {
      yield first
      yield* rest
    }
    const expires = Math.floor((Date.now() + FILE_MS) / 1_000)
    const { upload } = await this.#archive.write(all(), { ttl: FILE_MS })
    const { type, extension } = fileTypeOf(first, given)
    const [end = extension] = /\.[A-Za-z0-9]{1,16}$/.exec(given) ?? []
    const name = given || `attachment${end}`
    await retried(() => this.#node.set(keyOf(upload), name, { ttl: FILE_MS }))
    return { name, type, size: sizeOf(upload), expires, url: `${origin}/file/${upload}${end}` }
  }

  async send(response: ServerResponse, upload: string): Promise<void> {
    if (!(await this.#archive.exists(upload))) throw notFound()
    // A stored attachment may lack its name.
    const name = (await valueAt<string>(this.#node, keyOf(upload))) ?? 'attachment'
    const size = sizeOf(upload)
    const start = await buffer(await this.#archive.read(upload, 0, Math.min(size, SNIFFED_BYTES)))
    const body = response.req.method === 'HEAD' ? [] : await this.#archive.read(upload)
    response.writeHead(200, {
      'content-type': fileTypeOf(start, name).type,
      'content-length': size,
      'content-disposition': dispositionOf(name),
      'x-content-type-options': 'nosniff'
    })
    await pipeline(body, response)
  }
}

/**
 * The `Content-Disposition` header: the file's name in ASCII for old clients, and in UTF-8 too if
 * that differs (RFC 6266).
 */
function dispositionOf(name: string): string {
  const plain = name.replaceAll(/[^ -~]|["\\]/g, '_')
  const bytes = Buffer.from(name).toString('hex').replaceAll(/../g, '%$&')
  return `attachment; filename="${plain}"${plain === name ? '' : `; filename*=UTF-8''${bytes}`}`
}

function keyOf(upload: string): string {
  return `topics/file/${upload}`
}
