// Measures the CPU time of requests that carry much data, beside etcd, and of a command beside
// Node's own start.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import { createUser, ownedKeys, type Value } from '@halley/client'
import { eventually } from '../../../test/support/wait.ts'
import { AT_ONCE } from '../breadth/interfaces.ts'
import { type Act, measure, type Pace } from '../breadth/row.ts'
import { startEtcd } from '../counters/etcd.ts'
import { count, figure, ratio, table } from '../figures.ts'
import { ask, type Nodes, OPERATOR, startNodes, temporaryFolder } from '../nodes.ts'
import { repeat } from '../requests.ts'
import { httpClient, isInstalled } from '../systems/program.ts'

const NODES = 3
/**
 * The requests of a round. A fixed number does the same work on a busy machine, which a fixed time
 * would not.
 */
const REQUESTS = 10
const USUAL: Pace = { warmUpMs: 2_000, roundMs: 0, rounds: 5 }
const ONCE: Pace = { warmUpMs: 0, roundMs: 0, rounds: 1 }

/** The JSON of a record has about this many bytes. */
const RECORD_BYTES = 100

const textOf = (length: number) => randomBytes(length).toString('base64url').slice(0, length)
const recordOf = (id: number) => ({ id, title: textOf(45), isDone: id % 2 === 0, tags: ['a', 'b'] })
const asJson = (bytes: Buffer) => JSON.parse(bytes.toString())

/** How to make a value of each kind, and how a client of etcd converts it to bytes and back. */
const KINDS = {
  text: { make: textOf, encode: Buffer.from, decode: String },
  bytes: { make: randomBytes, encode: (bytes: Buffer) => bytes, decode: (bytes: Buffer) => bytes },
  JSON: {
    make: (size: number) => Array.from({ length: size / RECORD_BYTES }, (_, id) => recordOf(id)),
    encode: (value: Value) => Buffer.from(JSON.stringify(value)),
    decode: asJson
  }
}

interface Line {
  readonly what: string
  readonly baseline: string
  /** Halley's, and the baseline's if it is installed. */
  readonly ms: readonly number[]
}

type Side = { readonly act: Act; readonly pids: readonly number[] }
type Compare = (what: string, baseline: string, sides: readonly Side[]) => Promise<void>

export async function bench(_input?: string, isShort = false): Promise<Line[]> {
  const lines: Line[] = []
  const compare: Compare = async (what, baseline, sides) => {
    const requests = isShort ? 1 : REQUESTS
    const rounds = sides.map(({ act, pids }): Side => {
      return { act: (turn) => repeat(requests, 1, (at) => act(turn * requests + at)), pids }
    })
    const ms = await measure(rounds, isShort ? ONCE : USUAL)
    lines.push({ what, baseline, ms: ms.map((all) => figure(all / requests)) })
  }
  await using nodes = await startNodes(NODES)
  await compareValues(nodes, isShort ? 1_000 : 1_000_000, compare)
  await compareOwned(nodes, isShort ? 20 : 1_000, compare)
  await compareStart(nodes, compare)
  return lines
}

async function compareValues(
  { client, pids }: Nodes,
  size: number,
  compare: Compare
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { path } = stack.use(await temporaryFolder())
  const etcd = isInstalled('etcd') ? await startEtcd({ nodes: NODES, rttMs: 0 }, path) : undefined
  stack.defer(() => etcd?.stop())
  const connections = stack.use(httpClient(etcd?.urls[0] ?? ''))
  const post = async (route: string, request: object) => {
    const { status, body } = await connections.ask(
      'POST',
      `/v3/kv/${route}`,
      JSON.stringify(request)
    )
    assert.equal(status, 200, body.slice(0, 500))
    return JSON.parse(body)
  }
  const sides = (ours: Act, theirs: Act): Side[] => [
    { act: ours, pids },
    ...(etcd === undefined ? [] : [{ act: theirs, pids: etcd.pids }])
  ]
  for (const [kind, { make, encode, decode }] of Object.entries(KINDS)) {
    const value = make(size)
    const key = btoa(kind)
    const check = (found: unknown) => assert.equal((found as string).length, value.length)
    const set = sides(
      () => client().set<unknown>(kind, value),
      () => post('put', { key, value: encode(value as never).toString('base64') })
    )
    await compare(`set of 1 MB of ${kind}`, 'etcd', set)
    const get = sides(
      async () => check((await client().get(kind)).value),
      async () => check(decode(Buffer.from((await post('range', { key })).kvs[0].value, 'base64')))
    )
    await compare(`get of 1 MB of ${kind}`, 'etcd', get)
  }
}

async function compareOwned(
  { connect, pids, url }: Nodes,
  size: number,
  compare: Compare
): Promise<void> {
  const user = await createUser()
  const { owned } = connect(0, OPERATOR, user)
  const sides = await Array.fromAsync([size, size / 10], async (entries): Promise<Side> => {
    const key = `${user.id}/${entries}`
    // The entries are collected, and stored by a few requests.
    const signed: unknown[] = []
    const write = async (_: string, one: readonly unknown[]) => signed.push(...one) && one
    const collector = { owned: { write } as never }
    await repeat(entries, 1, (at) => ownedKeys(collector, { user }).put(key, at, { name: `${at}` }))
    const route = `${url()}/v1/owned/${encodeURIComponent(key)}`
    for (let at = 0; at < entries; at += AT_ONCE)
      await eventually(() => ask(route, 'PUT', { entries: signed.slice(at, at + AT_ONCE) }))
    return { act: (turn) => owned.put(key, turn, { name: `${turn % entries}` }), pids }
  })
  await compare(`put to an owned key with ${count(size)} entries`, `${size / 10} entries`, sides)
}

async function compareStart({ processes, url, client }: Nodes, compare: Compare): Promise<void> {
  await client().set('small', 1)
  const empty = processes.folderOf('empty.js')
  await writeFile(empty, '')
  const get = async () =>
    assert.equal((await processes.run('get', 'small', '--node', url())).code, 0)
  const acts = [get, () => promisify(execFile)(process.execPath, [empty])]
  await compare(
    '`halley get` in a checkout',
    'an empty script',
    acts.map((act) => ({ act, pids: [] }))
  )
}

export function show(lines: readonly Line[]): string {
  return [
    `The milliseconds of CPU for one request, of ${NODES} nodes with data folders and their JavaScript client, which sends one request at a time. etcd 3.4 has as many members, and its client converts each value to the base64 that its JSON gateway needs. The JSON is a list of 10,000 small records. Each request and its baseline take turns, for five rounds of ten after a short warm-up.`,
    table(
      ['request', 'CPU, ms', 'baseline', 'its CPU, ms', 'ratio'],
      lines.map(({ what, baseline, ms: [ours, theirs] }) => [
        what,
        count(ours),
        baseline,
        count(theirs),
        count(theirs && ratio(ours!, theirs))
      ])
    )
  ].join('\n\n')
}
