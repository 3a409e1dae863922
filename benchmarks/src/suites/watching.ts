// Measures how soon many watchers of one object see a write, and what that costs the nodes.
//
// The object is written every few seconds through one node. The delay counts from the moment when the write is acknowledged there.
import { setTimeout } from 'node:timers/promises'
import { count, figure, quantile, sum, table } from '../figures.ts'
import { Network, settle } from '../network/network.ts'
import { watch } from '../network/usage.ts'

const NODES = 20
const WATCHERS = 10_000
const WRITES = 10
const PAUSE_MS = 5_000

/** The kinds of objects, with their code. */
const KINDS = {
  'a value': undefined,
  'an object with `onGet`': `export default {
    now: null,
    onUpdate(incoming) { this.now = incoming },
    onGet() { return this.now }
  }`
} as const

interface Row {
  readonly what: string
  readonly p50Ms: number
  readonly p99Ms: number
  /** The share of written states that watchers saw. They may skip intermediate ones. */
  readonly shown: number
  /** For one write: messages of the node that sent the most, and CPU time of all nodes. */
  readonly messages: number
  readonly cpuMs: number
}

export interface WatchingResult {
  readonly nodes: number
  readonly watchers: number
  readonly rows: readonly Row[]
}

export async function bench(_input?: string, isShort = false): Promise<WatchingResult> {
  const [nodes, watchers, writes, pauseMs] = isShort ? [3, 30, 2, 500] : [NODES, WATCHERS, WRITES, PAUSE_MS]
  await using network = await Network.start('halley', nodes)
  if (!isShort) await settle(network)
  const all = [...Array(nodes).keys()]
  const rows: Row[] = []
  for (const [what, code] of Object.entries(KINDS)) {
    const key = `watched ${rows.length}`
    if (code !== undefined) await network.call(0, 'putActive', key, code)
    // The nodes of a new network may be too busy at first.
    while (Number.isNaN(await write(network, key, '0'))) await setTimeout(pauseMs)
    for (const node of all) await network.call(node, 'watch', key, watchers / nodes)
    const messages = () => Promise.all(all.map((node) => network.call(node, 'messagesSent')))
    const before = await messages()
    const acknowledged: number[] = []
    const { cpuSeconds } = await watch(network.pids, async () => {
      for (let at = 1; at <= writes; at++) {
        acknowledged.push(await write(network, key, String(at)))
        await setTimeout(pauseMs)
      }
    })
    const sent = (await messages()).map((after, at) => (after - (before[at] as number)) / writes)
    const seen = (await Promise.all(all.map((node) => network.call(node, 'seen')))).flat()
    const delays = seen.flatMap(({ text, at }) => {
      const since = acknowledged[Number(text) - 1]
      return since === undefined || Number.isNaN(since) ? [] : Math.max(0, at - since)
    })
    rows.push({
      what,
      p50Ms: figure(quantile(delays, 0.5)),
      p99Ms: figure(quantile(delays, 0.99)),
      shown: figure(delays.length / (acknowledged.filter((at) => !Number.isNaN(at)).length * watchers)),
      messages: figure(Math.max(...sent)),
      cpuMs: figure((1_000 * cpuSeconds) / writes)
    })
    process.stderr.write(`${JSON.stringify({ ...rows.at(-1), allMessages: figure(sum(sent)) })}\n`)
  }
  return { nodes, watchers, rows }
}

/** Returns when the write was acknowledged; NaN if it was not. */
async function write(network: Network, key: string, text: string): Promise<number> {
  try {
    return await network.call(0, 'putText', key, text)
  } catch (error) {
    process.stderr.write(`${(error as Error).message.split('\n')[0]}\n`)
    return Number.NaN
  }
}

export function show({ nodes, watchers, rows }: WatchingResult): string {
  return [
    `${count(watchers)} watchers of one object at ${nodes} nodes, and a write every few seconds. The delay is from the acknowledgement of the write until a watcher has the state: the median, and p99. Messages are those of the node that sends the most, for one write.`,
    table(
      ['', 'ms', 'states shown', 'messages', 'CPU of all nodes, ms'],
      rows.map(({ what, p50Ms, p99Ms, shown, messages, cpuMs }) => [
        what,
        `${count(p50Ms)} / ${count(p99Ms)}`,
        `${count(figure(100 * shown))} %`,
        messages,
        cpuMs
      ])
    )
  ].join('\n\n')
}
