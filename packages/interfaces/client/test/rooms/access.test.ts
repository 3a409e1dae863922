// Tests that a user's access to a room is revoked and restored while the user is connected. If
// `onJoin` or `canWrite` reads another instance, the connection is checked again when that instance
// or the code changes (docs/build/rooms.md#taking-access-away). In the test network.
//
// Ann keeps her access throughout, and Ben loses and regains his. A subtest's title continues the
// title of its parent. The subtests share their rooms, and run in order.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import * as Y from 'yjs'
import { classCode, codeWithPackages } from '../../../../../test/support/class-code.ts'
import { until } from '../../../../../test/support/wait.ts'
import { HalleyProvider } from '../../src/yjs/provider.ts'

/** The instance that the rooms read. A user without a role has no access. */
const ORG = `export default class Org {
  roles = { ann: 'editor', ben: 'editor' }
  set(user, role) { this.roles[user] = role }
  all() { return this.roles }
}`

/**
 * The code of a room. A check runs `onLeave` and `onJoin`, and must discard their changes: `seats`
 * and `joins` would show it otherwise.
 * @param role an expression for the user's role. A falsy result refuses the user
 */
const hall = (role: string, members = '') =>
  classCode(`import { comet, Refusal, Room } from 'halley-dht/object'
  export default class Hall extends Room {
    seats = []
    joins = 0
    async onJoin({ user }) {
      const role = ${role}
      if (!role) throw new Refusal('FORBIDDEN')
      if (this.seats.includes(user)) throw new Refusal('SEATED')
      this.seats.push(user)
      this.joins++
      return role
    }
    onLeave({ user }) { this.seats = this.seats.filter((one) => one !== user) }
    count() { return this.joins }
    ${members}
  }`)

/** A Yjs document that only editors may change. */
const NOTES = `import { comet } from 'halley-dht/object'
  import { YDocument } from ${JSON.stringify(join(import.meta.dirname, '../../src/yjs/document.ts'))}
  export default class Notes extends YDocument {
    async canWrite({ user }) { return (await comet.object('org', 'o').all())[user] === 'editor' }
  }`

test('access follows reads', async (t) => {
  await using network = await createTestNetwork({ nodes: 3 })
  const a = network.nodes[0]!
  await a.classes.deploy('org', { code: await classCode(ORG) })
  await a.classes.deploy('hall', { code: await hall("'editor'") })
  const org = a.object('org', 'o')
  const [ann, ben] = [a.as('ann').room('hall', 'h'), a.as('ben').room('hall', 'h')]
  await Promise.all([ann.ready, ben.ready])
  const { id } = ann
  const isRefused = () => ben.status === 'left' && ben.error?.code === 'FORBIDDEN'

  // The first code reads nothing. A deploy adds the read, which removes Ben, but not Ann.
  await t.test('from the deploy that adds them, and the others stay', async () => {
    await org.set!('ben', null)
    await a.classes.deploy('hall', {
      code: await hall("(await comet.object('org', 'o').all())[user]")
    })
    await network.until(isRefused, '1s')
    await assert.rejects(ben.call.count!(), { code: 'FORBIDDEN' })
  })

  await t.test('back into the room, to another role, and out, each within a second', async () => {
    await network.advance('1m')
    for (const role of ['editor', 'viewer']) {
      await org.set!('ben', role)
      await network.until(() => ben.status === 'joined' && ann.peers[0]?.info === role, '1s')
    }
    await org.set!('ben', null)
    await network.until(isRefused, '1s')
    // Ann has kept her connection. The 4 joins: hers, Ben's first, and his as editor and as viewer.
    assert.deepEqual([ann.id, await ann.call.count!()], [id, 4])
    await org.set!('ben', 'editor')
    await network.until(() => ben.status === 'joined', '1s')
  })

  await t.test('while an undo holds back the calls of the room', async () => {
    // `halley undo` holds back a class's calls in this way. The lease of 0 below ends the hold.
    await a.classes.hold('hall', 20_000)
    await org.set!('ben', null)
    await network.until(() => ben.status !== 'joined' && ann.peers.length === 0, '1s')
    await a.classes.hold('hall', 0)
    await org.set!('ben', 'editor')
    await network.until(() => ben.status === 'joined', '10s')
  })

  await t.test('through the crash of another node', async () => {
    for (const node of network.nodes.slice(1)) {
      await org.set!('ben', null)
      node.crash()
      await network.until(isRefused, '10s')
      node.restart()
      await org.set!('ben', 'editor')
      await network.until(() => ben.status === 'joined' && ann.status === 'joined', '20s')
      await network.advance('5s')
    }
  })

  await t.test('out of the room at once, despite a grace period', async () => {
    const members = `static roomOptions = { graceMs: 60_000 }
      users() { return [this.room.connections().map(({ user }) => user), this.seats] }`
    await a.classes.deploy('game', {
      code: await hall("(await comet.object('org', 'o').all())[user]", members)
    })
    await using game = a.as('ben').room('game', 'g')
    await game.ready
    const users = () => a.object('game', 'g').users!()
    await org.set!('ben', null)
    await network.advance('1s')
    assert.deepEqual(await users(), [[], []])
    await org.set!('ben', 'editor')
    await network.until(() => game.status === 'joined', '1s')
  })

  await t.test('in canWrite', async (t) => {
    await a.classes.deploy('notes', { code: await codeWithPackages(NOTES) })
    const provider = new HalleyProvider(a.as('ben'), 'notes', 'n', new Y.Doc())
    t.after(provider.destroy)
    const errors: unknown[] = []
    provider.on('error', ({ code }) => errors.push(code))
    const wait = (condition: () => unknown) => until(() => network.advance(20).then(condition))
    await wait(() => provider.canWrite)
    await org.set!('ben', 'viewer')
    await wait(() => provider.canWrite === false)
    provider.doc.getText().insert(0, 'late')
    await wait(() => errors.length > 0)
    assert.deepEqual([errors, provider.saved], [['READ_ONLY'], false])
    await org.set!('ben', 'editor')
    await wait(() => provider.saved)
  })
})

test('access follows code', async (t) => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const [a, b] = [network.nodes[0]!, network.nodes[1]!]
  const ROLE = "(await comet.object('org', 'o').all())[user]"
  const deploy = async (name: string, code: Promise<string>, percent = 100) =>
    a.classes.deploy(name, { code: await code, percent })
  await deploy('org', classCode(ORG))
  await deploy('hall', hall(ROLE))
  const [ann, ben] = [b.as('ann').room('hall', 'h'), b.as('ben').room('hall', 'h')]
  await Promise.all([ann.ready, ben.ready])
  const { id } = ann
  /**
   * Waits until Ben is removed, and lets his rejoin backoff grow to its longest. After `admit`, he
   * must still be back within a second. Ann must keep her connection.
   */
  const outAndBack = async (admit: () => Promise<unknown>) => {
    await network.until(() => ben.error?.code === 'FORBIDDEN' && ann.peers.length === 0, '1s')
    await network.advance('20s')
    await admit()
    await network.until(() => ben.status === 'joined', '1s')
    assert.equal(ann.id, id)
  }

  await t.test('that is stricter with the same reads, and its rollback', async () => {
    await deploy('hall', hall(`[${ROLE}].find(() => user !== 'ben')`))
    await outAndBack(() => a.classes.rollback('hall'))
  })

  await t.test('that refuses before it reads', async () => {
    await deploy('hall', hall(`user !== 'ben' && ${ROLE}`))
    await outAndBack(() => a.classes.rollback('hall'))
  })

  // A deploy to 1% of the instances misses this room, and one to 99% includes it. Ben returns with
  // the rollback, after the rollout was paused.
  await t.test('of a share, once it is widened to the room, and through a pause', async () => {
    // The same rule as in the previous subtest: for two strings, `!=` equals `!==`.
    const strict = hall(`user != 'ben' && ${ROLE}`)
    await deploy('hall', strict, 1)
    await network.advance('2s')
    assert.equal(ben.status, 'joined')
    await deploy('hall', strict, 99)
    await outAndBack(async () => {
      await a.classes.pause('hall')
      await network.advance('2s')
      await a.classes.rollback('hall')
    })
  })

  await t.test(
    'of a class that is read, just after a check, and without a stored instance',
    async () => {
      // The class that changes is `org`, whose instance no call has written. The deploy of `hall`
      // makes the room check its connections just before that change.
      const strict = classCode(ORG.replace('return this.roles', 'return { ann: this.roles.ann }'))
      await deploy('hall', hall(ROLE, 'other() {}'))
      await network.advance(100)
      await deploy('org', strict)
      await outAndBack(() => a.classes.rollback('org'))
    }
  )

  await t.test('but a rule for newcomers that reads nothing ends no connection', async () => {
    await deploy('game', hall("this.joins === 0 && 'player'"))
    await using player = b.as('ben').room('game', 'g')
    await player.ready
    const { id } = player
    await deploy(
      'game',
      hall("this.joins === 0 && 'player'", `role(user) { return ${ROLE.replace('await', '')} }`)
    )
    await network.advance('5s')
    assert.deepEqual([player.status, player.id], ['joined', id])
  })

  await t.test('of a document, in canWrite and in onJoin', async (t) => {
    const notes = (member: string) => codeWithPackages(NOTES.replace(/async canWrite.*/, member))
    await deploy('notes', notes(''))
    const provider = new HalleyProvider(b.as('ben'), 'notes', 'n', new Y.Doc())
    t.after(provider.destroy)
    provider.on('error', ({ code }) => assert.equal(code, 'REFUSED'))
    await network.until(() => provider.canWrite === true, '1s')
    const strict = notes(
      `canWrite() { return false } async onJoin({ user }) { return ${ROLE} === 'editor' }`
    )
    await deploy('notes', strict)
    await network.until(() => provider.status === 'connected' && provider.canWrite === false, '1s')
    await a.object('org', 'o').set!('ben', 'guest')
    await network.until(() => provider.status === 'disconnected', '1s')
    await network.advance('20s')
    await a.classes.rollback('notes')
    await network.until(() => provider.synced && provider.canWrite === true, '1s')
  })
})

test('a connection ends while what it has read is out of reach, and returns afterwards', async () => {
  await using network = await createTestNetwork({ nodes: 5, story: false })
  const a = network.nodes[0]!
  await a.classes.deploy('org', { code: await classCode(ORG) })
  await a.classes.deploy('hall', {
    code: await hall("(await comet.object('org', 'o').all())[user]")
  })
  // The read loses its majority, and the room keeps its own.
  const members = await a.ordered.lookup('org/o')
  const down = network.nodes.filter(({ id }) => id !== a.id && members.includes(id)).slice(0, 2)
  /** Whether this room's group has at most one of the nodes that will crash. */
  const survives = async (id: number) =>
    (await a.ordered.lookup(`hall/${id}`)).filter((node) => down.some((one) => one.id === node))
      .length < 2
  let id = 0
  while (!(await survives(id))) id++
  await using ben = a.as('ben').room('hall', String(id))
  await ben.ready
  for (const node of down) node.crash()
  // A connection ends once its read has failed for 15 seconds.
  await network.advance('12s')
  assert.equal(ben.status, 'joined')
  await network.until(() => ben.status !== 'joined', '25s')
  for (const node of down) node.restart()
  await network.until(() => ben.status === 'joined', '1m')
})
