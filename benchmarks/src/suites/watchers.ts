// Measures the CPU time of one write with many watchers, beside etcd: in the server, and in the
// program that writes and watches. Each watcher has its own connection, and ends with the parsed
// value. The ways of watching take turns, so that whatever slows the machine slows them alike.
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { setTimeout } from 'node:timers/promises'
import { type Client, createUser, type User } from '@halley/client'
import { startEtcd } from '../counters/etcd.ts'
import { count, figure, median, ratio, table } from '../figures.ts'
import { cpuMicrosOf } from '../network/usage.ts'
import { type Nodes, OPERATOR, startNodes, temporaryFolder } from '../nodes.ts'
import { isInstalled } from '../systems/program.ts'

/** The default number of cards on the board that is watched. They make 80 KB of JSON. */
const CARDS = 710
const WARM_UP_WRITES = 3
/** A node shows a watcher at most one state in 50 ms. */
const PAUSE_MS = 60

/** A board is too large for the arguments of a call, so the class builds it. */
const BOARD_CLASS = `${boardOf}
export default class Board {
  board: unknown = null
  set(cards: number, write: number) { this.board = boardOf(cards, write) }
  get() { return this.board }
}`

type Board = ReturnType<typeof boardOf>
type BoardClass = { set(cards: number, write: number): void; get(): Board }
type Show = (board: Board) => void

interface Way {
  readonly name: string
  readonly pids: readonly number[]
  readonly cards: number
  write(board: Board): Promise<unknown>
  /** Resolves when the watch ends. */
  watch(show: Show, watcher: number): Promise<void>
}

interface Row {
  readonly name: string
  readonly bytes: number
  readonly serverMs: number
  readonly programMs: number
}

interface Result {
  readonly watchers: number
  readonly writes: number
  /** The first is etcd's. */
  readonly rows: readonly Row[]
}

export async function bench(input: string | undefined, isShort: boolean): Promise<Result> {
  if (!isInstalled('etcd'))
    throw new RangeError('This suite needs etcd. Debian has it in etcd-server.')
  const cards = Number(input ?? CARDS)
  if (!Number.isInteger(cards) || cards < 2)
    throw new RangeError(`${input} is not a number of cards.`)
  const [watchers, writes] = isShort ? [10, 2] : [200, 15]
  await using folder = await temporaryFolder()
  await using stack = new AsyncDisposableStack()
  const etcd = stack.adopt(await startEtcd({ nodes: 1, rttMs: 0 }, folder.path), (one) =>
    one.stop()
  )
  const nodes = stack.use(await startNodes(1, { classes: { board: BOARD_CLASS } }))
  const users = await Promise.all(Array.from({ length: watchers }, () => createUser()))
  const ways = [
    etcdWay(etcd.urls[0] as string, etcd.pids, cards),
    ...halleyWays(nodes, cards, users)
  ]
  const groups: Group[] = []
  for (const way of ways) groups.push(await Group.start(way, watchers))
  for (let at = 1; at <= WARM_UP_WRITES + writes; at++)
    for (const group of groups) await group.write(at)
  return { watchers, writes, rows: groups.map((group) => group.row) }
}

function boardOf(cards: number, write: number) {
  const card = (id: number) => ({
    id,
    title: `Task number ${id} of the board`,
    done: id === write % cards,
    owner: 'ann',
    tags: ['a', 'b'],
    at: 1.7e12 + id
  })
  return { write, cards: Array.from({ length: cards }, (_, id) => card(id)) }
}

/** The watchers of one way. */
class Group {
  readonly #way: Way
  readonly #watchers: number
  readonly #serverMs: number[] = []
  readonly #programMs: number[] = []
  /** The watchers that have yet to see the latest write. */
  #awaited: { write: number; left: number } & PromiseWithResolvers<void>

  static async start(way: Way, watchers: number): Promise<Group> {
    await way.write(boardOf(way.cards, 0))
    const group = new Group(way, watchers)
    await group.#awaited.promise
    return group
  }

  private constructor(way: Way, watchers: number) {
    this.#way = way
    this.#watchers = watchers
    this.#awaited = { write: 0, left: watchers, ...Promise.withResolvers() }
    const show: Show = ({ write, cards }) => {
      const isCurrent = write === this.#awaited.write && cards[write % way.cards]?.done === true
      if (isCurrent && --this.#awaited.left === 0) this.#awaited.resolve()
    }
    for (let at = 0; at < watchers; at++)
      way.watch(show, at).catch((error) => this.#awaited.reject(error))
  }

  async write(write: number): Promise<void> {
    const { pids, cards } = this.#way
    const board = boardOf(cards, write)
    this.#awaited = { write, left: this.#watchers, ...Promise.withResolvers() }
    const serverMicros = cpuMicrosOf(pids)
    const program = process.cpuUsage()
    await Promise.all([this.#way.write(board), this.#awaited.promise])
    // The collection of garbage that follows belongs to this write.
    await setTimeout(PAUSE_MS)
    const { user, system } = process.cpuUsage(program)
    this.#programMs.push((user + system) / 1_000)
    this.#serverMs.push((cpuMicrosOf(pids) - serverMicros) / 1_000)
  }

  get row(): Row {
    const { name, cards } = this.#way
    const usual = (times: number[]): number => figure(median(times.slice(WARM_UP_WRITES)))
    const bytes = JSON.stringify(boardOf(cards, 0)).length
    return { name, bytes, serverMs: usual(this.#serverMs), programMs: usual(this.#programMs) }
  }
}

function etcdWay(url: string, pids: readonly number[], cards: number): Way {
  const key = btoa('board')
  return {
    name: 'etcd, through its JSON gateway',
    pids,
    cards,
    async write(board) {
      const body = JSON.stringify({ key, value: btoa(JSON.stringify(board)) })
      const answer = await fetch(`${url}/v3/kv/put`, { method: 'POST', body })
      const text = await answer.text()
      if (!answer.ok) throw new Error(`etcd has refused a put: ${text}`)
    },
    watch: (show) =>
      readLines(`${url}/v3/watch`, { create_request: { key, start_revision: 1 } }, (line) => {
        for (const { kv } of JSON.parse(line).result?.events ?? [])
          show(JSON.parse(Buffer.from(kv.value, 'base64').toString()))
      })
  }
}

function halleyWays(nodes: Nodes, cards: number, users: readonly User[]): Way[] {
  const { pids } = nodes
  const writer = nodes.client()
  const follow = async (
    states: AsyncIterable<{ value?: unknown; error?: unknown }>,
    show: Show
  ) => {
    for await (const { value, error } of states) if (error === undefined) show(value as Board)
  }
  const instanceOf = (client: Client, id: string) => client.object<BoardClass>('board', id)
  const method = (name: string, id: string, connect: (watcher: number) => Client): Way => ({
    name,
    pids,
    cards,
    write: ({ write }) => instanceOf(writer, id).set(cards, write),
    watch: (show, watcher) => follow(instanceOf(connect(watcher), id).get.watch(), show)
  })
  const methods = [
    method('a method, with the client', 'anonymous', () => nodes.connect(0)),
    method('the same, for different users', 'signed', (at) => nodes.connect(0, OPERATOR, users[at]))
  ]
  return [
    {
      name: 'a key, with the client',
      pids,
      cards,
      write: (board) => writer.set('board', board),
      watch: (show) => follow(nodes.connect(0).watch('board'), show)
    },
    {
      name: 'an ordered key, with the client',
      pids,
      cards,
      write: (board) => writer.ordered.set('board', board),
      watch: (show) => follow(nodes.connect(0).ordered.watch('board'), show)
    },
    // A larger board would exceed the limit on an instance's state.
    ...(cards <= CARDS ? methods : []),
    {
      name: 'a key, as server-sent events without patches',
      pids,
      cards,
      write: (board) => writer.set('whole', board),
      watch: (show) =>
        readLines(`${nodes.url()}/v1/objects/whole/watch`, undefined, (line) => {
          if (line.startsWith('data: ')) show(JSON.parse(line.slice('data: '.length)).value)
        })
    }
  ]
}

/** Reads an endless response until its server stops. @param body makes the request a POST */
async function readLines(
  url: string,
  body: object | undefined,
  take: (line: string) => void
): Promise<void> {
  const asked = request(url, { method: body ? 'POST' : 'GET', agent: false }).end(
    JSON.stringify(body)
  )
  const [response] = (await once(asked, 'response')) as [IncomingMessage]
  let begun = ''
  for await (const text of response.setEncoding('utf8')) {
    const lines: string[] = text.split('\n')
    lines[0] = begun + lines[0]
    begun = lines.pop() as string
    for (const line of lines) take(line)
  }
}

export function show({ watchers, writes, rows }: Result): string {
  const allMs = ({ serverMs, programMs }: Row): number => serverMs + programMs
  const etcdMs = allMs(rows[0] as Row)
  return [
    `The CPU time of one write that changes three fields, until ${watchers} watchers have the parsed value. Each watcher has its own connection to a lone server. A figure is the median of ${writes} writes.`,
    table(
      [
        'way of watching',
        'bytes of JSON',
        'server, ms',
        'writer and watchers, ms',
        'both, as a multiple of etcd'
      ],
      rows.map((row) => [
        row.name,
        count(row.bytes),
        row.serverMs,
        row.programMs,
        ratio(allMs(row), etcdMs)
      ])
    )
  ].join('\n\n')
}
