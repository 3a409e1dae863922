// A file that is named by its hash. It has a row for each user who has stored it, and stays until
// the last of them deletes it.
import { comet, Refusal } from 'halley-dht/object'

export default class SharedFile {
  upload?: string

  find() {
    return this.upload
  }

  /** Returns the upload that has the file. The first one stays. */
  keep(secret: string, upload: string) {
    comet.rows.put(comet.hash(secret), true)
    this.upload ??= upload
    return this.upload
  }

  /**
   * Returns the uploads that are no longer needed.
   * @param hadFolder this user had the file in a folder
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
