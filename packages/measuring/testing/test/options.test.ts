// Mistakes in the options of a test network, a client and a request, as a program without types
// makes them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createClient } from '@halley/client'
import { createTestNetwork } from '../src/index.ts'

test('a test network refuses a wrong option', async () => {
  for (const [options, message] of [
    [{ los: 0.5 }, 'createTestNetwork has no option "los"; the nearest one is "loss"'],
    [{ cacheLoss: Number.NaN }, 'cacheLoss is NaN; it must be from 0 to 1'],
    [{ probationMs: 1 }, 'probationMs needs open: true'],
    [{ secret: 'ours' }, /no option "secret"; the nearest one is "secrets"/],
    [{ secrets: [undefined] }, 'each of the secrets has to be a string that is not empty'],
    [
      { secrets: ['ours'], open: true },
      'an open network has no secret; give either secrets or open: true'
    ],
    [{ placement: 'star' }, /placement/],
    [{ webhooks: { mail: { clases: ['order'] } } }, /mail has no option "clases"; write "classes"/]
  ] as const)
    await assert.rejects(createTestNetwork(options as never), { name: 'RangeError', message })
  await using network = await createTestNetwork({ nodes: 3 })
  await assert.rejects(network.join({ vistor: true } as never), /no option "vistor".*"visitor"$/)
})

test('a protection under a name that Halley lacks fails the call, and nothing is changed', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const ann = network.nodes[0]!
  await ann.set('name', 'ann')
  await assert.rejects(
    ann.set('name', 'ben', { ifNotExists: true } as never),
    /no option "ifNotExists"/
  )
  await assert.rejects(
    ann.set('login', 'ann', { expiresIn: '1m' } as never),
    /no option "expiresIn"/
  )
  await assert.rejects(
    ann.topics.join('photos', { firewall: () => true } as never),
    /write "refuse"/
  )
  await assert.rejects(ann.topics.join('photos', { refuses: () => true } as never), /is "refuse"$/)
  assert.deepEqual([(await ann.get('name')).value, (await ann.get('login')).found], ['ann', false])
})

test('each method of a node and of a client refuses an option that it lacks', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  assert.throws(() => createClient({ tokn: 'hidden' } as never), {
    code: 'REQUEST_INVALID',
    message: 'createClient has no option "tokn"; the nearest one is "token"'
  })
  // A closed client sends nothing, even if it misses a mistake.
  const client = createClient({ nodes: '127.0.0.1:0' })
  client.close()
  const refused = (request: () => unknown, name: string) =>
    assert.rejects(Promise.try(request), {
      code: 'REQUEST_INVALID',
      message: RegExp(`no option "${name}"`)
    })
  for (const store of [network.nodes[0]!, client]) {
    await refused(() => store.put('a', { value: 1, dryRun: true } as never), 'dryRun')
    await refused(() => store.set('a', 1, { ifAbsnet: true } as never), 'ifAbsnet')
    await refused(() => store.deploy('a', { code: '', dryrun: true } as never), 'dryrun')
    await refused(() => store.get('a', { r: 3 } as never), 'r')
    await refused(() => store.watch('a', { ownCopy: true } as never).next(), 'ownCopy')
    await refused(() => store.delete('a', { ifMtch: 'old' } as never), 'ifMtch')
    await refused(() => store.workflow('a', 'b').cancel('why', { forse: true } as never), 'forse')
    await refused(() => store.workflow('a', 'b').resume({ retri: true } as never), 'retri')
  }
  await refused(() => client.update('a', () => 1, { tll: '1m' } as never), 'tll')
  await refused(() => client.object('a', 'b', { jwt: 'text' } as never), 'jwt')
  await refused(() => client.workflow('a', 'b', { jwt: 'text' } as never), 'jwt')
  await refused(() => client.room('a', 'b', { jwt: 'text' } as never), 'jwt')
  await refused(() => client.queries('a', { jwt: 'text' } as never), 'jwt')
})

test('the methods for classes and for operators refuse an option that they lack', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  const { classes, releases, ordered } = node
  for (const [request, nearest] of [
    [() => classes.deploy('a', { code: '', dryrun: true } as never), 'dryRun'],
    [() => classes.remove('a', { forse: true } as never), 'force'],
    [() => classes.rollback('a', 1, { owner: 'key' } as never), 'ownerKey'],
    [() => classes.tryUpgrade('a', { code: '', limt: 1 } as never), 'limit'],
    [() => classes.pause('a', { ownerkey: 'key' } as never), 'ownerKey'],
    [() => classes.resume('a', { ownerkey: 'key' } as never), 'ownerKey'],
    [() => classes.hold('a', 1, { renewal: true } as never), 'isRenewal'],
    [() => classes.instances('a', { outdate: true } as never), 'outdated'],
    [() => classes.join('a', 'b', { visitor: true } as never, () => {}), 'isVisitor'],
    [() => node.owned.read('a/b', { everyhome: true } as never), 'everyHome'],
    [() => node.owned.write('a/b', [], { adress: '::1' } as never), 'address'],
    [() => node.owned.watch('a/b', { singal: null } as never), 'signal'],
    [() => releases.add({ class: [] } as never), 'classes'],
    [() => node.keys({ prefx: 'a' } as never), 'prefix'],
    [() => node.inspect('a', { ownerkey: 'key' } as never), 'ownerKey'],
    [() => node.room('a', 'b', { usr: 'ann' } as never), 'user'],
    [() => ordered.cancel('a', { ids: 'one' } as never), 'id'],
    [() => ordered.recover({ dryrun: true } as never), 'dryRun'],
    [() => ordered.rows('a', { revers: true } as never), 'reverse'],
    [() => ordered.export(undefined, { class: [] } as never), 'classes'],
    [() => ordered.exportOne('a', { rows: false } as never), 'withRows'],
    [() => ordered.importSends([], { dryrun: true } as never), 'dryRun'],
    [() => ordered.cut({ lease: 1 } as never), 'leaseMs'],
    [() => node.readiness({ orderd: true } as never), 'ordered'],
    [() => ordered.failed.list({ nxt: '1' } as never), 'next'],
    [() => ordered.failed.resend({ all: true, forse: true } as never), 'force'],
    [() => ordered.failed.discard({ all: true, too: 'mail' } as never), 'to']
  ] as const)
    await assert.rejects(Promise.try<unknown, []>(request), {
      code: 'REQUEST_INVALID',
      message: RegExp(`is "${nearest}"$`)
    })
})

test('a private network accepts the options of an open one if it says so', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: false, probationMs: 600_000 })
  assert.equal(network.nodes.length, 3)
})

test('an address that is no string fails the request, and not the node', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  for (const node of network.nodes) {
    await assert.rejects(node.get('k', { address: null as never }), { code: 'REQUEST_INVALID' })
    assert.equal((await node.get('k')).found, false)
  }
})
