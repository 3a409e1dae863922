// The owner of a single object, by command, client and HTTP, at a real node whose gateway has
// tokens.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { createClient, createUser } from '@halley/client'
import { startGateway } from '@halley/gateway'
import { createNode, proveOwner } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

const [OPERATOR, WRITER, READER] = ['o'.repeat(32), 'w'.repeat(32), 'r'.repeat(32)]

const version = (name: string) => `export default {
  text: 'hidden',
  onPut() { comet.setTimer('end', { after: '1s' }) },
  onTimer() { throw new Error(this.text) },
  onGet() { return '${name}' },
  onUpdate() {}
}`

test('an owner creates, fixes, hands on and deletes an object, and readers demand the owner', async (t) => {
  const folder = temporaryFolder(t)
  const write = async (name: string, text: string) => {
    await writeFile(join(folder, name), text)
    return join(folder, name)
  }
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1, tuning: { orderedGroups: 1 } })
  const tokens = await write('tokens', `operate ${OPERATOR}\nwrite ${WRITER}\nread ${READER}\n`)
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0, tokens })
  const client = createClient({ nodes: [gateway.url], token: OPERATOR })
  t.after(async () => {
    await client.close()
    await gateway.stop()
    await node.stop()
  })
  const halley = async (...args: string[]) => {
    const { out, err } = await captured(...args, '--node', gateway.url, '--token', OPERATOR)
    return out + err
  }
  const http = (path: string, init: RequestInit = {}, token = OPERATOR) =>
    fetch(`${gateway.url}/v1/objects/${path}`, {
      ...init,
      headers: { authorization: `Bearer ${token}`, ...init.headers }
    })
  const keyOf = async (name: string) => {
    const file = join(folder, name)
    const id = (await captured('keygen', file)).out.trim()
    const text = `\ufeff${(await readFile(file, 'utf8')).replaceAll('\n', '\r\n')}`
    await writeFile(file, text)
    return { id, text, flags: ['--owner-key', file] }
  }
  const [ann, ben] = [await keyOf('ann.pem'), await keyOf('ben.pem')]
  const [v1, v2] = [await write('v1.js', version('v1')), await write('v2.js', version('v2'))]

  await halley('deploy', 'deployed', v1, ...ann.flags)
  await halley('put', 'put', '--code', v1, ...ann.flags)
  for (const key of ['deployed', 'put']) assert.ok((await halley('inspect', key)).includes(ann.id))
  await halley('deploy', 'plain', v1)
  assert.match(await halley('get', 'plain', '--owned-by', ann.id), /belongs to no key/)

  assert.match(
    await halley('put', 'k', '--code', v1, '--value', '{"n": 1}', '--owned', ...ann.flags),
    /stored k/
  )
  assert.ok((await halley('get', 'k')).includes(ann.id))
  await eventually(async () =>
    assert.match(await halley('inspect', 'k'), /timer end .* in line 4; the object hides/)
  )
  assert.match(await halley('inspect', 'k', '--owned', ...ann.flags), /in line 4: .*hidden/)
  assert.match(await halley('inspect', 'plain'), /in line 4: .*hidden/)
  assert.doesNotMatch(await (await http('plain/inspect', {}, READER)).text(), /"end"|"message"/)
  assert.match(await (await http('plain/logs', {}, READER)).text(), /RIGHT_MISSING/)

  assert.match(await halley('deploy', 'k', v2, '--dry-run'), /only the key/)
  assert.match(await halley('deploy', 'k', v2, '--dry-run', '--owned', ...ann.flags), /hidden/)
  assert.match(await halley('deploy', 'k', v2, '--hand-to', ben.id, ...ann.flags), /k runs/)
  assert.match(await halley('inspect', 'k'), /yet to adopt/)
  for (const command of [
    ['delete', 'k'],
    ['set', 'k', '1'],
    ['put', 'k', '--value', '1', '--update'],
    ['deploy', 'k', v1]
  ])
    assert.match(await halley(...command, '--owned-by', ben.id), /nothing was run/)

  const ownerKey = await createUser(ben.text)
  assert.equal(ownerKey.id, ben.id)
  await client.deploy('k', { code: version('v3'), ownerKey, adopt: true, ownedBy: ann.id })
  const { value, ownedBy } = await client.get('k', { ownedBy: ben.id })
  assert.deepEqual([value, ownedBy], ['v3', ben.id])
  for (const ask of [client.get, client.delete])
    await assert.rejects(ask.call(client, 'k', { ownedBy: ann.id }), { code: 'OWNER_MISMATCH' })
  for (const [demanded, expected] of [
    [ann.id, 'OWNER_MISMATCH'],
    [ben.id, ben.id]
  ] as const)
    for await (const change of client.watch('k', { ownedBy: demanded })) {
      assert.equal(change.error?.code ?? change.ownedBy, expected)
      break
    }
  await client.ordered.put('k', {
    code: version('v1'),
    value: { n: 1 },
    ownerKey,
    handTo: 'nobody'
  })
  assert.match(
    await halley('deploy', 'k', v2, '--ordered', '--owned', ...ben.flags),
    /never changes/
  )

  const [body, headers] = [version('v4'), { 'content-type': 'text/javascript' }]
  const proof = proveOwner(ben.text, Date.now(), { action: 'deploy', key: 'k', code: body })
  const signed = { method: 'POST', body, headers: { ...headers, 'halley-owner': proof } }
  const answers = [
    await http('k/code', signed),
    await http('k/code?owned=true', { ...signed, headers }),
    await http('k/code?owned=true', signed),
    await http(`k?ownedBy=${ann.id}`, { method: 'HEAD' }),
    await http(`k?ownedBy=${ben.id}`, { method: 'HEAD' })
  ]
  await Promise.all(answers.map((answer) => answer.text()))
  assert.deepEqual(
    answers.map(({ status }) => status),
    [403, 400, 200, 412, 200]
  )

  await client.ordered.put('sender', {
    code: 'export default { onPut() { comet.send("secret").note() } }'
  })
  const outboxFor = async (token: string) =>
    (await captured('inspect', 'sender', '--ordered', '--node', gateway.url, '--token', token)).out
  assert.match(await outboxFor(OPERATOR), /note to secret/)
  assert.match(await outboxFor(READER), /only the creator and operators see the sends/)

  assert.match(await halley('delete', 'put'), /only the key .* can delete/)
  assert.match(await halley('delete', 'put', ...ann.flags), /deleted put/)
  await assert.rejects(client.delete('k'), { code: 'NOT_OWNER' })
  assert.equal((await client.delete('k', { ownerKey })).found, true)

  assert.match(
    await (await http('deployed?force=true', { method: 'DELETE' }, WRITER)).text(),
    /RIGHT_MISSING/
  )
  assert.match(await halley('delete', 'deployed', '--force'), /deleted deployed/)
  const signer = createClient({ nodes: [gateway.url], token: OPERATOR, user: await createUser() })
  t.after(() => signer.close())
  assert.equal((await signer.ordered.delete('k', { force: true })).found, true)
})
