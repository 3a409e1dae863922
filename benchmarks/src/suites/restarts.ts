// Measures how soon a class serves again after all five nodes were killed, and after a partition
// has healed (restarts-healing.ts). The nodes keep their ports.

import { setTimeout } from 'node:timers/promises'
import { instanceKey, orderedKey } from '../../../packages/dht/model/src/index.ts'
import { createClient } from '../../../packages/interfaces/client/src/index.ts'
import { type GroupView, groupOf } from '../../../packages/ordered/order/src/index.ts'
import { acquainted, Processes, type Started } from '../../../test/faults/force/processes.ts'
import { type Counter, counterCode } from '../../../test/support/class-code.ts'
import { freePort } from '../../../test/support/program.ts'
import { eventually, until } from '../../../test/support/wait.ts'
import { meaningOfSpread, showRounds, table } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
import { ask } from '../nodes.ts'

/**
 * The address on which the nodes listen. Outgoing sockets use 127.0.0.1 instead, so none takes the
 * ports of a node that is down.
 */
export const HOST = '127.0.0.2'
/** How long the nodes are down in each round. */
const DOWN_MS = [4_000, 1_000, 4_000]
export const ROUNDS = DOWN_MS.length
export const UP_MS = 4_000
/** A long timeout, so that a busy machine yields a bad figure instead of an error. */
export const PATIENT_MS = 240_000

/**
 * The lengths of the partitions, in seconds. TCP retransmits after about 13 s and then not before
 * 26 s, so 15 s is its worst case.
 */
const PARTITIONS = ['5', '15']

/**
 * Which of the five nodes start again. Node 0 is the bootstrap node of the others. With `isPaused`,
 * it is paused instead of killed.
 */
const FAULTS = {
  'all return': { returning: [0, 1, 2, 3, 4], isPaused: false },
  'two stay down': { returning: [2, 3, 4], isPaused: false },
  'one is paused': { returning: [1, 2, 3, 4], isPaused: true }
}
type Fault = keyof typeof FAULTS

const RUNS = [
  ['xor', 'all return'],
  ['xor', 'two stay down'],
  ['xor', 'one is paused'],
  ['ring', 'all return']
] as const

export interface Times {
  /**
   * From the launch of the processes until the last node has started. The other times count from
   * there, or from the end of a partition.
   */
  readonly startMs?: number
  /** Until each group has stored a value, which needs no sandbox. */
  readonly putMs: number
  readonly httpMs: number
  readonly clientMs: number
}

export interface Row {
  readonly fault: string
  readonly rounds: readonly Times[]
}

export type RestartsResult = readonly Row[]

export async function bench(_input?: string, isShort = false): Promise<RestartsResult> {
  if (isShort)
    return [
      { fault: 'all return', rounds: await measure('xor', 'all return', DOWN_MS.slice(0, 1)) }
    ]
  const rows: Row[] = []
  for (const [placement, fault] of RUNS) {
    // Once a node has stayed away, the network is no longer the same, so the next round needs a new
    // one.
    const networks = fault === 'all return' ? [DOWN_MS] : DOWN_MS.map((ms) => [ms])
    const rounds = await Array.fromAsync(networks, (downMs) => measure(placement, fault, downMs))
    rows.push({
      fault: placement === 'ring' ? `${fault}, in a ring` : fault,
      rounds: rounds.flat()
    })
    process.stderr.write(`${JSON.stringify(rows.at(-1))}\n`)
  }
  return [...rows, ...(await runIsolated<Row[]>('suites/restarts-healing.ts', PARTITIONS))]
}

async function measure(
  placement: string,
  fault: Fault,
  downMs: readonly number[]
): Promise<Times[]> {
  const { returning, isPaused } = FAULTS[fault]
  await using opened = new AsyncDisposableStack()
  const processes = opened.adopt(await Processes.create(), (all) => all.close())
  const places: { listen: string; http: string }[] = []
  while (places.length < 5)
    places.push({
      listen: `/ip4/${HOST}/tcp/${await freePort(HOST)}`,
      http: `${HOST}:${await freePort(HOST)}`
    })
  const urls = returning.map((at) => `http://${places[at]?.http}`)
  const clients = urls.map((nodes) => createClient({ nodes, timeoutMs: PATIENT_MS }))
  for (const client of clients) opened.defer(() => client.close())
  const start = (at: number, first?: Started): Promise<Started> =>
    processes.start(
      `node${at}`,
      at === 0 ? [] : first?.addresses,
      ['--placement', placement],
      places[at]
    )
  const first = await start(0)
  let nodes = [first, ...(await Promise.all([1, 2, 3, 4].map((at) => start(at, first))))]
  await acquainted(nodes)
  const survivors = nodes.filter((_, at) => returning.includes(at))
  const { ids, putAll, callAll } = await prepare(first, survivors, urls)
  const rounds: Times[] = []
  for (const ms of downMs) {
    await setTimeout(UP_MS)
    if (isPaused) first.process.kill('SIGSTOP')
    await processes.kill(...nodes.filter((node) => !isPaused || node !== first))
    const clientsServed = Promise.all(
      clients.map((client) => client.object<Counter>('counter', ids[0] as string).add())
    )
    const restart = async () => {
      await setTimeout(ms)
      const launchedAt = performance.now()
      nodes = await Promise.all(returning.map((at) => start(at, first)))
      const startedAt = performance.now()
      const time = (work: Promise<unknown>) =>
        work.then(() => Math.round(performance.now() - startedAt))
      const [putMs, httpMs, clientMs] = await Promise.all([
        time(putAll()),
        time(callAll()),
        time(clientsServed)
      ])
      return { startMs: Math.round(startedAt - launchedAt), putMs, httpMs, clientMs }
    }
    // A client that fails while the nodes are down ends the suite too.
    const [times] = await Promise.all([restart(), clientsServed])
    rounds.push(times)
  }
  if (isPaused) await processes.kill(first)
  return rounds
}

/**
 * Deploys a class. Returns functions that send one put, or one call, to each group that has a
 * majority among `nodes`. The requests are spread over `urls`.
 */
export async function prepare(first: Started, nodes: readonly Started[], urls: readonly string[]) {
  await send('PUT', `${first.http}/v1/classes/counter`, { code: await counterCode(1) })
  const groups = await groupsWithMajority(first, nodes)
  const ids = groups.map((has) => firstNumber((id) => has(instanceKey('counter', id))))
  const sendAll = (method: string, paths: readonly string[], body: object): Promise<unknown> =>
    Promise.all(paths.map((path, at) => send(method, urls[at % urls.length] + path, body)))
  const puts = groups.map(firstNumber).map((key) => `/v1/ordered/${key}`)
  const calls = ids.map((id) => `/v1/classes/counter/${id}/add`)
  const putAll = () => sendAll('PUT', puts, { value: 1 })
  const callAll = () => sendAll('POST', calls, [])
  await callAll()
  return { ids, putAll, callAll }
}

/**
 * For each group that has a majority among these nodes: whether a key belongs to it. Waits until
 * all groups have their three members.
 */
async function groupsWithMajority(
  { http }: Started,
  nodes: readonly Started[]
): Promise<((key: string) => boolean)[]> {
  const groups = await until(async () => {
    const { groups = [] } = (await (await fetch(`${http}/v1/groups`)).json()) as {
      groups?: GroupView[]
    }
    const isSettled = ({ state, members, outgoing }: GroupView): boolean =>
      state === 'serving' && outgoing === undefined && members.length === 3
    return groups.length > 0 && groups.every(isSettled) && groups
  }, 'three members in each group')
  return groups
    .filter(
      ({ members }) => members.filter(({ node }) => nodes.some(({ id }) => id === node)).length >= 2
    )
    .map(
      ({ group }) =>
        (key) =>
          groupOf(orderedKey(key), groups.length) === group
    )
}

/** The first of the texts `0`, `1`, `2` and so on that fits. */
function firstNumber(fits: (text: string) => boolean): string {
  let number = 0
  while (!fits(`${number}`)) number++
  return `${number}`
}

function send(method: string, url: string, body: object): Promise<void> {
  return eventually(() => ask(url, method, body), PATIENT_MS)
}

export function show(result: RestartsResult): string {
  return [
    'This table shows how soon five nodes serve again after a power cut or a partition. In a power cut, all five are killed together. If some then stay down or are paused, the bootstrap node is among them. In a partition, each node is cut off from all others.',
    `The processes start together on two cores. The other times count from when the last is up, or from the end of the partition. "Puts" and "calls" end when every Raft group with a majority has answered one over HTTP. "Clients" ends when all that have waited throughout the fault have their response. ${meaningOfSpread(ROUNDS)}`,
    table(
      ['milliseconds', 'start of the processes', 'puts', 'calls', 'clients'],
      result.map(({ fault, rounds }) => [
        fault,
        ...(['startMs', 'putMs', 'httpMs', 'clientMs'] as const).map((name) =>
          showRounds(rounds.map((round) => round[name]))
        )
      ])
    )
  ].join('\n\n')
}
