// A Yjs document for the tests of the provider. A client names its role when it joins.
import { type Connection, Refusal } from '@halley/aso'
import { YDocument } from '../../src/yjs/document.ts'

export default class Notes extends YDocument {
  onJoin(_: Connection, role = 'writer') {
    if (role === 'stranger') throw new Refusal('PRIVATE', 'this document is private')
    return role
  }

  protected override canWrite({ info }: Connection) {
    return info === 'writer'
  }

  text() {
    return this.loadDocument().getText().toString()
  }

  sign(name: string) {
    this.editDocument((doc) => doc.getText().insert(doc.getText().length, name))
  }
}
