// A file that is named by its hash, as a class whose instances catalog.ts calls. It has a row for
// each user who has stored it, and stays until the last of them deletes it. An upload says where
// the file's pieces are (archive.ts).
import { comet, Refusal } from 'halley-dht/object'

export default class SharedFile {
  upload?: string

  find() {
    return this.upload
  }

  /**
   * Records that this user has stored the file. Returns the file's upload, which stays the first
   * one.
   */
  keep(secret: string, upload: string) {
    comet.rows.put(comet.hash(secret), true)
    this.upload ??= upload
    return this.upload
  }

  /**
   * Ends this user's use of the file. Returns the uploads that are no longer needed.
   * @param hadFolder this user had the file in the earlier format (../old-data/archive-folders.ts)
   */
  release(secret: string, hadFolder: boolean) {
    if (!comet.rows.get(comet.hash(secret)) && hadFolder) return []
    if (this.upload === undefined) throw new Refusal('NOT_FOUND', 'there is no such file')
    if (!comet.rows.get(comet.hash(secret)))
      throw new Refusal('NOT_OWNER', 'this belongs to somebody else')
    comet.rows.delete(comet.hash(secret))
    if (comet.rows.count() > 0) return []
    comet.deleteSelf()
    return [this.upload]
  }

  onDelete() {
    return false
  }
}
