// A text that several people write at once. YDocument stores it, and Yjs merges their edits.
import { type Connection, Refusal } from 'halley-dht/object'
import { YDocument } from 'halley-dht/yjs/object'

/** Visitors are strangers, so a document must not grow without limit. */
const BYTES = 500_000

export default class SharedDocument extends YDocument {
  static roomOptions = { maxConnections: 100 }

  /** The text, for programs that have no Yjs. */
  text() {
    return this.loadDocument().getText().toString()
  }

  /** An application with sign-in would go by `connection.user` instead. */
  onJoin(_: Connection, isViewer = false) {
    return isViewer ? 'viewer' : 'writer'
  }

  protected override canWrite({ info }: Connection) {
    return info !== 'viewer'
  }

  protected override onEdit(update: Uint8Array) {
    // A small update may be the deletion that makes room.
    if (this.documentBytes + update.length > (update.length < 100 ? 1.5 * BYTES : BYTES))
      throw new Refusal('DOCUMENT_FULL', 'the document is full; undo or delete what you have added')
  }
}
