// The interfaces that the suite `breadth` compares. Each translates the same verbs into its own
// requests, and lacks the verbs of the features that it does not have.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import {
  type Client,
  createClient,
  type OwnedKeys,
  ownedKeys,
  type User,
  type Value
} from '@halley/client'
import { createNode, type HalleyNode } from 'halley'
import { createTestNetwork } from 'halley-dht/testing'
import { codeWithPackages } from '../../../test/support/class-code.ts'
import type { Programs } from '../../../test/support/program.ts'
import { startServed } from '../../../test/support/served.ts'
import { eventually, LIMIT_MS } from '../../../test/support/wait.ts'
import { startEtcd } from '../counters/etcd.ts'
import { deploy, startNodes, temporaryFolder } from '../nodes.ts'
import { repeat } from '../requests.ts'
import { type HttpClient, httpClient } from '../systems/program.ts'

/** Requests in flight while data is loaded. */
export const AT_ONCE = 32

export const LONE = { n: 1, r: 1, w: 1, listen: ['/ip4/127.0.0.1/tcp/0'] }

export type Entry = { readonly key: string; readonly value: string }
export type Api = Client | HalleyNode

/** What a row can do. Listings read all pages, and return the number of items. */
export interface Verbs {
  set(key: string, value: Value): Promise<unknown>
  get(key: string): Promise<unknown>
  delete(key: string): Promise<unknown>
  setOrdered(key: string, value: string): Promise<unknown>
  getOrdered(key: string): Promise<unknown>
  /** Gives the value to the object's `onUpdate`, and returns its answer. */
  update(key: string, value: Value): Promise<unknown>
  /** Yields the current value, and then each later one. Each watch has a connection of its own. */
  watch(key: string, signal: AbortSignal): AsyncIterable<unknown>
  call(name: string, id: string, method: string, ...args: number[]): Promise<unknown>
  query(name: string, method: string): Promise<unknown>
  /** Starts a run, and returns its result. */
  run(name: string, id: string, ...args: Value[]): Promise<unknown>
  signal(name: string, id: string, signal: string): Promise<unknown>
  /** Posts the text to the instance's `onRequest`, and returns the body of the response. */
  request(name: string, id: string, body: string): Promise<string>
  keys(prefix: string): Promise<number>
  orderedKeys(prefix: string): Promise<number>
  rows(key: string): Promise<number>
  instances(name: string): Promise<number>
  index(name: string, index: string): Promise<number>
  runs(name: string): Promise<number>
  import(entries: readonly Entry[]): Promise<unknown>
  export(): Promise<number>
  owned(user: User): OwnedKeys
  /** Another client, with a connection of its own. */
  connect(user: User): Client
  room: Client['room']
  /** For what only a program can do. */
  api: Client
  node: HalleyNode
  halley(...words: string[]): Promise<string>
  /** Starts `halley serve NAME`. */
  serve(programs: Programs, name: string, ...flags: string[]): ReturnType<typeof startServed>
}

/** A system that runs, and the way to reach it. */
export interface Subject {
  readonly verbs: Partial<Verbs>
  /** Its processes, apart from this one. */
  readonly pids: readonly number[]
  /** For a row's preparation. etcd has none. */
  readonly halley?: { readonly api: Api; deploy(name: string, source: string): Promise<unknown> }
}

export const INTERFACES = { library, client, HTTP: http, command, testing, etcd }
export type InterfaceName = keyof typeof INTERFACES

// biome-ignore lint/suspicious/noExplicitAny: the rows check the responses
type Json = any

async function countPages(read: (next?: string) => Promise<Json>, list: string) {
  let items = 0
  let next: string | undefined
  do {
    const page = await read(next)
    items += page[list].length
    next = page.next
  } while (next !== undefined)
  return items
}

type Methods = Record<string, (...args: number[]) => Promise<unknown>>

export const callOf =
  (api: Api): Verbs['call'] =>
  (name, id, method, ...args) =>
    ((api as Client).object(name, id) as unknown as Methods)[method]!(...args)

async function* valuesOf(changes: AsyncIterable<{ value?: unknown; error?: unknown }>) {
  for await (const { value, error } of changes) {
    assert.ifError(error)
    yield value
  }
}

/** The library and the client have these methods in common. */
function commonVerbs(either: Api): Partial<Verbs> {
  const api = either as Client
  return {
    set: (key, value) => api.set(key, value as string),
    get: async (key) => (await api.get(key)).value,
    delete: (key) => api.delete(key),
    setOrdered: (key, value) => api.ordered.set(key, value),
    getOrdered: async (key) => (await api.ordered.get(key)).value,
    update: async (key, value) => (await api.put(key, { value, update: true })).value,
    call: callOf(api),
    query: (name, method) => (api.queries(name) as unknown as Methods)[method]!(),
    run: (name, id, ...args) => api.workflow(name, id).run(...args),
    signal: (name, id, signal) => api.workflow(name, id).signal(signal),
    room: api.room.bind(api),
    api
  }
}

async function library(stack: AsyncDisposableStack): Promise<Subject> {
  const { path: data } = stack.use(await temporaryFolder())
  const node = stack.adopt(await createNode({ ...LONE, data }), (started) => started.stop())
  const subject = subjectOf(node)
  const { classes } = node
  const verbs: Partial<Verbs> = {
    ...subject.verbs,
    async request(name, id, body) {
      const request = new Request('http://127.0.0.1/', { method: 'POST', body })
      return (await classes.fetch(name, id, request)).text()
    },
    import: (all) =>
      repeat(all.length, AT_ONCE, (at) => node.import(all[at]!.key, [{ value: all[at]!.value }])),
    export: () => countPages((next) => node.export(next), 'objects'),
    owned: (user) => ownedKeys(node, { user }),
    node
  }
  return { ...subject, verbs }
}

/** A lone node of the test network. */
async function testing(stack: AsyncDisposableStack): Promise<Subject> {
  const network = stack.use(await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1 }))
  return subjectOf(network.nodes[0] as unknown as HalleyNode)
}

/** What real and simulated nodes have in common. */
function subjectOf(node: HalleyNode): Subject {
  const { classes, ordered } = node
  const limit = 1_000
  const after = (next?: string) => (next === undefined ? { limit } : { limit, after: next })
  const from = (next?: string) => (next === undefined ? {} : { next })
  const verbs: Partial<Verbs> = {
    ...commonVerbs(node),
    watch: (key, signal) => valuesOf(node.watch(key, { signal })),
    keys: (prefix) => countPages((next) => node.keys({ prefix, ...after(next) }), 'keys'),
    orderedKeys: (prefix) => countPages((next) => ordered.keys({ prefix, ...after(next) }), 'keys'),
    rows: (key) => countPages((next) => ordered.rows(key, after(next)), 'rows'),
    instances: (name) => countPages((next) => classes.instances(name, from(next)), 'instances'),
    index: (name, index) => countPages((next) => classes.query(name, index, after(next)), 'items'),
    runs: (name) => countPages((next) => classes.runs(name, { limit, ...from(next) }), 'runs')
  }
  const deploy = async (name: string, source: string) => {
    const code = await codeWithPackages(source)
    await eventually(() => classes.deploy(name, { code }))
  }
  return { verbs, pids: [], halley: { api: node, deploy } }
}

/** A process of `halley start`. */
async function startNode(stack: AsyncDisposableStack) {
  const nodes = stack.use(await startNodes(1))
  const halley = {
    api: nodes.client(),
    deploy: async (name: string, source: string) =>
      deploy(nodes.url(), name, await codeWithPackages(source))
  }
  return { url: nodes.url(), processes: nodes.processes, pids: nodes.pids, halley }
}

async function client(stack: AsyncDisposableStack): Promise<Subject> {
  const { url, pids, halley } = await startNode(stack)
  const connect = (user?: User) =>
    stack.adopt(createClient({ nodes: url, timeoutMs: LIMIT_MS, ...(user && { user }) }), (one) =>
      one.close()
    )
  const verbs: Partial<Verbs> = {
    ...commonVerbs(halley.api),
    watch(key, signal) {
      const own = connect()
      signal.addEventListener('abort', () => own.close())
      return valuesOf(own.watch(key, { signal }))
    },
    owned: (user) => connect(user).owned,
    connect
  }
  return { verbs, pids, halley }
}

const base64 = (bytes: Uint8Array | string) => Buffer.from(bytes).toString('base64')
const toJson = (value: Value) => (value instanceof Uint8Array ? { $bytes: base64(value) } : value)
const fromJson = (value: Json) =>
  value?.$bytes === undefined ? value : Buffer.from(value.$bytes, 'base64')

async function askJson(
  connections: HttpClient,
  method: 'GET' | 'PUT' | 'POST',
  path: string,
  body?: object
) {
  const type = body === undefined ? {} : { 'content-type': 'application/json' }
  const answer = await connections.ask(method, path, JSON.stringify(body), type)
  assert.ok(answer.status < 300, `${method} ${path}: ${answer.body.slice(0, 500)}`)
  return JSON.parse(answer.body) as Json
}

/** The lines of a response that does not end. */
export async function* linesOf(url: string, options: RequestInit): AsyncGenerator<string> {
  const { ok, body } = await fetch(url, options)
  assert.ok(ok && body !== null, url)
  yield* createInterface(Readable.fromWeb(body as never).on('error', () => {})).on(
    'error',
    () => {}
  )
}

async function http(stack: AsyncDisposableStack): Promise<Subject> {
  const { url, pids, halley } = await startNode(stack)
  const connections = stack.use(httpClient(url))
  const ask = (method: 'GET' | 'PUT' | 'POST', path: string, body?: object) =>
    askJson(connections, method, `/v1/${path}`, body)
  const list = (path: string, cursor: string, items: string) =>
    countPages(
      (next) =>
        ask('GET', next === undefined ? path : `${path}&${cursor}=${encodeURIComponent(next)}`),
      items
    )
  const verbs: Partial<Verbs> = {
    set: (key, value) => ask('PUT', `objects/${key}?set=true`, { value: toJson(value) }),
    get: async (key) => fromJson((await ask('GET', `objects/${key}`)).value),
    delete: (key) => connections.ask('DELETE', `/v1/objects/${key}`),
    setOrdered: (key, value) => ask('PUT', `ordered/${key}?set=true`, { value }),
    getOrdered: async (key) => (await ask('GET', `ordered/${key}`)).value,
    async update(key, value) {
      const headers = { 'content-type': 'application/json', 'halley-update': 'true' }
      const { body } = await connections.ask(
        'PUT',
        `/v1/objects/${key}`,
        JSON.stringify({ value }),
        headers
      )
      return JSON.parse(body).value
    },
    async *watch(key, signal) {
      for await (const line of linesOf(`${url}/v1/objects/${key}/watch`, { signal }))
        if (line.startsWith('data:')) yield JSON.parse(line.slice('data:'.length)).value
    },
    call: async (name, id, method, ...args) =>
      (await ask('POST', `classes/${name}/${id}/${method}`, args)).value,
    query: async (name, method) => (await ask('POST', `queries/${name}/${method}`, [])).value,
    async run(name, id, ...args) {
      await ask('POST', `workflows/${name}/${id}`, args)
      return (await ask('GET', `workflows/${name}/${id}?wait=60s`)).result
    },
    signal: (name, id, signal) => ask('POST', `workflows/${name}/${id}/signals/${signal}`, {}),
    request: async (name, id, body) =>
      (await connections.ask('POST', `/v1/http/${name}/${id}`, body)).body,
    keys: (prefix) => list(`keys?limit=1000&prefix=${prefix}`, 'after', 'keys'),
    orderedKeys: (prefix) => list(`ordered?limit=1000&prefix=${prefix}`, 'after', 'keys'),
    rows: (key) => list(`ordered/${encodeURIComponent(key)}/rows?limit=1000`, 'after', 'rows'),
    instances: (name) => list(`classes/${name}/instances?`, 'next', 'instances'),
    index: (name, index) => list(`indexes/${name}/${index}?limit=1000`, 'after', 'items'),
    runs: (name) => list(`workflows/${name}?limit=1000`, 'next', 'runs'),
    import: (all) => repeat(all.length, AT_ONCE, (at) => ask('POST', 'import', all[at])),
    export: () => list('export?ordered=false', 'next', 'objects'),
    serve: (programs, name, ...flags) =>
      startServed(programs, name, '127.0.0.1:0', '--n', '1', ...flags)
  }
  return { verbs, pids, halley }
}

async function command(stack: AsyncDisposableStack): Promise<Subject> {
  const { url, processes, pids, halley } = await startNode(stack)
  const file = processes.folderOf('input')
  const run = async (...words: string[]) => {
    const saves = ['import', 'restore'].includes(words[0]!)
      ? ['--saves', processes.folderOf('saves')]
      : []
    const { code, out, err } = await processes.run(...words, ...saves, '--node', url)
    assert.equal(code, 0, `halley ${words.join(' ')}: ${err}`)
    return out
  }
  const json = async (...words: string[]): Promise<Json> =>
    JSON.parse(await run(...words, '--json'))
  const lines = async (...words: string[]) =>
    (await run(...words, '--json')).trim().split('\n').length
  const texts = (args: Value[]) => args.map((arg) => JSON.stringify(arg))
  const verbs: Partial<Verbs> = {
    // A command line cannot hold a large value.
    async set(key, value) {
      await writeFile(file, JSON.stringify(toJson(value)))
      await run('put', key, '--value-file', file)
    },
    get: async (key) => fromJson((await json('get', key)).value),
    delete: (key) => run('delete', key),
    setOrdered: (key, value) => run('set', key, JSON.stringify(value), '--ordered'),
    getOrdered: async (key) => (await json('get', key, '--ordered')).value,
    update: async (key, value) =>
      (await json('put', key, '--update', '--value', JSON.stringify(value))).value,
    call: async (name, id, method, ...args) =>
      (await json('call', name, id, method, ...texts(args))).value,
    query: async (name, method) => (await json('query', name, method)).value,
    run: async (name, id, ...args) =>
      JSON.parse(await run('run', 'start', name, id, ...texts(args), '--follow')),
    signal: (name, id, signal) => run('run', 'signal', name, id, signal),
    keys: (prefix) => lines('keys', prefix, '--all'),
    orderedKeys: (prefix) => lines('keys', prefix, '--all', '--ordered'),
    rows: (key) => lines('rows', key, '--all'),
    instances: (name) => lines('class', 'instances', name),
    index: (name, index) => lines('index', name, index, '--all'),
    runs: (name) => lines('run', 'list', name, '--limit', '1000000'),
    async import(all) {
      await writeFile(file, all.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
      await run('import', file)
    },
    export: async () =>
      (await run('export')).split('\n').filter((line) => line.startsWith('{"key"')).length,
    halley: run
  }
  return { verbs, pids, halley }
}

/** etcd's limit for the operations of a transaction is 128. */
const TRANSACTION = 100

/** Through its JSON gateway. It stores bytes, so other values travel as their JSON text. */
async function etcd(stack: AsyncDisposableStack): Promise<Subject> {
  const { path } = stack.use(await temporaryFolder())
  const { urls, pids } = stack.adopt(await startEtcd({ nodes: 1, rttMs: 0 }, path), (one) =>
    one.stop()
  )
  const connections = stack.use(httpClient(urls[0]!))
  const ask = (route: string, body: object) => askJson(connections, 'POST', `/v3/kv/${route}`, body)
  const pair = (key: string, value: Value) => ({
    key: btoa(key),
    value: base64(value instanceof Uint8Array ? value : JSON.stringify(value))
  })
  const decode = ({ value }: Json) => JSON.parse(Buffer.from(value, 'base64').toString())
  const range = async (prefix: string, more = {}) =>
    (await ask('range', { key: btoa(prefix || '\0'), range_end: btoa(`${prefix}\xff`), ...more }))
      .kvs
  const set: Verbs['set'] = (key, value) => ask('put', pair(key, value))
  const get: Verbs['get'] = async (key) => {
    const [found] = (await ask('range', { key: btoa(key) })).kvs ?? []
    if (found === undefined) return undefined
    // The rows' bytes begin with a zero, unlike JSON.
    return found.value.startsWith('AA') ? Buffer.from(found.value, 'base64') : decode(found)
  }
  const keys: Verbs['keys'] = async (prefix) => (await range(prefix, { keys_only: true })).length
  const verbs: Partial<Verbs> = {
    set,
    get,
    delete: (key) => ask('deleterange', { key: btoa(key) }),
    setOrdered: set,
    getOrdered: get,
    async *watch(key, signal) {
      const body = JSON.stringify({ create_request: { key: btoa(key) } })
      for await (const line of linesOf(`${urls[0]}/v3/watch`, { method: 'POST', body, signal })) {
        const { created, events = [] } = JSON.parse(line).result
        if (created) yield await get(key)
        for (const { kv } of events) yield decode(kv)
      }
    },
    keys,
    orderedKeys: keys,
    async import(all) {
      for (let at = 0; at < all.length; at += TRANSACTION) {
        const some = all.slice(at, at + TRANSACTION)
        await ask('txn', {
          success: some.map(({ key, value }) => ({ requestPut: pair(key, value) }))
        })
      }
    },
    export: async () => (await range('')).length
  }
  return { verbs, pids }
}
