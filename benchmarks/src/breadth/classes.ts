// The rows of the suite `breadth` for classes, and for what is built on them.
import assert from 'node:assert/strict'
import { type Client, createUser } from '@halley/client'
import type { Room } from 'halley-dht/object'
import { HalleyProvider } from 'halley-dht/yjs'
import * as Y from 'yjs'
import { until } from '../../../test/support/wait.ts'
import { repeat } from '../requests.ts'
import { AT_ONCE, callOf, type Verbs } from './interfaces.ts'
import { type Row, row, type Trial } from './row.ts'
import { endOf, text } from './values.ts'

const IMPORTS = `import { comet, crdt, http, indexes, query, Room } from 'halley-dht/object'\n`

const cardsIn = (field: string) => `export default class Board {
  cards = ${field}
  fill(count: number) { for (let at = 0; at < count; at++) this.cards.set('card' + at, { text: 'to do', votes: 0 }) }
  vote() { return ++this.cards.get('card0').votes }
}`

const BOARD = `export default class Board {
  turn = 0
  cards = []
  fill(count: number) {
    for (let id = 0; id < count; id++) this.cards.push({ id, title: ('card ' + id).padEnd(40, '.'), isDone: false, tags: ['a', 'b'] })
  }
  change(turn: number) { this.turn = turn }
  show() { return { turn: this.turn, cards: this.cards } }
}`

type Board = { show(): { turn: number } }

const SHELF = `export default class Shelf {
  fill(from: number, to: number) { for (let at = from; at < to; at++) comet.rows.put('row' + at, { at }) }
  change(turn: number) { comet.rows.put('row0', { at: turn }); return comet.rows.get('row0').at }
}`

const PLAYER = `export default class Player {
  score = 0
  rung = 0
  static indexes = indexes({ best: { key: ['score'] } })
  static async top() { return (await query(Player, 'best', { reverse: true, limit: 10 })).items[0].fields.score }
  win(score: number) { return this.score = score }
  best() { return this.score }
  arm() { comet.setTimer('ring', { after: 1 }) }
  rings() { return this.rung }
  onTimer() { this.rung++ }
}`

type Player = { win(score: number): number; best(): number }
type Post = { send(count: number): void; answered(): number }

const ECHO =
  'export default class Echo { calls = 0; echo(value: number) { this.calls++; return value } }'

/** Its instances send to each other, and read each other. */
const postOf = (name: string) => `export default class Post {
  static senders = { take: ['${name}'] }
  answers = 0
  send(count: number) { for (let at = 0; at < count; at++) comet.send('${name}/box' + at % 10).take() }
  take() { this.answers++ }
  onAnswer({ error }) { if (!error) this.answers++ }
  answered() { return this.answers }
  async read(count: number) {
    const reads = Array.from({ length: count }, (_, at) => comet.object('${name}', 'box' + at).answered())
    return (await Promise.all(reads)).length
  }
}`

const SITE = `export default class Site {
  static http = http()
  async onRequest(request: Request) { return new Response(await request.text()) }
}`

const DOCUMENT = `import { YDocument } from 'halley-dht/yjs/object'
export default class Notes extends YDocument {}`

/** Each of these runs makes N calls, and returns N. */
const STEPS = `export default async function steps(echo: string, count: number) {
  let done = 0
  while (done < count) done += await comet.object(echo, 'one').echo(1)
  return done
}`
const PARALLEL = `export default async function parallel(echo: string, count: number) {
  const calls = Array.from({ length: count }, (_, at) => comet.object(echo, 'n' + at % 10).echo(1))
  return (await Promise.all(calls)).length
}`

const LISTENER = `export default async function listener() { for (;;) await comet.receive('ping') }`

const CHAT = `export default class Chat extends Room {
  say(turn: number) { this.room.broadcast('said', turn) }
}`

/**
 * Deploys a class under the trial's name. Returns a function that calls its instances without being
 * timed.
 */
async function deploy({ name, halley }: Trial, source: string) {
  await halley.deploy(name, IMPORTS + source)
  return (id: string | number, method: string, ...args: number[]) =>
    callOf(halley.api)(name, `${id}`, method, ...args)
}

async function fillShelf(trial: Trial): Promise<void> {
  const call = await deploy(trial, SHELF)
  for (let at = 0; at < trial.size; at += 1_000)
    await call('one', 'fill', at, Math.min(trial.size, at + 1_000))
}

/** The players have the scores 1 to N. */
async function fillPlayers(trial: Trial) {
  const call = await deploy(trial, PLAYER)
  await repeat(trial.size, AT_ONCE, (at) => call(at, 'win', at + 1))
  return call
}

const voteOf = (what: string, field: string) =>
  row({
    what,
    size: 100,
    work: 'constant',
    verb: 'call',
    async prepare(call, trial) {
      await (await deploy(trial, cardsIn(field)))('one', 'fill', trial.size)
      return async (turn) => assert.equal(await call(trial.name, 'one', 'vote'), turn)
    }
  })

const runOf = (what: string, source: string) =>
  row({
    what,
    size: 20,
    work: 'linear',
    verb: 'run',
    countsRequests: true,
    async prepare(run, trial) {
      const { name, size, halley } = trial
      await halley.deploy(`${name}echo`, ECHO)
      await deploy(trial, source)
      return async (turn) => assert.equal(await run(name, `${turn}`, `${name}echo`, size), size)
    }
  })

declare class Chat extends Room<{ said: number }, number> {
  say(turn: number): void
}

/** N members, who leave with the trial. */
async function fillRoom(room: Verbs['room'], trial: Trial) {
  await deploy(trial, CHAT)
  const join = async () => {
    const member = room<Chat>(trial.name, 'one', { presence: 0 })
    await member.ready
    return member
  }
  const members = await Promise.all(Array.from({ length: trial.size }, join))
  trial.stack.defer(async () => void (await Promise.all(members.map((member) => member.leave()))))
  return { members, join }
}

/** Resolves when each member's listener has called `done`. */
function everyMember<Member>(
  members: Member[],
  listen: (member: Member, done: () => void) => () => void
) {
  return Promise.all(
    members.map(async (member) => {
      const { promise, resolve } = Promise.withResolvers<void>()
      await promise.finally(listen(member, resolve))
    })
  )
}

export const CLASSES: Readonly<Record<string, Row>> = {
  call: voteOf('change one of an instance’s N records', 'new Map()'),
  'call-writable': voteOf(
    'the same, always-writable',
    `crdt.map({ text: '', votes: crdt.counter() })`
  ),
  'call-watch': row({
    what: 'call with N watchers of a method',
    size: 20,
    work: 'linear',
    verb: 'api',
    async prepare(api, trial) {
      await deploy(trial, PLAYER)
      const player = api.object<Player>(trial.name, 'one', { signal: endOf(trial) })
      const watches = Array.from({ length: trial.size }, () => player.best.watch())
      const allSee = (score: number) =>
        Promise.all(
          watches.map(async (one) => assert.equal((await one.next()).value?.value, score))
        )
      await player.win(0)
      await allSee(0)
      return (turn) => Promise.all([allSee(turn), player.win(turn)])
    }
  }),
  'call-watch-users': row({
    what: 'change 80 KB that N users watch',
    size: 20,
    work: 'linear',
    verb: 'connect',
    beside: 'watchers',
    async prepare(connect, trial) {
      const call = await deploy(trial, BOARD)
      await call('one', 'fill', 900)
      const users = await Promise.all(Array.from({ length: trial.size }, () => createUser()))
      const watches = users.map((user) => {
        const client = trial.stack.adopt(connect(user), (one) => one.close())
        return client.object<Board>(trial.name, 'one').show.watch()
      })
      const allSee = (turn: number) =>
        Promise.all(
          watches.map(async (one) => assert.equal((await one.next()).value?.value?.turn, turn))
        )
      await allSee(0)
      return (turn) => Promise.all([allSee(turn), call('one', 'change', turn)])
    }
  }),
  request: row({
    what: 'HTTP request of N bytes to an instance',
    size: 5_000,
    work: 'linear',
    verb: 'request',
    async prepare(request, trial) {
      await deploy(trial, SITE)
      const body = text(trial.size)
      return async () => assert.equal(await request(trial.name, 'one', body), body)
    }
  }),
  deploy: row({
    what: 'compile and deploy a class of N methods',
    size: 10,
    work: 'linear',
    verb: 'api',
    async prepare(api, trial) {
      return async (turn) => {
        const methods = Array.from({ length: trial.size }, (_, at) => `m${at}() { return ${turn} }`)
        await trial.halley.deploy(trial.name, `export default class Wide { ${methods.join('\n')} }`)
        assert.equal(await callOf(api)(trial.name, 'one', 'm0'), turn)
      }
    }
  }),
  messages: row({
    what: 'send N messages, and get their answers',
    size: 6,
    work: 'linear',
    verb: 'api',
    countsRequests: true,
    async prepare(api, trial) {
      const { name, size } = trial
      await deploy(trial, postOf(name))
      const post = api.object<Post>(name, 'one', { signal: endOf(trial) })
      const answers = post.answered.watch()
      return async (turn) => {
        await post.send(size)
        while ((await answers.next()).value?.value !== turn * size);
      }
    }
  }),
  reads: row({
    what: 'read N other instances in a call',
    size: 5,
    work: 'linear',
    verb: 'call',
    countsRequests: true,
    async prepare(call, trial) {
      await deploy(trial, postOf(trial.name))
      return async () => assert.equal(await call(trial.name, 'one', 'read', trial.size), trial.size)
    }
  }),
  'row-put': row({
    what: 'put one of N rows',
    size: 1_000,
    work: 'constant',
    verb: 'call',
    async prepare(call, trial) {
      await fillShelf(trial)
      return async (turn) => assert.equal(await call(trial.name, 'one', 'change', turn), turn)
    }
  }),
  rows: row({
    what: 'list N rows',
    size: 1_000,
    work: 'linear',
    verb: 'rows',
    beside: 'keys',
    async prepare(rows, trial) {
      await fillShelf(trial)
      return async () => assert.equal(await rows(`${trial.name}/one`), trial.size)
    }
  }),
  instances: row({
    what: 'list N instances',
    size: 100,
    work: 'linear',
    verb: 'instances',
    beside: 'keys',
    async prepare(instances, trial) {
      await fillPlayers(trial)
      return async () => assert.equal(await instances(trial.name), trial.size)
    }
  }),
  index: row({
    what: 'list an index of N',
    size: 100,
    work: 'linear',
    verb: 'index',
    beside: 'keys',
    async prepare(index, trial) {
      await fillPlayers(trial)
      return async () => assert.equal(await index(trial.name, 'best'), trial.size)
    }
  }),
  query: row({
    what: 'change one of N, and query the top ten',
    size: 100,
    work: 'constant',
    verb: 'query',
    async prepare(query, trial) {
      const call = await fillPlayers(trial)
      return async (turn) => {
        const score = await call(0, 'win', trial.size + turn)
        assert.equal(await query(trial.name, 'top'), score)
      }
    }
  }),
  timers: row({
    what: 'set N timers, and see them fire',
    size: 20,
    work: 'linear',
    verb: 'call',
    countsRequests: true,
    skips: ['command', 'testing'],
    async prepare(call, trial) {
      const { name, size } = trial
      await fillPlayers(trial)
      return async (turn) => {
        await repeat(size, AT_ONCE, (at) => call(name, `${at}`, 'arm'))
        await repeat(size, AT_ONCE, (at) =>
          until(async () => (await call(name, `${at}`, 'rings')) === turn)
        )
      }
    }
  }),
  steps: runOf('run a workflow of N steps', STEPS),
  'steps-parallel': runOf('the same, in parallel', PARALLEL),
  signal: row({
    what: 'signal a run after N signals',
    size: 20,
    work: 'constant',
    verb: 'signal',
    async prepare(signal, trial) {
      await deploy(trial, LISTENER)
      const run = (trial.halley.api as Client).workflow(trial.name, 'one')
      await run.start()
      await repeat(trial.size, AT_ONCE, () => run.signal('ping'))
      return () => signal(trial.name, 'one', 'ping')
    }
  }),
  runs: row({
    what: 'list N runs',
    size: 50,
    work: 'linear',
    verb: 'runs',
    beside: 'keys',
    async prepare(runs, trial) {
      const { name, size, halley } = trial
      await deploy(trial, 'export default async function nothing() {}')
      await repeat(size, AT_ONCE, (at) => (halley.api as Client).workflow(name, `${at}`).run())
      return async () => assert.equal(await runs(name), size)
    }
  }),
  'room-join': row({
    what: 'join and leave a room of N',
    size: 20,
    work: 'linear',
    verb: 'room',
    async prepare(room, trial) {
      const { join } = await fillRoom(room, trial)
      return async () => {
        const member = await join()
        assert.ok(member.peers.length >= trial.size)
        await member.leave()
      }
    }
  }),
  broadcast: row({
    what: 'broadcast to a room of N',
    size: 20,
    work: 'linear',
    verb: 'room',
    skips: ['testing'],
    async prepare(room, trial) {
      const { members } = await fillRoom(room, trial)
      return (turn) =>
        Promise.all([
          everyMember(members, (member, done) =>
            member.on('said', (said) => said === turn && done())
          ),
          members[0]!.call.say(turn)
        ])
    }
  }),
  presence: row({
    what: 'change a presence in a room of N',
    size: 20,
    work: 'linear',
    verb: 'room',
    skips: ['testing'],
    async prepare(room, trial) {
      const [mover, ...others] = (await fillRoom(room, trial)).members
      return (turn) => {
        const seen = everyMember(others, (member, done) =>
          member.onPeers((peers) => peers.some(({ presence }) => presence === turn) && done())
        )
        mover!.setPresence(turn)
        return seen
      }
    }
  }),
  yjs: row({
    what: 'keystroke in a Yjs document of N characters',
    size: 10_000,
    work: 'constant',
    verb: 'api',
    skips: ['testing'],
    async prepare(api, { name, size, stack, halley }) {
      await halley.deploy(name, DOCUMENT)
      const doc = stack.adopt(new Y.Doc(), (opened) => opened.destroy())
      const provider = new HalleyProvider(api, name, 'one', doc)
      const type = async (typed: string) => {
        doc.getText().insert(0, typed)
        while (!provider.saved) await new Promise((resolve) => provider.once('saved', resolve))
      }
      await type(text(size))
      return () => type('x')
    }
  })
}
