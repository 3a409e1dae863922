// A restic repository, as a class whose instances catalog.ts calls. It has a row for each file,
// with the upload that says where the file's pieces are (archive.ts). Only the user who has created
// it, here called its owner, can use it.
import { comet, Refusal } from 'halley-dht/object'

/** By `TYPE/NAME`, or `config`. */
const files = comet.rows.within<string>('')

/** Rows in one answer. */
const PAGE = 500

export default class Repository {
  /** Hash of the owner's secret. */
  owner = ''
  /** The repository has adopted all files of its folders. */
  isAdopted = false

  create(secret: string) {
    this.owner ||= comet.hash(secret)
    this.#check(secret)
  }

  find(secret: string, name: string) {
    this.#check(secret)
    return files.get(name)
  }

  /** An empty page is the last one. */
  list(secret: string, prefix: string, after?: string) {
    this.#check(secret)
    return files.list({ prefix, after, limit: PAGE })
  }

  add(secret: string, name: string, upload: string) {
    if (this.find(secret, name) !== undefined)
      throw new Refusal('FILE_EXISTS', 'the file is there already')
    files.put(name, upload)
  }

  /** Returns the uploads that are no longer needed. */
  remove(secret: string, name: string) {
    const upload = this.find(secret, name)
    files.delete(name)
    return upload === undefined ? [] : [upload]
  }

  /**
   * Removes a page of files, and returns their uploads. Without files, it removes the repository.
   */
  clear(secret: string) {
    const page = this.list(secret, '').slice(0, PAGE / 5)
    if (page.length === 0) comet.deleteSelf()
    return page.flatMap(({ key }) => this.remove(secret, key))
  }

  /** Takes over the files of one folder of the earlier format (../old-data/archive-folders.ts). */
  adopt(secret: string, prefix: string, uploads: Record<string, string>, isLast: boolean) {
    this.create(secret)
    if (this.isAdopted) return
    for (const [name, upload] of Object.entries(uploads)) files.put(prefix + name, upload)
    this.isAdopted = isLast
  }

  onDelete() {
    return false
  }

  #check(secret: string) {
    if (this.owner === '') throw new Refusal('NOT_FOUND', 'there is no such repository')
    if (this.owner !== comet.hash(secret))
      throw new Refusal('NOT_OWNER', 'this belongs to somebody else')
  }
}
