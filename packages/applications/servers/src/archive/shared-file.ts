// The class whose instances are the archive's plain files, each named by its hash. An instance has a row for each user who has stored the file,
// and stays until the last of them deletes it. An upload is the string that says where the content is (archive.ts).
import { comet, Refusal } from 'halley-dht/object'

export default class SharedFile {
  upload?: string

  find() {
    return this.upload
  }

  /** Records that this user has stored the file. Returns the upload to use, which is the first one that was stored. */
  keep(secret: string, upload: string) {
    comet.rows.put(comet.hash(secret), true)
    this.upload ??= upload
    return this.upload
  }

  /** Removes this user's row. Returns the uploads that are no longer needed. @param hadFolder the user had the file in the old format too (folders.ts) */
  release(secret: string, hadFolder: boolean) {
    if (!comet.rows.get(comet.hash(secret)) && hadFolder) return []
    if (this.upload === undefined) throw new Refusal('NOT_FOUND', 'there is no such file')
    if (!comet.rows.get(comet.hash(secret))) throw new Refusal('NOT_OWNER', 'this belongs to somebody else')
    comet.rows.delete(comet.hash(secret))
    if (comet.rows.count() > 0) return []
    comet.deleteSelf()
    return [this.upload]
  }

  onDelete() {
    return false
  }
}
