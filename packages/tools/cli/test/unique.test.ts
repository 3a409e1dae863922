// What the commands say about a unique index, against a real node.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { captured } from './captured.ts'

const user = (isUnique: boolean) => `import { indexes } from 'halley-dht/object'
export default class User {
  static indexes = indexes({ byEmail: { key: ['email'], unique: ${isUnique} } })
  email = ''
  signUp(email: string) { this.email = email }
}`

test('the dry run and the status name duplicates', async (t) => {
  await using nodes = new Nodes({ n: 1, r: 1, w: 1 })
  await nodes.start('a')
  await nodes.found(1)
  const file = join(temporaryFolder(t), 'user.ts')
  {
    const gateway = await startGateway(nodes.at('a'), { host: '127.0.0.1', port: 0 })
    await using _ = { [Symbol.asyncDispose]: () => gateway.stop() }
    const halley = (...args: string[]) => captured(...args, '--node', gateway.url)
    const signUp = async (id: string) => {
      const url = `${gateway.url}/v1/classes/user/${id}/signUp`
      const response = await fetch(url, { method: 'POST', body: '["ann@example.com"]' })
      return `${response.status} ${await response.text()}`
    }
    await writeFile(file, user(false))
    await halley('deploy', file)
    for (const id of ['ann', 'bob']) assert.match(await signUp(id), /^200/)

    await writeFile(file, user(true))
    const tried = await halley('deploy', file, '--dry-run')
    assert.equal(tried.code, 0)
    assert.match(tried.err, /byEmail is unique, but 1 instance would have the key of another/)
    assert.equal((await halley('deploy', file, '--saves', temporaryFolder(t))).code, 0)
    assert.match(await signUp('cy'), /^409 .*UNIQUE_TAKEN/)
    const { out } = await halley('class', 'status', 'user', '--wait')
    assert.match(out, /email \(unique\).*duplicates of 1 key.*\n +ann, bob/s)
  }
})
