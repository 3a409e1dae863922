// Reads, changes and deletes the diary of bbe72deb.test.ts, through a node that signs as its
// author. It is a process of its own, because it needs a shifted clock.
//
//   node bbe72deb-user.ts NODE_OPTIONS_AS_JSON USER_AS_JSON
import assert from 'node:assert/strict'
import { createUser } from '@halley/client'
import { createNode } from 'halley'
import { eventually } from '../../support/wait.ts'

const [options, author] = process.argv.slice(2).map((word) => JSON.parse(word))
const node = await createNode({ ...options, visitor: true, workers: 0, log() {} })
const asAuthor = { user: author }
const asStranger = { user: await createUser() }
const shows = (caller: typeof asAuthor, text: string | undefined) =>
  eventually(async () => assert.equal((await node.get('diary', caller)).value, text))

await shows(asAuthor, 'written')
await shows(asStranger, 'hidden')
await assert.rejects(node.put('diary', { value: 'forged', update: true, ...asStranger }), {
  code: 'REFUSED'
})
await assert.rejects(node.delete('diary', asStranger), { code: 'REFUSED' })
await node.put('diary', { value: 'changed', update: true, ...asAuthor })
await shows(asAuthor, 'changed')
await node.delete('diary', asAuthor)
await shows(asAuthor, undefined)
await node.stop()
