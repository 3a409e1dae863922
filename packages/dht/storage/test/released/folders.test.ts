// The data folders of released versions can be opened, whether the node was stopped or killed.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { openLmdbStorage } from '../../src/open.ts'
import { bytes, put, text, withFolder } from '../words.ts'
import { RELEASED_FOLDERS, unpackReleased } from './folders.ts'

for (const name of RELEASED_FOLDERS)
  it(`the data folder ${name} can be opened`, () =>
    withFolder(async (folder) => {
      unpackReleased(name, folder)
      const objects = name.startsWith('2a835b8') ? 213 : 214
      for (const more of [0, 1]) {
        const storage = await openLmdbStorage({ folder, walk: true })
        assert.equal([...storage.scan('record')].length, objects + more)
        assert.equal([...storage.scan('index')].length, objects)
        assert.match(text(storage.read('record', bytes('plain')))!, /blue/)
        assert.match(text(storage.read('record', bytes('schlüssel/ä ß 🙂')))!, /日本語/)
        await storage.write([put('new', 'value')])
        await storage.close()
      }
    }))
