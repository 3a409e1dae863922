// A folder of the archive: maps file names to the uploads that hold their pieces. Only its owner can change it.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

export interface Folder {
  /** Hash of the owner's secret. */
  owner: string
  /** The upload of each file name. Each upload has a unique id, so the pieces of two never mix. */
  files: Record<string, string>
  /** When uploads were removed, so that a merge does not bring them back. */
  removed: Record<string, number>
  /** Its creation time, in ms. */
  madeAt: number
}

/** Adds or removes the file of this name. */
export interface Change {
  secret: string
  add?: string
  remove?: string
  upload: string
}

// The merge of two full folders has to stay within the limits of one event. They share most names.
const FILES = 200
const REMOVED = 100
const REMEMBERED_MS = 7 * 24 * 3_600_000

export default {
  owner: '',
  files: {},
  removed: {},
  madeAt: 0,

  /** Answers with the upload that the name refers to afterwards. */
  onUpdate({ secret, add, remove, upload }) {
    if (comet.hash(secret) !== this.owner) return null
    const name = `${add ?? remove}`
    const present = Object.hasOwn(this.files, name) ? this.files[name] : undefined
    if (remove !== undefined && present === upload) {
      delete this.files[name]
      const now = comet.getSystemTime()
      const known = Object.entries(this.removed).filter(([, at]) => at > now - REMEMBERED_MS)
      this.removed = Object.fromEntries([...known.slice(1 - REMOVED), [upload, now]])
    } else if (add !== undefined && present === undefined && !Object.hasOwn(this.removed, upload)) {
      if (Object.keys(this.files).length >= FILES) throw new Error('the folder is full')
      this.files[name] = upload
    }
    comet.answer(Object.hasOwn(this.files, name) ? `${this.files[name]}` : null)
    return this
  },

  // Both sides of a partition may have created the folder. The earlier creator owns it.
  onMerge(siblings) {
    const { owner, madeAt } = siblings.reduce((a, b) => (b.state.madeAt < a.state.madeAt ? b : a)).state
    const [merged, ...others] = siblings.map(({ state }) => state).filter((state) => state.owner === owner)
    const { files, removed } = merged as Folder
    for (const state of others) Object.assign(removed, state.removed)
    for (const name in files) if (Object.hasOwn(removed, `${files[name]}`)) delete files[name]
    for (const state of others)
      for (const name in state.files)
        if (!Object.hasOwn(removed, `${state.files[name]}`)) files[name] = `${state.files[name]}`
    return { owner, files, removed, madeAt }
  },

  onDelete({ payload }) {
    return comet.hash(`${payload}`) === this.owner
  }
} satisfies ActiveObject<Folder, unknown, Change>
