// The rows of the suite `breadth` for values, watchers, bulk work, single objects and topics.
import assert from 'node:assert/strict'
import { hash, randomBytes } from 'node:crypto'
import { on, once, setMaxListeners } from 'node:events'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { createUser, type Value } from '@halley/client'
import { createNode, type HalleyNode } from 'halley'
import { temporaryFolder } from '../nodes.ts'
import { repeat } from '../requests.ts'
import { AT_ONCE, INTERFACES, LONE, type Verbs } from './interfaces.ts'
import { type Row, row, type Trial } from './row.ts'

export const text = (length: number) => randomBytes(length).toString('base64url').slice(0, length)
const bytes = (length: number) => randomBytes(length).fill(0, 0, 2)
const records = (length: number) =>
  Array.from({ length }, (_, id) => ({
    id,
    title: text(40),
    isDone: id % 2 === 0,
    tags: ['a', 'b']
  }))
const entries = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => ({
    key: `${prefix}${at}`,
    value: hash('sha512', `${at}`).slice(0, 100)
  }))

/** A signal that ends with the trial. */
export function endOf({ stack }: Trial): AbortSignal {
  const { signal } = stack.adopt(new AbortController(), (controller) => controller.abort())
  setMaxListeners(0, signal)
  return signal
}

function assertSame(found: unknown, value: Value): void {
  if (value instanceof Uint8Array) assert.equal(Buffer.compare(found as Uint8Array, value), 0)
  else assert.deepEqual(found, value)
}

const setOf = (what: string, size: number, make: (size: number) => Value) =>
  row({
    what: `set of ${what}`,
    size,
    work: 'linear',
    verb: 'set',
    async prepare(set, { name, size, stack, verbs }) {
      const values = [make(size), make(size)]
      let last = 0
      stack.defer(async () => assertSame(await verbs.get!(name), values[last]!))
      return (turn) => {
        last = turn % 2
        return set(name, values[last]!)
      }
    }
  })

const getOf = (what: string, size: number, make: (size: number) => Value) =>
  row({
    what: `get of ${what}`,
    size,
    work: 'linear',
    verb: 'get',
    async prepare(get, { name, size, stack, verbs }) {
      const value = make(size)
      await verbs.set!(name, value)
      let found: unknown
      // Comparing many records would cost more than the get.
      stack.defer(() => assertSame(found, value))
      return async () => {
        found = await get(name)
        assert.equal((found as string).length, (value as string).length)
      }
    }
  })

/** Backs up a new node with N values, and returns the folder. */
async function backUp({ name, size, stack }: Trial): Promise<string> {
  const folder = join(stack.use(await temporaryFolder()).path, 'backup')
  await using source = new AsyncDisposableStack()
  const { verbs } = await INTERFACES.command(source)
  await verbs.import!(entries(name, size))
  await verbs.halley!('backup', folder)
  return folder
}

function checkLoaded({ name, size, stack, verbs }: Trial): void {
  stack.defer(async () => {
    assert.equal(await verbs.keys!(name), size)
    assert.equal(await verbs.get!(`${name}0`), entries(name, 1)[0]!.value)
  })
}

/** An object with a field of N counters, of which each update raises one. */
const updateOf = (what: string, field: string) =>
  row({
    what,
    size: 50,
    work: 'constant',
    verb: 'update',
    async prepare(update, { name, size, halley }) {
      const code = `export default { items: ${field}, onUpdate({ fill = 0, turn }) {
        for (let at = 0; at < fill; at++) this.items.set('item' + at, 0)
        this.items.set('item0', this.items.get('item0') + 1)
        comet.answer(this.items.get('item0') - 1)
      } }`
      await halley.api.put(name, { code })
      await halley.api.put(name, { value: { fill: size }, update: true })
      return async (turn) => assert.equal(await update(name, {}), turn)
    }
  })

async function fillOwned(owned: Verbs['owned'], size: number) {
  const user = await createUser()
  const keys = owned(user)
  const key = `${user.id}/list`
  await repeat(size, AT_ONCE, (at) => keys.put(key, at, { name: `${at}` }))
  return { keys, key }
}

/** A second program, which stores nothing. */
async function visit(node: HalleyNode, { stack }: Trial): Promise<HalleyNode> {
  const options = { ...LONE, bootstrap: node.addresses(), visitor: true }
  return stack.adopt(await createNode(options), (visitor) => visitor.stop())
}

export const VALUES: Readonly<Record<string, Row>> = {
  set: setOf('N bytes of text', 100, text),
  get: getOf('N bytes of text', 100, text),
  'set-large': setOf('N bytes of text', 100_000, text),
  'get-large': getOf('N bytes of text', 100_000, text),
  'set-bytes': setOf('N bytes', 100_000, bytes),
  'get-bytes': getOf('N bytes', 100_000, bytes),
  'set-records': setOf('N records', 1_000, records),
  'get-records': getOf('N records', 1_000, records),
  'set-ordered': row({
    what: 'ordered set of N bytes',
    size: 1_000,
    work: 'linear',
    verb: 'setOrdered',
    async prepare(set, { name, size, stack, verbs }) {
      const value = text(size)
      stack.defer(async () => assert.ok(String(await verbs.getOrdered!(name)).startsWith(value)))
      return (turn) => set(name, value + turn)
    }
  }),
  'get-ordered': row({
    what: 'ordered get of N bytes',
    size: 1_000,
    work: 'linear',
    verb: 'getOrdered',
    async prepare(get, { name, size, verbs }) {
      const value = text(size)
      await verbs.setOrdered!(name, value)
      return async () => assert.equal(await get(name), value)
    }
  }),
  delete: row({
    what: 'set and delete N bytes',
    size: 1_000,
    work: 'linear',
    verb: 'delete',
    async prepare(remove, { name, size, stack, verbs }) {
      const value = text(size)
      stack.defer(async () =>
        assert.equal(await verbs.get!(`${name}1`).catch(() => undefined), undefined)
      )
      return async (turn) => {
        await verbs.set!(name + turn, value)
        await remove(name + turn)
      }
    }
  }),
  watchers: row({
    what: 'write to 80 KB with N watchers',
    size: 20,
    work: 'linear',
    verb: 'watch',
    async prepare(watch, trial) {
      const { name, size, verbs } = trial
      const [cards, signal] = [records(900), endOf(trial)]
      await verbs.set!(name, { turn: 0, cards })
      const watches = Array.from({ length: size }, () =>
        watch(name, signal)[Symbol.asyncIterator]()
      )
      const allSee = (turn: number) =>
        Promise.all(watches.map(async (one) => assert.equal((await one.next()).value.turn, turn)))
      await allSee(0)
      return (turn) => Promise.all([allSee(turn), verbs.set!(name, { turn, cards })])
    }
  }),
  watches: row({
    what: 'write to one of N watched keys',
    size: 100,
    work: 'constant',
    verb: 'api',
    async prepare(api, trial) {
      const { name, size } = trial
      const signal = endOf(trial)
      const watches = Array.from({ length: size }, (_, at) => api.watch(name + at, { signal }))
      await Promise.all(watches.map((watch) => watch.next()))
      return async (turn) => {
        const at = turn % size
        const [shown] = await Promise.all([watches[at]!.next(), api.set(name + at, turn)])
        assert.equal(shown.value?.value, turn)
      }
    }
  }),
  keys: row({
    what: 'list N keys',
    size: 500,
    work: 'linear',
    verb: 'keys',
    async prepare(keys, { name, size, verbs }) {
      const all = entries(name, size)
      await (verbs.import?.(all) ??
        repeat(size, AT_ONCE, (at) => verbs.set!(all[at]!.key, all[at]!.value)))
      return async () => assert.equal(await keys(name), size)
    }
  }),
  'keys-ordered': row({
    what: 'list N ordered keys',
    size: 300,
    work: 'linear',
    verb: 'orderedKeys',
    async prepare(keys, { name, size, halley, verbs }) {
      const set = (key: string) =>
        halley ? halley.api.ordered.set(key, 'x') : verbs.set!(key, 'x')
      await repeat(size, AT_ONCE, (at) => set(name + at))
      return async () => assert.equal(await keys(name), size)
    }
  }),
  import: row({
    what: 'import N values of 100 bytes',
    size: 1_000,
    work: 'linear',
    verb: 'import',
    isCold: true,
    async prepare(load, trial) {
      const all = entries(trial.name, trial.size)
      checkLoaded(trial)
      return () => load(all)
    }
  }),
  export: row({
    what: 'export them',
    size: 1_000,
    work: 'linear',
    verb: 'export',
    isCold: true,
    async prepare(dump, { name, size, verbs }) {
      await verbs.import!(entries(name, size))
      return async () => assert.equal(await dump(), size)
    }
  }),
  backup: row({
    what: 'back them up',
    size: 1_000,
    work: 'linear',
    verb: 'halley',
    isCold: true,
    beside: 'export',
    async prepare(halley, { name, size, stack, verbs }) {
      await verbs.import!(entries(name, size))
      const { path } = stack.use(await temporaryFolder())
      return () => halley('backup', join(path, 'backup'))
    }
  }),
  restore: row({
    what: 'restore them',
    size: 1_000,
    work: 'linear',
    verb: 'halley',
    isCold: true,
    beside: 'import',
    async prepare(halley, trial) {
      const folder = await backUp(trial)
      checkLoaded(trial)
      return () => halley('restore', folder)
    }
  }),
  'restore-one': row({
    what: 'restore one of them',
    size: 1_000,
    work: 'constant',
    verb: 'halley',
    isCold: true,
    async prepare(halley, trial) {
      const folder = await backUp(trial)
      checkLoaded({ ...trial, size: 1 })
      return () => halley('restore', folder, `${trial.name}0`)
    }
  }),
  'owned-put': row({
    what: 'put one of N owned entries',
    size: 50,
    work: 'constant',
    verb: 'owned',
    async prepare(owned, { size, stack }) {
      const { keys, key } = await fillOwned(owned, size)
      let last = 0
      stack.defer(async () => assert.equal((await keys.get(key)).value, last))
      return (turn) => {
        last = turn
        return keys.put(key, turn)
      }
    }
  }),
  'owned-get': row({
    what: 'get N owned entries',
    size: 50,
    work: 'linear',
    verb: 'owned',
    async prepare(owned, { size }) {
      const { keys, key } = await fillOwned(owned, size)
      return async () => assert.equal((await keys.get(key)).entries.length, size)
    }
  }),
  object: updateOf('update one of an object’s N counters', 'new Map()'),
  crdt: updateOf('the same in a `crdt.map`', 'crdt.map(crdt.counter())'),
  'topic-find': row({
    what: 'find a peer of one of N topics',
    size: 20,
    work: 'constant',
    verb: 'node',
    async prepare(node, trial) {
      const { name, size } = trial
      const { topics, id } = await visit(node, trial)
      await repeat(size, AT_ONCE, (at) => topics.announce(name + at))
      return async (turn) => assert.equal((await node.topics.find(name + (turn % size)))[0]?.id, id)
    }
  }),
  'topic-peers': row({
    what: 'find the N peers of a topic',
    size: 2,
    work: 'linear',
    verb: 'node',
    async prepare(node, trial) {
      const { name, size } = trial
      await repeat(size, 1, async () => (await visit(node, trial)).topics.announce(name))
      return async () => assert.equal((await node.topics.find(name)).length, size)
    }
  }),
  'topic-join': row({
    what: 'join and leave N topics',
    size: 10,
    work: 'linear',
    verb: 'node',
    countsRequests: true,
    async prepare(node, trial) {
      const { topics } = await visit(node, trial)
      return async (turn) => {
        const join = (_: unknown, at: number) => topics.join(`${trial.name}${turn}-${at}`)
        const swarms = await Promise.all(Array.from({ length: trial.size }, join))
        await Promise.all(swarms.map((swarm) => swarm.ready()))
        await Promise.all(swarms.map((swarm) => swarm.leave()))
      }
    }
  }),
  socket: row({
    what: 'send N messages of 100 bytes through a swarm’s socket',
    size: 1_000,
    work: 'linear',
    verb: 'node',
    async prepare(node, trial) {
      const open = async ({ topics }: HalleyNode) => {
        const [socket] = await once(trial.stack.use(await topics.join(trial.name)), 'peer')
        return socket as Duplex
      }
      const [sender, receiver] = await Promise.all([open(node), open(await visit(node, trial))])
      const chunks = on(receiver, 'data')
      const message = bytes(100)
      return async () => {
        for (let at = 0; at < trial.size; at++)
          if (!sender.write(message)) await once(sender, 'drain')
        for (let left = trial.size * message.length; left > 0;)
          left -= (await chunks.next()).value![0].length
      }
    }
  })
}
