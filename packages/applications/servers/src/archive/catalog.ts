// The archive's catalog: maps the name of each file to its upload, which says where its content is
// (archive.ts). A file either belongs to a restic repository, or is named by its hash. The catalog
// also deletes the uploads that no file needs.
import type { HalleyError } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { type ClassNode, Instances, oncePerKey } from '../common/front-end.ts'
import {
  type FolderNode,
  findInFolder,
  moveFolders,
  releaseFolder
} from '../old-data/archive-folders.ts'
import type { Archive } from './archive.ts'
import type Repository from './repository.ts'
import type SharedFile from './shared-file.ts'

const REPOSITORY = await readObject(new URL('./repository.ts', import.meta.url))
const SHARED_FILE = await readObject(new URL('./shared-file.ts', import.meta.url))

/**
 * The errors after which the repository certainly lacks the upload, so that it can be deleted.
 * After any other error, it may have been added.
 */
const NOT_ADDED = /^(FILE_EXISTS|NOT_FOUND|NOT_OWNER|ROWS_FULL|STORAGE_EXCEEDED)$/

/**
 * A repository as one client sees it. Its methods throw NOT_FOUND, and NOT_OWNER if another client
 * has created it.
 */
export type OpenRepository = Awaited<ReturnType<Catalog['open']>>

export class Catalog {
  readonly #node: FolderNode
  readonly #archive: Archive
  readonly #repositories: Instances<Repository>
  readonly #files: Instances<SharedFile>
  readonly #once = oncePerKey()

  constructor(node: ClassNode & FolderNode, archive: Archive) {
    this.#node = node
    this.#archive = archive
    this.#repositories = new Instances(node, 'archive-repository', REPOSITORY)
    this.#files = new Instances(node, 'archive-file', SHARED_FILE)
  }

  /**
   * Opens a restic repository, and first migrates it if it has the earlier format.
   * @param path the repository's path, which ends with a slash or is empty
   * @param secret identifies the client; only the one that created a repository may use it
   *   (rest.ts)
   */
  async open(path: string, secret: string) {
    const own = this.#repositories.of(`/${path}`)
    await this.#once(`${secret} ${path}`, () => moveFolders(this.#node, path, secret, own))
    return {
      create: () => own.create(secret),
      find: (name: string) => own.find(secret, name),
      remove: async (name: string) => this.#archive.discard(...(await own.remove(secret, name))),
      add: (name: string, upload: string) =>
        own.add(secret, name, upload).catch(async (error: HalleyError) => {
          if (NOT_ADDED.test(error.code)) await this.#archive.discard(upload)
          throw error
        }),
      async *list(prefix: string) {
        let page = await own.list(secret, prefix)
        for (; page.length > 0; page = await own.list(secret, prefix, page.at(-1)?.key))
          for (const { key, value } of page) yield { name: key.slice(prefix.length), upload: value }
      },
      delete: async () => {
        for (let page = await own.clear(secret); page.length > 0; page = await own.clear(secret))
          await this.#archive.discard(...page)
      }
    }
  }

  /**
   * The upload of a file that is named by its hash. It may still be in the earlier format
   * (../old-data/archive-folders.ts).
   */
  async find(hash: string): Promise<string | undefined> {
    return (await this.#files.of(hash).find()) ?? findInFolder(this.#node, hash)
  }

  /**
   * Records that a client has stored a file that is named by its hash.
   * @returns whether the file is new. If not, the upload is deleted
   */
  async keep(hash: string, secret: string, upload: string): Promise<boolean> {
    const isNew = (await this.#files.of(hash).keep(secret, upload)) === upload
    if (!isNew) await this.#archive.discard(upload)
    return isNew
  }

  /**
   * Ends a client's use of such a file, and deletes it if no other client has stored it.
   * @throws NOT_FOUND, NOT_OWNER
   */
  async release(hash: string, secret: string): Promise<void> {
    const old = await releaseFolder(this.#node, hash, secret)
    await this.#archive.discard(...old)
    await this.#archive.discard(...(await this.#files.of(hash).release(secret, old.length > 0)))
  }
}
